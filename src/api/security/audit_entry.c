/* audit_entry.c - see audit_entry.h. Fields are formatted from the request's schema. Byte fields and the values of
 * sensitive configs are never logged. */
#include "src/api/security/audit_entry.h"
#include "base/always.h"
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "base/formats/utf8.h"
#include "protocol/gen/keys.h"
#include "protocol/mirror.h"
#include "src/config/config.h"
#include "src/config/mirror.h"

enum {
	REFUSAL_BYTES_PER_MS = 4, REFUSAL_BURST_MS = 8000, /* for each principal: 4 kB/s, and 32 kB at once */
	LINE_OVERHEAD = 100,                               /* time stamp, address, API and outcome */
	REPEATED_MAX = 255,
};

/* --- lines */

/* The time at which the principal's budget for refusals is full again. */
static int64_t *
budget_of(const struct api_call *c)
{
	struct api_audit_limit *limit = &c->shared->audit;
	struct rk_str name = c->who->principal;

	return &limit->refilled_ms[rk_hash(name.at, (size_t)name.len, 0) % rk_countof(limit->refilled_ms)];
}

bool
api_entry_may_refuse(const struct api_entry *e)
{
	return *budget_of(e->call) - rk_now(e->call->shared->env) < REFUSAL_BURST_MS;
}

static void
write_line(struct api_entry *e, bool last)
{
	const struct api_outcome *o = &e->outcome;
	char part[40] = "";

	if (!last || e->parts > 0)
		snprintf(part, sizeof part, "(part %" PRIu32 ", %s) ", ++e->parts, last ? "last" : "continued");
	rk_say_always("Audit: %s from %.64s: %s %s%.*s%s: %s%s%s", e->principal, e->call->who->peer, e->call->api->name, part,
	    e->len, e->text, e->cut ? " (cut)" : "", o->word, o->error == 0 ? "" : ", ",
	    o->error == 0 ? "" : rk_err_name(rk_err_of_wire(o->error)));
	e->len = 0;
}

/* Appends bytes that are not split between lines. */
static void
put(struct api_entry *e, const char *bytes, int32_t len)
{
	rk_assert(len <= API_ENTRY_TEXT);
	if (e->len + len > API_ENTRY_TEXT && e->outcome.limited)
		e->cut = true;
	else if (e->len + len > API_ENTRY_TEXT)
		write_line(e, false);
	if (e->cut)
		return;
	memcpy(e->text + e->len, bytes, (size_t)len);
	e->len += len;
}

static void
put_word(struct api_entry *e, const char *word)
{
	put(e, word, (int32_t)strlen(word));
}

/* --- strings */

static bool
needs_quotes(struct rk_str s)
{
	for (int32_t i = 0; i < s.len; i++)
		if (strchr(" \"\\[]", s.at[i]) != NULL)
			return true;
	return s.len == 0 || strchr(",;:", s.at[s.len - 1]) != NULL || rk_str_is(s, "hidden") || !rk_all_printable(s);
}

/* Names that differ in a byte that is not UTF-8 must differ in the log too, so the byte XX becomes \udcXX. */
static int32_t
escape_next(struct rk_str *s, char to[RK_JSON_ESCAPE_MAX])
{
	if (rk_utf8_decode(*s, &(uint32_t){ 0 }) > 0)
		return rk_json_escape_next(s, RK_JSON_STRICT, to);
	*s = rk_str_from(*s, 1);
	return snprintf(to, RK_JSON_ESCAPE_MAX, "\\udc%02x", (uint8_t)s->at[-1]);
}

/* A long string that the previous entry had in full is abbreviated, so that it is not multiplied by the item count. */
static void
put_string(struct api_entry *e, struct rk_str s, bool repeated)
{
	bool abbreviated = repeated && s.len > REPEATED_MAX;
	char character[RK_JSON_ESCAPE_MAX];

	s.len = abbreviated ? REPEATED_MAX : (int32_t)rk_max(s.len, 0);
	const char *quote = abbreviated || needs_quotes(s) ? "\"" : "";
	put_word(e, quote);
	while (s.len > 0 && !e->cut)
		put(e, character, escape_next(&s, character));
	put_word(e, quote);
	put_word(e, abbreviated ? "..." : "");
}

