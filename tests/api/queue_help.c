/* queue_help.c - see queue_help.h. */
#include "tests/api/queue_help.h"
#include "src/coord/group/group.h"

struct member m[MEMBERS];
struct api_shared shared;
struct kept kept[2];
bool held;
enum rk_err ask_err, post_err;
uint32_t reads, writes, posts;
struct coord_share_post posted;
char letters[1 << 16];

static struct coord_share_ask *asked[2]; /* a queue has one at a time */
static struct coord_share_post *posting[2];
static struct access_who somebody = { .holds = 1, .principal = rk_lit("User:ANONYMOUS"), .peer = "127.0.0.1:5" };
static char text[1 << 16];

static void rk_format(2, 3)
say(char to[1 << 16], const char *fmt, ...)
{
	size_t len = strlen(to);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(to + len, (1 << 16) - len, fmt, ap);
	va_end(ap);
}

/* --- the share coordinator */
static void
ask(void *arg, struct coord_share_ask *a)
{
	ck_assert(asked[a->key.partition] == NULL && a->state.leader_epoch >= 0);
	asked[a->key.partition] = a;
	a->carried = arg;
}

static void
unask(void *arg, struct coord_share_ask *a)
{
	(void)arg;
	asked[a->key.partition] = NULL;
	a->carried = NULL;
}

static void
post(void *arg, struct coord_share_post *p)
{
	ck_assert(posting[p->spread] == NULL);
	posting[p->spread] = p;
	p->carried = arg;
}

static void
unpost(void *arg, struct coord_share_post *p)
{
	(void)arg;
	posting[p->spread] = NULL;
	p->carried = NULL;
}

static const struct coord_share_world world = { kept, ask, unask, post, unpost };

static void
keep(struct kept *k, const struct coord_share_state *s)
{
	ck_assert_int_ge(s->start, k->start);
	k->start = s->start;
	k->complete = s->complete;
	for (const struct coord_share_run *x = s->runs; x < s->runs + s->count; x++)
		for (int64_t o = x->first; o <= x->last && o < OFFSETS; o++)
			if (x->deliveries > k->at[o].deliveries || (x->deliveries == k->at[o].deliveries && x->state > k->at[o].state))
				k->at[o].deliveries = x->deliveries, k->at[o].state = x->state;
}

static void
answer(struct coord_share_ask *a)
{
	static struct coord_share_run run[OFFSETS];
	struct kept *k = &kept[a->key.partition];
	struct coord_share_state s = { .state_epoch = k->state_epoch, .start = k->start, .runs = run };
	bool reading = a->what == COORD_SHARE_READ;
	enum rk_err err = ask_err != RK_OK ? ask_err : a->state.leader_epoch < k->leader_epoch ? RK_FENCED_LEADER_EPOCH
	    : !reading && a->state.state_epoch < k->state_epoch ? RK_FENCED_STATE_EPOCH : RK_OK;

	unask(NULL, a);
	*(reading ? &reads : &writes) += 1;
	if (err == RK_OK && !reading)
		keep(k, &a->state);
	for (int64_t o = rk_max(k->start, 0); reading && o < OFFSETS; o++)
		if (k->at[o].deliveries > 0 || k->at[o].state != COORD_AVAILABLE)
			run[s.count++] = (struct coord_share_run){ o, o, k->at[o].deliveries, k->at[o].state };
	a->done(a, err, RK_STR_NULL, &s);
}

static void
deliver(struct coord_share_post *p)
{
	struct kp_records_iter it;
	struct rk_str name, value;
	struct kp_record r;

	unpost(NULL, p);
	posts++;
	ck_assert_int_eq(kp_batch_check(p->batch.at, (size_t)p->batch.len), RK_OK);
	posted = *p;
	posted.topic = rk_arena_str(&b.arena, p->topic);
	posted.batch = rk_arena_str(&b.arena, p->batch);
	kp_records_start(&it, p->batch.at, NULL, 0);
	while (post_err == RK_OK && kp_records_next(&it, &r)) {
		say(letters, "%.*s %.*s", (int)rk_min(r.key.len < 0 ? 1 : r.key.len, 8), r.key.len < 0 ? "-" : r.key.at,
		    (int)rk_min(r.value.len < 0 ? 1 : r.value.len, 8), r.value.len < 0 ? "-" : r.value.at);
		while (kp_record_header(&r, &name, &value))
			say(letters, " %.*s=%.*s", name.len - 13, name.at + 13, value.len, value.at); /* "__dlq.errors." */
		say(letters, "\n");
	}
	p->done(p, post_err);
}

