/* inventory.c - see inventory.h. */
#include "src/cmd/tier/inventory.h"
#include "base/formats/escape.h"
#include "src/host/objects/store.h"

enum { ARENA_GIB = 3, JSON_MAX = 64 << 20 };

static bool
fits(struct cmd_inventory *v)
{
	return !v->arena.over
	    || cmd_tier_fail(v->session, "the listing needs more than %d GiB of memory; select fewer topics with --topics",
		ARENA_GIB);
}

void *
cmd_inventory_alloc(struct cmd_inventory *v, size_t bytes)
{
	void *at = rk_arena_get(&v->arena, 1, bytes);

	return fits(v) ? at : NULL;
}

const char *
cmd_inventory_text(struct cmd_inventory *v, const char *fmt, ...)
{
	char text[CMD_TIER_WHY];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(text);
	const char *copy = rk_arena_str(&v->arena, rk_str_of(text)).at;
	return fits(v) ? copy : "";
}

struct st_remote_partition
cmd_inventory_id(const struct cmd_stored_partition *p)
{
	return (struct st_remote_partition){p->topic->name, p->topic->id, p->index};
}

bool
cmd_inventory_complete(const int64_t bytes[ST_OBJECTS])
{
	return bytes[ST_OBJECT_LOG] >= 0 && bytes[ST_OBJECT_INDEXES] >= 0 && bytes[ST_OBJECT_MANIFEST] >= 0;
}

bool
cmd_inventory_deleted(const struct cmd_inventory *v, const struct cmd_stored_topic *t)
{
	for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next) {
		const struct st_history *h = st_catalog_history(&v->session->catalog, t->id, p->index);
		if (h != NULL && h->deleted_ms > 0)
			return true;
	}
	return false;
}

/* --- The listing */

static uint64_t
topic_hash(struct rk_uuid id)
{
	return rk_hash(&id, sizeof id, 0);
}

static uint64_t
partition_hash(struct rk_uuid topic_id, int32_t index)
{
	return rk_hash(&index, sizeof index, topic_hash(topic_id));
}

struct cmd_stored_partition *
cmd_inventory_find(const struct cmd_inventory *v, struct rk_uuid topic_id, int32_t index)
{
	uint64_t hash = partition_hash(topic_id, index);

	for (struct rk_node *n = rk_map_first(&v->partition_map, hash); n != NULL; n = rk_map_next(n)) {
		struct cmd_stored_partition *p = rk_of(n, struct cmd_stored_partition, node);
		if (p->index == index && rk_uuid_eq(p->topic->id, topic_id))
			return p;
	}
	return NULL;
}

static struct cmd_stored_topic *
topic_of(struct cmd_inventory *v, struct rk_uuid id)
{
	uint64_t hash = topic_hash(id);

	for (struct rk_node *n = rk_map_first(&v->topic_map, hash); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct cmd_stored_topic, node)->id, id))
			return rk_of(n, struct cmd_stored_topic, node);
	struct cmd_stored_topic *t = cmd_inventory_alloc(v, sizeof *t);
	if (t == NULL)
		return NULL;
	*t = (struct cmd_stored_topic){.id = id, .name = rk_lit(""), .tail = &t->partitions};
	rk_map_add(&v->topic_map, &t->node, hash);
	*v->tail = t;
	v->tail = &t->next;
	return t;
}

static struct cmd_stored_partition *
partition_of(struct cmd_inventory *v, struct cmd_stored_topic *t, int32_t index)
{
	struct cmd_stored_partition *p = cmd_inventory_find(v, t->id, index);

	if (p != NULL || (p = cmd_inventory_alloc(v, sizeof *p)) == NULL)
		return p;
	*p = (struct cmd_stored_partition){.topic = t, .index = index, .tail = &p->segments, .descriptor_bytes = -1,
	    .descriptor_ms = -1, .point_bytes = -1, .point_ms = -1, .log_start = -1};
	rk_map_add(&v->partition_map, &p->node, partition_hash(t->id, index));
	*t->tail = p;
	t->tail = &p->next;
	t->partition_count = (int32_t)rk_max(t->partition_count, index + 1);
	return p;
}

/* The objects of a segment are neighbors in key order. */
static void
add_to_segment(struct cmd_inventory *v, struct cmd_stored_partition *p, const struct cmd_tier_key *k,
    const struct rk_object_entry *e)
{
	struct cmd_stored_segment *g = p->segments == NULL ? NULL : rk_of(p->tail, struct cmd_stored_segment, next);

	if (g == NULL || g->segment.start != k->start || !rk_uuid_eq(g->segment.id, k->id)) {
		if ((g = cmd_inventory_alloc(v, sizeof *g)) == NULL)
			return;
		*g = (struct cmd_stored_segment){.bytes = {-1, -1, -1},
		    .segment = {.partition = cmd_inventory_id(p), .id = k->id, .start = k->start, .custom = RK_STR_NULL}};
		*p->tail = g;
		p->tail = &g->next;
	}
	g->bytes[k->object] = rk_min(rk_max(e->bytes, 0), UINT32_MAX);
	g->modified_ms = rk_max(g->modified_ms, e->modified_ms);
}

