/* inventory.c - see inventory.h. */
#include "storage/dir/inventory.h"
#include "storage/log/log_in.h"

enum { WHOLE_TOPIC = INT32_MAX }; /* no partition has this number */

struct st_entry *
st_inventory_by_id(struct st_dir *d, struct rk_uuid topic_id, int32_t partition, bool make)
{
	char name[1 + RK_UUID_TEXT] = "#";

	rk_uuid_text(topic_id, name + 1);
	return st_dir_entry(d, rk_str_of(name), partition, make);
}

static struct st_entry *
by_name(struct st_dir *d, struct st_replica r)
{
	return st_dir_entry(d, r.topic, r.partition, false);
}

static struct st_entry *
by_id(struct st_dir *d, struct st_replica r)
{
	return st_inventory_by_id(d, r.topic_id, r.partition, false);
}

static bool
is_of(const struct st_entry *e, struct st_replica r)
{
	return e != NULL && rk_uuid_eq(e->topic_id, r.topic_id);
}

/* The account of that name is the replica's, or does not say whose it is. */
static bool
may_be_of(const struct st_entry *e, struct st_replica r)
{
	return is_of(e, r) || (e != NULL && rk_uuid_zero(e->topic_id));
}

static bool
lacks_folder(const struct st_entry *e)
{
	return e != NULL && !e->found && e->log == NULL && e->deletion == NULL && e->leftover == ST_NO_LEFTOVER;
}

void
st_log_claim(struct st_log *l)
{
	struct rk_uuid id;

	l->claimed = st_log_topic_id(l, &id) == RK_OK && !rk_uuid_zero(id);
}

bool
st_inventory_has(struct st_dir *d, struct st_replica r)
{
	return is_of(by_name(d, r), r) || is_of(by_id(d, r), r);
}

bool
st_inventory_expects(struct st_dir *d, struct st_replica r)
{
	const struct st_entry *e = by_name(d, r);

	return st_inventory_has(d, r) || (may_be_of(e, r) && (e->recovery > 0 || e->high > 0));
}

void
st_inventory_add(struct st_dir *d, struct st_replica r)
{
	struct st_entry *e = by_name(d, r);

	if (is_of(e, r))
		return;
	if (!may_be_of(e, r)) { /* someone has replaced the folder of an earlier topic */
		st_dir_drop_account(d, e);
		e->left = true;
	}
	e->topic_id = r.topic_id;
	st_manifest_note(d, e);
	if (e->log != NULL)
		st_account_record(e->log);
}

/* After a crash in the recovery, the account has arrived already, and may have changed since. */
void
st_inventory_move(struct st_dir *from, struct st_dir *to, struct st_replica r)
{
	struct st_entry *e = by_name(to, r), *was = by_name(from, r);
	char path[PATH_MAX];

	e->origin = from;
	e->left |= !from->was_clean;
	if (!lacks_folder(was) || !may_be_of(was, r) || e->listed.count > 0)
		return;
	if (was->tag.number != 0 && rk_uuid_zero(e->topic_id)) { /* also beside the account of a future log */
		e->tag = (struct st_tag){was->tag.segment, was->tag.number, 0};
		st_manifest_note(to, e);
	}
	if (e->recovery > 0)
		return;
	for (enum st_point kind = ST_RECOVERY_POINT; kind < ST_POINTS; kind++)
		st_account_set(to, e, kind, was->point[kind]);
	e->gaps_end = rk_max(e->gaps_end, was->gaps_end);
	st_epochs_copy(&e->epochs, &was->epochs);
	e->has_epochs = was->has_epochs;
	e->epochs_changed = true;
	e->truncating |= was->truncating;
	e->preallocated |= was->preallocated;
	for (uint32_t i = 0; i < was->listed.count; i++)
		*st_account_list(to, e, was->listed.at[i].base) = was->listed.at[i];
	st_manifest_note(to, e);
	st_check_log(to, e);
	if (!e->listed.incomplete)
		return;
	if (st_check_describe(e).records) /* it may be another history of the partition, whose records nobody has deleted */
		st_account_set(to, e, ST_LOG_START, -1);
	st_accepted_check_markers(to, e);
	if (!from->was_clean && st_entry_file(to, e, "", path)) /* its recovery has to wait, but that journal does not */
		(void)!st_redo_save_folder(from, e->tag, path);
}

void
st_inventory_keep(struct st_dir *d, struct st_replica r)
{
	struct st_entry *both[] = {by_name(d, r), by_id(d, r)};

	for (uint32_t i = 0; i < rk_countof(both); i++)
		if (lacks_folder(both[i])) {
			both[i]->kept = true;
			/* A clean shutdown would make its recovery point the log's end. */
			both[i]->left = !d->was_clean && both[i]->recovery > 0;
		}
}

void
st_inventory_prune(struct st_dir *d)
{
	for (struct st_entry *e = st_entry_after(d, NULL), *next; e != NULL; e = next) {
		next = st_entry_after(d, e);
		if (!lacks_folder(e) || e->kept || e->tiered)
			continue;
		if (!e->elsewhere) {
			st_dir_forget(d, e);
		} else if (!rk_uuid_zero(e->topic_id)) {
			e->topic_id = (struct rk_uuid){{0}};
			st_manifest_note(d, e);
		}
	}
}

enum rk_err
st_inventory_add_elsewhere(struct st_dir *d, struct st_replica r)
{
	struct st_entry *e = st_inventory_by_id(d, r.topic_id, r.partition, true);

	e->elsewhere = true;
	st_manifest_note(d, e);
	return st_manifest_commit(d);
}

bool
st_inventory_is_elsewhere(struct st_dir *d, struct st_replica r)
{
	const struct st_entry *e = by_id(d, r);

	return e != NULL && e->elsewhere;
}

void
st_inventory_set_tiered(struct st_dir *d, struct rk_uuid topic_id, bool tiered)
{
	struct st_entry *e = st_inventory_by_id(d, topic_id, WHOLE_TOPIC, tiered);

	if (e != NULL && !tiered) {
		st_dir_forget(d, e);
	} else if (e != NULL && !e->tiered) {
		e->tiered = true;
		st_manifest_note(d, e);
	}
}

void
st_inventory_each_tiered(const struct st_dir *d, void (*fn)(void *arg, struct rk_uuid topic_id), void *arg)
{
	struct rk_uuid id;

	for (const struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		if (e->tiered && rk_uuid_parse(rk_str_of(e->topic + 1), &id))
			fn(arg, id);
}

void
st_inventory_remove(struct st_dir *d, struct st_replica r)
{
	struct st_entry *both[] = {by_name(d, r), by_id(d, r)};

	for (uint32_t i = 0; i < rk_countof(both); i++)
		if (lacks_folder(both[i]))
			st_dir_forget(d, both[i]);
}
