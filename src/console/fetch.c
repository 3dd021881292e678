/* fetch.c - the console's Fetch: one bounded, stateless step of reading or searching a partition.
 *
 * The script sends the offset and gets back the next one, so a search has no state here, and ends when the script
 * stops asking. The broker sees an ordinary consumer's Fetch; the filter applies to its response. */
#include "protocol/gen/fetch.h"
#include "src/console/inside.h"

enum { FETCH_BYTES = 1 << 20, SEARCH_BYTES = 3 << 20 }; /* of one response, which has at least one batch */
enum { SEARCH_BYTES_PER_US = 400 };                     /* for all searches of a node together */

/* False: the member is present, but is not a whole number in the range. */
static bool
read_number(const struct rk_json *j, const char *name, int64_t least, int64_t most, int64_t *n)
{
	const struct rk_json *m = rk_json_get(j, name);

	return m == NULL || (m->kind == RK_JSON_NUMBER && rk_str_int(m->text, n) && *n >= least && *n <= most);
}

const char *
page_fetch_prepare(struct page_call *c, void *request, const struct rk_json *j)
{
	struct kp_fetch_req *q = request, asked = *q;
	int64_t records = 50, end = INT64_MAX;

	if (q->topics.len != 1 || q->topics.at[0].partitions.len != 1)
		return "a Fetch must name exactly one partition";
	if (!read_number(j, "records", 1, PAGE_RECORDS_MAX, &records) || !read_number(j, "end", 0, INT64_MAX, &end))
		return "records must be from 1 to 500, and end must be an offset";
	struct kp_fetch_req_topics_partitions *p = q->topics.at[0].partitions.at;
	int32_t bytes_max = rk_json_get(j, "filter") != NULL ? SEARCH_BYTES : FETCH_BYTES;
	if (p->partition_max_bytes <= 0 || p->partition_max_bytes > bytes_max)
		p->partition_max_bytes = bytes_max;
	kp_defaults(&kp_fetch_req_d, q); /* a consumer's request, without a session, that does not wait */
	q->topics = asked.topics;
	q->isolation_level = asked.isolation_level == 1;
	q->max_bytes = p->partition_max_bytes;
	c->scan = (struct page_scan){ .offset = p->fetch_offset, .end = end, .records_max = (int32_t)records,
		.budget = &c->page->env->budget, .decoder = c->page->decoder, .topic = q->topics.at[0].topic,
		.read_committed = q->isolation_level == 1 };
	if (rk_json_get(j, "filter") == NULL)
		return NULL;
	struct page_filter *filter = rk_arena_raw(&c->arena, sizeof *filter);
	c->scan.filter = filter;
	if (c->page->cases == NULL)
		c->page->cases = page_cases_new();
	return filter == NULL || c->page->cases == NULL ? "the node has too little memory for a search"
	    : page_filter_read(filter, rk_json_get(j, "filter"), c->page->cases);
}

int64_t
page_search_due_ms(struct page_call *c)
{
	const struct kp_fetch_res *res = c->res;
	struct page *p = c->page;
	int64_t start_us = rk_max(p->search_due_us, rk_now(p->env) * 1000);

	p->search_due_us = start_us;
	if (res->responses.len == 1 && res->responses.at[0].partitions.len == 1)
		p->search_due_us += rk_max(res->responses.at[0].partitions.at[0].records.len, 0) / SEARCH_BYTES_PER_US;
	return start_us / 1000;
}

static void
list_aborted(struct page_call *c, const struct kp_fetch_res_responses_partitions *p)
{
	struct page_scan *s = &c->scan;

	if (p->aborted_transactions.len <= 0)
		return;
	s->aborted = rk_arena_get(&c->arena, (size_t)p->aborted_transactions.len, sizeof *s->aborted);
	s->aborted_count = s->aborted == NULL ? 0 : p->aborted_transactions.len; /* a full arena fails the call */
	for (int32_t i = 0; i < s->aborted_count; i++)
		s->aborted[i] = (struct page_aborted){ p->aborted_transactions.at[i].producer_id,
			p->aborted_transactions.at[i].first_offset, false };
}

void
page_fetch_print(struct page_call *c)
{
	const struct kp_fetch_res *res = c->res;
	struct rk_json_writer *w = page_object(c);

	rk_json_add_int(w, "throttle_time_ms", res->throttle_time_ms);
	if (res->responses.len != 1 || res->responses.at[0].partitions.len != 1) { /* a throttled response is empty */
		rk_json_add_int(w, "error_code", res->error_code != 0 ? res->error_code : rk_err_wire(RK_THROTTLING_QUOTA_EXCEEDED));
	} else {
		const struct kp_fetch_res_responses_partitions *p = res->responses.at[0].partitions.at;
		rk_json_add_int(w, "error_code", p->error_code);
		rk_json_add_int(w, "high_watermark", p->high_watermark);
		rk_json_add_int(w, "log_start_offset", p->log_start_offset);
		rk_json_add_int(w, "last_stable_offset", p->last_stable_offset);
		list_aborted(c, p);
		page_records(p->records.at, (size_t)rk_max(p->records.len, 0), &c->scan, w);
	}
	rk_json_end(w);
}