static void
add_object(struct cmd_inventory *v, const struct cmd_tier_key *k, const struct rk_object_entry *e)
{
	struct cmd_stored_topic *t = topic_of(v, k->partition.topic_id);
	struct rk_str name = k->partition.topic;

	if (t == NULL)
		return;
	if (!k->descriptor && t->name.len == 0)
		t->name = rk_str_of(cmd_inventory_text(v, "%.*s", name.len, name.at));
	if (!k->descriptor && !rk_str_eq(t->name, name))
		cmd_tier_fail(v->session, "the topics %s and %.*s have the same ID in the store; select one with --topics",
		    t->name.at, name.len, name.at);
	struct cmd_stored_partition *p = partition_of(v, t, k->partition.index);
	t->modified_ms = rk_max(t->modified_ms, e->modified_ms);
	if (p != NULL && k->restore_point) {
		p->point_bytes = rk_min(rk_max(e->bytes, 0), UINT32_MAX);
		p->point_ms = e->modified_ms;
	} else if (p != NULL && k->descriptor) {
		p->descriptor_bytes = rk_min(rk_max(e->bytes, 0), UINT32_MAX);
		p->descriptor_ms = e->modified_ms;
	} else if (p != NULL) {
		add_to_segment(v, p, k, e);
	}
}

static void
add_entry(struct cmd_inventory *v, const struct rk_object_entry *e)
{
	const char *prefix = v->session->prefix;
	const char *name = strncmp(e->key, prefix, strlen(prefix)) == 0 ? e->key + strlen(prefix) : "";
	const char *owner = strstr(name, ST_REMOTE_OWNER);
	struct cmd_tier_key k;

	v->objects++;
	if (cmd_tier_parse_key(name, &k)) {
		if (k.descriptor || cmd_tier_selected(v->session, k.partition.topic, k.partition.topic_id))
			add_object(v, &k, e);
		return;
	}
	v->foreign += strcmp(name, ST_REMOTE_OWNER) != 0 && !rk_str_has_prefix(rk_str_of(name), rk_lit(ST_REMOTE_CLAIMS))
	    && !(rk_str_has_prefix(rk_str_of(name), rk_lit("rookery/")) && strstr(name, ST_REMOTE_DISCARD_SUFFIX) != NULL);
	if (v->overlapping == NULL && owner != NULL && owner > name && strchr(name, '/') > owner)
		v->overlapping = cmd_inventory_text(v, "%s", e->key);
}

struct listing {
	struct rk_object_request request;
	struct cmd_inventory *inventory;
	char after[ST_REMOTE_KEY];
	bool again;
	struct cmd_stored_segment *next; /* again: the first that the listing has not passed */
};

static void
confirm_entry(struct listing *l, const char *listed)
{
	char key[ST_REMOTE_KEY];

	for (; l->next != NULL; l->next = l->next->next) {
		st_remote_key(l->inventory->session->remote, &l->next->segment, ST_OBJECT_LOG, key);
		int order = strncmp(key, listed, (size_t)(strrchr(key, '.') - key) + 1);
		if (order > 0)
			return;
		l->next->confirmed = order == 0;
	}
}

static void
on_page(struct rk_object_request *q)
{
	struct listing *l = rk_of(q, struct listing, request);
	struct cmd_tier *s = l->inventory->session;

	for (uint32_t i = 0; i < q->count && !s->failed; i++) {
		if (strcmp(q->entry[i].key, l->after) <= 0)
			cmd_tier_fail(s, "%s does not list its keys in ascending order", s->store);
		if (l->again)
			confirm_entry(l, q->entry[i].key);
		else
			add_entry(l->inventory, &q->entry[i]);
		rk_str_copy(l->after, sizeof l->after, rk_str_of(q->entry[i].key));
	}
}

static bool
list(struct cmd_inventory *v, const char *prefix, struct cmd_stored_segment *to_confirm)
{
	struct cmd_tier *s = v->session;
	struct listing l = {.request = {.verb = RK_OBJECT_LIST, .key = prefix, .done = on_page}, .inventory = v,
	    .again = to_confirm != NULL, .next = to_confirm};

	do {
		if (host_store_wait(s->world, &l.request) != RK_OBJECT_OK)
			return cmd_tier_fail(s, "cannot list %s: %s", s->store, l.request.why);
		l.request.after = l.after;
		cmd_tier_progress(s, "Objects listed", v->objects);
	} while (l.request.more && !s->failed);
	return !s->failed;
}

bool
cmd_inventory_confirm(struct cmd_inventory *v, struct cmd_stored_segment *first)
{
	char folder[ST_REMOTE_KEY];

	st_remote_key(v->session->remote, &first->segment, ST_OBJECT_LOG, folder);
	strrchr(folder, '/')[1] = '\0';
	return list(v, folder, first);
}

