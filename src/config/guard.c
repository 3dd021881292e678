/* guard.c - classifies the broker configs that can change at run time. */
#include "src/config/guard.h"
#include "src/config/inside.h"

enum conf_guard
conf_guard_listed(struct rk_str key)
{
	static const struct {
		const char *name;
		enum conf_guard guard;
	} rows[] = {
#define GUARD(name, guard) { name, CONF_##guard },
#include "src/config/guard.tbl"
#undef GUARD
	};

	for (size_t i = 0; i < rk_countof(rows); i++)
		if (rk_str_is(key, rows[i].name))
			return rows[i].guard;
	return CONF_UNCLASSIFIED;
}

bool
conf_file_only(struct rk_str name)
{
	if (name.len <= 0)
		return false;
	/* Names are stored as C strings, so a zero byte ends them. */
	name.len = (int32_t)strnlen(name.at, (size_t)name.len);
	return conf_begins(name, "config.providers.") || conf_begins(name, "rsm.config.") || conf_begins(name, "rlmm.config.")
	    || conf_guard_listed(name) == CONF_FILE_ONLY;
}

bool
conf_needs_super_user(struct rk_str name, struct rk_str value)
{
	const struct conf_row *plain = conf_row_find(CONF_BROKERS, name);
	const struct conf_row *row = plain != NULL ? plain : conf_listener_row(name);

	/* A text with a zero byte is stored cut short, so it would not be what was classified. */
	if (row == NULL || rk_str_contains(name, rk_lit("\0")) || rk_str_contains(value, rk_lit("\0"))
	    || rk_str_contains(value, rk_lit("${")))
		return true;
	enum conf_guard guard = conf_guard_listed(rk_str_of(row->name));
	if (plain == NULL)
		return guard != CONF_LIMIT;
	if (guard == CONF_UNCLASSIFIED) /* conf_dynamic_check refuses a read-only key, with Kafka's message */
		return row->mode != CONF_READ_ONLY || row->shown == CONF_PLUGIN;
	return guard != CONF_TUNING && guard != CONF_LIMIT;
}
