/* t_tasks.c - claims about who gets which task (sticky.c), and a member's step towards that (tasks.c). */
#include "src/coord/streams/tasks.h"
#include "tests/claim.h"

enum { MEMBERS = 12, A = COORD_ACTIVE, S = COORD_STANDBY, W = COORD_WARMUP };

static struct rk_arena arena;
static struct coord_task_kind kind[3];
static struct coord_task_member m[MEMBERS];

static void
before(void)
{
	rk_arena_init(&arena, 1 << 30);
	memset(m, 0, sizeof m);
	for (int i = 0; i < MEMBERS; i++)
		m[i].id = m[i].process = rk_arena_print(&arena, "%c", 'a' + i);
	kind[0] = (struct coord_task_kind){ 4, false };
	kind[1] = (struct coord_task_kind){ 4, true };
	kind[2] = (struct coord_task_kind){ 0, false };
}

static void
after(void)
{
	rk_arena_free(&arena);
}

static bool
has(struct coord_parts p, uint32_t number, int32_t index)
{
	return coord_parts_find(&p, coord_task_topic(number), index) != NULL;
}

/* Assigns, and everybody has what it gets. */
static void
assign(int32_t members, int32_t standbys)
{
	ck_assert(coord_assign_sticky(kind, rk_countof(kind), m, members, standbys, &arena));
	for (int32_t i = 0; i < members; i++)
		m[i].has = m[i].gets;
}

START_TEST(who_gives_up_tasks_keeps_some_of_each_subtopology)
{
	assign(1, 0);
	ck_assert_int_eq(m[0].gets.role[A].count, 8);
	assign(2, 0);
	for (uint32_t k = 0; k < 2; k++)
		ck_assert(has(m[0].gets.role[A], k, 0) && has(m[0].gets.role[A], k, 1) && has(m[1].gets.role[A], k, 3));
	struct coord_tasks was = m[1].gets;
	assign(2, 0);
	ck_assert(coord_tasks_same(&was, &m[1].gets));
}
END_TEST

START_TEST(a_standby_takes_over)
{
	kind[0].tasks = 0;
	kind[1].tasks = 5;
	assign(3, 1);
	struct coord_tasks gone = m[2].gets, was[2] = { m[0].gets, m[1].gets };
	const struct coord_part *last = &gone.role[A].at[gone.role[A].count - 1];
	ck_assert(kind[coord_task_number(last)].stateful);
	assign(2, 1);
	for (int i = 0; i < 2; i++)
		ck_assert(has(m[i].gets.role[A], 1, last->index) == has(was[i].role[S], 1, last->index));
}
END_TEST

START_TEST(a_task_goes_to_who_has_most_of_its_state)
{
	struct coord_task_offset little = { 1, 0, 5 }, much = { 1, 0, 500 }, odd[] = { { 1, -1, 9 }, { 7, 0, 9 } };

	m[0].offsets = (struct coord_task_offsets){ &little, 1 };
	m[1].offsets = (struct coord_task_offsets){ odd, 2 };
	m[2].offsets = (struct coord_task_offsets){ &much, 1 };
	assign(3, 1);
	ck_assert(has(m[2].gets.role[A], 1, 0));
}
END_TEST

static void
sound(int32_t members, int32_t processes, int32_t standbys, uint32_t k, int32_t index)
{
	int32_t count[COORD_ROLES] = { 0 };
	uint32_t homes = 0;

	for (int32_t i = 0; i < members; i++)
		for (int r = 0; r < COORD_ROLES; r++)
			if (has(m[i].gets.role[r], k, index)) {
				ck_assert((homes >> (m[i].process.at[0] - 'a') & 1) == 0);
				homes |= 1u << (m[i].process.at[0] - 'a');
				count[r]++;
			}
	ck_assert(count[A] == 1 && count[W] == 0);
	ck_assert_int_eq(count[S], kind[k].stateful ? rk_min(standbys, processes - 1) : 0);
}

START_TEST(whoever_comes_and_goes_a_task_is_active_once_and_in_no_process_twice)
{
	for (uint64_t n = 0; n < 500; n++) {
		uint64_t h = rk_hash(&n, sizeof n, 1);
		int32_t members = 1 + (int32_t)(h % MEMBERS), standbys = (int32_t)(h >> 8) & 3;
		uint32_t homes = 0;
		kind[2] = (struct coord_task_kind){ (int32_t)(h >> 16) & 31, (h >> 24 & 1) != 0 };
		m[(h >> 32) % MEMBERS].process = rk_arena_print(&arena, "%c", 'a' + (int)(h >> 40) % 5);
		for (int32_t i = 0; i < members; i++)
			homes |= 1u << (m[i].process.at[0] - 'a');
		assign(members, standbys);
		for (uint32_t k = 0; k < rk_countof(kind); k++)
			for (int32_t i = 0; i < kind[k].tasks; i++)
				sound(members, __builtin_popcount(homes), standbys, k, i);
		for (int32_t i = 0; i < members; i++)
			ck_assert_int_le(m[i].gets.role[A].count, (8 + kind[2].tasks) / members + 1);
	}
}
END_TEST

