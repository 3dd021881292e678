/* input.c - the lists of an input, and its messages. */
#include "base/formats/escape.h"
#include "src/cmd/apply/input.h"

const char *const cmd_apply_mechanisms[] = {[CMD_SCRAM_256] = "SCRAM-SHA-256", [CMD_SCRAM_512] = "SCRAM-SHA-512"};

void
cmd_apply_input_init(struct cmd_apply_input *in)
{
	*in = (struct cmd_apply_input){.yaml.arena = &in->arena};
	rk_arena_init(&in->arena, SIZE_MAX);
	in->topic_names = rk_set_make(&in->arena, 0);
	in->user_names = rk_set_make(&in->arena, 0);
	in->acl_keys = rk_set_make(&in->arena, 0);
	in->secret_names = rk_set_make(&in->arena, 0);
	in->principals = rk_set_make(&in->arena, 0);
	in->skipped = rk_set_make(&in->arena, 0);
}

void
cmd_apply_input_free(struct cmd_apply_input *in)
{
	rk_mem_put(in->topic);
	rk_mem_put(in->user);
	rk_mem_put(in->acl);
	rk_mem_put(in->secret);
	rk_arena_free(&in->arena);
}

const char *
cmd_apply_where(struct rk_arena *a, struct cmd_line at)
{
	return at.file == NULL ? "" : at.line == 0 ? rk_arena_print(a, "%s: ", at.file).at
	    : rk_arena_print(a, "%s, line %u: ", at.file, at.line).at;
}

static void rk_format(4, 0)
add_message(struct rk_arena *a, struct cmd_apply_messages *to, struct cmd_line at, const char *fmt, va_list ap)
{
	char text[1200];

	if (to->count++ >= CMD_APPLY_MESSAGES_MAX)
		return;
	vsnprintf(text, sizeof text, fmt, ap);
	rk_mask_unprintable(text);
	to->text[to->count - 1] = rk_arena_print(a, "%s%s", cmd_apply_where(a, at), text).at;
}

bool
cmd_apply_error(struct cmd_apply_input *in, struct cmd_line at, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	add_message(&in->arena, &in->errors, at, fmt, ap);
	va_end(ap);
	return false;
}

bool
cmd_apply_note(struct cmd_apply_input *in, struct cmd_line at, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	add_message(&in->arena, &in->notes, at, fmt, ap);
	va_end(ap);
	return false;
}

static bool
count_object(struct cmd_apply_input *in, struct cmd_line at)
{
	in->objects++;
	return in->topics + in->users + in->acls < CMD_APPLY_ITEMS_MAX
	    || cmd_apply_error(in, at, "the input has more than %d topics, users and ACLs; apply it in parts",
		CMD_APPLY_ITEMS_MAX);
}

/* Kafka does not let two topics differ only in '.' and '_'. The set has that form of a name with the number 1. */
void
cmd_apply_add_topic(struct cmd_apply_input *in, const struct cmd_apply_topic *t)
{
	if (!count_object(in, t->at))
		return;
	char *key = (char *)(uintptr_t)rk_arena_str(&in->arena, rk_str_of(t->name)).at;
	for (char *p = key; (p = strchr(p, '.')) != NULL;)
		*p = '_';
	const struct rk_set_entry *e = rk_set_add(&in->topic_names, rk_str_of(key), 1);
	if (e->times > 1) {
		const struct cmd_apply_topic *first = &in->topic[e->value];
		if (strcmp(first->name, t->name) == 0)
			cmd_apply_error(in, t->at, "topic %s is already declared in %s, line %u", t->name, first->at.file,
			    first->at.line);
		else
			cmd_apply_error(in, t->at, "topic %s collides with %s in %s, line %u, because Kafka treats '.' and "
			    "'_' as the same character", t->name, first->name, first->at.file, first->at.line);
		return;
	}
	rk_set_find(&in->topic_names, rk_str_of(key), 1)->value = in->topics;
	rk_set_add(&in->topic_names, rk_str_of(t->name), 0);
	*(struct cmd_apply_topic *)rk_mem_room((void **)&in->topic, in->topics++, &in->topic_cap, sizeof *t) = *t;
}

void
cmd_apply_add_user(struct cmd_apply_input *in, const struct cmd_apply_user *u)
{
	if (!count_object(in, u->at))
		return;
	const struct rk_set_entry *e = rk_set_add(&in->user_names, rk_str_of(u->name), 0);
	if (e->times > 1) {
		cmd_apply_error(in, u->at, "user %s is already declared in %s, line %u", u->name, in->user[e->index].at.file,
		    in->user[e->index].at.line);
		return;
	}
	rk_set_add(&in->principals, rk_arena_print(&in->arena, "User:%s", u->name), 0)->value = u->unmanaged;
	*(struct cmd_apply_user *)rk_mem_room((void **)&in->user, in->users++, &in->user_cap, sizeof *u) = *u;
}

struct rk_str
cmd_apply_acl_key(struct rk_arena *arena, const struct access_acl *a)
{
	return rk_arena_print(arena, "%d %d %d %d %d %d %.*s%.*s%.*s", a->kind, a->pattern, a->op, a->permission,
	    a->name.len, a->principal.len, a->name.len, a->name.at, a->principal.len, a->principal.at, a->host.len,
	    a->host.at);
}

/* Unlike two declarations of a topic, two of an ACL cannot disagree. */
void
cmd_apply_add_acl(struct cmd_apply_input *in, const struct cmd_apply_acl *a)
{
	if (!count_object(in, a->at))
		return;
	struct rk_arena scratch;
	rk_arena_init(&scratch, SIZE_MAX);
	struct rk_str key = cmd_apply_acl_key(&scratch, &a->acl);
	const struct rk_set_entry *e = rk_set_find(&in->acl_keys, key, 0);
	if (e != NULL) {
		cmd_apply_note(in, a->at, "this ACL for %s is already declared in %s, line %u", access_op_name(a->acl.op),
		    in->acl[e->index].at.file, in->acl[e->index].at.line);
	} else {
		rk_set_add(&in->acl_keys, rk_arena_str(&in->arena, key), 0);
		rk_set_add(&in->principals, a->acl.principal, 0);
		*(struct cmd_apply_acl *)rk_mem_room((void **)&in->acl, in->acls++, &in->acl_cap, sizeof *a) = *a;
	}
	rk_arena_free(&scratch);
}

const struct cmd_apply_setting *
cmd_apply_setting(const struct cmd_apply_settings *s, struct rk_str key)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (rk_str_is(key, s->at[i].key))
			return &s->at[i];
	return NULL;
}
