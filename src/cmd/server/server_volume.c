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
is_bitnami_mounted(int access_mode)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	bool found = false;

	if (mounts == NULL)
		return false;
	for (const struct mntent *m; !found && (m = getmntent(mounts)) != NULL;)
		found = (strcmp(m->mnt_dir, "/bitnami") == 0 || strcmp(m->mnt_dir, "/bitnami/kafka") == 0
		    || strcmp(m->mnt_dir, CMD_BITNAMI_DATA) == 0) && access(m->mnt_dir, access_mode) == 0;
	endmntent(mounts);
	return found;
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

bool
cmd_volume_check(const struct conf *c)
{
	static const char *const written[] = {CMD_BITNAMI_DATA "/__cluster_metadata-0", CMD_BITNAMI_DATA, "/bitnami/kafka",
	    "/bitnami"};

	for (uint32_t i = 0; i < rk_countof(places); i++)
		if (is_formatted(places[i]) && !is_used(c, places[i]))
			rk_say(RK_WARN, "%s holds a node's data, but this node uses %s. To use that data, set KAFKA_LOG_DIRS=%s",
			    places[i], c->metadata_dir, places[i]);
	for (uint32_t i = 0; strcmp(c->metadata_dir, CMD_BITNAMI_DATA) == 0 && i < rk_countof(written); i++) {
		if (access(written[i], W_OK) == 0)
			break;
		if (errno != EACCES)
			continue;
		rk_say(RK_ERROR, "directory %s cannot be written by user %u. Bitnami's image runs as user 1001: run the container "
		    "as the volume's owner (user: \"1001\"), or change the owner with chown -R. No file was changed",
		    written[i], (unsigned)geteuid());
		return false;
	}
	return true;
}