/* Distinguished names contain spaces and commas, so a principal is quoted only if it could be misread. */
static void
format_principal(struct rk_str s, char to[API_ENTRY_PRINCIPAL])
{
	const char *end = to + API_ENTRY_PRINCIPAL - RK_JSON_ESCAPE_MAX - sizeof "\"...";

	if (s.len < API_ENTRY_PRINCIPAL && rk_all_printable(s) && memchr(s.at, '"', (size_t)s.len) == NULL
	    && memmem(s.at, (size_t)s.len, " from", 5) == NULL) {
		rk_str_copy(to, API_ENTRY_PRINCIPAL, s);
		return;
	}
	for (*to++ = '"'; s.len > 0 && to < end;)
		to += escape_next(&s, to);
	strcpy(to, s.len > 0 ? "\"..." : "\"");
}

/* --- fields */

/* The name of an enumerated value of an ACL or of a mirror request, or NULL. */
static const char *
enum_word(const struct api_entry *e, const char *field, int n)
{
	static const char *const actions[] = { [KP_MIRROR_CREATE] = "Create", "Alter", "Delete", "Start", "Stop", "Pause",
		"Resume", "Recover", "ConfirmConfigs" };
	static const char *const modes[] = { [KP_SYNC_STATUS] = "Status", "Check", "Plan", "Run", "FailBack", "Cutover" };

	if (e->call->head.key == KP_ALTER_MIRROR && strcmp(field, "action") == 0)
		return (size_t)n < rk_countof(actions) ? actions[n] : NULL;
	if (e->call->head.key == KP_SYNC_MIRROR && strcmp(field, "mode") == 0)
		return (size_t)n < rk_countof(modes) ? modes[n] : NULL;
	if (e->call->head.key != KP_CREATE_ACLS && e->call->head.key != KP_DELETE_ACLS)
		return NULL;
	if (strcmp(field, "operation") == 0)
		return access_op_name(n);
	if (strcmp(field, "permission_type") == 0)
		return n == 2 ? "Deny" : n == 3 ? "Allow" : NULL;
	if (strncmp(field, "resource_type", 13) == 0 && n >= ACCESS_TOPIC && n < ACCESS_KINDS)
		return access_kind_name(n);
	return strstr(field, "pattern_type") == NULL ? NULL : n == 3 ? "Literal" : n == 4 ? "Prefixed" : NULL;
}

static void
put_scalar(struct api_entry *e, const struct kp_field *f, const void *value, bool repeated)
{
	char text[40];
	const char *word = NULL;

	if (f->type == KP_T_STRING) {
		put_string(e, *(const struct rk_str *)value, repeated);
		return;
	}
	if (f->type == KP_T_UUID)
		word = rk_uuid_text(*(const struct rk_uuid *)value, text);
	else if (f->type == KP_T_FLOAT64)
		snprintf(text, sizeof text, "%.17g", *(const double *)value);
	else if ((word = enum_word(e, f->name, (int)kp_field_number(f, value))) == NULL)
		snprintf(text, sizeof text, "%" PRId64, kp_field_number(f, value));
	put_word(e, word != NULL ? word : text);
}

void
api_entry_flag(struct api_entry *e, const char *name)
{
	put_word(e, e->first_field ? "" : ", ");
	e->first_field = false;
	put_word(e, name);
}

void
api_entry_string(struct api_entry *e, const char *name, struct rk_str value)
{
	api_entry_flag(e, name);
	put_word(e, " ");
	put_string(e, value, false);
}

static bool
is_omitted(const struct api_entry *e, const struct kp_field *f, const void *value)
{
	if (e->call->head.version < f->from || e->call->head.version > f->to)
		return true;
	if (f->shape != KP_ONE)
		return f->shape == KP_POINTER || ((const struct kp_any *)value)->len <= 0;
	switch (f->type) {
	case KP_T_BYTES:
	case KP_T_RECORDS:
		return true;
	case KP_T_STRING:
		return ((const struct rk_str *)value)->len < 0 || strcmp(f->name, "error_message") == 0;
	case KP_T_UUID:
		return rk_uuid_zero(*(const struct rk_uuid *)value);
	case KP_T_BOOL:
		return !*(const bool *)value && strcmp(f->name, "transaction_result") != 0;
	default:
		return strcmp(f->name, "timeout_ms") == 0 || strcmp(f->name, "error_code") == 0
		    || strcmp(f->name, "mirror_unset") == 0;
	}
}

static bool
is_secret(const struct api_entry *e, const struct kp_desc *d, const char *at, const struct kp_field *f)
{
	if (f->type != KP_T_STRING || strcmp(f->name, "value") != 0)
		return false;
	const struct kp_field *name = api_field_named(d, "name");
	if (name == NULL)
		return true;
	struct rk_str key = *(const struct rk_str *)(const void *)(at + name->at);
	bool of_mirror = e->call->head.key >= KP_PRIVATE_KEY_MIN && e->call->head.key != KP_RESTORE_TOPIC;

	return of_mirror ? conf_mirror_key_secret(key) : !conf_is_shown(key);
}

