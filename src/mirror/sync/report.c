/* report.c - what a round leaves behind: its problems, each logged once, and fingerprints for the next round. */
#include "base/formats/escape.h"
#include "base/mem.h"
#include "src/mirror/sync/round.h"

enum { REPORT_BYTES_MAX = 16 << 20, LINES_MAX = 20 };

struct sync_report *
mirror_sync_report(struct sync_round *r)
{
	struct sync_report *p = r->report[r->phase];

	if (p == NULL) {
		p = r->report[r->phase] = rk_new(struct sync_report);
		rk_arena_init(&p->arena, REPORT_BYTES_MAX);
		p->subjects = rk_set_make(&p->arena, 0);
	}
	return p;
}

void
mirror_sync_report_free(struct sync_report *p)
{
	if (p != NULL)
		rk_arena_free(&p->arena);
	rk_mem_put(p);
}

static void rk_format(5, 0)
add_problem(struct sync_round *r, enum kp_sync_problem kind, bool minor, struct rk_str subject, const char *format,
    va_list args)
{
	struct sync_report *p = mirror_sync_report(r);
	char name[300], text[1024];

	rk_mask_unprintable(rk_str_copy(name, sizeof name, subject));
	if (rk_set_find(&p->subjects, rk_str_of(name), kind) != NULL)
		return;
	subject = rk_arena_str(&p->arena, rk_str_of(name));
	rk_set_add(&p->subjects, subject, kind);
	p->count++;
	p->errors += !minor && kind != KP_PROBLEM_ACTIVE_HERE && kind != KP_PROBLEM_ACTIVE_AT_SOURCE;
	/* A full report keeps room for the problems that matter more. */
	if (p->listed >= (minor ? SYNC_PROBLEMS_MAX / 2 : SYNC_PROBLEMS_MAX))
		return;
	vsnprintf(text, sizeof text, format, args);
	rk_mask_unprintable(text);
	struct rk_str message = rk_arena_str(&p->arena, rk_str_of(text));
	if (!p->arena.over)
		p->problems[p->listed++] = (struct kp_sync_mirror_res_problems){ (int8_t)kind, subject, message };
}

void
mirror_sync_problem(struct sync_round *r, enum kp_sync_problem kind, struct rk_str subject, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	add_problem(r, kind, kind == KP_PROBLEM_CONFIG || kind == KP_PROBLEM_REDELIVERY, subject, format, args);
	va_end(args);
}

void
mirror_sync_warning(struct sync_round *r, enum kp_sync_problem kind, struct rk_str subject, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	add_problem(r, kind, true, subject, format, args);
	va_end(args);
}

void
mirror_sync_error(struct sync_round *r, enum kp_sync_problem kind, struct rk_str subject, const char *action,
    enum rk_err err)
{
	r->incomplete[r->phase] = true;
	r->unsettled |= rk_err_retriable(err);
	if (!rk_err_retriable(err) || !r->patient)
		mirror_sync_problem(r, kind, subject, "Cannot %s: %s. The mirror keeps trying.", action, rk_err_name(err));
}

void
mirror_sync_denied(struct sync_round *r, const char *operation, const char *type, struct rk_str name)
{
	mirror_sync_problem(r, KP_PROBLEM_AUTHORIZATION, name, "The source denies %s on the %s %.*s. Add an ACL for the "
	    "mirror's principal there.", operation, type, SYNC_TEXT(name));
}

void
mirror_sync_publish(struct sync_round *r, enum sync_phase phase)
{
	static const char *const names[] = { "the connection to the source", "topics and ACLs", "group offsets" };
	struct sync_mirror *m = r->mirror;
	struct sync_report *old = m->report[phase], *now = r->report[phase];
	uint32_t fresh = 0;

	for (uint32_t i = 0; now != NULL && i < now->listed; i++) {
		const struct kp_sync_mirror_res_problems *p = &now->problems[i];
		if ((old == NULL || rk_set_find(&old->subjects, p->subject, p->kind) == NULL) && fresh++ < LINES_MAX)
			rk_say(RK_WARN, "Mirror %s: %s: %s", m->name, p->subject.at, p->message.at);
	}
	if (fresh > LINES_MAX)
		rk_say(RK_WARN, "Mirror %s has more new problems. See rookery-cluster-mirrors --describe.", m->name);
	if (old != NULL && old->count > 0 && (now == NULL || now->count == 0) && !r->incomplete[phase])
		rk_say(RK_INFO, "Mirror %s: the problems with %s are resolved.", m->name, names[phase]);
	mirror_sync_report_free(old);
	m->report[phase] = now;
	r->report[phase] = NULL;
}

bool
mirror_sync_memo_has(const struct sync_memo *memo, uint64_t fingerprint)
{
	return memo->len > 0 && bsearch(&fingerprint, memo->at, (size_t)memo->len, sizeof *memo->at, rk_by_i64) != NULL;
}

void
mirror_sync_memo_keep(struct sync_memo *memo, struct sync_memo from)
{
	size_t bytes = (size_t)from.len * sizeof *from.at;

	rk_mem_put(memo->at);
	*memo = (struct sync_memo){ .len = from.len };
	if (from.len == 0)
		return;
	memo->at = memcpy(rk_mem_get(bytes), from.at, bytes);
	qsort(memo->at, (size_t)memo->len, sizeof *memo->at, rk_by_i64);
}
