/* f_connect_signals.c - any signal or offset is safe, and gives a backlog that fits into an offset and is read back. */
#include "src/cmd/cmd.h"
#include "src/connect/postgres/signals/backlog.h"
#include "tests/fuzz/fuzz.h"

int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	abort();
}

static void
check_round_trip(const struct connect_pg_backlog *b, struct rk_arena *a)
{
	struct connect_buffer text = { 0 };
	struct connect_pg_backlog again;
	struct connect_error e;

	connect_put_char(&text, '{');
	connect_pg_backlog_write(&text, b);
	connect_put_char(&text, '}');
	rk_assert(text.len < CONNECT_PG_BACKLOG_BYTES_MAX + 100);
	rk_assert(connect_pg_backlog_read(&again, connect_json_parse(a, connect_buffer_finish(&text, a), &e), &e));
	rk_assert(again.count == b->count && again.is_paused == b->is_paused);
	rk_arena_free(&again.arena);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const char *names[] = { "public.a", "public.b", "Other.x(y" };
	struct rk_arena a = CONNECT_ARENA;
	struct connect_pg_backlog b;
	struct connect_error e;
	const struct rk_json *j = connect_json_parse(&a, (struct rk_str){ (const char *)p, (int32_t)n }, &e);
	const char *unmatched;
	bool stops_first;

	if (connect_pg_backlog_read(&b, j, &e)) {
		uint32_t before = b.count;
		bool added = connect_pg_backlog_add(&b, j, (struct connect_list){ names, rk_countof(names) }, &unmatched, &e);
		rk_assert(added ? b.count > before || unmatched != NULL : b.count == before);
		if (b.count > 0)
			connect_pg_backlog_advance(&b, "1", "[\"\\\"\"]");
		check_round_trip(&b, &a);
		if (connect_pg_backlog_stop(&b, j, &stops_first, &e))
			rk_assert(b.count <= before);
		check_round_trip(&b, &a);
	}
	rk_arena_free(&b.arena);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const samples[] = {
		"{\"data-collections\":[\"public.*\",\"\\\"Other\\\".\\\"x(y\\\"\"],\"type\":\"blocking\",\"surrogate-key\":\"k\"}",
		("{\"data-collections\":[\"public.a\",\"c\"],"
		 "\"additional-conditions\":[{\"data-collection\":\"PUBLIC.a\",\"filter\":\"n > 1\"}]}"),
		("{\"incremental_snapshot_paused\":true,\"incremental_snapshot_collections\":"
		 "\"[{\\\"incremental_snapshot_collections_id\\\":\\\"public.a\\\",\\\"after\\\":\\\"[]\\\"}]\"}"),
	};

	rk_assert(size > 200);
	return (size_t)sprintf((char *)to, "%s", samples[fuzz_draw(&seed) % rk_countof(samples)]);
}
