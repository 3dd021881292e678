/* sink_topics.c - the topics of a sink that has no consumer yet. */
#include "src/cmd/client/request/describe.h"
#include "src/connect/task/task.h"

static bool
read_metadata(struct cmd_client *c, void *response)
{
	return cmd_metadata(c, CMD_ANY, CMD_ALL_TOPICS, response);
}

bool
connect_sink_list_topics(struct connect_connector *c, struct rk_arena *a, struct connect_list *topics,
    struct connect_error *e)
{
	struct kp_metadata_res metadata;
	struct connect_admin admin;
	bool matches;

	*topics = connect_split(a, connect_config_text(&c->of_kind, "topics"), ',');
	if (!connect_config_has(&c->of_kind, "topics.regex"))
		return true;
	struct connect_regex *regex = connect_regex_new(a, connect_config_text(&c->of_kind, "topics.regex"), false, e);
	connect_connector_admin(c, "consumer", &admin);
	bool good = regex != NULL && connect_admin_run(&admin, read_metadata, &metadata, 0, e);
	for (int32_t i = 0; good && i < metadata.topics.len; i++) {
		struct rk_str name = metadata.topics.at[i].name;
		if ((good = connect_regex_match(regex, name, &matches, e)) && matches && name.len > 0 && !cmd_topic_internal(name))
			connect_append(a, topics->at, topics->count) = connect_copy(a, name);
	}
	connect_admin_free(&admin);
	return good;
}
