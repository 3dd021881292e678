/* s3_list.c - a page of a listing, in ascending order.
 *
 * S3 sorts by key, but rclone sorts by time and SeaweedFS by folder. From such a store, each request reads the whole
 * listing and keeps the smallest keys. */
#include "base/mem.h"
#include "src/host/objects/s3.h"

enum { TOKEN_MAX = 4096 };

/* Fills in the request's result. token is empty for the first page, and receives the one for the next. */
static bool
read_page(struct host_s3_call *c, const char *after, char token[TOKEN_MAX])
{
	const struct rk_object_request *q = c->transfer->request;
	struct rk_arena *a = &c->transfer->arena;
	char query[3 * (TOKEN_MAX + 2 * RK_OBJECT_KEY_MAX) + 128];

	after = *token != '\0' || after == NULL ? "" : after;
	snprintf(query, sizeof query, "%s%s%sencoding-type=url&list-type=2&max-keys=%d&prefix=%s%s%s",
	    *token ? "continuation-token=" : "", host_aws_encode(token, false, a), *token ? "&" : "", RK_OBJECT_PAGE,
	    host_aws_encode(q->key, false, a), *after ? "&start-after=" : "", host_aws_encode(after, false, a));
	if (a->over)
		return host_transfer_fail(c->transfer, RK_OBJECT_LOCAL, "out of memory");
	if (!host_s3_perform(c, &(struct host_s3_step){ .method = "GET", .query = query, .on_bucket = true }))
		return false;
	struct rk_str next = host_xml_text(c->response, "NextContinuationToken");
	bool valid = next.len > 0 && next.len < TOKEN_MAX && !rk_str_is(next, token);
	strcpy(token, valid ? next.at : "");
	return true;
}

static bool
can_continue(struct host_s3_call *c, const char *token)
{
	return *token != '\0'
	    || host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "the listing has no valid continuation token");
}

static int
by_key(const void *a, const void *b)
{
	return strcmp(((const struct rk_object_entry *)a)->key, ((const struct rk_object_entry *)b)->key);
}

/* Adds the request's page to the sorted entries, which own their keys. One entry more than a page stays. */
static uint32_t
keep_smallest(struct rk_object_entry *kept, uint32_t count, const struct rk_object_request *q)
{
	uint32_t distinct = 0;

	for (const struct rk_object_entry *e = q->entry; e < q->entry + q->count; e++)
		if (strcmp(e->key, q->after ?: "") > 0)
			kept[count++] = (struct rk_object_entry){ rk_mem_str(e->key, strlen(e->key)), e->bytes, e->modified_ms };
	qsort(kept, count, sizeof *kept, by_key);
	for (uint32_t i = 0; i < count; i++)
		if (distinct <= RK_OBJECT_PAGE && (distinct == 0 || by_key(&kept[distinct - 1], &kept[i]) != 0))
			kept[distinct++] = kept[i];
		else
			rk_mem_put((void *)(uintptr_t)kept[i].key);
	return distinct;
}

static void
sort_listing(struct host_s3_call *c)
{
	struct rk_object_request *q = c->transfer->request;
	struct rk_arena *a = &c->transfer->arena;
	struct rk_object_entry *kept = rk_mem_get((2 * RK_OBJECT_PAGE + 1) * sizeof *kept);
	char token[TOKEN_MAX] = "";
	uint32_t count = 0;

	for (bool more = true; more && read_page(c, NULL, token); more = q->more && can_continue(c, token))
		count = keep_smallest(kept, count, q);
	struct rk_object_entry *entry = rk_arena_get(a, count, sizeof *entry);
	for (uint32_t i = 0; i < count; i++) {
		if (entry != NULL)
			entry[i] = (struct rk_object_entry){ host_aws_print(a, "%s", kept[i].key), kept[i].bytes, kept[i].modified_ms };
		rk_mem_put((void *)(uintptr_t)kept[i].key);
	}
	rk_mem_put(kept);
	if (a->over)
		host_transfer_fail(c->transfer, RK_OBJECT_LOCAL, "out of memory");
	q->entry = entry;
	q->count = (uint32_t)rk_min(count, RK_OBJECT_PAGE);
	q->more = count > RK_OBJECT_PAGE;
}

void
host_s3_list(struct host_s3_call *c)
{
	const struct rk_object_request *q = c->transfer->request;
	char token[TOKEN_MAX] = "";

	if (c->s3->unsorted) {
		sort_listing(c);
		return;
	}
	do /* a page may have no entries although the listing continues */
		if (!read_page(c, q->after, token))
			return;
	while (q->count == 0 && q->more && can_continue(c, token));
	if (host_aws_ascending(q))
		return;
	c->s3->unsorted = true;
	if (q->after == NULL || *q->after == '\0')
		sort_listing(c);
	else /* the earlier pages may have skipped keys, so the caller must begin again */
		host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "the listing is out of order");
}
