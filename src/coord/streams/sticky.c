/* sticky.c - the assignor of streams groups.
 *
 * Active tasks first, standbys then; each in two rounds. In the first a task goes to a member that has its state, while
 * that one has less than its share: tasks are taken across the subtopologies, so that who gives some up keeps some of
 * each. In the second the rest go to the process with the fewest tasks for each of its members, and there to the member
 * with the fewest. A share is what is left, divided among those who have not got theirs, and rounded up. */
#include "src/coord/group/heap.h"
#include "src/coord/streams/tasks.h"

struct process {
	int32_t first, members;   /* its members follow each other */
	int32_t tasks;
	struct coord_heap idle;   /* of its members; empty: it is to be made anew */
};

struct copy {                 /* of a task's state, with a member that does not run it as active */
	int32_t task, member;
	bool standby;
	int64_t offset;
};

struct task {
	uint32_t number;
	int32_t index;
	int32_t ran;              /* the member that has it as active; -1: none */
	int32_t copy, copies;     /* the best first */
	int32_t *holder, holders; /* the members that get it; the first as active */
};

struct share {
	int64_t tasks;
	int32_t members;
};

struct plan {
	const struct coord_task_kind *kind;
	uint32_t kinds;
	int32_t *first;           /* by kind: its first task */
	struct task *task;
	int32_t tasks;
	int32_t *across;          /* the tasks by index, then by kind */
	struct coord_task_member *member;
	int32_t members;
	int32_t *load, *home;     /* by member: how many tasks it gets; its process */
	struct process *process;
	int32_t processes;
	struct coord_heap idle;   /* of processes */
	int32_t *aside;           /* room for all processes */
	struct copy *copy;
	int32_t standbys;
	struct share active, all;
};

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

int
coord_task_offset_order(const void *x, const void *y)
{
	const struct coord_task_offset *a = x, *b = y;

	return a->number != b->number ? ORDER(a->number, b->number) : ORDER(a->index, b->index);
}

static int
by_process(const void *x, const void *y)
{
	const struct coord_task_member *a = x, *b = y;

	return rk_str_eq(a->process, b->process) ? rk_str_cmp(a->id, b->id) : rk_str_cmp(a->process, b->process);
}

static int
by_worth(const void *x, const void *y)
{
	const struct copy *a = x, *b = y;

	return a->task != b->task      ? ORDER(a->task, b->task)
	    : a->standby != b->standby ? ORDER(b->standby, a->standby)
	    : a->offset != b->offset   ? ORDER(b->offset, a->offset)
				       : ORDER(a->member, b->member);
}

static bool
lighter_process(const void *plan, int32_t x, int32_t y)
{
	const struct process *p = ((const struct plan *)plan)->process;

	return (int64_t)p[x].tasks * p[y].members < (int64_t)p[y].tasks * p[x].members;
}

static bool
lighter_member(const void *plan, int32_t x, int32_t y)
{
	return ((const struct plan *)plan)->load[x] < ((const struct plan *)plan)->load[y];
}

/* --- what there is */
static bool
list_members(struct plan *p, struct rk_arena *a)
{
	size_t n = (size_t)p->members;
	int32_t *room = rk_arena_get(a, 5 * n, sizeof *room);

	rk_assert(p->members > 0 && p->processes == 0);
	p->process = rk_arena_get(a, n, sizeof *p->process);
	if (a->over)
		return false;
	p->load = room;
	p->home = room + n;
	p->aside = room + 2 * n;
	p->idle = (struct coord_heap){ room + 3 * n, 0, lighter_process, p };
	qsort(p->member, n, sizeof *p->member, by_process);
	for (int32_t i = 0; i < p->members; i++) {
		if (i == 0 || !rk_str_eq(p->member[i].process, p->member[i - 1].process))
			p->process[p->processes++] = (struct process){ .first = i, .idle = { room + 4 * n + i, 0, lighter_member, p } };
		p->home[i] = p->processes - 1;
		p->process[p->home[i]].members++;
	}
	rk_assert(p->processes > 0 && p->processes <= p->members);
	return true;
}

static bool
list_tasks(struct plan *p, struct rk_arena *a)
{
	size_t each = 1 + (size_t)rk_min(p->standbys, p->processes);

	p->first = rk_arena_get(a, (size_t)p->kinds + 1, sizeof *p->first);
	for (uint32_t k = 0; p->first != NULL && k < p->kinds; k++) {
		rk_assert(p->kind[k].tasks >= 0 && p->kind[k].tasks <= INT32_MAX - p->tasks);
		p->first[k] = p->tasks;
		p->tasks += p->kind[k].tasks;
		p->all.tasks += (int64_t)p->kind[k].tasks * (p->kind[k].stateful ? 1 + (int64_t)p->standbys : 1);
	}
	p->active.tasks = p->tasks;
	p->task = rk_arena_get(a, (size_t)p->tasks + 1, sizeof *p->task);
	p->across = rk_arena_get(a, (size_t)p->tasks + 1, sizeof *p->across);
	int32_t *holder = rk_arena_get(a, (size_t)p->tasks + 1, each * sizeof *holder);
	int64_t *key = rk_arena_get(a, (size_t)p->tasks + 1, sizeof *key);
	if (a->over)
		return false;
	for (uint32_t k = 0; k < p->kinds; k++)
		for (int32_t i = 0, at = p->first[k]; i < p->kind[k].tasks; i++, at++) {
			p->task[at] = (struct task){ .number = k, .index = i, .ran = -1, .holder = holder + (size_t)at * each };
			key[at] = (int64_t)i << 32 | at;
		}
	qsort(key, (size_t)p->tasks, sizeof *key, rk_by_i64);
	for (int32_t i = 0; i < p->tasks; i++)
		p->across[i] = (int32_t)(key[i] & INT32_MAX);
	rk_assert(p->all.tasks >= p->active.tasks);
	return true;
}

