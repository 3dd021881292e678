/* pieces.c - a large request for the controller is planned and committed in pieces.
 *
 * The plan postpones the topics that exceed meta_plan_admit's limit, with RK_OPERATION_NOT_ATTEMPTED. After the commit
 * these are planned as a request of their own, until none is left. The client gets one response, in the order of the
 * first piece, and never sees that error. Each topic still changes as a whole. */
#include "base/set.h"
#include "protocol/desc.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/node/request/request.h"

/* Where a message has its list, and where an entry has its fields. -1: it has no such field. */
struct list {
	int32_t at, size, name, id, type, error;
};
#define ENTRY(message, list) typeof(*((struct message *)NULL)->list.at)
#define FIELD(message, list, field) offsetof(ENTRY(message, list), field)
#define LIST(message, list, name) \
	offsetof(struct message, list), sizeof(ENTRY(message, list)), FIELD(message, list, name)
#define TOPICS(api, results)                                                                                      \
	{ LIST(kp_##api##_req, topics, name), -1, -1, -1 },                                                       \
	{ LIST(kp_##api##_res, results, name), -1, -1, FIELD(kp_##api##_res, results, error_code) }
#define RESOURCES(api)                                                                                            \
	{ LIST(kp_##api##_req, resources, resource_name), -1, FIELD(kp_##api##_req, resources, resource_type), -1 }, \
	{ LIST(kp_##api##_res, responses, resource_name), -1, FIELD(kp_##api##_res, responses, resource_type),    \
		FIELD(kp_##api##_res, responses, error_code) }
#define DELETED                                                                                                   \
	{ LIST(kp_delete_topics_res, responses, name), FIELD(kp_delete_topics_res, responses, topic_id), -1,      \
		FIELD(kp_delete_topics_res, responses, error_code) }

static const struct shape {
	int16_t key, from_version;
	struct list asked, results;
} shapes[] = {
	{ KP_CREATE_TOPICS, 0, TOPICS(create_topics, topics) },
	{ KP_CREATE_PARTITIONS, 0, TOPICS(create_partitions, results) },
	{ KP_ALTER_CONFIGS, 0, RESOURCES(alter_configs) },
	{ KP_INCREMENTAL_ALTER_CONFIGS, 0, RESOURCES(incremental_alter_configs) },
	{ KP_DELETE_TOPICS, 6,
		{ LIST(kp_delete_topics_req, topics, name), FIELD(kp_delete_topics_req, topics, topic_id), -1, -1 }, DELETED },
	{ KP_DELETE_TOPICS, 0, { offsetof(struct kp_delete_topics_req, topic_names), sizeof(struct rk_str), 0, -1, -1, -1 },
		DELETED },
};

enum { BY_ID = 256 }; /* in place of a resource type */

struct node_pieces {         /* in the call's arena */
	void *rest, *response; /* the request of the next piece; the results so far */
	struct rk_set places;  /* of the postponed entries in response, by name and by ID */
	bool *merged;          /* for each entry in response: the current piece has given its result */
};

static const struct shape *
shape_of(const struct api_call *c)
{
	for (size_t i = 0; i < rk_countof(shapes); i++)
		if (shapes[i].key == c->head.key && shapes[i].from_version <= c->head.version)
			return &shapes[i];
	return NULL;
}

static struct kp_any *
list_in(void *message, const struct list *l)
{
	return (void *)((char *)message + l->at);
}

static char *
entry(void *message, const struct list *l, int64_t i)
{
	rk_assert(i >= 0 && i < list_in(message, l)->len);
	return (char *)list_in(message, l)->at + i * l->size;
}

static struct rk_str
name_of(const char *e, const struct list *l)
{
	return *(const struct rk_str *)(const void *)(e + l->name);
}

static int8_t
type_of(const char *e, const struct list *l)
{
	return l->type < 0 ? 0 : (int8_t)e[l->type];
}

static struct rk_str
id_of(const char *e, const struct list *l)
{
	return rk_set_id((const void *)(e + l->id));
}

static bool
is_postponed(const char *result, const struct list *l)
{
	return *(const int16_t *)(const void *)(result + l->error) == rk_err_wire(RK_OPERATION_NOT_ATTEMPTED);
}

/* The result of the entry's topic, if that was postponed and still is. */
static char *
postponed_result(struct node_pieces *p, const struct shape *s, const char *e, const struct list *l)
{
	const struct rk_set_entry *place = name_of(e, l).len < 0 && l->id >= 0 ? rk_set_find(&p->places, id_of(e, l), BY_ID)
	    : rk_set_find(&p->places, name_of(e, l), type_of(e, l));
	char *result = place == NULL ? NULL : entry(p->response, &s->results, place->value);

	return result != NULL && is_postponed(result, &s->results) ? result : NULL;
}

/* The response lies in the plan's arena, which ends with its batch. NULL: the call's arena is over. */
static void *
copy_response(struct api_call *c)
{
	void *copy = rk_arena_get(&c->arena, 1, kp_desc_size(c->api->res));
	struct rk_out out;

	rk_out_init(&out, &c->arena);
	kp_write_answer(c->api->res, c->head.version, c->res, &out);
	struct rk_str bytes = rk_out_flat(&out, &c->arena);
	c->arena.over |= c->arena.over
	    || kp_read(c->api->res, c->head.version, bytes.at, (size_t)bytes.len, &c->arena, copy, NULL) != RK_OK;
	return c->arena.over ? NULL : copy;
}

/* After the first piece. NULL: nothing is postponed, or the arena is over. */
static struct node_pieces *
begin(struct api_call *c, const struct shape *s)
{
	const struct list *l = &s->results;
	int32_t count = list_in(c->res, l)->len, first = 0;

	while (first < count && !is_postponed(entry(c->res, l, first), l))
		first++;
	if (first >= count)
		return NULL;
	struct node_pieces *p = rk_arena_get(&c->arena, 1, sizeof *p);
	void *response = copy_response(c), *rest = rk_arena_get(&c->arena, 1, kp_desc_size(c->api->req));
	struct kp_any asked = *list_in(c->req, &s->asked);
	void *entries = rk_arena_get(&c->arena, (size_t)asked.len, (size_t)s->asked.size);
	bool *merged = rk_arena_get(&c->arena, (size_t)count, sizeof *merged);
	if (c->arena.over)
		return NULL;
	*p = (struct node_pieces){ memcpy(rest, c->req, kp_desc_size(c->api->req)), response,
		rk_set_make(&c->arena, count - first), merged };
	list_in(rest, &s->asked)->at = memcpy(entries, asked.at, (size_t)asked.len * (size_t)s->asked.size);
	for (int32_t i = first; i < count; i++) {
		const char *e = entry(response, l, i);
		if (!is_postponed(e, l))
			continue;
		rk_set_add(&p->places, name_of(e, l), type_of(e, l))->value = (uint32_t)i;
		if (s->asked.id >= 0)
			rk_set_add(&p->places, id_of(e, l), BY_ID)->value = (uint32_t)i;
	}
	return p;
}

/* Leaves in c->res only the results that this piece has decided, so that the call's memory stays linear.
 * From the last result on: a DeleteTopics response lists invalid mentions of a topic before its real result. */
static void
keep_decided(struct api_call *c, struct node_pieces *p, const struct shape *s)
{
	const struct list *l = &s->results;
	struct kp_any *results = list_in(c->res, l);
	int32_t first = results->len;

	memset(p->merged, 0, (size_t)list_in(p->response, l)->len * sizeof *p->merged);
	for (int32_t i = results->len; i-- > 0;) {
		char *e = entry(c->res, l, i), *result = postponed_result(p, s, e, l);
		if (result == NULL)
			continue;
		bool *merged = &p->merged[(result - entry(p->response, l, 0)) / l->size];
		if (!*merged && !is_postponed(e, l))
			memmove(entry(c->res, l, --first), e, (size_t)l->size);
		*merged = true;
	}
	if (first < results->len)
		results->at = entry(c->res, l, first);
	results->len -= first;
}

static void
merge(struct api_call *c, struct node_pieces *p, const struct shape *s)
{
	const struct list *l = &s->results;

	keep_decided(c, p, s);
	void *piece = copy_response(c);
	if (piece == NULL) /* the call ends with this batch, and is still audited */
		piece = c->res;
	for (int32_t i = 0; i < list_in(piece, l)->len; i++) {
		char *result = postponed_result(p, s, entry(piece, l, i), l);
		if (result != NULL)
			memcpy(result, entry(piece, l, i), (size_t)l->size);
	}
}

const void *
node_pieces_request(const struct node_call *k)
{
	return k->pieces == NULL ? k->api.req : k->pieces->rest;
}

bool
node_pieces_continue(struct node_call *k)
{
	struct api_call *c = &k->api;
	const struct shape *s = shape_of(c);
	int32_t left = 0;

	if (k->pieces != NULL)
		merge(c, k->pieces, s);
	else if (s != NULL)
		k->pieces = begin(c, s);
	struct node_pieces *p = k->pieces;
	if (p == NULL)
		return false;
	memcpy(c->res, p->response, kp_desc_size(c->api->res)); /* for the audit log, even if the call ends early */
	if (c->arena.over)
		return false;
	for (int32_t i = 0; i < list_in(p->rest, &s->asked)->len; i++)
		if (postponed_result(p, s, entry(p->rest, &s->asked, i), &s->asked) != NULL)
			memmove(entry(p->rest, &s->asked, left++), entry(p->rest, &s->asked, i), (size_t)s->asked.size);
	if (left == 0 || left == list_in(p->rest, &s->asked)->len) /* the second: the piece was refused as a whole */
		return false;
	list_in(p->rest, &s->asked)->len = left;
	return true;
}
