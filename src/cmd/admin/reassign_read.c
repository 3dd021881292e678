/* reassign_read.c - the JSON files of rookery reassign-partitions, and Kafka's complaints. */
#include "src/cmd/admin/reassign.h"

static int
bad(struct cmd_reassign *r)
{
	cmd_reassign_error("%s", r->json.why);
	return cmd_read_report(&r->json);
}

const struct rk_json *
cmd_reassign_field(const struct cmd_reassign *r, const struct cmd_move *m, const char *name)
{
	return rk_json_get(cmd_read_entry(&r->json, "partitions", NULL, m->topic, m->partition), name);
}

/* The list of that name in a text of version 1; NULL: there is none. */
static int
load(struct cmd_reassign *r, const char *text, size_t len, const char *name, const struct rk_json **list)
{
	struct cmd_read *j = &r->json;
	size_t blank = 0;

	while (blank < len && strchr(" \t\r\n", text[blank]) != NULL && text[blank] != 0)
		blank++;
	cmd_read_text(j, text, len);
	if (j->broken)
		return cmd_reassign_error(len == 0       ? "The input string shouldn't be empty"
					  : blank == len ? "Expected JSON object, received "
							 : "The input string is not a valid JSON");
	int32_t version = cmd_read_version(j, cmd_read_object(j, j->root));
	if (!j->bad && version != 1) {
		cmd_reassign_error("Not supported version field value %d", version);
		return cmd_read_error(j, rk_json_get(j->root, "version"), "the version must be 1");
	}
	*list = rk_json_get(j->root, name);
	if (*list != NULL)
		cmd_read_list(j, *list);
	return j->bad ? bad(r) : 0;
}

/* The lists of one entry of "partitions". */
static int
read_entry(struct cmd_reassign *r, const struct rk_json *entry, struct cmd_move *m, struct cmd_dir_move *dir)
{
	struct cmd_read *j = &r->json;
	struct rk_arena *a = &r->c.arena;
	const char *topic = cmd_read_string(j, cmd_read_field(j, entry, "topic"));
	int32_t part = cmd_read_int(j, cmd_read_field(j, entry, "partition"));
	const struct rk_json *list = cmd_read_inner_list(j, cmd_read_field(j, entry, "replicas"));
	const struct rk_json *dirs = rk_json_get(entry, "log_dirs");
	size_t n = rk_json_item_count(list);
	int32_t *at = rk_arena_get(a, n, sizeof *at), *id = at;

	for (const struct rk_json *e = rk_json_items(list); e != NULL && !j->bad; e = e->next)
		*id++ = cmd_read_int(j, e);
	if (dirs != NULL && !j->bad)
		cmd_read_inner_list(j, dirs);
	for (const struct rk_json *e = rk_json_items(dirs); e != NULL && !j->bad; e = e->next)
		(void)cmd_read_string(j, e);
	if (j->bad)
		return bad(r);
	*m = (struct cmd_move){.topic = rk_str_of(topic), .partition = part, .to = {at, (int32_t)n}};
	if (dirs != NULL && rk_json_item_count(dirs) != n) {
		const char *text = "";
		for (const struct rk_json *e = dirs->first; e != NULL; e = e->next)
			text = rk_arena_print(a, "%s%s%s", text, e == dirs->first ? "" : ", ", e->text.at).at;
		cmd_reassign_error("Size of replicas list [%s] is different from size of log dirs list [%s] for partition "
		    "%s-%d", cmd_ids_text(a, m->to, ", "), text, topic, part);
		return cmd_read_error(j, dirs, "each replica needs one directory, or \"any\"");
	}
	id = at;
	for (const struct rk_json *e = rk_json_items(dirs); e != NULL; e = e->next, id++)
		if (strcmp(e->text.at, "any") != 0)
			dir[r->dirs++] = (struct cmd_dir_move){*id, m->topic, part, e->text.at, RK_OK};
	return 0;
}

