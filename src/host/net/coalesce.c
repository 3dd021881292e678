/* coalesce.c - see coalesce.h. */
#include <sys/socket.h>
#include "src/host/world.h"

enum {
	CLIENT_WINDOW = 5,      /* the Java producer's default of max.in.flight.requests.per.connection */
	BATCH_BYTES = 16 << 10, /* and of batch.size */
	SATURATED_ONE_IN = 64,
	INTERVAL_MAX_US = 500, /* between batches, so that a whole window arrives before the deadline */
	LATE_COST = 8,         /* a deadline that passes outweighs this many requests */
	LATENESS_MAX = 4 * LATE_COST,
};

static bool
set_watermark(const struct host_conn *c, int bytes)
{
	return setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes) == 0;
}

void
host_coalesce_stop(struct host_conn *c)
{
	if (!c->coalesce.is_on)
		return;
	c->coalesce.is_on = false;
	rk_list_del(&c->coalesce.link);
	(void)set_watermark(c, 1);
	c->readable = true;
}

/* A producer that does not fill its batches may want low latency. A long request is worth its own journal write. */
static int
watermark_for(const struct host_coalesce_cycle *sample)
{
	int64_t mean = sample->bytes / sample->requests;
	int request = (int)rk_min(mean, BATCH_BYTES);

	if (mean < BATCH_BYTES / 2 || mean > 4 * BATCH_BYTES || sample->saturated < sample->requests / SATURATED_ONE_IN
	    || sample->sample_us > sample->bytes / request * INTERVAL_MAX_US)
		return 0;
	return CLIENT_WINDOW * request - request / 2;
}

/* One pause of the client or the disk looks like a loss of throughput, so a new sample has to confirm it. */
static void
give_up(struct host_coalesce_cycle *y)
{
	y->watermark = 0;
	if (y->retries < HOST_COALESCE_RETRIES) {
		y->retries++;
		y->bytes = 0;
	}
}

/* A cycle may fall behind its sample's pace by the duration of one sample. */
static void
count_request(struct host_coalesce_cycle *y, uint32_t len, bool saturated, int64_t now_us)
{
	if (y->bytes == 0 || y->bytes >= HOST_COALESCE_CYCLE_BYTES)
		*y = (struct host_coalesce_cycle){ .start_us = now_us, .retries = y->watermark > 0 ? 0 : y->retries };
	bool sampling = y->bytes < HOST_COALESCE_SAMPLE_BYTES;
	y->bytes += len;
	if (!sampling) {
		int64_t allowed_us = y->sample_us + y->sample_us * y->bytes / HOST_COALESCE_SAMPLE_BYTES;
		y->lateness -= y->lateness > 0;
		if (y->watermark > 0 && (now_us - y->start_us > allowed_us || y->lateness > LATENESS_MAX))
			give_up(y);
		return;
	}
	y->requests++;
	y->saturated += saturated;
	y->sample_us = now_us - y->start_us;
	if (y->bytes >= HOST_COALESCE_SAMPLE_BYTES && (y->watermark = watermark_for(y)) == 0)
		y->bytes = 0;
}

void
host_coalesce_request(struct host_conn *c, uint32_t len)
{
	struct host_world *w = host_of(c->conn.env);
	struct host_coalesce *s = &c->coalesce;

	if (c->conn.ours)
		return;
	s->in_flight += s->in_flight < UINT8_MAX;
	count_request(&s->cycle, len, s->in_flight == CLIENT_WINDOW, w->turns.since_us);
	if (s->cycle.watermark == 0 || c->loan != NULL) {
		host_coalesce_stop(c);
		return;
	}
	if (s->is_on)
		rk_list_del(&s->link);
	else if (!set_watermark(c, s->cycle.watermark))
		return;
	s->is_on = true;
	s->deadline_ms = w->now_ms + HOST_COALESCE_DEADLINE_MS;
	rk_list_add(&w->coalescing, &s->link);
}

void
host_coalesce_response(struct host_conn *c)
{
	c->coalesce.in_flight -= c->coalesce.in_flight > 0;
}

int64_t
host_coalesce_next_ms(const struct host_world *w)
{
	return rk_list_empty(&w->coalescing) ? INT64_MAX : rk_of(w->coalescing.next, struct host_coalesce, link)->deadline_ms;
}

void
host_coalesce_expire(struct host_world *w)
{
	while (w->now_ms >= host_coalesce_next_ms(w)) {
		struct host_conn *c = rk_of(w->coalescing.next, struct host_conn, coalesce.link);
		c->coalesce.cycle.lateness += LATE_COST;
		host_coalesce_stop(c);
		host_conn_wants_read(c);
	}
}