void
go(void)
{
	for (bool more = true; more;) {
		more = false;
		coord_queues_turn(shared.queues);
		settle();
		coord_queues_turn(shared.queues);
		coord_queues_check(shared.queues);
		for (int i = 0; i < 2 && !held; i++) {
			more |= asked[i] != NULL || posting[i] != NULL;
			if (asked[i] != NULL)
				answer(asked[i]);
			if (posting[i] != NULL)
				deliver(posting[i]);
		}
		more |= b.w.first != NULL;
	}
}

void
one_answer(void)
{
	ck_assert_ptr_nonnull(asked[0]);
	answer(asked[0]);
}

void
later(int64_t ms)
{
	pass(ms);
	go();
}

/* --- the broker */
static void
finished(struct api_call *c)
{
	struct member *x = rk_of(c, struct member, call);

	ck_assert(x->waits && c->abandon == NULL);
	x->waits = false;
}
struct api_node hears = { .finish = finished };

static void
attach(struct core *core)
{
	(void)coord_new(core, coord_group_kind());
	coord_share_world(core, &world);
	shared = (struct api_shared){ .node = &hears, .env = &b.w.env, .conf = t_conf, .core = core, .timers = &b.timers,
		.image = t_image, .node_id = 1, .queues = coord_queues_new(core) };
}

void
share_version_is(int16_t level)
{
	committed(KP_FEATURE_LEVEL_RECORD,
	    &(struct kp_feature_level_record){ .name = rk_lit("share.version"), .feature_level = level });
}

void
group_config_is(const char *name, const char *value)
{
	committed(KP_CONFIG_RECORD, &(struct kp_config_record){ .resource_type = 32, .resource_name = rk_lit("g"),
	    .name = rk_str_of(name), .value = rk_str_of(value) });
}

void
share_begin(void)
{
	broker_made = attach;
	broker_begin();
	share_version_is(2);
	topic_is("t", T, 2);
	group_config_is("share.auto.offset.reset", "earliest");
	memset(m, 0, sizeof m);
	memset(kept, 0, sizeof kept);
	kept[0].start = kept[1].start = -1;
	held = false;
	ask_err = post_err = RK_OK;
	reads = writes = posts = letters[0] = 0;
	hears.fetch_fits = NULL;
	for (struct member *x = m; x < m + MEMBERS; x++) {
		snprintf(x->id, sizeof x->id, "m%d", (int)(x - m));
		kp_defaults(&kp_share_fetch_req_d, &x->q);
		x->q.group_id = rk_lit("g");
		x->q.member_id = rk_str_of(x->id);
		x->q.max_wait_ms = x->q.max_records = x->q.batch_size = 500;
		x->q.min_bytes = 1;
		x->q.topics.at = &x->topic;
		x->q.topics.len = x->topic.partitions.len = x->part[1].partition_index = 1;
		x->topic.partitions.at = x->part;
		memset(x->topic.topic_id.id, T, sizeof x->topic.topic_id.id);
	}
}

static void
clear(struct member *x)
{
	ck_assert(!x->waits);
	for (int32_t i = 0; i < x->fetched.responses.len; i++)
		for (int32_t k = 0; k < x->fetched.responses.at[i].partitions.len; k++)
			if (x->fetched.responses.at[i].partitions.at[k].records.out != NULL)
				rk_out_drop(x->fetched.responses.at[i].partitions.at[k].records.out);
	kp_defaults(&kp_share_fetch_res_d, &x->fetched);
	kp_defaults(&kp_share_acknowledge_res_d, &x->acked);
	rk_arena_free(&x->call.arena);
}

