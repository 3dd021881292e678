/* object_client KEY=VALUE... - runs requests on an object store, for tests/e2e/test_object_store.py.
 *
 * A line of input has these fields, separated by tabs: verb, key, argument, position, length, timeout, copies. The
 * argument is a file for the body, or the key after which to list. The copies run at the same time. A negative timeout
 * cancels them after that time. Each prints "entry KEY BYTES TIME" lines, and then "CAUSE MORE REASON". For a PUT, MORE
 * is whether the store has confirmed the checksum. A DELETE with a position includes unfinished uploads. */
#include "base/mem.h"
#include "src/config/config.h"
#include "src/host/objects/store.h"

enum { VERB, KEY, ARGUMENT, POS, LEN, TIMEOUT, COPIES, FIELDS };
static char *field[FIELDS];
static int pending;

static void
done(struct rk_object_request *q)
{
	if (q->verb == RK_OBJECT_GET) {
		FILE *f = fopen(field[ARGUMENT], "w");
		rk_assert(f != NULL);
		fwrite(q->data, 1, q->count, f);
		fclose(f);
	}
	for (uint32_t i = 0; q->verb == RK_OBJECT_LIST && i < q->count; i++)
		printf("entry\t%s\t%" PRId64 "\t%" PRId64 "\n", q->entry[i].key, q->entry[i].bytes, q->entry[i].modified_ms);
	printf("%s\t%d\t%s\n", rk_object_cause_name(q->cause), q->more || q->confirmed, q->why);
	rk_mem_put((void *)(uintptr_t)q->part_crc32c);
	rk_mem_put(q->data);
	pending--;
}

static uint32_t *
part_checksums(const struct rk_object_request *q)
{
	uint32_t *crc = rk_mem_get((q->len / q->part_bytes + 1) * sizeof *crc);

	for (uint32_t pos = 0; pos < q->len; pos += q->part_bytes)
		crc[pos / q->part_bytes] = rk_crc32c(0, (char *)q->data + pos, (size_t)rk_min(q->part_bytes, q->len - pos));
	return crc;
}

static void
run(struct host_world *w)
{
	struct rk_objects *store = host_env(w)->objects;
	int copies = pending = atoi(field[COPIES]), timeout_ms = atoi(field[TIMEOUT]);
	struct rk_object_request *all = rk_mem_get((size_t)copies * sizeof *all);

	for (struct rk_object_request *q = all; q < all + copies; q++) {
		size_t len = (size_t)atoi(field[LEN]);
		*q = (struct rk_object_request){ .verb = (enum rk_object_verb)atoi(field[VERB]), .key = field[KEY], .done = done,
			.after = field[ARGUMENT], .pos = (uint64_t)atoi(field[POS]), .timeout_ms = timeout_ms < 0 ? 60000 : timeout_ms };
		q->data = q->verb == RK_OBJECT_PUT ? host_read_all(field[ARGUMENT], &len) : rk_mem_get(len);
		q->len = (uint32_t)len;
		q->crc32c = rk_crc32c((uint32_t)q->pos, q->data, len); /* a position makes it wrong */
		q->part_bytes = q->verb == RK_OBJECT_PUT ? store->part_bytes : 0;
		q->part_crc32c = q->part_bytes > 0 ? part_checksums(q) : NULL;
		q->with_parts = q->pos > 0;
		store->start(store, q);
	}
	if (timeout_ms < 0)
		usleep((useconds_t)-timeout_ms * 1000);
	for (int i = 0; timeout_ms < 0 && i < copies; i++)
		store->cancel(store, &all[i]);
	while (pending > 0)
		host_round(w, -1);
	rk_mem_put(all);
	fflush(stdout);
}

int
main(int argc, char **argv)
{
	struct rk_arena a;
	char line[8192];

	rk_arena_init(&a, 1 << 20);
	struct conf *c = conf_make((const char *const *)argv + 1, (uint32_t)argc - 1, &(struct conf_notes){ .arena = &a });
	struct host_world *w = host_open(&(struct host_options){ 0 });
	bool opened = host_store_open(w, c);
	for (char *rest; opened && (rest = fgets(line, sizeof line, stdin)) != NULL; run(w))
		for (int i = 0; i < FIELDS; i++)
			field[i] = strsep(&rest, "\t");
	host_store_close(w);
	host_close(w);
	conf_free(c);
	rk_arena_free(&a);
	return !opened;
}