/* -1: the topology has no such task (any more). */
static int32_t
task_at(const struct plan *p, uint32_t number, int32_t index)
{
	return number < p->kinds && index >= 0 && index < p->kind[number].tasks ? p->first[number] + index : -1;
}

/* Adds what one member has behind the n copies there are. */
static size_t
note_state(struct plan *p, int32_t who, size_t n)
{
	const struct coord_task_member *m = &p->member[who];
	const struct coord_parts *active = &m->has.role[COORD_ACTIVE], *standby = &m->has.role[COORD_STANDBY];
	int32_t at;

	rk_assert(who >= 0 && who < p->members);
	rk_assert(m->offsets.count >= 0);
	for (int32_t i = 0; i < active->count; i++)
		if ((at = task_at(p, coord_task_number(&active->at[i]), active->at[i].index)) >= 0)
			p->task[at].ran = who;
	for (int32_t i = 0; i < standby->count; i++) {
		struct coord_task_offset want = { coord_task_number(&standby->at[i]), standby->at[i].index, 0 }, *o;
		o = m->offsets.count == 0 ? NULL
		    : bsearch(&want, m->offsets.at, (size_t)m->offsets.count, sizeof want, coord_task_offset_order);
		if ((at = task_at(p, want.number, want.index)) >= 0)
			p->copy[n++] = (struct copy){ at, who, true, o == NULL ? 0 : o->offset };
	}
	for (int32_t i = 0; i < m->offsets.count; i++) {
		const struct coord_task_offset *o = &m->offsets.at[i];
		if ((at = task_at(p, o->number, o->index)) >= 0
		    && coord_parts_find(standby, coord_task_topic(o->number), o->index) == NULL)
			p->copy[n++] = (struct copy){ at, who, false, o->offset };
	}
	return n;
}

static bool
list_copies(struct plan *p, struct rk_arena *a)
{
	size_t most = 0, n = 0;

	rk_assert(p->copy == NULL);
	for (int32_t i = 0; i < p->members; i++)
		most += (size_t)p->member[i].has.role[COORD_STANDBY].count + (size_t)p->member[i].offsets.count;
	p->copy = rk_arena_get(a, most + 1, sizeof *p->copy);
	if (p->copy == NULL)
		return false;
	for (int32_t i = 0; i < p->members; i++)
		n = note_state(p, i, n);
	rk_assert(n <= most && n <= INT32_MAX);
	qsort(p->copy, n, sizeof *p->copy, by_worth);
	for (size_t i = n; i-- > 0;) {
		p->task[p->copy[i].task].copy = (int32_t)i;
		p->task[p->copy[i].task].copies++;
	}
	return true;
}

/* --- giving */
static int64_t
share_of(const struct share *s)
{
	return s->members <= 0 ? 0 : (s->tasks + s->members - 1) / s->members;
}

static void
count_in(struct share *s, int32_t load)
{
	rk_assert(load > 0);
	if (load != share_of(s))
		return;
	s->members--;
	s->tasks -= load;
	rk_assert(s->members >= 0);
}

static bool
holds(const struct plan *p, int32_t process, const struct task *t)
{
	rk_assert(process >= 0 && process < p->processes);
	for (int32_t i = 0; i < t->holders; i++)
		if (p->home[t->holder[i]] == process)
			return true;
	return false;
}

static void
give(struct plan *p, struct task *t, int32_t member)
{
	rk_assert(t->holders <= p->standbys);
	rk_assert(!holds(p, p->home[member], t));
	p->load[member]++;
	p->process[p->home[member]].tasks++;
	if (t->holders == 0)
		count_in(&p->active, p->load[member]);
	count_in(&p->all, p->load[member]);
	t->holder[t->holders++] = member;
}

/* To this member (-1: nobody), unless it has its share, or its process the task. */
static bool
give_back(struct plan *p, struct task *t, int32_t member)
{
	rk_assert(t >= p->task && t < p->task + p->tasks);
	rk_assert(member >= -1 && member < p->members);
	if (member < 0 || holds(p, p->home[member], t) || p->load[member] >= share_of(t->holders == 0 ? &p->active : &p->all))
		return false;
	give(p, t, member);
	p->process[p->home[member]].idle.count = 0;
	return true;
}

