/* pledge.c - see pledge.h. */
#include "storage/pledge.h"
#include "storage/log_in.h"
#include "storage/text.h"

enum { PROCESSES = 16, TEXT_MAX = 4096, WORD = 64, COPIED_MS = 60000 };
#define FILE_NAME ".rookery-pledge"

struct process {
	struct rk_uuid id;
	char boot[WORD];
	int64_t written_ms;
};
struct pledge {
	struct process at[PROCESSES];
	uint32_t count;
	bool asks; /* the last one */
};

static bool
path_of(const struct st_dir *d, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/%s", d->path, FILE_NAME);

	rk_assert(d->magic == ST_DIR_MAGIC);
	return n > 0 && n < PATH_MAX - 8;
}

/* Which boot of the machine this is; "-": this world cannot tell, so each is another one. */
static const char *
boot(const struct st_dir *d)
{
	const char *name = d->env->world->boot == NULL ? NULL : d->env->world->boot(d->env);

	return name == NULL || name[0] == '\0' ? "-" : name;
}

static bool
parse(struct rk_str rest, struct pledge *p)
{
	struct rk_str line, word;

	p->count = 0;
	if (!st_text_line(&rest, &line) || !rk_str_is(line, "1"))
		return false;
	while (p->count < PROCESSES && st_text_line(&rest, &line)) {
		struct process *x = &p->at[p->count++];
		if (!st_text_word(&line, &word) || !rk_uuid_parse(word, &x->id) || !st_text_word(&line, &word)
		    || word.len >= WORD || !st_text_int(&line, 0, &x->written_ms))
			return false;
		rk_str_copy(x->boot, WORD, word);
		p->asks = st_text_word(&line, &word) && rk_str_is(word, "asks");
	}
	rk_assert(p->count <= PROCESSES);
	return p->count > 0;
}

/* False: there is none, or none that can be believed. */
static bool
read_it(struct st_dir *d, struct pledge *p)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	p->count = 0;
	if (d->failed || !path_of(d, path))
		return false;
	rk_arena_init(&a, TEXT_MAX);
	enum rk_err err = rk_env_slurp(d->env, path, &a, &text);
	bool good = err == RK_OK && parse(text, p);
	rk_arena_free(&a);
	if (err == RK_OK && !good)
		rk_say(RK_WARN, "%s is not what this program wrote; it is passed over.", path);
	int64_t changed = good && d->env->world->path_changed_ms != NULL ? d->env->world->path_changed_ms(d->env, path) : -1;
	if (changed > p->at[good ? p->count - 1 : 0].written_ms + COPIED_MS && good) {
		rk_say(RK_WARN, "%s was put back from a copy: what this broker had is copied anew where others have it.",
		    d->path);
		good = false;
	}
	return good;
}

static uint32_t
find(const struct pledge *p, struct rk_uuid id)
{
	uint32_t i = 0;

	while (i < p->count && !rk_uuid_eq(p->at[i].id, id))
		i++;
	rk_assert(i <= p->count);
	return i;
}

bool
st_pledge_holds(struct st_dir *d, struct rk_uuid process, bool *rebooted)
{
	struct pledge p;

	rk_assert(d->magic == ST_DIR_MAGIC);
	if (d->pledge_broken || rk_uuid_zero(process) || !read_it(d, &p))
		return false;
	uint32_t from = find(&p, process);
	for (uint32_t i = from; i < p.count; i++)
		*rebooted |= strcmp(p.at[i].boot, boot(d)) != 0 || strcmp(p.at[i].boot, "-") == 0;
	return from < p.count;
}

struct rk_uuid
st_pledge_asker(struct st_dir *d)
{
	struct pledge p;

	rk_assert(d->magic == ST_DIR_MAGIC && !d->pledge_broken);
	return read_it(d, &p) && p.asks ? p.at[p.count - 1].id : (struct rk_uuid){ { 0 } };
}

enum rk_err
st_pledge_give(struct st_dir *d, struct rk_uuid since, struct rk_uuid process, bool asks)
{
	char path[PATH_MAX], text[TEXT_MAX], id[RK_UUID_TEXT];
	int64_t now = rk_wall(d->env);
	struct pledge p;

	rk_assert(!rk_uuid_zero(process) && !d->failed);
	if (!path_of(d, path))
		return RK_KAFKA_STORAGE_ERROR;
	uint32_t from = !rk_uuid_zero(since) && read_it(d, &p) ? find(&p, since) : (p.count = 0);
	if (from < p.count && rk_uuid_eq(p.at[p.count - 1].id, process))
		p.count--;
	if (p.count - from == PROCESSES) /* it has not come as far as registering for so often: enough is enough */
		from = p.count;
	int n = snprintf(text, sizeof text, "1\n");
	for (uint32_t i = from; i < p.count; i++)
		n += snprintf(text + n, sizeof text - (size_t)n, "%s %s %" PRId64 "\n", rk_uuid_text(p.at[i].id, id), p.at[i].boot,
		    p.at[i].written_ms);
	n += snprintf(text + n, sizeof text - (size_t)n, "%s %s %" PRId64 "%s\n", rk_uuid_text(process, id), boot(d), now,
	    asks ? " asks" : "");
	rk_assert((size_t)n < sizeof text);
	d->pledge_broken = false;
	return rk_env_spill(d->env, path, text, (uint32_t)n);
}

void
st_pledge_break(struct st_dir *d, const char *why)
{
	char path[PATH_MAX];

	rk_assert(d->magic == ST_DIR_MAGIC && why != NULL);
	if (d->pledge_broken || !path_of(d, path))
		return;
	d->pledge_broken = true;
	enum rk_err err = rk_path_remove(d->env, path);
	if (err == RK_NOT_FOUND)
		return;
	if (err == RK_OK)
		err = rk_dir_sync(d->env, d->path);
	rk_say(RK_WARN, "%s: %s. This broker does not vouch for what it had there any more%s.", d->path, why,
	    err == RK_OK ? "" : " (and could not write that down)");
}

bool
st_pledge_broken(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->pledge_broken;
}
