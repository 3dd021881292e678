/* server_check.c - what must be true of the machine before a node starts, and what should be. */
#include <sys/resource.h>
#include <sys/stat.h>
#include <dirent.h>
#include <sys/statvfs.h>
#include "src/access/acl.h"
#include "src/access/authn/subject.h"
#include "src/cmd/conf.h"
#include "src/cmd/posix.h"
#include "src/cmd/server/server.h"
#include "src/config/network/addresses.h"
#include "src/host/listeners.h"
#include "src/node/broker/broker.h"
#include "storage/file.tbl"
#include "storage/text.h"

enum { FILES_WANTED = 65536 };

static int
no(const char *fmt, ...)
{
	char line[1100];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	rk_say(RK_ERROR, "%s", line);
	return 1;
}

static int
check_access(const char *dir)
{
	struct stat st;

	if (stat(dir, &st) == 0 && !S_ISDIR(st.st_mode))
		return no("%s is not a directory", dir);
	if (access(dir, R_OK | W_OK | X_OK) != 0 && errno != ENOENT && errno != EIO) /* of those node_disks_fit tells */
		return no("directory %s cannot be written by user %u: %s. Change its owner or mode",
		    dir, (unsigned)geteuid(), strerror(errno));
	return 0;
}

/* A running node may have deleted the file since it was listed. */
static int
check_replica_path(const char *path, int mode)
{
	if (access(path, mode) == 0 || errno == ENOENT || errno == EIO) /* a failed disk is reported elsewhere */
		return 0;
	return no("%s cannot be read and written by user %u: %s. Its partition would be offline. Change its owner or mode "
	    "(chown -R, chmod -R u+rwX)", path, (unsigned)geteuid(), strerror(errno));
}

/* Names the first fault in a partition's folder. */
static int
check_replica(const char *folder)
{
	int rc = check_replica_path(folder, R_OK | W_OK | X_OK);
	DIR *list = rc == 0 ? opendir(folder) : NULL;
	char path[PATH_MAX];

	/* cppcheck-suppress readdirCalled ; no other thread has this stream */
	for (const struct dirent *e; list != NULL && rc == 0 && (e = readdir(list)) != NULL;)
		if (st_text_is_written(e->d_name) && snprintf(path, sizeof path, "%s/%s", folder, e->d_name) < (int)sizeof path)
			rc = check_replica_path(path, R_OK | W_OK);
	if (list != NULL)
		closedir(list);
	return rc;
}

/* The node would start, but these replicas would be offline. A folder's name does not prove that it is a partition
 * ("backup-2024"), so the names come from dir's checkpoint. A folder may have been moved to another directory. */
static int
check_partitions(const struct conf *c, const char *dir)
{
	char path[PATH_MAX], line[512], topic[256], index[16];
	FILE *f = NULL;
	int rc = 0;

	if (snprintf(path, sizeof path, "%s/recovery-point" ST_FILE_CHECKPOINT, dir) >= (int)sizeof path
	    || (f = fopen(path, "re")) == NULL)
		return 0;
	while (fgets(line, sizeof line, f) != NULL) {
		if (sscanf(line, "%255s %15s", topic, index) != 2)
			continue; /* the version, or the count */
		for (uint32_t i = 0; i < c->dirs.count; i++)
			if (snprintf(path, sizeof path, "%s/%s-%s", c->dirs.at[i], topic, index) < (int)sizeof path)
				rc |= check_replica(path);
	}
	fclose(f);
	return rc;
}

static int
check_all_access(const struct conf *c)
{
	int rc = conf_list_has(c->dirs, c->metadata_dir) ? 0 : check_access(c->metadata_dir);

	for (uint32_t i = 0; i < c->dirs.count; i++)
		rc |= check_access(c->dirs.at[i]);
	return rc;
}

