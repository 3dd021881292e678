/* leftovers.c - what --delete leaves behind at the source: the topics that a planned stop has made read-only. */
#include "base/formats/escape.h"
#include "src/cmd/mirror/session.h"

enum { CHECK_MS = 5000 }; /* the source of a mirror that is being deleted is often gone */

static void
count_topics(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res, struct cmd_mirror_leftovers *left)
{
	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct kp_sync_mirror_res_topics *t = &res->topics.at[i];
		left->incomplete |= t->source_access == KP_ACCESS_UNKNOWN || t->source_access == KP_ACCESS_DENIED;
		if (t->source_access == KP_ACCESS_READ_ONLY)
			left->read_only[left->count++] = rk_arena_str(&s->arena, t->source_name);
	}
}

struct cmd_mirror_leftovers
cmd_mirror_find_leftovers(struct cmd_mirror_session *s)
{
	struct cmd_mirror_leftovers left = {.source = rk_lit("SOURCE")};
	struct kp_sync_mirror_res res;
	struct cmd_mirrors all;

	s->deadline_ms = cmd_now_ms() + rk_min(s->timeout_ms, CHECK_MS);
	left.incomplete = !cmd_mirror_load(s, false, &all);
	bool stopped = !left.incomplete && all.at->topic_count > 0;
	for (int32_t i = 0; stopped && i < all.at->topic_count; i++)
		stopped = rk_str_is(all.at->topics[i].state, "STOPPED");
	if (stopped) {
		left.source = rk_arena_str(&s->arena, cmd_mirror_config(all.at, rk_lit("bootstrap.servers")));
		left.incomplete = !cmd_mirror_sync(s, KP_SYNC_CUTOVER, &res)
		    || (left.read_only = rk_arena_get(&s->arena, (size_t)res.topics.len, sizeof *left.read_only)) == NULL;
		if (!left.incomplete)
			count_topics(s, &res, &left);
	}
	cmd_mirror_next_step(s);
	return left;
}

static void
print_command(struct cmd_mirror_session *s, struct rk_str source, struct rk_str topic)
{
	cmd_say("  rookery configs --bootstrap-server %s --alter --topic %s --delete-config mirror.read.only",
	    rk_shell_word(&s->arena, source), rk_shell_word(&s->arena, topic));
}

void
cmd_mirror_print_leftovers(struct cmd_mirror_session *s, const struct cmd_mirror_leftovers *left)
{
	fflush(stdout);
	if (left->count > 0)
		cmd_say("Still read-only at the source: %s. To undo that, run:", cmd_mirror_count(s, left->count, "topic"));
	for (int32_t i = 0; i < left->count; i++)
		print_command(s, left->source, left->read_only[i]);
	if (left->incomplete) {
		cmd_say("Not all source topics could be checked. After a planned stop, those of a rookery source stay read-only. "
		    "To undo that, run for each:");
		print_command(s, left->source, rk_lit("TOPIC"));
	}
	if (left->count > 0 || left->incomplete)
		cmd_say("Both clusters then accept records. Add --command-config if the source needs credentials.");
}
