/* server_volume.c - finds a container's data. */
#include <dirent.h>
#include <mntent.h>
#include <sys/stat.h>
#include "src/cmd/server/server_vars.h"
#include "src/cmd/server/server_volume.h"
#include "storage/file.tbl"

/* The image lacks the first two, so they exist only if they are mounted. */
static const char *const places[] = {"/tmp/kraft-combined-logs", "/tmp/kafka-logs", CMD_DATA_DIR, CMD_BITNAMI_DATA};

bool
cmd_volume_is_empty(const char *dir)
{
	DIR *d = opendir(dir);
	const struct dirent *e;

	if (d == NULL)
		return errno == ENOENT;
	/* cppcheck-suppress readdirCalled ; no other thread has this stream */
	while ((e = readdir(d)) != NULL && (e->d_name[0] == '.' || strcmp(e->d_name, "lost+found") == 0))
		continue;
	closedir(d);
	return e == NULL;
}

static bool
is_formatted(const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/" ST_FILE_META_PROPERTIES, dir);
	return access(path, F_OK) == 0;
}

static bool
is_mounted(const char *dir, int access_mode)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	bool found = false;

	if (mounts == NULL)
		return false;
	for (const struct mntent *m; !found && (m = getmntent(mounts)) != NULL;)
		found = strcmp(m->mnt_dir, dir) == 0 && access(dir, access_mode) == 0;
	endmntent(mounts);
	return found;
}

static bool
is_bitnami_mounted(int access_mode)
{
	return is_mounted("/bitnami", access_mode) || is_mounted("/bitnami/kafka", access_mode)
	    || is_mounted(CMD_BITNAMI_DATA, access_mode);
}

const char *
cmd_volume_usual_dir(void)
{
	return access(places[0], F_OK) == 0 ? places[0] : access(places[1], F_OK) == 0 ? places[1] : CMD_DATA_DIR;
}

const char *
cmd_volume_data_dir(bool bitnami)
{
	if (!cmd_volume_is_empty(cmd_volume_usual_dir()))
		return cmd_volume_usual_dir();
	for (uint32_t i = 0; i < rk_countof(places); i++)
		if (is_formatted(places[i]))
			return places[i];
	return is_bitnami_mounted(bitnami ? F_OK : W_OK) ? CMD_BITNAMI_DATA : cmd_volume_usual_dir();
}

const char *
cmd_volume_bitnami_file(void)
{
	static const char *const files[] = {CMD_BITNAMI_FILE, "/opt" CMD_BITNAMI_FILE};

	for (uint32_t i = 0; i < rk_countof(files); i++)
		if (access(files[i], F_OK) == 0)
			return files[i];
	return NULL;
}

static bool
is_same_dir(const char *one, const char *other)
{
	struct stat a, b;

	return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static bool
is_used(const struct conf *c, const char *dir)
{
	for (uint32_t i = 0; i < c->dirs.count; i++)
		if (is_same_dir(c->dirs.at[i], dir))
			return true;
	return is_same_dir(c->metadata_dir, dir);
}

static bool
has_dir_below(const struct conf *c, const char *top)
{
	size_t len = strlen(top);

	for (uint32_t i = 0; i <= c->dirs.count; i++) {
		const char *dir = i < c->dirs.count ? c->dirs.at[i] : c->metadata_dir;
		if (strncmp(dir, top, len) == 0 && (dir[len] == '/' || dir[len] == 0))
			return true;
	}
	return false;
}

/* Whether the directory can be written, or be made. Otherwise it logs the cure, which depends on the owner. */
static bool
is_writable(const char *dir)
{
	unsigned user = (unsigned)geteuid();
	char at[PATH_MAX], *slash;
	struct stat st, root;

	snprintf(at, sizeof at, "%s", dir);
	while (access(at, F_OK) != 0 && (errno == ENOENT || errno == EACCES)
	    && (slash = strrchr(at, '/')) != NULL && at[1] != 0)
		slash[slash == at] = 0;
	if (access(at, W_OK | X_OK) == 0)
		return true;
	int error = errno;
	if (error != EACCES || stat(at, &st) != 0 || st.st_uid == user
	    || (stat("/", &root) == 0 && root.st_dev == st.st_dev))
		rk_say(RK_ERROR, "directory %s cannot be written by user %u: %s. Mount a volume on %s that this user can write",
		    at, user, strerror(error), dir);
	else
		rk_say(RK_ERROR, "directory %s cannot be written by user %u, because it belongs to %s. Run chown -R %u on the "
		    "volume's directory on the host, or run the container as the owner (user: \"%u\"). No file was changed", at,
		    user, st.st_uid == 0 ? "root, like any directory that a container engine creates for a mount" : "another user",
		    user, (unsigned)st.st_uid);
	return false;
}

bool
cmd_volume_check(const struct conf *c, bool is_new)
{
	/* Where the images of Bitnami, wurstmeister and Debezium have their volumes. */
	static const char *const volumes[] = {"/bitnami", "/bitnami/kafka", CMD_BITNAMI_DATA, "/kafka", "/kafka/data"};

	for (uint32_t i = 0; i < rk_countof(places); i++)
		if (is_formatted(places[i]) && !is_used(c, places[i]))
			rk_say(RK_WARN, "%s holds a node's data, but this node uses %s. To use that data, set KAFKA_LOG_DIRS=%s",
			    places[i], c->metadata_dir, places[i]);
	for (uint32_t i = 0; i < rk_countof(volumes); i++)
		if (!has_dir_below(c, volumes[i]) && is_mounted(volumes[i], F_OK))
			rk_say(RK_WARN, "the volume on %s gets no data, because this node uses %s. To keep the data on that volume, "
			    "mount it there instead", volumes[i], c->metadata_dir);
	for (uint32_t i = 0; is_new && i < c->dirs.count; i++)
		if (!is_writable(c->dirs.at[i]))
			return false;
	/* Bitnami's user may own the data, in a directory that this user can write. */
	if (strcmp(c->metadata_dir, CMD_BITNAMI_DATA) == 0)
		return is_writable(CMD_BITNAMI_DATA "/__cluster_metadata-0");
	return !is_new || is_writable(c->metadata_dir);
}
