/* read.c - the documents of a text, and rookery's own format. doc/apply.md describes it. */
#include "src/cmd/apply/fields.h"

static void
read_password(struct cmd_apply_input *in, const struct cmd_yaml *map, struct cmd_apply_user *u)
{
	const struct cmd_yaml *source = cmd_yaml_get(map, "password"), *list = cmd_yaml_get(map, "mechanisms");

	if (source == NULL) {
		if (list != NULL)
			cmd_apply_error(in, list->at, "mechanisms need a password");
		return;
	}
	u->password_at = source->at;
	/* Even a key could be a password that was typed in the wrong place, so none is quoted. */
	u->variable = cmd_apply_text(in, cmd_yaml_get(source, "env"), "env");
	u->file = cmd_apply_text(in, cmd_yaml_get(source, "file"), "file");
	if (source->count != 1 || source->duplicate != NULL || (u->variable == NULL && u->file == NULL))
		cmd_apply_error(in, source->at, "password must be {env: VARIABLE} or {file: PATH}; the password itself does "
		    "not belong in this file");
	for (uint32_t i = 0, count = cmd_apply_list(in, list, "mechanisms"); i < count; i++) {
		int index = cmd_apply_choice(in, list->item[i], "mechanism",
		    CMD_WORDS(cmd_apply_mechanisms[CMD_SCRAM_256], cmd_apply_mechanisms[CMD_SCRAM_512]));
		u->mechanisms |= (uint8_t)(index < 0 ? 0 : 1 << (CMD_SCRAM_256 + index));
	}
	if (u->mechanisms == 0)
		u->mechanisms = 1 << CMD_SCRAM_512;
}

static void
read_user(struct cmd_apply_input *in, const struct cmd_yaml *map)
{
	if (!cmd_apply_map(in, map, "a user", CMD_WORDS("name", "password", "mechanisms", "quotas", "acls")))
		return;
	struct cmd_apply_user u = {.at = map->at, .name = cmd_apply_user_name(in, cmd_apply_required(in, map, "name"))};
	read_password(in, map, &u);
	u.quotas = cmd_apply_read_quotas(in, cmd_yaml_get(map, "quotas"), NULL);
	if (u.name == NULL)
		return;
	cmd_apply_add_user(in, &u);
	cmd_apply_read_acls(in, cmd_yaml_get(map, "acls"), u.name);
}

static void
read_document(struct cmd_apply_input *in, const struct cmd_yaml *map)
{
	const struct cmd_yaml *topics = cmd_yaml_get(map, "topics"), *users = cmd_yaml_get(map, "users");

	if (cmd_yaml_get(map, "kind") != NULL || cmd_yaml_get(map, "apiVersion") != NULL) {
		cmd_apply_read_manifest(in, map);
		return;
	}
	cmd_apply_map(in, map, "the document", CMD_WORDS("topics", "users", "acls"));
	for (uint32_t i = 0, count = cmd_apply_list(in, topics, "topics"); i < count; i++)
		if (cmd_apply_map(in, topics->item[i], "a topic", CMD_WORDS("name", "partitions", "replicas", "config")))
			cmd_apply_read_topic(in, cmd_apply_required(in, topics->item[i], "name"), topics->item[i], false);
	for (uint32_t i = 0, count = cmd_apply_list(in, users, "users"); i < count; i++)
		read_user(in, users->item[i]);
	cmd_apply_read_acls(in, cmd_yaml_get(map, "acls"), NULL);
}

void
cmd_apply_read(struct cmd_apply_input *in, const char *file, const char *text, size_t len)
{
	const struct cmd_yaml *documents = cmd_yaml_parse(&in->yaml, file, text, len);

	if (documents == NULL) {
		cmd_apply_error(in, in->yaml.at, "%s", in->yaml.why);
		return;
	}
	for (uint32_t i = 0; i < documents->count; i++) {
		const struct cmd_yaml *d = documents->item[i];
		if (d->kind == CMD_YAML_NULL)
			continue;
		for (uint32_t k = 0; k < (d->kind == CMD_YAML_LIST ? d->count : 1); k++)
			read_document(in, d->kind == CMD_YAML_LIST ? d->item[k] : d);
	}
}