static void
cut_off(struct member *x)
{
	x->call.gone = true;
	if (x->waits)
		x->call.abandon(&x->call);
	coord_queues_gone(shared.queues, x);
}

void
leaves(struct member *x)
{
	cut_off(x);
	go();
}

static void
down(void)
{
	for (struct member *x = m; x < m + MEMBERS; x++) {
		x->call.gone = true;
		if (x->waits)
			x->call.abandon(&x->call);
		clear(x);
	}
	for (struct member *x = m; x < m + MEMBERS; x++)
		cut_off(x);
	posix_forget(&b.w);
	coord_queues_free(shared.queues);
	ck_assert(asked[0] == NULL && asked[1] == NULL && posting[0] == NULL && posting[1] == NULL);
}

void
share_over(void)
{
	down();
	broker_end();
	broker_made = NULL;
}

void
share_crash(void)
{
	down();
	broker_crash();
	for (struct member *x = m; x < m + MEMBERS; x++)
		x->q.share_session_epoch = 0;
}

void
produce(int32_t partition, int32_t batches, int32_t records)
{
	for (int32_t i = 0; i < batches; i++)
		ck_assert_int_eq(put(part("t", partition), batch_of(records, b.w.wall_ms)).err, RK_OK);
	go();
}

/* --- requests */
static void
open_call(struct member *x, int16_t key, void *req, void *res)
{
	clear(x);
	x->call = (struct api_call){ .shared = &shared, .who = &somebody, .now_ms = b.w.now_ms, .wall_ms = b.w.wall_ms,
		.head = { .key = key, .version = 2, .client_id = rk_lit("test") }, .listener = "PLAINTEXT", .node = x, .req = req,
		.res = res };
	x->fetches = key == KP_SHARE_FETCH;
	rk_arena_init(&x->call.arena, 64 << 20);
}

/* The two requests have the same fields for it. */
static void *
parse(struct member *x, const char *s, int32_t *count)
{
	struct kp_share_fetch_req_topics_partitions_acknowledgement_batches *all =
	    rk_arena_get(&x->call.arena, strlen(s) + 1, sizeof *all);
	int8_t *type = rk_arena_get(&x->call.arena, strlen(s) + 1, 1);
	const char *names = "garjn";
	char *end;

	for (*count = 0; *s != '\0'; s += *s == ' ', ++*count) {
		all[*count].first_offset = all[*count].last_offset = strtoll(s, &end, 10);
		if (*end == '-')
			all[*count].last_offset = strtoll(end + 1, &end, 10);
		all[*count].acknowledge_types.at = type;
		for (s = end + 1; *s != ' ' && *s != '\0'; s++, all[*count].acknowledge_types.len++)
			*type++ = (int8_t)(strchr(names, *s) != NULL ? strchr(names, *s) - names : *s - '0');
	}
	return all;
}

static const char *
asked_it(struct member *x, enum api_fate fate, int16_t error)
{
	ck_assert(fate == API_NOW || (fate == API_LATER && x->call.abandon != NULL));
	x->waits = fate == API_LATER;
	x->q.share_session_epoch += error == 0;
	go();
	return got(x);
}

const char *
fetch(struct member *x, const char *acks)
{
	open_call(x, KP_SHARE_FETCH, NULL, &x->fetched);
	struct kp_share_fetch_req *q = x->call.req = rk_arena_get(&x->call.arena, 1, sizeof *q);
	x->part[0].acknowledgement_batches.at = parse(x, acks, &x->part[0].acknowledgement_batches.len);
	*q = x->q;
	enum api_fate fate = api_share_fetch(&x->call, q, &x->fetched);
	return asked_it(x, fate, x->fetched.error_code);
}

const char *
ack(struct member *x, const char *acks)
{
	struct kp_share_acknowledge_req_topics_partitions p = { .partition_index = x->part[0].partition_index };
	struct kp_share_acknowledge_req_topics t = { x->topic.topic_id, { &p, 1 } };
	struct kp_share_acknowledge_req q = { x->q.group_id, x->q.member_id, x->q.share_session_epoch,
		strchr(acks, 'n') != NULL, { &t, 1 } };

	open_call(x, KP_SHARE_ACKNOWLEDGE, &q, &x->acked);
	p.acknowledgement_batches.at = parse(x, acks, &p.acknowledgement_batches.len);
	enum api_fate fate = api_share_acknowledge(&x->call, &q, &x->acked);
	return asked_it(x, fate, x->acked.error_code);
}