/* Who has the best copy, unless another one has less to do, and so has its process. -1: nobody. */
static int32_t
keeper(const struct plan *p, const struct task *t)
{
	int32_t best = -1;

	rk_assert(t->copies >= 0);
	for (int32_t i = 0; i < t->copies; i++) {
		int32_t m = p->copy[t->copy + i].member;
		rk_assert(&p->task[p->copy[t->copy + i].task] == t);
		if (!holds(p, p->home[m], t)
		    && (best < 0 || (lighter_process(p, p->home[m], p->home[best]) && lighter_member(p, m, best))))
			best = m;
	}
	return best;
}

/* To the process with the least to do among those that have not got it. False: all have. */
static bool
give_anew(struct plan *p, struct task *t)
{
	int32_t n = 0;
	bool found = false;

	rk_assert(p->idle.count == p->processes);
	while (!found && p->idle.count > 0) {
		p->aside[n] = coord_heap_take(&p->idle);
		found = !holds(p, p->aside[n++], t);
	}
	if (found) {
		struct process *to = &p->process[p->aside[n - 1]];
		for (int32_t i = to->idle.count; i < to->members; i++)
			coord_heap_put(&to->idle, to->first + i);
		int32_t member = coord_heap_take(&to->idle);
		give(p, t, member);
		coord_heap_put(&to->idle, member);
	}
	rk_assert(n <= t->holders + 1);
	while (n > 0)
		coord_heap_put(&p->idle, p->aside[--n]);
	return found;
}

static void
line_up(struct plan *p)
{
	p->idle.count = 0;
	for (int32_t i = 0; i < p->processes; i++)
		coord_heap_put(&p->idle, i);
	rk_assert(p->idle.count > 0);
}

static void
give_actives(struct plan *p)
{
	rk_assert(p->active.tasks == p->tasks);
	for (int32_t i = 0; i < p->tasks; i++)
		give_back(p, &p->task[p->across[i]], p->task[p->across[i]].ran);
	for (int32_t i = 0; i < p->tasks; i++)
		if (p->task[p->across[i]].holders == 0)
			give_back(p, &p->task[p->across[i]], keeper(p, &p->task[p->across[i]]));
	line_up(p);
	for (int32_t i = 0; i < p->tasks; i++) {
		if (p->task[i].holders == 0)
			give_anew(p, &p->task[i]);
		rk_assert(p->task[i].holders == 1);
	}
}

/* From the last task on: those who had to give up an active one keep it as a standby. */
static void
give_standbys(struct plan *p)
{
	rk_assert(p->standbys > 0);
	for (int32_t i = p->tasks; i-- > 0;) {
		struct task *t = &p->task[p->across[i]];
		for (bool more = p->kind[t->number].stateful; more && t->holders <= p->standbys;)
			more = give_back(p, t, t->ran) || give_back(p, t, keeper(p, t));
	}
	line_up(p);
	for (int32_t i = p->tasks; i-- > 0;) {
		struct task *t = &p->task[i];
		for (bool more = p->kind[t->number].stateful; more && t->holders <= p->standbys;)
			more = give_anew(p, t);
		rk_assert(!p->kind[t->number].stateful || t->holders - 1 == rk_min(p->standbys, p->processes - 1));
	}
}

static void
hand_out(struct plan *p, struct rk_arena *a)
{
	for (int32_t i = 0; i < p->members; i++) {
		p->member[i].gets.role[COORD_ACTIVE] = coord_parts_make(p->load[i], a);
		p->member[i].gets.role[COORD_STANDBY] = coord_parts_make(p->standbys > 0 ? p->load[i] : 0, a);
		p->member[i].gets.role[COORD_WARMUP] = (struct coord_parts){ NULL, 0 };
	}
	for (int32_t i = 0; i < p->tasks; i++)
		for (int32_t k = 0; k < p->task[i].holders; k++)
			coord_parts_add(&p->member[p->task[i].holder[k]].gets.role[k == 0 ? COORD_ACTIVE : COORD_STANDBY],
			    coord_task_topic(p->task[i].number), p->task[i].index, 0);
	for (int32_t i = 0; i < p->members; i++)
		rk_assert(a->over || coord_tasks_count(&p->member[i].gets) == p->load[i]);
}

bool
coord_assign_sticky(const struct coord_task_kind *kind, uint32_t kinds, struct coord_task_member *member,
    int32_t members, int32_t standbys, struct rk_arena *a)
{
	struct plan p = { .kind = kind, .kinds = kinds, .member = member, .members = members, .standbys = standbys,
		.active.members = members, .all.members = members };

	rk_assert(members > 0);
	rk_assert(standbys >= 0);
	if (!list_members(&p, a) || !list_tasks(&p, a) || !list_copies(&p, a))
		return false;
	give_actives(&p);
	if (standbys > 0)
		give_standbys(&p);
	hand_out(&p, a);
	return !a->over;
}
