/* sharer_fetch.c - a member of a share group at the partitions' leaders: sessions, records, acknowledgements. */
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/sharer.h"

typedef struct kp_share_fetch_res_responses_partitions got_part;
typedef struct kp_share_acknowledge_req_topics_partitions ack_part;
typedef struct kp_share_acknowledge_req_topics_partitions_acknowledgement_batches ack_run;

/* Several leaders are waited for one after the other, for ROUND_MS together. */
enum { ROUND_MS = 100, PLAIN_MAX = 1 << 30 };

/* Whether the session goes on behind an answer with this error. */
static bool
stepped(struct cmd_sharer *s, struct cmd_sharer_session *n, int16_t wire, struct rk_str message)
{
	if (wire == 0) {
		n->epoch = n->epoch == INT32_MAX ? 1 : n->epoch + 1;
		return true;
	}
	cmd_sharer_lost(s, n->node);
	cmd_sharer_refused(s, wire, message);
	return false;
}

/* --- records */

static struct cmd_held *
hold(struct cmd_sharer *s, int32_t partition, int64_t first, int64_t last)
{
	struct cmd_held *h = rk_mem_room((void **)&s->held, s->helds, &s->held_cap, sizeof *h);

	*h = (struct cmd_held){.record.offset = first, .last = last, .partition = partition, .ack = CMD_GAP};
	s->helds++;
	return h;
}

/* Where in a partition's acquired ranges the records have got to. */
struct walk {
	const got_part *p;
	int32_t range;
	int64_t next; /* offsets below are dealt with */
};

/* What is acquired below this offset and had no record is a gap. True: the offset itself is acquired. */
static bool
reach(struct cmd_sharer *s, struct walk *w, int64_t offset)
{
	for (; w->range < w->p->acquired_records.len; w->range++) {
		int64_t first = rk_max(w->p->acquired_records.at[w->range].first_offset, w->next),
			last = w->p->acquired_records.at[w->range].last_offset;
		if (first <= last && first < offset)
			w->next = hold(s, w->p->partition_index, first, rk_min(last, offset - 1))->last + 1;
		if (offset <= last)
			return offset >= first;
	}
	return false;
}

static bool
take_batch(struct cmd_sharer *s, struct walk *w, const uint8_t *b, size_t len)
{
	enum kp_codec codec = kp_batch_attr(b) & KP_ATTR_CODEC;
	struct rk_str plain = {NULL, 0};
	struct kp_records_iter it;
	struct kp_record r;

	if (kp_batch_attr(b) & KP_ATTR_CONTROL)
		return true;
	if (codec != KP_NONE
	    && kp_inflate_all(codec, b + KP_BATCH_HEAD, len - KP_BATCH_HEAD, PLAIN_MAX, &s->c.arena, &plain) != RK_OK)
		return false;
	kp_records_start(&it, b, (const uint8_t *)plain.at, (size_t)plain.len);
	while (kp_records_next(&it, &r)) {
		if (r.offset < 0 || r.offset == INT64_MAX || !reach(s, w, r.offset))
			continue;
		struct cmd_held *h = hold(s, w->p->partition_index, r.offset, r.offset);
		h->record = r;
		h->deliveries = w->p->acquired_records.at[w->range].delivery_count;
		h->append_time = it.append_time;
		h->ack = CMD_UNSAID;
		w->next = r.offset + 1;
	}
	return !it.bad;
}

/* Bytes that are no records end the member: to call them a gap would finish records that nobody has seen. */
static void
take_records(struct cmd_sharer *s, const got_part *p)
{
	struct walk w = {.p = p};
	const uint8_t *b = p->records.at;
	size_t left = (size_t)rk_max(p->records.len, 0);

	while (left > 0) {
		enum rk_err e = kp_batch_check(b, left);
		if (e == RK_TRUNCATED)
			break;
		size_t len = e == RK_OK ? (size_t)kp_batch_bytes(b) : 0;
		if (e != RK_OK || !take_batch(s, &w, b, len)) {
			s->failed = cmd_fail(s->a, "cannot read the record batch of %.*s-%d at offset %" PRId64,
			    s->topic.len, s->topic.at, p->partition_index, left >= 8 ? kp_batch_base(b) : w.next);
			return;
		}
		b += len;
		left -= len;
	}
	(void)reach(s, &w, INT64_MAX);
}

/* --- fetching */

static bool
led_by(const struct cmd_sharer_part *p, int32_t node)
{
	return p->mine && p->leader == node;
}

