/* lists_cases.c - finds the lists of every request in the schemas. */
#include "src/api/api.h"
#include "tests/node/lists.h"
#include <fnmatch.h>

const char *const lists_mode_name[LISTS_MODES] = { "unknown", "repeated", "known", "denied" };

/* Further runs of some lists, with values that lead to other code. */
static const struct variant {
	const char *lists, *name;
	struct lists_rule rules[5];
} variants[] = {
	{ "*", "", { { NULL, NULL, NULL } } },
	{ "*configs.resources.config*", "broker",
		{ { "*.resource_type", "4", NULL }, { "*.resource_name", "1", NULL }, { "*.validate_only", "1", NULL } } },
	{ "*alter_configs.resources.configs", "listeners", { { "*.resource_type", "4", NULL }, { "*.resource_name", "", NULL },
		{ "*.configs.name", "listener.name.l#.ssl.keystore.type", NULL }, { "*.validate_only", "1", NULL } } },
	{ "*alter_configs.resources", "group", { { "*.resource_type", "32", NULL },
		{ "*.configs.name", "consumer.session.timeout.ms", NULL }, { "*.configs.value", "50000", NULL } } },
	{ "create_topics.topics.configs", "valid", { { "*.configs.name", "retention.ms", NULL } } },
	{ "*.configs", "null", { { "*.configs.value", "null", NULL } } },
	{ "delete_topics.topics", "by ID", { { "*.name", "null", NULL }, { "*.topic_id", "t#", NULL } } },
	{ "metadata.topics", "by ID", { { "*.topic_id", "t#", NULL } } },
	{ "fetch.*", "follower", { { "*.replica_id", "2", NULL } } },
	{ "alter_mirror.configs", "alter", { { "*.action", "2", NULL } } },
	{ "alter_mirror.[pe]*", "start", { { "*.action", "4", NULL }, { "*.validate_only", "1", NULL } } },
	{ "update_mirror_topics.*.partitions", "raise epochs", { { "*.operation", "3", NULL } } },
	{ "sync_mirror.configs", "check", { { "*.mode", "2", NULL } } },
};

static void
add_cases(const struct api_row *row, const char *path, int16_t from, int16_t to, lists_add *add)
{
	for (const struct variant *v = variants; v < variants + rk_countof(variants); v++)
		for (int16_t version = from; fnmatch(v->lists, path, 0) == 0; version = to) {
			for (enum lists_mode mode = 0; mode < LISTS_MODES; mode++) {
				struct lists_case c = { .api = kp_api(row->key), .version = version, .is_last_version = version == to,
					.mode = mode, .rules = v->rules };
				snprintf(c.path, sizeof c.path, "%s", path);
				add(&c, v->name);
			}
			if (version == to)
				break;
		}
}

static void
find_lists(const struct api_row *row, const struct kp_desc *d, const char *parent, int16_t min, int16_t max,
    lists_add *add)
{
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		int16_t from = (int16_t)rk_max(min, f->from), to = (int16_t)rk_min(max, f->to);
		char path[sizeof ((struct lists_case *)NULL)->path];
		snprintf(path, sizeof path, "%s.%s", parent, f->name);
		if (from <= to && f->shape == KP_ARRAY)
			add_cases(row, path, from, to, add);
		if (from <= to && f->type == KP_T_STRUCT)
			find_lists(row, f->sub, path, from, to, add);
	}
}

void
lists_each_case(const char *apis, lists_add *add)
{
	for (const struct api_row *r = api_rows; r < api_rows + api_rows_count; r++) {
		const struct kp_desc *request = kp_api(r->key)->req;
		if (apis == NULL || fnmatch(apis, request->family, FNM_EXTMATCH) == 0)
			find_lists(r, request, request->family, r->min, r->max, add);
	}
}
