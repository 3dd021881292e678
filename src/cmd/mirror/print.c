/* print.c - output that several actions of rookery cluster-mirrors share. */
#include "base/formats/escape.h"
#include "src/cmd/mirror/session.h"

int
cmd_mirror_failed(struct cmd_mirror_session *s)
{
	rk_mask_unprintable(s->client.why);
	cmd_fail(s->args, "%s", s->client.why);
	if (s->client.err == RK_CLUSTER_AUTHORIZATION_FAILED && strcmp(s->client.why, rk_err_text(s->client.err)) == 0)
		cmd_say("Viewing mirrors needs Describe on the cluster, and changing them needs Alter on the cluster.");
	return 1;
}

const char *
cmd_mirror_text(struct cmd_mirror_session *s, struct rk_str text)
{
	char *copy = text.len <= 0 ? NULL : rk_arena_raw(&s->client.arena, (size_t)text.len + 1);

	if (copy == NULL)
		return "";
	rk_mask_unprintable(rk_str_copy(copy, (size_t)text.len + 1, text));
	return copy;
}

const char *
cmd_mirror_count(struct cmd_mirror_session *s, int64_t n, const char *noun)
{
	return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%" PRId64 " %s%s", n, noun, n == 1 ? "" : "s"));
}

const char *
cmd_mirror_seconds(struct cmd_mirror_session *s, int64_t ms, const char *unknown)
{
	return ms < 0 ? unknown : cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%.1f", (double)ms / 1000));
}

const char *
cmd_mirror_problem_kind(int8_t kind)
{
	static const char *const names[] = {
	    [KP_PROBLEM_UNREACHABLE] = "unreachable",
	    [KP_PROBLEM_AUTHENTICATION] = "authentication",
	    [KP_PROBLEM_AUTHORIZATION] = "authorization",
	    [KP_PROBLEM_CLUSTER_ID] = "cluster_id",
	    [KP_PROBLEM_TOPIC] = "topic",
	    [KP_PROBLEM_CONFIG] = "config",
	    [KP_PROBLEM_OFFSETS] = "offsets",
	    [KP_PROBLEM_ACTIVE_HERE] = "active_here",
	    [KP_PROBLEM_ACTIVE_AT_SOURCE] = "active_at_source",
	    [KP_PROBLEM_ACL] = "acl",
	    [KP_PROBLEM_REDELIVERY] = "redelivery",
	    [KP_PROBLEM_SOURCE_AHEAD] = "source_ahead",
	};

	return kind > 0 && (size_t)kind < rk_countof(names) ? names[kind] : "unknown";
}

void
cmd_mirror_print_problems(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res, FILE *to)
{
	fflush(stdout);
	for (int32_t i = 0; i < res->problems.len; i++) {
		const struct kp_sync_mirror_res_problems *p = &res->problems.at[i];
		fprintf(to, "Problem (%s): %s%s%s\n", cmd_mirror_problem_kind(p->kind), cmd_mirror_text(s, p->subject),
		    p->subject.len > 0 ? ": " : "", cmd_mirror_text(s, p->message));
	}
}

void
cmd_mirror_print_users(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	if (res->missing_users.len == 0)
		return;
	printf("Users of the source that are missing in this cluster:");
	for (int32_t i = 0; i < res->missing_users.len; i++)
		printf("%s %s", i == 0 ? "" : ",", cmd_mirror_text(s, res->missing_users.at[i]));
	puts("\nPasswords cannot be copied. Create these users before their applications move.");
}

void
cmd_mirror_print_beginning(struct cmd_mirror_session *s, const struct cmd_mirror_topic *t)
{
	int64_t older = 0;

	for (int32_t i = 0; i < t->partition_count; i++)
		older += rk_min(rk_max(cmd_mirror_older_records(&t->partitions[i]), 0), INT64_MAX - older);
	if (older > 0)
		printf("%s lacks %s, which only the source has.\n", cmd_mirror_text(s, t->name),
		    cmd_mirror_count(s, older, "older record"));
}

void
cmd_mirror_print_unconfirmed(struct cmd_mirror_session *s, const struct cmd_mirror *m)
{
	int32_t count = 0;

	for (int32_t i = 0; i < m->topic_count; i++)
		if (m->topics[i].unconfirmed && count++ < CMD_MIRROR_LISTED_MAX)
			printf("%s %s", count == 1 ? "Retention and compaction are suspended for" : ",",
			    cmd_mirror_text(s, m->topics[i].name));
	if (count > CMD_MIRROR_LISTED_MAX)
		printf(" and %d more", count - CMD_MIRROR_LISTED_MAX);
	if (count > 0)
		puts(", until the source confirms the copied configs.\nThe disks fill meanwhile. If the source stays down, check "
		    "the configs, and use --confirm-configs.");
}

void
cmd_mirror_print_missing(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	cmd_mirror_print_users(s, res);
	if (res->missing.len < 0)
		puts("The users, quotas, tenants and configs of the source have not been compared, so some may be missing here.");
	for (int32_t i = 0; i < res->missing.len; i++) {
		const struct kp_sync_mirror_res_missing *m = &res->missing.at[i];
		const char *kind = cmd_mirror_text(s, m->kind);
		int32_t listed = rk_str_is(m->kind, "users") ? 0 : m->names.len; /* those are printed above */
		if (listed > 0)
			printf("These %s of the source are missing or different in this cluster:\n", kind);
		for (int32_t k = 0; k < listed; k++)
			printf("  %s\n", cmd_mirror_text(s, m->names.at[k]));
		if (m->count > m->names.len)
			printf("  ... and %d more.\n", m->count - m->names.len);
		if (m->unknown.len >= 0)
			printf("Cannot tell whether %s are missing here: %s.\n", kind, cmd_mirror_text(s, m->unknown));
	}
}
