/* source.h - a scripted source cluster with the partition t-0, and a broker (core_help.h) that mirrors it. */
#ifndef TEST_MIRROR_SOURCE_H
#define TEST_MIRROR_SOURCE_H
#include "src/meta/mirror.h"
#include "src/mirror/status.h"
#include "tests/core/core_help.h"

enum { SOURCE_BATCHES_MAX = 512 };

/* Tests change these fields freely. */
extern struct source {
	const char *cluster_id;
	struct rk_uuid topic_id; /* zero: it behaves as Kafka 2.1 */
	int32_t epoch, start_epoch;
	int32_t history;      /* -1: as Kafka */
	bool denies_configs;
	int64_t start, stable, end;
	struct rk_str batch[SOURCE_BATCHES_MAX];
	int32_t batches;
	enum rk_err fetch_error;
	bool down, controller_down;
	uint32_t connection;
	int64_t delay_ms, sent_bytes;
	int32_t largest_fetch;
	int64_t read_ms;        /* as from tiered storage: a fetch that waits less gets no records */
	int32_t readable_bytes; /* nor does one that asks for more; 0: no limit */
	void (*damage)(uint8_t *response, size_t len);
} source;

void source_begin(void); /* the topic exists on both sides, and is not mirrored yet */
void source_end(void);
uint8_t *source_add(struct rk_str batch); /* at the end, in the current epoch */
void source_truncate(int32_t batches);
void source_remove(int32_t batch);        /* as compaction does */

void setting_is(const char *key, const char *value);
/* As the controller does. The state is MIRRORING unless it is given; the epoch rises if at_least is not negative. */
void mirror_is(struct meta_mirror_topic, int32_t at_least);
void mirror_start(void);
void mirror_stop(void);
void mirror_accept_loss(void);
void mirror_restart(bool cleanly);
void run_ms(int64_t);
struct mirror_status status(void);
#endif