/* Ends the sessions that have nothing left to read. The next of the others in turn, and their count; NULL: none. */
static struct cmd_sharer_session *
next_leader(struct cmd_sharer *s, uint32_t *count)
{
	struct cmd_sharer_session *next = NULL;

	for (int32_t p = 0; p < s->parts; p++)
		if (s->part[p].mine && s->part[p].leader >= 0)
			(void)cmd_sharer_session(s, s->part[p].leader);
	*count = 0;
	for (uint32_t i = 1; i <= s->sessions; i++) {
		struct cmd_sharer_session *n = &s->session[(s->turn + i) % s->sessions];
		int32_t p = 0;
		while (p < s->parts && !led_by(&s->part[p], n->node))
			p++;
		if (p == s->parts)
			cmd_sharer_end(s, n);
		else if ((*count)++ == 0)
			next = n;
	}
	s->turn = next == NULL ? 0 : (uint32_t)(next - s->session);
	return next;
}

static void
take_answer(struct cmd_sharer *s, int32_t node, const struct kp_share_fetch_res *res)
{
	for (int32_t t = 0; t < res->responses.len; t++)
		for (int32_t i = 0; i < res->responses.at[t].partitions.len && !s->failed; i++) {
			const got_part *p = &res->responses.at[t].partitions.at[i];
			if (!rk_uuid_eq(res->responses.at[t].topic_id, s->id) || p->partition_index < 0
			    || p->partition_index >= s->parts || s->part[p->partition_index].session != node)
				continue;
			if (p->error_code == 0) {
				take_records(s, p);
				continue;
			}
			s->part[p->partition_index].leader = -1; /* left alone until the cluster has been asked */
			cmd_sharer_refused(s, p->error_code, p->error_message);
		}
}

static void
fetch(struct cmd_sharer *s, struct cmd_sharer_session *n, int64_t wait_ms)
{
	const char *mode = cmd_props_get(&s->c.props, "share.acquire.mode");
	int32_t most = (int32_t)cmd_client_prop_ms(&s->c, "max.poll.records", 500);
	struct kp_share_fetch_req_topics add = {.topic_id = s->id};
	struct kp_share_fetch_req_forgotten_topics_data drop = {.topic_id = s->id};
	struct kp_share_fetch_req req = {.group_id = s->group,
	    .member_id = rk_str_of(s->member),
	    .share_session_epoch = n->epoch,
	    .max_wait_ms = (int32_t)wait_ms,
	    .min_bytes = (int32_t)cmd_client_prop_ms(&s->c, "fetch.min.bytes", 1),
	    .max_bytes = (int32_t)rk_max(cmd_client_prop_ms(&s->c, "fetch.max.bytes", 50 << 20), 1),
	    .max_records = most,
	    .batch_size = most,
	    .share_acquire_mode = mode != NULL && strcasecmp(mode, "record_limit") == 0};
	struct kp_share_fetch_res res;

	add.partitions.at = rk_arena_get(&s->c.arena, (size_t)s->parts, sizeof *add.partitions.at);
	drop.partitions.at = rk_arena_get(&s->c.arena, (size_t)s->parts, sizeof *drop.partitions.at);
	for (int32_t p = 0; p < s->parts && !s->c.arena.over; p++) {
		if (led_by(&s->part[p], n->node) && s->part[p].session < 0) {
			add.partitions.at[add.partitions.len++].partition_index = p;
			s->part[p].session = n->node;
		} else if (!led_by(&s->part[p], n->node) && s->part[p].session == n->node) {
			drop.partitions.at[drop.partitions.len++] = p;
			s->part[p].session = -1;
		}
	}
	req.topics.at = &add;
	req.topics.len = add.partitions.len > 0;
	req.forgotten_topics_data.at = &drop;
	req.forgotten_topics_data.len = drop.partitions.len > 0;
	if (cmd_sharer_call(s, n->node, KP_SHARE_FETCH, &req, &res) && stepped(s, n, res.error_code, res.error_message)) {
		take_answer(s, n->node, &res);
		return;
	}
	for (int32_t p = 0; p < s->parts; p++)
		if (s->part[p].leader == n->node)
			s->part[p].leader = -1;
}

bool
cmd_sharer_fetch(struct cmd_sharer *s, int64_t wait_ms)
{
	uint32_t leaders;
	struct cmd_sharer_session *n = next_leader(s, &leaders);

	rk_assert(s->helds == 0);
	if (n == NULL)
		return false;
	wait_ms = rk_min(wait_ms, cmd_client_prop_ms(&s->c, "fetch.max.wait.ms", 500));
	if (leaders > 1)
		wait_ms = s->in_vain < leaders ? 0 : rk_min(wait_ms, ROUND_MS / leaders + 1);
	fetch(s, n, wait_ms);
	s->in_vain = s->helds > 0 ? 0 : rk_min(s->in_vain + 1, leaders);
	return true;
}

/* --- acknowledging */