START_TEST(an_arena_that_is_over_assigns_nothing)
{
	struct rk_arena small;

	rk_arena_init(&small, 10000);
	kind[2].tasks = 50000;
	ck_assert(!coord_assign_sticky(kind, rk_countof(kind), m, 3, INT32_MAX, &small));
	rk_arena_free(&small);
	assign(3, INT32_MAX);
	sound(3, 3, 2, 1, 0);
}
END_TEST

/* --- a step, with one task. Somebody else may hold it. */
static struct coord_part task;
static struct coord_tasks_at at;
static int others_role;
static bool others_near;

static struct coord_tasks
as(int role)
{
	struct coord_tasks t = { 0 };

	if (role >= 0)
		t.role[role] = (struct coord_parts){ &task, 1 };
	return t;
}

static bool
held(const void *was, const struct coord_part *p, enum coord_role role, bool near)
{
	const struct coord_tasks_at *own = was;

	ck_assert_int_eq(p->index, task.index);
	return own->has.role[role].count + own->leaves.role[role].count > 0
	    || ((int)role == others_role && (others_near || !near));
}

static void
begin(int role, int other, bool near)
{
	at = (struct coord_tasks_at){ .epoch = 1, .state = COORD_TASKS_STABLE, .has = as(role) };
	others_role = other;
	others_near = near;
}

static void
step(int target, const struct coord_tasks *owned, int state, int role)
{
	struct coord_tasks_at was = at;

	coord_tasks_step(&at, &(struct coord_tasks_way){ as(target), 5, owned, held, &was }, &arena);
	ck_assert_int_eq(at.state, state);
	ck_assert_int_eq(at.epoch, state == COORD_TASKS_UNREVOKED ? 1 : 5);
	for (int r = 0; r < COORD_ROLES; r++)
		ck_assert_int_eq(at.has.role[r].count, r == role);
}

START_TEST(a_task_is_given_when_nobody_works_on_it_and_its_process_does_not_hold_it)
{
	for (int target = 0; target < COORD_ROLES; target++)
		for (int other = 0; other < COORD_ROLES; other++)
			for (int near = 0; near < 2; near++) {
				bool waits = near || (target == A && other == A);
				begin(-1, other, near);
				step(target, NULL, waits ? COORD_TASKS_UNRELEASED : COORD_TASKS_STABLE, waits ? -1 : target);
			}
	begin(-1, -1, false);
	step(A, NULL, COORD_TASKS_STABLE, A);
	ck_assert_int_eq(at.has.role[A].at[0].epoch, 5);
}
END_TEST

START_TEST(an_active_task_is_a_standby_at_once_and_another_ones_when_that_is_said)
{
	struct coord_tasks active = as(A), standby = as(S);

	begin(A, -1, false);
	step(S, NULL, COORD_TASKS_UNREVOKED, S);
	ck_assert_int_eq(at.leaves.role[A].count, 1);
	step(S, &active, COORD_TASKS_UNREVOKED, S);
	step(S, &standby, COORD_TASKS_STABLE, S);
	ck_assert_int_eq(coord_tasks_count(&at.leaves), 0);
}
END_TEST

START_TEST(a_copy_stays_until_it_is_active_and_changes_its_role_in_place)
{
	for (int copy = S; copy <= W; copy++) {
		begin(copy, A, false);
		step(A, NULL, COORD_TASKS_UNRELEASED, copy);
		others_role = -1;
		step(A, NULL, COORD_TASKS_STABLE, A);
		begin(copy, A, false);
		step(S + W - copy, NULL, COORD_TASKS_STABLE, S + W - copy);
		begin(copy, A, false);
		step(-1, NULL, COORD_TASKS_UNREVOKED, -1);
	}
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { who_gives_up_tasks_keeps_some_of_each_subtopology, a_standby_takes_over,
		a_task_goes_to_who_has_most_of_its_state, whoever_comes_and_goes_a_task_is_active_once_and_in_no_process_twice,
		an_arena_that_is_over_assigns_nothing, a_task_is_given_when_nobody_works_on_it_and_its_process_does_not_hold_it,
		an_active_task_is_a_standby_at_once_and_another_ones_when_that_is_said,
		a_copy_stays_until_it_is_active_and_changes_its_role_in_place };

	return claims("coord_tasks", claim, rk_countof(claim), before, after);
}