static void
check_room(const char *dir, bool thorough)
{
	struct statvfs fs;

	if (statvfs(dir, &fs) == 0) {
		int64_t total = (int64_t)fs.f_blocks * (int64_t)fs.f_frsize,
			left = (int64_t)fs.f_bavail * (int64_t)fs.f_frsize;
		if (total == 0)
			rk_say(RK_WARN, "directory %s: its file system reports no size, so this node cannot warn before it is "
			    "full. Monitor its free space in another way", dir);
		else if (left < total / 20)
			rk_say(RK_WARN,
			    "directory %s: low disk space, %" PRId64 " MiB free (less than 5%%)",
			    dir, left >> 20);
		else if (thorough)
			rk_say(RK_INFO, "directory %s: formatted, writable, %" PRId64 " MiB free",
			    dir, left >> 20);
	}
}

/* LMDB maps its file into memory and locks it: neither holds on a file system that another machine serves. */
static void
check_remote(const char *dir)
{
	const char *fs = host_remote_fs(dir);

	if (fs != NULL)
		rk_say(RK_WARN, "directory %s is on %s, which can silently corrupt the metadata log (LMDB): set "
		    "metadata.log.dir to a local disk", dir, fs);
}

static int
check_dirs(struct cmd_server *s, bool thorough)
{
	const struct conf *c = s->conf;
	const char *meta = c->metadata_dir;
	const char *one, *other;
	struct node_disks d = node_disks_of(c);

	if (cmd_conf_same_dirs(c, &one, &other))
		return no("Duplicate log directory found: %s and %s are the same directory; list it only once",
		    other, one);
	if (check_all_access(c) != 0)
		return 1;
	if (!node_disks_fit(cmd_env(), &d))
		return no("%s", d.why);
	snprintf(s->cluster_id, sizeof s->cluster_id, "%s", d.cluster_id);
	check_remote(meta);
	if (!conf_list_has(c->dirs, meta))
		check_room(meta, thorough);
	for (uint32_t i = 0; i < c->dirs.count; i++)
		check_room(c->dirs.at[i], thorough);
	int rc = !cmd_storage_check(c, &d, thorough);
	for (uint32_t i = 0; thorough && i < c->dirs.count; i++)
		rc |= check_partitions(c, c->dirs.at[i]);
	return rc;
}

/* The process that has locked the metadata directory. -1: none; 0: it is in another PID namespace. */
static pid_t
running_node(const struct conf *c)
{
	struct flock l = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
	char path[PATH_MAX];
	int fd = snprintf(path, sizeof path, "%s/" ST_FILE_LOCK, c->metadata_dir) < (int)sizeof path
	    ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	bool locked = fd >= 0 && fcntl(fd, F_GETLK, &l) == 0 && l.l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return locked ? (pid_t)rk_max(l.l_pid, 0) : -1;
}

/* True also if this user may not see the process's descriptors. */
static bool
may_own_socket(pid_t pid, unsigned long inode)
{
	char path[40], wanted[40], target[40];
	bool owns = false;

	snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
	snprintf(wanted, sizeof wanted, "socket:[%lu]", inode);
	DIR *list = opendir(path);
	if (list == NULL)
		return true;
	/* cppcheck-suppress readdirCalled ; no other thread has this stream */
	for (const struct dirent *e; !owns && (e = readdir(list)) != NULL;) {
		ssize_t len = readlinkat(dirfd(list), e->d_name, target, sizeof target);
		owns = len < 0 ? errno == EACCES : rk_str_is((struct rk_str){ target, (int32_t)len }, wanted);
	}
	closedir(list);
	return owns;
}

static bool
listens_on(pid_t pid, unsigned port)
{
	static const char *const tables[] = { "/proc/net/tcp", "/proc/net/tcp6" };
	enum { LISTENING = 10 };
	unsigned has, state;
	unsigned long inode;
	char line[300];
	bool found = false;

	for (size_t i = 0; i < rk_countof(tables); i++) {
		FILE *f = fopen(tables[i], "re");
		while (f != NULL && !found && fgets(line, sizeof line, f) != NULL)
			found = sscanf(line, "%*s %*[^:]:%x %*s %x %*s %*s %*s %*s %*s %lu", &has, &state, &inode) == 3 && has == port
			    && state == LISTENING && may_own_socket(pid, inode);
		if (f != NULL)
			fclose(f);
	}
	return found;
}

