/* spread.c - where records without a key go, as Kafka's producer has it.
 *
 * They stay with one partition until batch.size bytes have gone there, then with another that is chosen by chance
 * among those that have a leader. librdkafka changes by the clock, so that lines typed one after the other would come
 * back in another order. */
#include "src/cmd/perf.h"
#include "src/cmd/client/rd.h"

enum { ANSWER_MS = 5000, AGAIN_MS = 1000, AGE_MS = 300000 };

static uint64_t
chance(uint64_t *s)
{
	if (*s == 0)
		*s = (uint64_t)cmd_perf_wall_ms() * 1000003 + (uint64_t)getpid();
	*s ^= *s << 13;
	*s ^= *s >> 7;
	*s ^= *s << 17;
	return *s;
}

/* Learns which partitions have a leader. A topic that is not there yet leaves none. */
static void
look(struct cmd_rd_spread *s, const struct cmd_rd *rd, rd_kafka_t *rk, const char *topic)
{
	rd_kafka_topic_t *handle = rd->topic_new(rk, topic, NULL);
	const struct rd_kafka_metadata *md;

	s->count = 0;
	if (handle != NULL && rd->metadata(rk, 0, handle, &md, ANSWER_MS) == 0) {
		const struct rd_kafka_metadata_topic *t = md->topics;
		int n = md->topic_cnt == 1 ? t->partition_cnt : 0;
		s->id = rk_mem_grow(s->id, (size_t)n * sizeof *s->id + 1);
		for (int i = 0; i < n; i++)
			if (t->partitions[i].leader >= 0)
				s->id[s->count++] = t->partitions[i].id;
		rd->metadata_destroy(md);
	}
	if (handle != NULL)
		rd->topic_destroy(handle);
	s->next_ms = cmd_now_ms() + (s->count > 0 ? AGE_MS : AGAIN_MS);
	s->left = 0;
}

int32_t
cmd_rd_spread(struct cmd_rd_spread *s, const struct cmd_rd *rd, rd_kafka_t *rk, const char *topic, size_t bytes)
{
	if (s->batch <= 0) /* the person chose a partitioner */
		return RD_KAFKA_PARTITION_UA;
	if (cmd_now_ms() >= s->next_ms)
		look(s, rd, rk, topic);
	if (s->count == 0)
		return RD_KAFKA_PARTITION_UA;
	if (s->left <= 0) {
		s->now = s->id[chance(&s->seed) % s->count];
		s->left = s->batch;
	}
	s->left -= (int64_t)bytes;
	return s->now;
}