static int
check(struct cmd_reassign *r)
{
	struct rk_arena *a = &r->c.arena;
	const char *text;

	if (r->moves == 0) {
		cmd_reassign_error("Partition reassignment list cannot be empty");
		return cmd_read_no_list(&r->json, "partitions");
	}
	for (const struct rk_json *e = rk_json_items(rk_json_get(r->json.root, "partitions")); e != NULL; e = e->next)
		if (rk_json_item_count(rk_json_get(e, "replicas")) == 0) {
			cmd_reassign_error("Partition replica list cannot be empty");
			return cmd_read_error(&r->json, rk_json_get(e, "replicas"), "the list is empty");
		}
	cmd_moves_sort(r->move, r->moves);
	if ((text = cmd_moves_twice(a, r->move, r->moves)) != NULL) {
		cmd_reassign_error("Partition reassignment contains duplicate topic partitions: %s", text);
		for (const struct cmd_move *m = r->move + 1; m < r->move + r->moves; m++)
			if (cmd_moves_twice(a, m - 1, 2) != NULL) {
				cmd_read_repeated(&r->json, m->topic, m->partition);
				break;
			}
		return 1;
	}
	for (uint32_t i = 0; i < r->moves; i++) {
		const char *ids = cmd_ids_twice(a, r->move[i].to, ",");
		if (ids != NULL)
			cmd_read_error(&r->json, cmd_reassign_field(r, &r->move[i], "replicas"),
			    "a broker is listed more than once: %s", ids);
		if (ids != NULL)
			text = rk_arena_print(a, "%s%s%.*s-%d contains multiple entries for %s",
			    text == NULL ? "" : text, text == NULL ? "" : ". ",
			    r->move[i].topic.len, r->move[i].topic.at, r->move[i].partition, ids)
				   .at;
	}
	return text == NULL ? 0
			    : cmd_reassign_error("Partition replica lists may not contain "
						 "duplicate entries: %s",
				text);
}

int
cmd_reassign_parse(struct cmd_reassign *r, const char *text, size_t len)
{
	const struct rk_json *list;
	int rc;

	if ((rc = load(r, text, len, "partitions", &list)) != 0)
		return rc;
	size_t n = rk_json_item_count(list), dirs = 0;
	for (const struct rk_json *e = rk_json_items(list); e != NULL; e = e->next)
		dirs += rk_json_item_count(rk_json_get(e, "log_dirs"));
	r->move = rk_arena_get(&r->c.arena, n, sizeof *r->move);
	r->dir = rk_arena_get(&r->c.arena, dirs, sizeof *r->dir);
	for (const struct rk_json *e = rk_json_items(list); e != NULL; e = e->next)
		if ((rc = read_entry(r, e, &r->move[r->moves++], r->dir)) != 0)
			return rc;
	if ((rc = check(r)) != 0)
		return rc;
	r->topic = rk_arena_get(&r->c.arena, r->moves, sizeof *r->topic);
	for (uint32_t i = 0; i < r->moves; i++)
		if (i == 0 || !rk_str_eq(r->move[i].topic, r->move[i - 1].topic))
			r->topic[r->topics++] = r->move[i].topic;
	return 0;
}

int
cmd_reassign_parse_topics(struct cmd_reassign *r, const char *text, size_t len)
{
	struct cmd_read *j = &r->json;
	const char *twice = NULL;
	const struct rk_json *list;
	int rc;

	if ((rc = load(r, text, len, "topics", &list)) != 0)
		return rc;
	if (list == NULL) /* Kafka's command goes on without topics. */
		cmd_read_no_list(j, "topics");
	r->topic = rk_arena_get(&r->c.arena, rk_json_item_count(list), sizeof *r->topic);
	for (const struct rk_json *e = rk_json_items(list); e != NULL && !j->bad; e = e->next) {
		const char *t = cmd_read_string(j, cmd_read_field(j, e, "topic"));
		uint32_t same = 0;
		for (uint32_t k = 0; k < r->topics && t != NULL; k++)
			same += rk_str_is(r->topic[k], t);
		if (same == 1)
			cmd_read_error(j, e, "topic %s is listed more than once", t);
		if (same == 1)
			twice = twice == NULL
				    ? rk_arena_print(&r->c.arena, "%s", t).at
				    : rk_arena_print(&r->c.arena, "%s, %s", twice, t).at;
		r->topic[r->topics++] = rk_str_of(t);
	}
	if (j->bad)
		return bad(r);
	return twice == NULL
		   ? 0
		   : cmd_reassign_error(
			 "List of topics to reassign contains duplicate entries: [%s]", twice);
}

/* Of all that --generate printed the proposal is meant, of what --execute printed the assignment before, which it says
 * to save for a way back. */
static void
choose(const struct cmd_reassign *r, char *text, const char *path)
{
	static const char *const heading[] = {
	    "Proposed partition reassignment configuration", "Current partition replica assignment"};

	for (uint32_t i = 0; i < rk_countof(heading); i++)
		if (cmd_json_after(text, heading[i])) {
			cmd_fail(r->a, "%s contains more than one JSON document: using the one after \"%s\"", path,
			    heading[i]);
			return;
		}
}

int
cmd_reassign_read(struct cmd_reassign *r, const char *path, cmd_reassign_parser *parse)
{
	char why[300];
	size_t len;
	char *text = cmd_file_read(path, &len, why, sizeof why);

	if (text == NULL) {
		cmd_reassign_error("Unable to read file %s", path);
		return cmd_fail(r->a, "%s", why);
	}
	if (parse == cmd_reassign_parse)
		choose(r, text, path);
	r->json.args = r->a;
	r->json.path = path;
	int rc = parse(r, text, len);
	rk_mem_put(text);
	return r->json.broken ? cmd_read_place(&r->json, r->a, path) : rc;
}
