/* claims.c - see claims.h. */
#include "storage/remote/claims.h"
#include "storage/remote/op.h"

enum { LONG_DIGITS = 20, CRC_DIGITS = 10, TOKEN_LEN = RK_UUID_TEXT - 1 };
enum { FOLDER_LEN = sizeof ST_REMOTE_CLAIMS + CRC_DIGITS, TOKEN_AT = FOLDER_LEN + LONG_DIGITS + 1,
	OFFSET_AT = TOKEN_AT + TOKEN_LEN + 1, CRC_AT = OFFSET_AT + LONG_DIGITS + 1, SUFFIX_AT = CRC_AT + CRC_DIGITS };

#define INTERVAL_TAG "ival"
enum { TAG_LEN = sizeof INTERVAL_TAG - 1, WAIT_INTERVALS = 2, INTERVAL_MAX_MS = 600000 };

struct rk_uuid
st_claim_token(struct rk_uuid token, int64_t interval_ms)
{
	memcpy(token.id, INTERVAL_TAG, TAG_LEN);
	rk_put32(token.id + TAG_LEN, (uint32_t)rk_min(interval_ms, INTERVAL_MAX_MS));
	return token;
}

int64_t
st_claim_wait_ms(const struct st_claim *c, int64_t interval_ms)
{
	int64_t writer_ms = memcmp(c->token.id, INTERVAL_TAG, TAG_LEN) == 0 ? rk_get32(c->token.id + TAG_LEN) : 0;

	return WAIT_INTERVALS * rk_max(rk_min(writer_ms, INTERVAL_MAX_MS), interval_ms);
}

void
st_claim_name(const char *cluster_id, const struct st_claim *c, char to[ST_REMOTE_KEY])
{
	char token[RK_UUID_TEXT];

	snprintf(to, ST_REMOTE_KEY, ST_REMOTE_CLAIMS "%010u/%020" PRId64 "-%s-%020" PRId64 "-%010u.%s",
	    rk_crc32c(0, cluster_id, strlen(cluster_id)), c->generation, rk_uuid_text(c->token, token), c->metadata_offset,
	    c->metadata_crc, c->firm ? "firm" : "tentative");
}

bool
st_claim_parse(const char *cluster_id, const char *name, struct st_claim *c)
{
	char again[ST_REMOTE_KEY];
	int64_t crc;

	if (strlen(name) <= SUFFIX_AT || !rk_str_int((struct rk_str){ name + FOLDER_LEN, LONG_DIGITS }, &c->generation)
	    || !rk_uuid_parse((struct rk_str){ name + TOKEN_AT, TOKEN_LEN }, &c->token)
	    || !rk_str_int((struct rk_str){ name + OFFSET_AT, LONG_DIGITS }, &c->metadata_offset)
	    || !rk_str_int((struct rk_str){ name + CRC_AT, CRC_DIGITS }, &crc))
		return false;
	c->metadata_crc = (uint32_t)crc;
	c->firm = strcmp(name + SUFFIX_AT, ".firm") == 0;
	st_claim_name(cluster_id, c, again);
	return strcmp(name, again) == 0 && c->generation > 0 && c->generation < INT64_MAX / 2 && c->metadata_offset >= 0
	    && !rk_uuid_zero(c->token);
}

struct st_remote_op *
st_remote_put_claim(struct st_remote *r, const char *cluster_id, const struct st_claim *c, st_remote_done *done,
    void *arg)
{
	char name[ST_REMOTE_KEY];

	rk_assert(c->generation > 0 && !rk_uuid_zero(c->token));
	st_claim_name(cluster_id, c, name);
	return st_remote_put(r, name, rk_str_of(cluster_id), done, arg);
}

/* --- Reading */

struct reading {
	struct st_remote_op op;
	const char *cluster_id;
	struct st_ownership found, *to;
	char after[ST_REMOTE_KEY];
	st_remote_done *done;
	void *arg;
};

static void
set_aside(struct st_ownership *o, struct st_claim *c)
{
	if (c->generation > 0 && o->obsolete_count < ST_OBSOLETE_CLAIMS)
		o->obsolete[o->obsolete_count++] = *c;
	*c = (struct st_claim){ 0 };
}

/* Claims come in key order. */
static void
add_claim(struct st_ownership *o, const struct st_claim *c)
{
	if (c->firm) {
		set_aside(o, &o->firm);
		set_aside(o, &o->tentative);
	}
	*(c->firm ? &o->firm : &o->tentative) = *c;
	o->tentatives = c->firm ? 0 : o->tentatives + (c->generation > o->firm.generation);
	o->generation = c->generation;
}

static void list_page(struct st_remote_op *);

static void
got_page(struct st_remote_op *op)
{
	struct reading *r = rk_of(op, struct reading, op);
	const struct rk_object_request *q = &op->request;
	const char *prefix = op->remote->options.prefix;
	struct st_claim claim;

	for (uint32_t i = 0; i < q->count; i++) {
		const char *key = q->entry[i].key;
		if (strcmp(key, r->after) <= 0)
			st_op_fail(op, RK_OBJECT_CORRUPT, "the listing is not in ascending order");
		snprintf(r->after, sizeof r->after, "%s", key);
		if (strncmp(key, prefix, strlen(prefix)) == 0 && st_claim_parse(r->cluster_id, key + strlen(prefix), &claim))
			add_claim(&r->found, &claim);
	}
	if (q->more) {
		list_page(op);
		return;
	}
	snprintf(op->key, sizeof op->key, "%s" ST_REMOTE_OWNER, prefix);
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .data = r->found.owner,
		.len = ST_OWNER_MAX - 1 }, NULL);
}

static void
list_page(struct st_remote_op *op)
{
	const struct reading *r = rk_of(op, struct reading, op);

	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_LIST,
		.after = r->after[0] == '\0' ? NULL : r->after }, got_page);
}

static void
on_read(void *arg, struct st_remote_result *result)
{
	struct reading *r = arg;
	const struct rk_object_request *q = &r->op.request;

	if (result->cause == RK_OBJECT_MISSING && q->verb == RK_OBJECT_LIST)
		result->cause = RK_OBJECT_REJECTED;
	if (result->cause == RK_OBJECT_OK || result->cause == RK_OBJECT_MISSING) {
		struct rk_str owner = { r->found.owner, result->cause == RK_OBJECT_OK ? (int32_t)q->count : 0 };
		*r->to = r->found;
		rk_str_copy(r->to->owner, sizeof r->to->owner, rk_str_trim(owner));
	}
	r->done(r->arg, result);
}

struct st_remote_op *
st_remote_read_ownership(struct st_remote *remote, const char *cluster_id, struct st_ownership *to,
    st_remote_done *done, void *arg)
{
	struct reading *r = st_op_new(remote, sizeof *r, NULL, on_read, NULL);
	char name[ST_REMOTE_KEY];

	r->op.arg = r;
	r->cluster_id = cluster_id;
	r->to = to;
	r->done = done;
	r->arg = arg;
	st_claim_name(cluster_id, &(struct st_claim){ 0 }, name);
	snprintf(r->op.key, sizeof r->op.key, "%s%.*s", remote->options.prefix, FOLDER_LEN, name);
	list_page(&r->op);
	return &r->op;
}
