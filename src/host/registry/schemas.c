/* schemas.c - the registry's routes: loads schemas with their references, and finds or registers IDs. */
#include "base/formats/json_write.h"
#include "src/host/registry/request.h"

enum { REFERENCES_MAX = 200, CONFLICT_RETRIES = 3, CONFLICT_PAUSE_US = 200000 };

struct loader {
	struct host_registry *registry;
	struct rk_avro_parser parser;
	struct rk_set references; /* by subject and version */
};

/* A rule can encrypt fields, so ignoring it would write them as plain text. */
static bool
check_format(struct host_registry *r, const struct rk_json *response)
{
	const struct rk_json *rules = rk_json_get(response, "ruleSet");
	struct rk_str format = rk_json_text(response, "schemaType");

	if (format.len > 0 && !rk_str_is(format, "AVRO"))
		return host_registry_fail(r, HOST_REGISTRY_REFUSED, "its type is %.40s, and rookery supports only AVRO", format.at);
	for (const struct rk_json *list = rules == NULL ? NULL : rules->first; list != NULL; list = list->next)
		if (rk_json_item_count(list) > 0)
			return host_registry_fail(r, HOST_REGISTRY_REFUSED, "it has a ruleSet, which rookery cannot apply");
	return true;
}

static bool
lacks(struct host_registry *r, const char *member)
{
	return host_registry_fail(r, HOST_REGISTRY_UNAVAILABLE, "schema registry %.200s: the response has no valid %s",
	    r->settings->servers[r->settings->current].url, member);
}

static bool
read_id(struct host_registry *r, const struct rk_json *response, int32_t *id)
{
	int64_t n;

	if (!rk_json_int(rk_json_get(response, "id"), &n) || n < 0 || n > INT32_MAX)
		return lacks(r, "ID");
	*id = (int32_t)n;
	return true;
}

/* A negative version is the latest. */
static const struct rk_json *
get_version(struct host_registry *r, const char *subject, int64_t version, struct rk_arena *a)
{
	const char *escaped = host_registry_escape(a, subject);

	return host_registry_request(r, version < 0 ? rk_arena_print(a, "/subjects/%s/versions/latest", escaped).at
	    : rk_arena_print(a, "/subjects/%s/versions/%" PRId64 "?deleted=true", escaped, version).at, NULL, a);
}

/* A subject of the form :.CONTEXT:NAME starts with its context. Returns that prefix, which may be empty. */
static struct rk_str
context_of(const char *subject)
{
	const char *end = subject != NULL && strncmp(subject, ":.", 2) == 0 ? strchr(subject + 2, ':') : NULL;

	return end == NULL ? rk_lit("") : (struct rk_str){ subject, (int32_t)(end + 1 - subject) };
}

static bool load(struct loader *, const struct rk_json *response, const char *subject, const struct rk_avro_type **);

/* A reference without a context is in that of the subject that refers to it. */
static bool
load_reference(struct loader *l, const struct rk_json *reference, struct rk_str context)
{
	struct host_registry *r = l->registry;
	struct rk_str subject = rk_json_text(reference, "subject");
	const struct rk_avro_type *type;
	int64_t version;

	if (subject.len <= 0 || !rk_json_int(rk_json_get(reference, "version"), &version))
		return lacks(r, "reference");
	if (context_of(subject.at).len == 0)
		subject = rk_arena_print(l->parser.arena, "%.*s%s", context.len, context.at, subject.at);
	if (l->parser.arena->over)
		return host_registry_fail(r, HOST_REGISTRY_REFUSED, "its references are too large");
	if (rk_set_seen(&l->references, subject, version))
		return true;
	if (l->references.count > REFERENCES_MAX)
		return host_registry_fail(r, HOST_REGISTRY_REFUSED, "it has more than %d references", REFERENCES_MAX);
	const struct rk_json *response = get_version(r, subject.at, version, l->parser.arena);
	if (response == NULL && r->fault == HOST_REGISTRY_MISSING)
		return host_registry_fail(r, HOST_REGISTRY_REFUSED, "its reference to %.200s is broken: %s", subject.at, r->why);
	return response != NULL && load(l, response, subject.at, &type);
}

/* The subject is the one that was asked for, or NULL. The response may name another, as for an alias. */
static bool
load(struct loader *l, const struct rk_json *response, const char *subject, const struct rk_avro_type **type)
{
	struct rk_str text = rk_json_text(response, "schema"), named = rk_json_text(response, "subject");
	struct rk_str context = context_of(named.len > 0 && context_of(named.at).len > 0 ? named.at : subject);

	if (text.len < 0)
		return lacks(l->registry, "schema");
	if (!check_format(l->registry, response))
		return false;
	for (const struct rk_json *j = rk_json_items(rk_json_get(response, "references")); j != NULL; j = j->next)
		if (!load_reference(l, j, context))
			return false;
	return (*type = rk_avro_parse(&l->parser, text)) != NULL
	    || host_registry_fail(l->registry, HOST_REGISTRY_REFUSED, "it is not a valid Avro schema: %s", l->parser.why);
}