static bool
is_url(const struct kp_desc *d, const char *at, const struct kp_field *f)
{
	if (f->type != KP_T_STRING || strcmp(f->name, "value") != 0)
		return false;
	const struct kp_field *name = api_field_named(d, "name");
	return name != NULL && rk_is_url_key(*(const struct rk_str *)(const void *)(at + name->at));
}

static bool
is_item_list(const struct api_entry *e, const struct kp_field *f)
{
	size_t len = strlen(f->name);

	for (size_t i = 0; i < rk_countof(e->sibling_lists); i++) {
		const char *path = e->sibling_lists[i];
		if (path != NULL && strcspn(path, ".") == len && memcmp(path, f->name, len) == 0)
			return true;
	}
	return false;
}

static void put_fields(struct api_entry *, const struct kp_desc *, const char *at, const struct api_items *, int depth);

/* The current element only, if the list is on the path to the item. */
static void
put_list(struct api_entry *e, const struct kp_field *f, const struct kp_any *list, const struct api_items *item,
    int depth)
{
	int32_t from = item == NULL ? 0 : item->level[depth].index, to = item == NULL ? list->len : from + 1;

	put_word(e, " [");
	for (int32_t i = from; i < to && !e->cut; i++) {
		const char *element = (const char *)list->at + (size_t)i * kp_type_size(f);
		put_word(e, i > from ? "; " : "");
		e->first_field = true;
		if (f->type == KP_T_STRUCT)
			put_fields(e, f->sub, element, item, depth + 1);
		else
			put_scalar(e, f, element, false);
	}
	put_word(e, "]");
	e->first_field = false;
}

static void
put_fields(struct api_entry *e, const struct kp_desc *d, const char *at, const struct api_items *item, int depth)
{
	const struct kp_field *path = item != NULL && depth < item->depth ? item->level[depth].list : NULL;
	bool repeated = path != NULL && e->logged[depth] == at;

	for (const struct kp_field *f = d->field; f < d->field + d->count && !e->cut; f++) {
		const void *value = at + f->at;
		if (is_omitted(e, f, value) || (depth == 0 && f != path && is_item_list(e, f)))
			continue;
		api_entry_flag(e, f->name);
		if (f->shape == KP_ARRAY) {
			put_list(e, f, value, f == path ? item : NULL, depth);
		} else if (f->type == KP_T_STRUCT) {
			put_list(e, f, &(struct kp_any){ (void *)(uintptr_t)value, 1 }, NULL, depth);
		} else if (strcmp(f->name, "transaction_result") == 0) {
			put_word(e, *(const bool *)value ? " commit" : " abort");
		} else if (is_secret(e, d, at, f)) {
			put_word(e, " hidden");
		} else if (is_url(d, at, f)) {
			put_word(e, " ");
			put_string(e, rk_str_of(rk_url_shown(*(const struct rk_str *)value, (char[RK_URL_SHOWN]){ 0 })), false);
		} else if (f->type != KP_T_BOOL) {
			put_word(e, " ");
			put_scalar(e, f, value, repeated);
		}
	}
	if (path != NULL && !e->outcome.limited)
		e->logged[depth] = at;
}

void
api_entry_struct(struct api_entry *e, const char *name, const struct kp_desc *d, const void *value)
{
	api_entry_flag(e, name);
	put_word(e, " [");
	e->first_field = true;
	put_fields(e, d, value, NULL, 1);
	put_word(e, "]");
	e->first_field = false;
}

/* --- entries */

void
api_entry_init(struct api_entry *e, const struct api_call *c)
{
	*e = (struct api_entry){ .call = c };
	format_principal(c->who->principal, e->principal);
}

bool
api_entry_begin(struct api_entry *e, const struct api_items *item, struct api_outcome outcome)
{
	if (outcome.limited && !api_entry_may_refuse(e)) {
		e->call->shared->audit.suppressed++;
		return false;
	}
	rk_assert(e->len == 0);
	e->outcome = outcome;
	e->first_field = true;
	e->cut = false;
	e->parts = 0;
	put_fields(e, e->call->api->req, e->call->req, item, 0);
	return true;
}

void
api_entry_end(struct api_entry *e)
{
	if (e->outcome.limited) {
		int64_t *refilled_ms = budget_of(e->call), bytes = e->len + (int64_t)strlen(e->principal) + LINE_OVERHEAD;
		*refilled_ms = rk_max(*refilled_ms, rk_now(e->call->shared->env)) + bytes / REFUSAL_BYTES_PER_MS;
	}
	write_line(e, true);
}