/* Neighbours with the same acknowledgement are one run. */
static bool
runs_of(struct cmd_sharer *s, const struct cmd_held *h, uint32_t count, ack_part *p)
{
	static int8_t types[] = {CMD_GAP, CMD_ACCEPT, CMD_RELEASE, CMD_REJECT, CMD_RENEW};
	ack_run *run = rk_arena_get(&s->c.arena, count, sizeof *run);
	int32_t n = 0;
	bool renews = false;

	for (uint32_t i = 0; i < count && run != NULL; i++) {
		if (i > 0 && h[i].ack == h[i - 1].ack && h[i].record.offset == h[i - 1].last + 1)
			run[n - 1].last_offset = h[i].last;
		else
			run[n++] = (ack_run){h[i].record.offset, h[i].last, {&types[h[i].ack], 1}};
		renews |= h[i].ack == CMD_RENEW;
	}
	*p = (ack_part){h->partition, {run, n}};
	return renews;
}

/* All that is held came by one fetch, so from one broker. NULL: no answer; the client's why and err tell. */
static const struct kp_share_acknowledge_res_responses *
send_acks(struct cmd_sharer *s, const struct cmd_held *h, uint32_t count)
{
	struct kp_share_acknowledge_req_topics topic = {.topic_id = s->id};
	struct kp_share_acknowledge_req req = {s->group, rk_str_of(s->member), .topics = {&topic, 1}};
	struct kp_share_acknowledge_res res;
	struct cmd_sharer_session *n = &s->session[s->turn];

	if ((req.share_session_epoch = n->epoch) == 0) {
		cmd_client_fail(&s->c, RK_SHARE_SESSION_NOT_FOUND, "%s", rk_err_text(RK_SHARE_SESSION_NOT_FOUND));
		return NULL;
	}
	topic.partitions.at = rk_arena_get(&s->c.arena, count, sizeof *topic.partitions.at);
	for (uint32_t i = 0, k = 0; i < count && !s->c.arena.over; i = k) {
		while (k < count && h[k].partition == h[i].partition)
			k++;
		req.is_renew_ack |= runs_of(s, h + i, k - i, &topic.partitions.at[topic.partitions.len++]);
	}
	if (!cmd_sharer_call(s, n->node, KP_SHARE_ACKNOWLEDGE, &req, &res))
		return NULL;
	if (!stepped(s, n, res.error_code, res.error_message))
		cmd_client_fail(&s->c, rk_err_of_wire(res.error_code), "%s",
		    cmd_client_says(&s->c, res.error_code, res.error_message));
	else if (res.responses.len == 1)
		return res.responses.at;
	else
		cmd_client_fail(&s->c, RK_UNKNOWN_SERVER_ERROR,
		    "the response of broker %d does not contain the topic", n->node);
	return NULL;
}

static bool
was_taken(struct cmd_sharer *s, const struct kp_share_acknowledge_res_responses *t, int32_t partition)
{
	if (t == NULL)
		return false;
	for (int32_t i = 0; i < t->partitions.len; i++)
		if (t->partitions.at[i].partition_index == partition)
			return cmd_client_good(&s->c, t->partitions.at[i].error_code, t->partitions.at[i].error_message);
	return cmd_client_fail(&s->c, RK_UNKNOWN_SERVER_ERROR,
	    "the broker's response does not contain partition %d", partition);
}

void
cmd_sharer_commit(struct cmd_sharer *s)
{
	uint32_t count = 0, kept = 0;

	for (uint32_t i = 0; i < s->helds; i++)
		count += s->held[i].ack != CMD_UNSAID;
	if (count == 0)
		return;
	struct cmd_held *said = rk_mem_get(count * sizeof *said);
	for (uint32_t i = 0, k = 0; i < s->helds; i++)
		if (s->held[i].ack == CMD_UNSAID)
			s->held[kept++] = s->held[i];
		else
			said[k++] = s->held[i];
	s->helds = kept;
	const struct kp_share_acknowledge_res_responses *answer = send_acks(s, said, count);
	for (uint32_t i = 0, k = 0; i < count; i = k) {
		bool taken = was_taken(s, answer, said[i].partition);
		for (; k < count && said[k].partition == said[i].partition; k++)
			if (taken && said[k].ack == CMD_RENEW) {
				rk_assert(kept == 0); /* or the order were lost */
				struct cmd_held *again = &s->held[s->helds++];
				*again = said[k];
				again->ack = CMD_UNSAID;
				again->renewals++;
			}
		if (s->acked != NULL)
			s->acked(s, said + i, k - i, taken ? RK_OK : s->c.err, s->c.why);
	}
	rk_mem_put(said);
}

void
cmd_sharer_end(struct cmd_sharer *s, struct cmd_sharer_session *n)
{
	struct kp_share_acknowledge_req req = {s->group, rk_str_of(s->member), .share_session_epoch = -1};
	struct kp_share_acknowledge_res res;

	if (n->epoch > 0 && cmd_sharer_call(s, n->node, KP_SHARE_ACKNOWLEDGE, &req, &res))
		cmd_sharer_lost(s, n->node);
}