/* --- Descriptors */

struct descriptor_read {
	struct cmd_inventory *inventory;
	struct cmd_stored_partition *partition;
	bool restore_point;
	char name[ST_REMOTE_KEY];
};

static const char *
apply_descriptor(struct cmd_inventory *v, struct cmd_stored_partition *p, struct rk_str text, struct rk_arena *scratch)
{
	struct cmd_stored_topic *t = p->topic;
	struct st_descriptor d;
	const char *why = st_descriptor_parse(text, scratch, &d);

	if (why != NULL)
		return why;
	if (p->index >= d.partitions || (t->name.len > 0 && !rk_str_eq(t->name, d.topic)))
		return "it describes another topic";
	p->log_start = d.log_start;
	struct st_branch *b = d.dropped_below > 0 ? cmd_inventory_alloc(v, sizeof *b) : NULL;
	if (b != NULL && st_branch_read(d.history, b)) {
		p->kept = (struct st_kept){.branch = b, .written_ms = d.written_ms, .below_epoch = d.dropped_below};
		/* A mirror's log can start earlier, with a batch that spans the offset. The store has dropped records there. */
		p->log_start = rk_max(d.log_start, b->log_start);
	}
	t->partition_count = (int32_t)rk_max(t->partition_count, d.partitions);
	t->leader_epoch = (int32_t)rk_max(t->leader_epoch, d.leader_epoch);
	if ((t->newest.configs == NULL || d.written_ms > t->newest.written_ms)
	    && st_descriptor_parse(text, &v->arena, &t->newest) == NULL)
		t->name = t->newest.topic;
	return NULL;
}

static void
on_descriptor(void *arg, struct st_remote_result *result)
{
	struct descriptor_read *r = arg;
	struct cmd_inventory *v = r->inventory;
	struct rk_arena scratch;
	const char *why;

	rk_arena_init(&scratch, JSON_MAX);
	if (cmd_tier_end(v->session, result)) {
		why = r->restore_point ? st_restore_point_parse(result->bytes, &scratch, &r->partition->point)
		    : apply_descriptor(v, r->partition, result->bytes, &scratch);
		if (why != NULL)
			r->partition->damage = cmd_inventory_text(v, "%s%s is unreadable: %s", v->session->prefix, r->name, why);
	} else if (result->cause != RK_OBJECT_MISSING) {
		r->partition->damage = cmd_inventory_text(v, "%s", result->why);
	}
	rk_arena_free(&scratch);
	rk_mem_put(r);
}

static void
read_descriptor(struct cmd_inventory *v, struct cmd_stored_partition *p, bool restore_point)
{
	const struct st_remote_partition id = cmd_inventory_id(p);

	if ((id.topic.len > 0 && !cmd_tier_selected(v->session, id.topic, id.topic_id)) || !cmd_tier_begin(v->session))
		return;
	struct descriptor_read *r = rk_new(struct descriptor_read);
	*r = (struct descriptor_read){.inventory = v, .partition = p, .restore_point = restore_point};
	(restore_point ? st_remote_restore_point_name : st_remote_descriptor_name)(&id, r->name);
	st_remote_get(v->session->remote, r->name, on_descriptor, r);
}

static bool
read_descriptors(struct cmd_inventory *v)
{
	for (struct cmd_stored_topic *t = v->topics; t != NULL; t = t->next)
		for (struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next) {
			if (p->descriptor_bytes >= 0)
				read_descriptor(v, p, false);
			if (p->point_bytes >= 0)
				read_descriptor(v, p, true);
		}
	return cmd_tier_drain(v->session) && fits(v);
}

bool
cmd_inventory_load(struct cmd_inventory *v, struct cmd_tier *s)
{
	*v = (struct cmd_inventory){.session = s, .tail = &v->topics};
	rk_arena_init(&v->arena, (size_t)ARENA_GIB << 30);
	if (!list(v, s->prefix, NULL) || !read_descriptors(v))
		return false;
	for (struct cmd_stored_topic **t = &v->topics; *t != NULL;)
		if (cmd_tier_selected(s, (*t)->name, (*t)->id))
			t = &(*t)->next;
		else
			*t = (*t)->next;
	return cmd_tier_read_metadata(s);
}

struct st_restore_point
cmd_inventory_point(const struct cmd_inventory *v, const struct st_remote_partition *id)
{
	const struct cmd_stored_partition *p = cmd_inventory_find(v, id->topic_id, id->index);

	if (p == NULL)
		return (struct st_restore_point){0};
	return p->point;
}

void
cmd_inventory_free(struct cmd_inventory *v)
{
	rk_assert(v->session->pending == 0);
	rk_map_free(&v->topic_map);
	rk_map_free(&v->partition_map);
	rk_arena_free(&v->arena);
}