static bool
load_all(struct host_registry *r, const struct rk_json *response, const char *subject, struct rk_arena *a,
    const struct rk_avro_type **type)
{
	struct loader l = { .registry = r, .references = rk_set_make(a, 8) };

	rk_avro_parser_init(&l.parser, a);
	return load(&l, response, subject, type);
}

/* A login may lack the right to list the subjects, and a long list does not fit. */
static bool
list_subjects(struct host_registry *r, bool *is_empty)
{
	struct rk_arena a = { .limit = 1 << 20 };
	const struct rk_json *j = host_registry_request(r, "/subjects?deleted=true&limit=1", NULL, &a);
	bool good = j != NULL ? j->kind == RK_JSON_ARRAY || lacks(r, "list of subjects")
	                      : r->status == 403 || (r->status == 200 && a.over);

	*is_empty = j != NULL && j->count == 0;
	rk_arena_free(&a);
	return good;
}

bool
host_registry_check(struct host_registry *r)
{
	bool is_empty;

	return list_subjects(r, &is_empty);
}

/* A registry that has lost its data says nothing about an ID. */
static bool
confirm_missing(struct host_registry *r)
{
	bool is_empty;

	if (!list_subjects(r, &is_empty))
		return false;
	return host_registry_fail(r, is_empty ? HOST_REGISTRY_UNAVAILABLE : HOST_REGISTRY_MISSING,
	    "schema registry %.200s has no %s", r->settings->servers[r->settings->current].url,
	    is_empty ? "schemas at all" : "such schema");
}

/* The registry looks for an ID in all contexts that have the subject, but older ones do not say where they found it.
 * This asks them. One that lacks the route has no contexts. */
static bool
find_subject(struct host_registry *r, const char *id, const char **subject, struct rk_arena *a)
{
	const struct rk_json *all = host_registry_request(r,
	    rk_arena_print(a, "/schemas/ids/%s/subjects?deleted=true&subject=%s", id, host_registry_escape(a, *subject)).at,
	    NULL, a);
	const struct rk_json *first = rk_json_items(all);

	if (first != NULL && first->kind == RK_JSON_STRING)
		*subject = first->text.at;
	return all != NULL || (r->status >= 400 && r->status <= 405);
}

bool
host_registry_by_id(struct host_registry *r, struct rk_str id, const char *subject, struct rk_arena *a,
    struct host_registry_schema *s)
{
	bool is_guid = id.len == RK_AVRO_GUID_BYTES, has_query = subject != NULL && !is_guid;
	char text[RK_AVRO_ID_TEXT];
	const char *path = rk_arena_print(a, "/schemas/%s/%s%s%s", is_guid ? "guids" : "ids", rk_avro_id_text(id, text),
	    has_query ? "?subject=" : "", has_query ? host_registry_escape(a, subject) : "").at;
	const struct rk_json *response = host_registry_request(r, path, NULL, a);

	s->id = is_guid ? -1 : (int32_t)rk_get32(id.at + 1);
	if (response == NULL && r->fault == HOST_REGISTRY_MISSING) { /* It may belong to another subject of the context. */
		struct rk_str context = context_of(subject);
		if (!has_query || rk_str_is(context, subject))
			return confirm_missing(r);
		return host_registry_by_id(r, id, context.len == 0 ? NULL : rk_arena_str(a, context).at, a, s);
	}
	if (response != NULL && has_query && rk_json_text(response, "subject").len <= 0
	    && rk_json_items(rk_json_get(response, "references")) != NULL && !find_subject(r, text, &subject, a))
		return false;
	return response != NULL && load_all(r, response, is_guid ? NULL : subject, a, &s->type);
}

bool
host_registry_latest(struct host_registry *r, const char *subject, struct rk_arena *a, struct host_registry_schema *s)
{
	const struct rk_json *response = get_version(r, subject, -1, a);

	return response != NULL && read_id(r, response, &s->id) && load_all(r, response, subject, a, &s->type);
}

bool
host_registry_identify(struct host_registry *r, const char *subject, struct rk_str text, int flags, struct rk_arena *a,
    int32_t *id)
{
	const char *path = rk_arena_print(a, "/subjects/%s%s%s", host_registry_escape(a, subject),
	    flags & HOST_REGISTRY_REGISTER ? "/versions" : "", flags & HOST_REGISTRY_NORMALIZE ? "?normalize=true" : "").at;
	struct rk_out body;
	struct rk_json_writer json = { .out = &body };

	rk_out_init(&body, a);
	rk_json_object(&json, NULL);
	rk_json_add_str(&json, "schema", text);
	rk_json_end(&json);
	const char *request = rk_out_flat(&body, a).at;
	const struct rk_json *response = host_registry_request(r, path, request, a);
	/* Apicurio also reports a conflict if another client registers the same schema at that moment. */
	for (int i = 0; i < CONFLICT_RETRIES && response == NULL && r->status == 409; i++) {
		usleep(CONFLICT_PAUSE_US);
		response = host_registry_request(r, path, request, a);
	}
	return response != NULL && check_format(r, response) && read_id(r, response, id);
}
