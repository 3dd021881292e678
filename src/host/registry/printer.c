/* printer.c - see printer.h. */
#include "src/host/registry/printer.h"
#include "src/host/registry/request.h"

enum { CACHE_MAX = 32 << 20, SUBJECT_BYTES = 256 };

struct entry {
	struct rk_node node;
	char id[RK_AVRO_GUID_BYTES];
	char subject[SUBJECT_BYTES];
	const struct rk_avro_type *type; /* NULL: the lookup has failed */
	enum host_registry_fault fault;
	int64_t retry_ms;
	char why[400];
};

bool
host_printer_init(struct host_printer *p, host_registry_value *value, const void *arg, enum rk_avro_style style,
    size_t text_max)
{
	*p = (struct host_printer){ .style = style, .settings.limit = SIZE_MAX, .text.limit = text_max };
	return host_registry_init(&p->registry, &p->settings, value, arg) == NULL;
}

static void
clear(struct host_printer *p)
{
	rk_map_free(&p->schemas);
	p->schemas = (struct rk_map){ 0 };
	rk_arena_free(&p->cache);
}

void
host_printer_free(struct host_printer *p)
{
	clear(p);
	rk_arena_free(&p->text);
	rk_arena_free(&p->settings);
}

/* NULL: lookups are paused, or there is no memory. */
static struct entry *
entry_of(struct host_printer *p, struct rk_str id, const char *subject, int64_t now_ms)
{
	uint64_t hash = rk_hash(id.at, (size_t)id.len, rk_hash(subject, strlen(subject), 0));
	struct entry *e = NULL;

	for (struct rk_node *n = rk_map_first(&p->schemas, hash); n != NULL && e == NULL; n = rk_map_next(n))
		if (memcmp(rk_of(n, struct entry, node)->id, id.at, (size_t)id.len) == 0
		    && strcmp(rk_of(n, struct entry, node)->subject, subject) == 0)
			e = rk_of(n, struct entry, node);
	if (e != NULL && (e->type != NULL || now_ms < e->retry_ms))
		return e;
	if (now_ms < p->resume_ms)
		return e;
	if (e != NULL)
		rk_map_del(&p->schemas, &e->node);
	if (p->cache.used > CACHE_MAX || p->cache.over)
		clear(p);
	p->cache.limit = p->cache.used + RK_AVRO_SCHEMA_MEMORY;
	if ((e = rk_arena_get(&p->cache, 1, sizeof *e)) == NULL)
		return NULL;
	memcpy(e->id, id.at, (size_t)id.len);
	rk_str_copy(e->subject, sizeof e->subject, rk_str_of(subject));
	rk_map_add(&p->schemas, &e->node, hash);

	struct host_registry_schema schema;
	if (host_registry_by_id(&p->registry, id, subject, &p->cache, &schema)) {
		e->type = schema.type;
	} else {
		e->fault = p->registry.fault;
		e->retry_ms = now_ms + p->failure_ms;
		if (e->fault == HOST_REGISTRY_UNAVAILABLE)
			p->resume_ms = e->retry_ms;
		rk_str_copy(e->why, sizeof e->why, rk_str_of(p->registry.why));
	}
	return e;
}

struct rk_str
host_printer_print(struct host_printer *p, struct rk_avro_frame frame, struct rk_str topic, bool is_key, int64_t now_ms)
{
	char id[RK_AVRO_ID_TEXT], subject[SUBJECT_BYTES];
	struct rk_out out;

	snprintf(subject, sizeof subject, "%.*s-%s", (int)rk_min(rk_max(topic.len, 0), 249), topic.len > 0 ? topic.at : "",
	    is_key ? "key" : "value");
	const struct entry *e = entry_of(p, frame.id, subject, now_ms);
	if (e == NULL || e->type == NULL) {
		host_registry_fail(&p->registry, e == NULL ? HOST_REGISTRY_UNAVAILABLE : e->fault, "Cannot load schema %s: %s",
		    rk_avro_id_text(frame.id, id), e == NULL ? "lookups are paused after a failure" : e->why);
		p->is_blocked = p->registry.fault != HOST_REGISTRY_MISSING;
		return RK_STR_NULL;
	}
	rk_arena_reset(&p->text);
	rk_out_init(&out, &p->text);
	const char *why = rk_avro_print(e->type, frame.datum, p->style, &out);
	struct rk_str text = why == NULL ? rk_out_flat(&out, &p->text) : RK_STR_NULL;
	p->is_blocked = false;
	if (text.len < 0)
		host_registry_fail(&p->registry, HOST_REGISTRY_REFUSED, "Cannot decode the data with schema %s: %s",
		    rk_avro_id_text(frame.id, id), why == NULL ? "its text is too long" : why);
	return text;
}