/* A restart frees the ports of the running node. The host must still be one of this machine's. */
static int
check_port(const struct host_listen *l, const char *name, pid_t node)
{
	struct host_listen any_port = *l;
	struct host_sockets s;
	char why[HOST_LISTENER_WHY], ignored[HOST_LISTENER_WHY];
	bool is_free = host_try_bind(l, 0, &s, why, sizeof why);

	any_port.port = 0;
	if (!is_free && (node < 0 || !listens_on(node, l->port) || !host_try_bind(&any_port, 0, &s, ignored, sizeof ignored)))
		return no("%s", why);
	host_unbind(&s);
	rk_say(RK_INFO, "listener %s: %s:%d is %s", name, l->host, l->port, is_free ? "free" : "used by the running node");
	return 0;
}

/* What the node itself would listen on. */
static int
check_ports(struct cmd_server *s)
{
	struct conf *c = s->conf;
	pid_t node = running_node(c);
	struct host_settings h;
	int rc = 0;

	if (!host_settings_of(&h, c))
		return 1;
	for (uint32_t i = 0; i < h.options.listen_count; i++)
		rc |= check_port(&h.listen[i], c->listener[i].name, node);
	for (uint32_t i = 0; i < h.options.http_count; i++)
		rc |= check_port(&h.http[i], "for metrics and health", node);
	if (host_settings_secure(&h, c)) {
		host_secure_warn(&h.secure, (int64_t)time(NULL) * 1000);
		cmd_server_secure(s, &h.secure);
	} else {
		rc = 1;
	}
	host_settings_free(&h);
	return rc;
}

int
cmd_server_check_http_ports(struct conf *c)
{
	struct host_settings h;
	int rc = 0;

	if (!host_settings_of(&h, c))
		return 1;
	for (uint32_t i = 0; i < h.options.http_count; i++)
		rc |= !host_can_bind(&h.options.http[i]);
	for (uint32_t i = 0; i < h.options.https_count; i++)
		rc |= !host_can_bind(&h.options.https[i]);
	host_settings_free(&h);
	return rc;
}

/* The node will read them again, and not start with wrong ones. */
int
cmd_server_check_rules(const struct conf *c, struct rk_arena *a)
{
	static const char key[] = "ssl.principal.mapping.rules";
	struct rk_str why;
	int rc = 0;

	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct conf_listener *l = &c->listener[i];
		const char *rules = l->protocol == CONF_SSL ? conf_listener_value(c, l, NULL, key) : NULL;
		struct access_subjects *all = rules == NULL ? NULL : access_subjects_new(rk_str_of(rules), a, &why);
		if (rules != NULL && all == NULL)
			rc = no("%s of listener %s: %.*s", key, l->name, why.len, why.at);
		access_subjects_free(all);
	}
	return rc;
}

/* Beside an authorizer a listener that lets in whoever comes is right for some, and a slip of others. */
static void
check_strangers(const struct conf *c)
{
	struct access_who *stranger = access_who_new(rk_lit("User:ANONYMOUS"), rk_lit("127.0.0.1:1"));
	struct access_book *b = access_book_new(rk_str_of(conf_text(c, "super.users")), false);
	const char *class = c->authorizer_class_name;

	bool super = access_may(b, stranger, ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER, rk_lit("kafka-cluster"));
	for (uint32_t i = 0; i < c->listener_count && class != NULL && class[0] != '\0'; i++) {
		const struct conf_listener *l = &c->listener[i];
		const char *auth = l->protocol == CONF_SSL ? conf_listener_value(c, l, NULL, "ssl.client.auth") : "none";
		bool nodes = l->is_controller || l->is_inter_broker, shown = auth != NULL && strcmp(auth, "none") != 0;
		if (conf_logs_in(l) || (shown && strcmp(auth, "required") == 0))
			continue;
		if (super)
			rk_say(RK_WARN, "listener %s: clients that connect %s are User:ANONYMOUS, which is in "
			    "super.users, so they have full access",
			    l->name, shown ? "without a certificate" : "to it");
		else if (c->allow_everyone_if_no_acl_found)
			rk_say(RK_WARN, "listener %s: clients that connect %s are User:ANONYMOUS, and have full access to "
			    "every resource without an ACL, because allow.everyone.if.no.acl.found is true%s",
			    l->name, shown ? "without a certificate" : "to it", nodes && !shown
			    ? ". Once the cluster has an ACL, other nodes need a ClusterAction ACL for that principal" : "");
		else if (nodes && !shown)
			rk_say(RK_WARN, "listener %s: other nodes connect to it as User:ANONYMOUS and are denied, "
			    "unless super.users or a ClusterAction ACL includes that principal. Configure SASL or "
			    "client certificates between the nodes", l->name);
		else
			rk_say(RK_WARN, "listener %s: clients that connect %s are User:ANONYMOUS, and have the access "
			    "that ACLs grant to that principal", l->name,
			    shown ? "without a certificate" : "to it");
	}
	access_book_free(b);
	access_who_drop(stranger);
}

