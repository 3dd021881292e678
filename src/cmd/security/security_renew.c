/* security_renew.c - the steps of `rookery security renew` and `rotate-ca`: see renewal.h.
 *
 * A rotation replaces the certificate authority (CA) so that any two nodes trust each other at all times. A step begins
 * when its number is written to the file "rotating", which also has the old CA. The step itself can be repeated:
 *
 *	step   ca.pem     signs                                   the nodes get
 *	1      old, new   old; the new key is in ca-new.key       ca.pem
 *	2      old, new   new; ca-new.key is renamed to ca.key    node.pem
 *	3      new        new                                     ca.pem
 *
 * Other CAs in the trust stores of nodes and clients stay. The file "renewing" marks an unconfirmed renewal. */
#include <sys/file.h>
#include <sys/stat.h>
#include "base/digest.h"
#include "src/cmd/security/renewal.h"
#include "src/config/network/tls_status.h"

enum { RENEWAL_LASTS_S = 86400 }; /* then a run is meant as the next renewal, which also does for this one */
enum step { NO_STEP, TRUST_BOTH, ISSUE, DROP_OLD };

static bool
exists(const char *path)
{
	return access(path, F_OK) == 0;
}

static bool
unmark(struct cmd_init *j, const char *name)
{
	return unlink(cmd_init_path(j, name)) == 0 || cmd_init_fail(j, "%s: %s", cmd_init_path(j, name), strerror(errno));
}

/* Edits the trust stores of the directory's nodes and clients. j->made counts the changed files of nodes. */
static bool
share_trust(struct cmd_init *j, const char *add, const char *drop)
{
	const char *client;

	for (uint32_t i = 0; i < j->hosts; i++) {
		const char *folder = cmd_init_node_folder(j, &j->host[i]);
		(void)mkdir(folder, 0700);
		enum cmd_written w = cmd_security_retrust_pem(rk_arena_print(&j->arena, "%s/ca.pem", folder).at, add, drop,
		    j->why, sizeof j->why);
		if (w == CMD_NOT_WRITTEN)
			return false;
		j->made += w == CMD_WRITTEN;
	}
	if (exists(cmd_init_path(j, "admin"))
	    && !cmd_security_retrust(cmd_init_path(j, "admin"), add, drop, j->why, sizeof j->why))
		return false;
	for (uint32_t i = 0; (client = cmd_nth(j->a, "client", i)) != NULL; i++)
		if (!cmd_security_retrust(client, add, drop, j->why, sizeof j->why))
			return false;
	return true;
}

/* Issues the certificates that are missing or damaged, or come from that issuer (NULL: none). */
static bool
issue_where_needed(struct cmd_init *j, const struct cmd_authority *ca, const char *old_issuer)
{
	struct conf_tls_status has;

	for (const struct cmd_init_host *h = j->host; h < j->host + j->hosts; h++) {
		const char *path = rk_arena_print(&j->arena, "%s/node.pem", cmd_init_node_folder(j, h)).at;
		if (cmd_security_status_of(path, cmd_init_path(j, "ca.pem"), &has, j->why, sizeof j->why)
		    && (old_issuer == NULL || strcmp(has.issuer, old_issuer) != 0))
			continue;
		if (!cmd_security_reissue(j, ca, h))
			return false;
	}
	return true;
}

/* The lock ends with the process. */
static bool
open_folder(struct cmd_init *j)
{
	if (!cmd_init_load(j))
		return false;
	int fd = open(cmd_init_path(j, CMD_INIT_STATE), O_RDONLY | O_CLOEXEC);
	return fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK
	    || cmd_init_fail(j, "another renew or rotate-ca is running in %s", j->folder);
}

/* --- renew */

/* The mark holds --hosts, so that the renewal of some nodes does not pass for that of others. */
static bool
is_renewing(struct cmd_init *j, const char *hosts)
{
	const char *path = cmd_init_path(j, "renewing");
	struct stat st;
	size_t len;
	char *text = cmd_file_read(path, &len, j->why, sizeof j->why);
	bool is = text != NULL && rk_str_is((struct rk_str){ text, (int32_t)len }, hosts) && stat(path, &st) == 0
	    && labs(time(NULL) - st.st_mtime) < RENEWAL_LASTS_S;

	rk_mem_put(text);
	return is;
}

