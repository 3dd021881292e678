/* page.c - see page.h. */
#include "src/host/clock.h"
#include "src/host/registry/page.h"
#include "base/mem.h"
#include "src/config/config.h"
#include "src/host/disk/regular.h"
#include "src/host/registry/printer.h"
#include "src/host/registry/request.h"

enum { SERVER_MS = 2000, RESPONSE_MS = 3000, FAILURE_MS = 10000, TEXT_MAX = 1 << 20, FILE_MAX = 256 << 10 };

struct decoder {
	struct page_decoder ops;
	char *urls, *path;
	struct host_printer printer;
	bool is_ready;
	uint64_t file_hash;
	int64_t until_ms;
};

struct property {
	const struct property *earlier;
	struct rk_str key, value;
};
struct properties {
	struct rk_arena arena;
	const struct property *last;
};

static bool
has_time(void *decoder)
{
	return host_clock_ms() < ((const struct decoder *)decoder)->until_ms;
}

static void
add_property(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct properties *all = arg;
	struct property *p = rk_arena_get(&all->arena, 1, sizeof *p);

	(void)line;
	if (p == NULL)
		return;
	*p = (struct property){ all->last, rk_arena_str(&all->arena, key), rk_arena_str(&all->arena, value) };
	all->last = p;
}

static const char *
find_property(const void *last, const char *key)
{
	const struct property *p = last;

	while (p != NULL && !rk_str_is(p->key, key))
		p = p->earlier;
	return p == NULL ? NULL : p->value.at;
}

static bool
configure(struct decoder *d, struct rk_str file)
{
	struct properties all = { .arena.limit = SIZE_MAX };
	struct host_registry *r = &d->printer.registry;
	uint32_t line;
	bool good = conf_properties(file, &all.arena, add_property, &all, &line)
	    || host_registry_fail(r, HOST_REGISTRY_REFUSED, "rookery.page.schema.registry.config: line %u is invalid", line);

	add_property(&all, rk_lit("schema.registry.url"), rk_str_of(d->urls), 0);
	host_printer_free(&d->printer);
	good = good && host_printer_init(&d->printer, find_property, all.last, RK_AVRO_READABLE, TEXT_MAX);
	d->printer.failure_ms = FAILURE_MS;
	r->limit_ms = rk_min(r->limit_ms, SERVER_MS);
	r->keep_waiting = has_time;
	r->arg = d;
	rk_arena_free(&all.arena);
	return good;
}

/* The file is read each time, so that a new password needs no restart of the node. */
static void
begin(struct page_decoder *ops)
{
	struct decoder *d = rk_of(ops, struct decoder, ops);
	const char *why = NULL;
	size_t len = 0;
	char *file = d->path == NULL ? rk_mem_get(1) : host_read_regular(d->path, FILE_MAX, &len, &why);
	uint64_t hash = file == NULL ? 0 : rk_hash(file, len, 0);

	if (file == NULL)
		d->is_ready = host_registry_fail(&d->printer.registry, HOST_REGISTRY_REFUSED,
		    "Cannot read the file in rookery.page.schema.registry.config: %s", why);
	else if (!d->is_ready || hash != d->file_hash)
		d->is_ready = configure(d, (struct rk_str){ file, (int32_t)len });
	rk_mem_put(file);
	d->file_hash = hash;
	d->until_ms = host_clock_ms() + RESPONSE_MS;
}

static struct rk_str
decode(struct page_decoder *ops, struct rk_avro_frame frame, struct rk_str topic, bool is_key, const char **why)
{
	struct decoder *d = rk_of(ops, struct decoder, ops);
	bool is_late = !has_time(d);

	if (is_late) /* other responses wait for this worker */
		d->printer.resume_ms = host_clock_ms() + FAILURE_MS;
	*why = is_late ? "The schema registry is too slow. Reload the messages" : d->printer.registry.why;
	return d->is_ready && !is_late ? host_printer_print(&d->printer, frame, topic, is_key, host_clock_ms()) : RK_STR_NULL;
}

static void
release(struct page_decoder *ops)
{
	struct decoder *d = rk_of(ops, struct decoder, ops);

	host_printer_free(&d->printer);
	rk_mem_put(d->urls);
	rk_mem_put(d->path);
	rk_mem_put(d);
}

struct page_decoder *
host_page_decoder_new(const char *urls, const char *path)
{
	struct decoder *d = rk_new(struct decoder);

	*d = (struct decoder){ .ops = { begin, decode, release }, .urls = rk_mem_str(urls, strlen(urls)),
		.path = path == NULL || *path == '\0' ? NULL : rk_mem_str(path, strlen(path)) };
	return &d->ops;
}