static void
check_limits(void)
{
	struct rlimit r;

	if (getrlimit(RLIMIT_NOFILE, &r) != 0)
		return;
	if (r.rlim_max < FILES_WANTED) /* the node raises the soft limit itself */
		rk_say(RK_WARN, "the open file limit is only %" PRIu64 ", for connections and open log segments "
		    "together: raise it with ulimit -Hn or systemd's LimitNOFILE=", (uint64_t)r.rlim_max);
	else
		rk_say(RK_INFO, "the open file limit is %" PRIu64, (uint64_t)r.rlim_max);
}

/* A controller among static voters must be one of them. */
static int
check_quorum(const struct conf *c)
{
	if (!c->is_controller || c->voter_count == 0 || c->bootstrap_count > 0)
		return 0;
	for (uint32_t i = 0; i < c->voter_count; i++)
		if (c->voter[i].id == c->node_id)
			return 0;
	return no("node %d has the controller role, but is not listed in controller.quorum.voters", c->node_id);
}

int
cmd_server_check_node(const struct conf *c)
{
	return check_all_access(c) | check_quorum(c);
}

/* Only a warning, because the node's decision depends on its metadata log. */
static void
check_reachable(const struct conf *c)
{
	char why[1000];
	enum conf_reachability reach = conf_voter_reachable(c, c->voter, c->voter_count, false, why, sizeof why);

	if (reach != CONF_REACHABLE)
		rk_say(RK_WARN, "%s%s", why, reach == CONF_UNREACHABLE ? " A new node does not start with this configuration." : "");
}

int
cmd_server_check_machine(struct cmd_server *s)
{
	int rc = check_quorum(s->conf);

	rc |= check_ports(s);
	rc |= cmd_server_check_rules(s->conf, &s->arena);
	rc |= !node_tickets_look(cmd_env(), s->conf);
	check_strangers(s->conf);
	check_reachable(s->conf);
	check_limits();
	return rc;
}

/* A service may see another file system than the shell in which its directory looked right. */
static int
check_unit(const char *dir)
{
	static const char *const hidden[][2] = {
	    {"/tmp/", "PrivateTmp"}, {"/var/tmp/", "PrivateTmp"}, {"/home/", "ProtectHome"}, {"/root/", "ProtectHome"}};

	if (getenv("INVOCATION_ID") == NULL || access(dir, W_OK) == 0)
		return 0;
	if (errno == EROFS)
		return no("directory %s is read-only for this service: if its file system is writable, add "
		    "ReadWritePaths=%s to the unit (systemctl edit rookery)", dir, dir);
	for (uint32_t i = 0; i < rk_countof(hidden); i++)
		if (strncmp(dir, hidden[i][0], strlen(hidden[i][0])) == 0)
			rk_say(RK_WARN, "directory %s may be hidden from this service by systemd: if it exists, move "
			    "it, or add %s=no and ReadWritePaths=%s to the unit (systemctl edit rookery)",
			    dir, hidden[i][1], dir);
	return 0;
}

int
cmd_server_check(struct cmd_server *s, bool thorough)
{
	int rc = 0;

	for (uint32_t i = 0; i < s->conf->dirs.count; i++)
		rc |= check_unit(s->conf->dirs.at[i]);
	if (rc == 0 && !conf_list_has(s->conf->dirs, s->conf->metadata_dir))
		rc = check_unit(s->conf->metadata_dir);
	if (rc == 0)
		rc = check_dirs(s, thorough);

	return thorough ? rc | cmd_server_check_machine(s) : rc;
}