static bool
renew(struct cmd_init *j, const struct cmd_authority *ca)
{
	const char *hosts = rk_arena_print(&j->arena, "%s\n", cmd_given(j->a, "hosts") ? cmd_text(j->a, "hosts") : "all").at;
	bool continues = is_renewing(j, hosts);

	printf("Plan:\n  1. Issue certificates for %" PRIu32 " node%s%s.\n"
	    "  2. Install them, and wait until the nodes use them.\n",
	    j->hosts, j->hosts == 1 ? "" : "s", continues ? " (done)"
	    : rk_arena_print(&j->arena, ", valid for %" PRId64 " days", cmd_number(j->a, "days", 730)).at);
	if (cmd_given(j->a, "dry-run"))
		return true;
	for (uint32_t i = 0; i < j->hosts; i++) { /* --install may copy ca.pem too */
		const char *folder = cmd_init_node_folder(j, &j->host[i]);
		(void)mkdir(folder, 0700);
		if (cmd_security_write(folder, "ca.pem", 0644, ca->trusted, j->why, sizeof j->why) == CMD_NOT_WRITTEN)
			return false;
	}
	if (!continues)
		(void)unlink(cmd_init_path(j, "renewing"));
	for (uint32_t i = 0; i < j->hosts && !continues; i++)
		if (!cmd_security_reissue(j, ca, &j->host[i]))
			return false;
	if (!issue_where_needed(j, ca, NULL)
	    || cmd_security_replace(cmd_init_path(j, "renewing"), 0644, hosts, j->why, sizeof j->why) == CMD_NOT_WRITTEN)
		return false;
	enum cmd_rollout result = cmd_security_roll_out(j, (struct cmd_goal){ .certificate = true }, !continues);
	if (result == CMD_TO_COPY)
		printf("Then run this command again, to check that the nodes use them.\n");
	if (result != CMD_IN_EFFECT)
		return result == CMD_TO_COPY;
	printf("The certificates are renewed.\n");
	return unmark(j, "renewing");
}

int
cmd_security_renew(const struct cmd_args *a, const char *folder)
{
	struct cmd_init j = { .a = a, .folder = folder };
	struct cmd_authority ca = { 0 };
	bool good = open_folder(&j) && cmd_security_authority(&j, &ca) && renew(&j, &ca);

	cmd_authority_free(&ca);
	return cmd_init_close(&j, good);
}

/* --- rotate-ca */

static const char *const step_text[] = {
	[TRUST_BOTH] = "The nodes and clients trust both the old CA and a new one",
	[ISSUE] = "The nodes get certificates from the new CA",
	[DROP_OLD] = "The nodes stop trusting the old CA",
};

static bool
begin(struct cmd_init *j, enum step step, const char *old)
{
	return cmd_security_replace(cmd_init_path(j, "rotating"), 0644, rk_arena_print(&j->arena, "%d\n%s", (int)step, old).at,
	    j->why, sizeof j->why) != CMD_NOT_WRITTEN;
}

/* old: the old CA's certificate. Its key is not needed, so a rotation also replaces a key that is lost. */
static bool
find_step(struct cmd_init *j, enum step *step, const char **old)
{
	const char *path = cmd_init_path(j, "rotating");
	struct cmd_authority ca;
	size_t len;

	*step = NO_STEP;
	if (exists(path)) {
		char *text = cmd_file_read(path, &len, j->why, sizeof j->why);
		if (text != NULL && len > 2 && text[0] >= '1' && text[0] <= '3') {
			*step = (enum step)(text[0] - '0');
			*old = rk_arena_print(&j->arena, "%.*s", (int)len - 2, text + 2).at;
		}
		rk_mem_put(text);
		return *step != NO_STEP || cmd_init_fail(j, "%s cannot be read, or is damaged", path);
	}
	if (!cmd_authority_read(&ca, cmd_init_path(j, "ca.pem"), NULL, j->why, sizeof j->why))
		return false;
	*old = rk_arena_print(&j->arena, "%s", ca.trusted).at;
	bool alone = ca.count == 1;
	cmd_authority_free(&ca);
	return alone || cmd_init_fail(j, "%s has two certificates, but no rotation is under way: keep only that of ca.key",
	    cmd_init_path(j, "ca.pem"));
}

static bool
create_new_authority(struct cmd_init *j)
{
	struct cmd_authority ca;
	char name[100], unique[CMD_PASSWORD + 1], day[20];

	cmd_security_password(unique);
	strftime(day, sizeof day, "%Y-%m-%d", gmtime_r(&(time_t){ time(NULL) }, &(struct tm){ 0 }));
	snprintf(name, sizeof name, "authority of %.22s %s %.6s", cmd_init_state(j, "cluster.id"), day, unique);
	cmd_authority_new(&ca, name, CMD_AUTHORITY_DAYS);
	char *key = cmd_authority_text(&ca, true);
	struct rk_str both = rk_arena_print(&j->arena, "%s%s", key, ca.trusted);
	bool good = cmd_security_replace(cmd_init_path(j, "ca-new.key"), 0600, both.at, j->why, sizeof j->why)
	    != CMD_NOT_WRITTEN;
	rk_secret_wipe(key, strlen(key));
	rk_mem_put(key);
	cmd_authority_free(&ca);
	return good;
}

