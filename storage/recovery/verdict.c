/* verdict.c - see verdict.h. */
#include "storage/recovery/verdict.h"

const char *
st_loss_text(enum st_loss cause)
{
	static const char *const text[ST_LOSS_COUNT] = {
	    [ST_LOSS_SYNCED_RANGE] = "a log is corrupt in a range that had been fsynced",
	    [ST_LOSS_BATCH_LENGTH] = "a batch has a corrupt length",
	    [ST_LOSS_BEFORE_INTACT] = "a log is corrupt before its end, and there was no power failure",
	    [ST_LOSS_LAST_BATCH] = "the end of a log is corrupt, and there was no power failure",
	    [ST_LOSS_UNEXPLAINED] = "a log is corrupt in a way that a power failure does not explain",
	    [ST_LOSS_WAS_LONGER] = "a log ends before records that had been durable",
	    [ST_LOSS_RECOVERY_POINT] = "a log ends before its recovery point",
	    [ST_LOSS_JOURNAL_MARK] = "a log ends before an offset that the journal has as durable",
	    [ST_LOSS_HIGH_WATERMARK] = "a log ends before its high watermark",
	    [ST_LOSS_LAST_SEGMENT] = "the last segment of a log is missing",
	};

	rk_assert(cause > ST_LOSS_NONE && cause < ST_LOSS_COUNT);
	return text[cause];
}

/* Why the invalid bytes cannot be an unfinished append. */
static enum st_loss
damage(const struct st_evidence *e)
{
	const struct st_invalid_bytes *b = &e->invalid;

	if (e->end < e->recovery_point)
		return ST_LOSS_SYNCED_RANGE;
	if (b->short_file && (b->intact_follows || b->crc_matches))
		return ST_LOSS_BATCH_LENGTH;
	if (e->power_failed)
		return b->short_file || b->headless || b->page_unwritten ? ST_LOSS_NONE : ST_LOSS_UNEXPLAINED;
	if (b->intact_follows || b->segment_follows)
		return ST_LOSS_BEFORE_INTACT;
	/* Earlier releases wrote the records of a long batch before its header. They never begin with a zero. */
	return b->short_file || (b->headless && b->body_written) || b->in_preallocation ? ST_LOSS_NONE : ST_LOSS_LAST_BATCH;
}

static enum st_remnant
remnant(const struct st_invalid_bytes *b)
{
	/* Direct writes end with a block, and the rest of that batch was in a write buffer. */
	bool buffered = b->last_segment && b->short_file && b->block_aligned;

	return b->only_zeros ? ST_REMNANT_ZEROS : b->headless || buffered ? ST_REMNANT_UNFINISHED : ST_REMNANT_RECORDS;
}

struct st_verdict
st_verdict(const struct st_evidence *e)
{
	/* A truncation lowers both checkpoints before it begins, but removes indexes only as it goes, and earlier
	 * releases did the same with tags. */
	int64_t durable = rk_max(e->recovery_point, e->truncating ? 0 : e->journal_mark);
	bool segment_missing = e->segment_missing && !e->truncating;
	struct st_verdict v = {.offset = rk_max(e->end, durable)};

	if (e->has_invalid) {
		v.cause = damage(e);
		v.remnant = v.cause == ST_LOSS_NONE ? remnant(&e->invalid) : ST_REMNANT_RECORDS;
		v.set_aside = !e->invalid.last_segment || e->invalid.intact_follows;
		if (v.cause == ST_LOSS_NONE && (segment_missing || e->end < durable))
			v.cause = ST_LOSS_WAS_LONGER;
	} else if (e->end < durable) {
		v.cause = e->end < e->recovery_point ? ST_LOSS_RECOVERY_POINT : ST_LOSS_JOURNAL_MARK;
	} else if (e->end < e->high_watermark) {
		v.cause = ST_LOSS_HIGH_WATERMARK;
		v.offset = e->high_watermark;
	} else if (segment_missing) {
		v.cause = ST_LOSS_LAST_SEGMENT;
	}
	v.outcome = v.cause != ST_LOSS_NONE ? ST_LOST : e->has_invalid ? ST_TORN : ST_INTACT;
	return v;
}

/* A gap is no loss if compaction made it, or if the offsets advanced further than one segment can hold. */
bool
st_verdict_follows(const struct st_gap_evidence *e)
{
	return e->base <= e->end || e->base <= e->recovery_point || e->gap_allowed || e->base - e->previous_base > INT32_MAX;
}

enum st_sync_verdict
st_verdict_sync(const struct st_sync_evidence *e)
{
	if (e->truncated)
		return ST_SYNC_NOW;
	/* All records before a copy were durable when it was written, so a log that ends with one is durable as it is. */
	if (e->tagged && e->ends_with_copy && e->journal_usable && e->end > e->recovery_point && e->verify_can_wait)
		return ST_SERVE_FROM_JOURNAL;
	/* With write.caching, an acknowledgement promised only the page cache. */
	if (!e->tagged && e->write_caching && (e->end == e->recovery_point || e->verify_can_wait))
		return ST_SYNC_IN_BACKGROUND;
	return ST_SYNC_NOW;
}
