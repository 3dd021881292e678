/* streams_help.c - see streams_help.h. */
#include "tests/coord/streams_help.h"
#include "protocol/desc.h"

enum { WORDS = 8 };
#define ADD(list)                                                                                                    \
	({                                                                                                               \
		rk_assert((list).len < WORDS);                                                                               \
		(list).at = (list).at != NULL ? (list).at : rk_arena_get(a, WORDS, sizeof *(list).at);                       \
		&(list).at[(list).len++];                                                                                    \
	})

static void
take_word(struct kp_streams_group_heartbeat_req_topology_subtopologies *s, struct rk_str word, struct rk_arena *a)
{
	const char *colon = memchr(word.at, ':', (size_t)word.len);
	struct rk_str name = { word.at + 1, colon == NULL ? word.len - 1 : (int32_t)(colon - word.at) - 1 };
	int32_t partitions = colon == NULL ? 0 : (int32_t)strtol(colon + 1, NULL, 10);

	if (word.at[0] == '<') {
		*ADD(s->repartition_source_topics) = (typeof(*s->repartition_source_topics.at)){ name, partitions, 0, { NULL, 0 } };
	} else if (word.at[0] == '=') {
		*ADD(s->state_changelog_topics) = (typeof(*s->state_changelog_topics.at)){ name, partitions, 0, { NULL, 0 } };
	} else if (word.at[0] == '>') {
		*ADD(s->repartition_sink_topics) = name;
	} else if (word.at[0] == '&') {
		typeof(s->copartition_groups.at) g = ADD(s->copartition_groups);
		for (int16_t i = 0; i < s->source_topics.len; i++)
			*ADD(g->source_topics) = i;
		for (int16_t i = 0; i < s->repartition_source_topics.len; i++)
			*ADD(g->repartition_source_topics) = i;
	} else {
		*ADD(s->source_topics) = word;
	}
}

struct kp_streams_group_heartbeat_req_topology *
topology_of(const char *text, struct rk_arena *a)
{
	struct kp_streams_group_heartbeat_req_topology *t = rk_arena_get(a, 1, sizeof *t);
	int32_t at = 0;

	for (const char *p = text; *p != '\0'; p++)
		t->subtopologies.len += p == text || *p == ';';
	t->subtopologies.at = rk_arena_get(a, (size_t)t->subtopologies.len, sizeof *t->subtopologies.at);
	for (int32_t i = 0; i < t->subtopologies.len; i++)
		t->subtopologies.at[i].subtopology_id = rk_arena_print(a, "%d", i);
	for (int32_t len; *text != '\0'; text += len == 0 ? 1 : len) {
		len = (int32_t)strcspn(text, " ;");
		at += *text == ';';
		if (len > 0)
			take_word(&t->subtopologies.at[at], (struct rk_str){ text, len }, a);
	}
	return t;
}

struct rk_str
topology_bytes(const struct kp_streams_group_heartbeat_req_topology *t, struct rk_arena *a)
{
	struct kp_desc d = kp_part(&kp_streams_group_heartbeat_req_d, "topology");
	struct rk_out o;

	rk_out_init(&o, a);
	kp_write(&d, 0, t, &o);
	return rk_out_flat(&o, a);
}

struct kp_streams_group_heartbeat_req
streams_beat(const char *group, const char *member, int32_t epoch, const char *topology, struct rk_arena *a)
{
	struct kp_streams_group_heartbeat_req q;

	kp_defaults(&kp_streams_group_heartbeat_req_d, &q);
	q.group_id = rk_str_of(group);
	q.member_id = rk_str_of(member);
	q.member_epoch = epoch;
	if (topology == NULL)
		return q;
	q.topology = topology_of(topology, a);
	q.rebalance_timeout_ms = 20000;
	q.process_id = q.member_id;
	q.active_tasks.len = q.standby_tasks.len = q.warmup_tasks.len = 0;
	return q;
}