static enum cmd_rollout
trust_both(struct cmd_init *j, const char *old)
{
	const char *key = cmd_init_path(j, "ca-new.key");
	struct cmd_authority fresh = { 0 }, signer = { 0 };
	enum cmd_rollout result = CMD_FAILED;

	if (!cmd_authority_read(&fresh, key, key, j->why, sizeof j->why))
		return CMD_FAILED;
	const char *both = rk_arena_print(&j->arena, "%s%s", old, fresh.trusted).at;
	if (cmd_security_replace(cmd_init_path(j, "ca.pem"), 0644, both, j->why, sizeof j->why) != CMD_NOT_WRITTEN
	    && share_trust(j, both, NULL)
	    && (!cmd_security_authority(j, &signer) || issue_where_needed(j, &signer, NULL))) /* --install may copy node.pem */
		result = cmd_security_roll_out(j, (struct cmd_goal){ .trust = true, .old_ca = old, .new_ca = fresh.trusted },
		    j->made > 0);
	cmd_authority_free(&fresh);
	cmd_authority_free(&signer);
	return result;
}

/* Steps 2 and 3. An operator who keeps ca.key elsewhere may have put back the old one. */
static enum cmd_rollout
move_to_new_authority(struct cmd_init *j, enum step step, const char *old)
{
	const char *key = cmd_init_path(j, "ca-new.key"), *drop = step == DROP_OLD ? old : NULL;
	struct cmd_authority ca = { 0 };
	enum cmd_rollout result = CMD_FAILED;

	if ((exists(key) && !cmd_security_rename(key, cmd_init_path(j, "ca.key"), j->why, sizeof j->why))
	    || !cmd_security_authority(j, &ca))
		return CMD_FAILED;
	const char *issuer = step == ISSUE ? ca.first_name : NULL;
	if (!ca.is_last)
		cmd_init_fail(j, "%s is the key of the old CA: put back that of the new one", cmd_init_path(j, "ca.key"));
	else if (cmd_security_retrust_pem(cmd_init_path(j, "ca.pem"), ca.trusted, drop, j->why, sizeof j->why)
	    != CMD_NOT_WRITTEN && share_trust(j, ca.trusted, drop) && issue_where_needed(j, &ca, issuer))
		result = cmd_security_roll_out(j, (struct cmd_goal){ .certificate = step == ISSUE, .trust = true,
			.old_issuer = issuer }, j->made > 0);
	cmd_authority_free(&ca);
	return result;
}

static void
print_task_for_clients(struct cmd_init *j)
{
	printf("Add %s to the trust store of every other client, and restart it if it does not reload that file.\n"
	    "This includes profiles, mirrors and browsers; --client updates the configs from add-user.\n"
	    "A client that trusts only the old CA cannot connect after step 2.\n"
	    "Then run this command again with --clients-updated.\n", cmd_init_path(j, "ca.pem"));
}

static bool
rotate(struct cmd_init *j, enum step step, const char *old)
{
	for (;; step++) {
		printf("Step %d: %s.\n", (int)step, step_text[step]);
		j->made = 0;
		enum cmd_rollout result = step == TRUST_BOTH ? trust_both(j, old) : move_to_new_authority(j, step, old);
		if (result == CMD_FAILED)
			return false;
		if (step == TRUST_BOTH && (result == CMD_TO_COPY || !cmd_given(j->a, "clients-updated"))) {
			print_task_for_clients(j);
			return true;
		}
		if (result == CMD_TO_COPY) {
			printf("Then run this command again%s.\n", step == ISSUE ? "" : ", to check that the nodes use them");
			return true;
		}
		if (step == DROP_OLD)
			break;
		if (!begin(j, step + 1, old))
			return false;
	}
	printf("The CA is rotated. Back up %s, which has a new ca.key. Clients may now drop the old CA.\n", j->folder);
	return unmark(j, "rotating");
}

int
cmd_security_rotate(const struct cmd_args *a, const char *folder)
{
	struct cmd_init j = { .a = a, .folder = folder };
	const char *old = "";
	enum step step;

	if (!open_folder(&j) || !find_step(&j, &step, &old))
		return cmd_init_close(&j, false);
	if (step == NO_STEP && cmd_given(a, "clients-updated"))
		return cmd_init_close(&j, cmd_init_fail(&j, "no rotation is under way in %s. To begin one, omit --clients-updated",
		    folder));
	printf("Plan:\n");
	for (enum step s = TRUST_BOTH; s <= DROP_OLD; s++)
		printf("  %d. %s%s.\n", (int)s, step_text[s], s < step ? " (done)" : s == step ? " (under way)" : "");
	if (cmd_given(a, "dry-run"))
		return cmd_init_close(&j, true);
	if (step > TRUST_BOTH && !cmd_given(a, "clients-updated")) /* the operator may mean to begin the next one */
		return cmd_init_close(&j, cmd_init_fail(&j, "no new CA was created, because the previous rotation is unfinished. "
		    "Finish it with --clients-updated"));
	return cmd_init_close(&j, (step != NO_STEP || (create_new_authority(&j) && begin(&j, TRUST_BOTH, old)))
	    && rotate(&j, step == NO_STEP ? TRUST_BOTH : step, old));
}