static const char *
name_of(int16_t error)
{
	return error == 0 ? "ok" : rk_err_name(rk_err_of_wire(error));
}

const char *
got(struct member *x)
{
	if (x->waits)
		return "waits";
	if (!x->fetches)
		return name_of(x->acked.responses.len == 0 ? x->acked.error_code
		    : x->acked.responses.at[0].partitions.at[0].error_code);
	text[0] = '\0';
	for (int32_t i = 0; i < x->fetched.responses.len; i++)
		for (int32_t k = 0; k < x->fetched.responses.at[i].partitions.len; k++) {
			const struct kp_share_fetch_res_responses_partitions *p = &x->fetched.responses.at[i].partitions.at[k];
			const char *gap = text[0] == '\0' ? "" : "; ";
			if (p->acknowledge_error_code != 0)
				say(text, "%sack:%s", gap, name_of(p->acknowledge_error_code)), gap = " ";
			if (p->error_code != 0)
				say(text, "%s%s", gap, name_of(p->error_code));
			for (int32_t n = 0; n < p->acquired_records.len; n++, gap = " ") {
				say(text, "%s%" PRId64 "-%" PRId64, gap, p->acquired_records.at[n].first_offset,
				    p->acquired_records.at[n].last_offset);
				if (p->acquired_records.at[n].delivery_count != 1)
					say(text, "x%d", p->acquired_records.at[n].delivery_count);
			}
		}
	return text[0] == '\0' ? name_of(x->fetched.error_code) : text;
}

const char *
batches_of(struct member *x)
{
	const struct rk_out *o = x->fetched.responses.at[0].partitions.at[0].records.out;
	uint8_t head[KP_BATCH_HEAD];

	text[0] = '\0';
	for (const struct rk_piece *p = o->piece; p < o->piece + o->count; p++) {
		uint64_t at = 0;
		ck_assert_int_eq(p->kind, RK_FILE);
		for (; at < p->len; at += (uint64_t)kp_batch_bytes(head)) {
			ck_assert_int_eq(rk_file_read(p->u.in.file, p->u.in.pos + at, head, sizeof head), RK_OK);
			say(text, "%s%" PRId64, text[0] == '\0' ? "" : " ", kp_batch_base(head));
		}
		ck_assert_uint_eq(at, p->len);
	}
	return text;
}

const char *
kept_as(int32_t partition)
{
	static const char *const name[] = { "available", "acquired", "acknowledged", "archiving", "archived" };
	const struct kept *k = &kept[partition];
	int64_t o = k->start;

	while (o >= 0 && o < OFFSETS && (k->at[o].state == COORD_ACKNOWLEDGED || k->at[o].state == COORD_ARCHIVED))
		o++;
	snprintf(text, sizeof text, "%" PRId64 ":", o);
	for (int64_t to = o; o >= 0 && o < OFFSETS; o = ++to) {
		while (to + 1 < OFFSETS && k->at[to + 1].state == k->at[o].state && k->at[to + 1].deliveries == k->at[o].deliveries)
			to++;
		if (k->at[o].state != COORD_AVAILABLE || k->at[o].deliveries > 0)
			say(text, " %" PRId64 "-%" PRId64 "x%d %s", o, to, k->at[o].deliveries, name[k->at[o].state]);
	}
	return text;
}

int64_t
metric(const char *line)
{
	struct rk_out o;

	rk_out_init(&o, &b.arena);
	coord_queues_metrics(shared.queues, &o);
	snprintf(text, sizeof text, "\nrookery_share_%s ", line);
	const char *at = strstr(rk_out_flat(&o, &b.arena).at, text);
	ck_assert_ptr_nonnull(at);
	return strtoll(at + strlen(text), NULL, 10);
}
