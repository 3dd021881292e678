/* rd.h - librdkafka for the commands that produce and consume, loaded when one of them asks for it,
 * so that the server neither links nor waits for it. */
#ifndef CMD_RD_H
#define CMD_RD_H
#include <librdkafka/rdkafka.h>
#include "src/cmd/client/client.h"

#define CMD_RD_FUNCTIONS(F)                                                                        \
	F(conf_new)                                                                                \
	F(conf_set)                                                                                \
	F(conf_destroy)                                                                            \
	F(conf_set_dr_msg_cb)                                                                      \
	F(conf_set_error_cb)                                                                       \
	F(conf_set_opaque)                                                                         \
	F(conf_set_log_cb)                                                                         \
	F(conf_set_rebalance_cb)                                                                   \
	F(new)                                                                                     \
	F(destroy)                                                                                 \
	F(poll)                                                                                    \
	F(flush)                                                                                   \
	F(produceva)                                                                               \
	F(err2str)                                                                                 \
	F(err2name)                                                                                \
	F(purge)                                                                                   \
	F(outq_len)                                                                                \
	F(error_code)                                                                              \
	F(error_string)                                                                            \
	F(error_destroy) F(headers_new) F(header_add) F(subscribe) F(assign) F(consumer_poll)      \
	    F(consumer_close) F(poll_set_consumer) F(message_destroy) F(message_timestamp)         \
		F(message_headers) F(header_get_all) F(topic_name) F(metadata) F(metadata_destroy) \
		    F(topic_new) F(topic_destroy) F(topic_partition_list_new)                      \
			F(topic_partition_list_add) F(topic_partition_list_destroy)                \
			    F(init_transactions) F(begin_transaction) F(commit_transaction)        \
				F(conf_set_stats_cb) F(commit) F(incremental_assign) F(offset_store) \
				    F(incremental_unassign) F(rebalance_protocol)                  \
					F(topic_partition_list_sort) F(query_watermark_offsets)                    \
	F(committed)                                                                               \
	F(offsets_for_times)                                                                       \
	F(topic_partition_list_find)                                                               \
	F(assignment)                                                                              \
	F(pause_partitions)                                                                        \
	F(position)                                                                                \
	F(offsets_store)                                                                           \
	F(conf_set_oauthbearer_token_refresh_cb)                                                   \
	F(conf_set_ssl_cert_verify_cb)                                                             \
	F(conf_enable_sasl_queue)                                                                  \
	F(sasl_background_callbacks_enable)                                                        \
	F(oauthbearer_set_token)                                                                   \
	F(oauthbearer_set_token_failure)

struct cmd_rd {
#define F(name) __typeof__(&rd_kafka_##name) name;
	CMD_RD_FUNCTIONS(F)
#undef F
};

/* The library, loaded at the first call. NULL: it is not there; that, and which package has it, has
 * been said. */
const struct cmd_rd *cmd_rd(const struct cmd_args *);

/* Where records without a key go (spread.c). */
struct cmd_rd_spread {
	int64_t batch, left; /* batch.size, and what of it may still go to now; batch 0: librdkafka chooses */
	int64_t next_ms;     /* when to ask for the partitions again */
	int32_t *id, now;
	uint32_t count;
	uint64_t seed;
};

/* What a client reports between our calls. */
struct cmd_rd_state {
	const struct cmd_args *a;
	bool ordered;  /* set by the caller: a producer that neither doubles nor reorders records */
	bool grouped;  /* set by the caller: the cluster must know consumer groups */
	bool quiet;    /* set by the caller: it says itself which records were lost */
	bool failed;   /* a fatal error, said */
	uint64_t lost; /* records that could not be delivered */
	uint64_t done; /* records that were */
	const char *topic;
	void (*delivered)(void *arg, const rd_kafka_message_t *);
	void *arg;
	/* NULL: librdkafka assigns by itself. */
	void (*rebalance)(
	    rd_kafka_t *, rd_kafka_resp_err_t, rd_kafka_topic_partition_list_t *, void *);
	/* Set by a member that commits: where a partition without a committed offset starts, RD_KAFKA_OFFSET_BEGINNING or
	 * _END. A partition that is not in old_partitions is new, and starts at its beginning. */
	int64_t start; /* 0: no start is committed */
	rd_kafka_topic_partition_list_t *old_partitions; /* NULL: all are */
	int64_t starts_due_ms; /* 0: every start is committed */
	struct cmd_rd_spread spread; /* cmd_rd_open sets batch */
	const struct cmd_props *props; /* for OAUTHBEARER; they must outlive the client */
	struct cmd_rd_trust *trust; /* rd_trust.c; NULL: no trust store is set */
	int store_fds[3];           /* the files in memory that hold the trust store, the key and the certificate */
	uint32_t store_count;
	int64_t linger_ms;
	/* The clock of cmd_rd_keep_waiting: since when records have waited without an acknowledgement; 0: none wait. */
	int64_t stalled_ms;
	int64_t next_stall_notice_ms, next_connect_notice_ms;
	bool abandoned; /* After a signal, records were given up. */
	char last_error[300]; /* the last error of a broker connection; empty: none */
	char *statistics; /* the last JSON of statistics; the owner's to free */
};

/* Puts the properties of Kafka's Java clients into a librdkafka configuration: the names that
 * differ are translated, what only Java knows is left out with a warning. Says what is wrong and
 * returns NULL. */
rd_kafka_conf_t *cmd_rd_conf(
    const struct cmd_args *, const struct cmd_props *, struct cmd_rd_state *);
/* The properties alone; false: said. */
bool cmd_rd_put(struct cmd_rd_state *, const struct cmd_rd *, rd_kafka_conf_t *, const struct cmd_props *);
/* Has brokers verified against the trust store by Java's rules. The store's certificates are then those that belong
 * into librdkafka's CA file. The state must be the configuration's opaque. Without a store (NULL), librdkafka's
 * rules apply, except that IPv6 addresses match. */
struct host_keystore;
void cmd_rd_trust(const struct cmd_rd *, rd_kafka_conf_t *, struct cmd_rd_state *, struct host_keystore *,
    bool allow_weak);
/* Frees the state's stores after its client was destroyed. A command that then exits need not call it. */
void cmd_rd_release(struct cmd_rd_state *);
/* Kafka's name of the first setting that a text of librdkafka's speaks of; NULL: none. */
const char *cmd_rd_java_name(const char *text);
/* A client of these properties; first, when no encryption is asked for, whether any bootstrap
 * server can be reached at all. NULL: it has been said. */
rd_kafka_t *cmd_rd_open(
    const struct cmd_args *, rd_kafka_type_t, struct cmd_props *, struct cmd_rd_state *);

/* Reports an error that a consumer has polled. An unreadable batch is fatal, because librdkafka would skip it, or
 * take its bytes for the next offset and then reset the position. */
void cmd_rd_consumer_error(const struct cmd_rd *, struct cmd_rd_state *, const rd_kafka_message_t *);
/* Leaves the group. An automatic commit covers only the records that were polled. */
void cmd_rd_consumer_close(const struct cmd_rd *, rd_kafka_t *);
/* A rebalance callback that commits the starts and applies the change. With a callback, the assignment changes only
 * during a poll. */
void cmd_rd_rebalance(rd_kafka_t *, rd_kafka_resp_err_t, rd_kafka_topic_partition_list_t *, void *state);

/* A member calls this between polls. It commits the starts that no rebalance callback has committed. */
void cmd_rd_commit_starts(const struct cmd_rd *, rd_kafka_t *, struct cmd_rd_state *);

/* The partition for a record of so many bytes that has no key; RD_KAFKA_PARTITION_UA: librdkafka shall choose. */
int32_t cmd_rd_spread(
    struct cmd_rd_spread *, const struct cmd_rd *, rd_kafka_t *, const char *topic, size_t bytes);

/* A producer calls this regularly while it waits for anything. It reports a cluster that acknowledges nothing. False:
 * stop waiting, because of a fatal error, or because a signal came and the records were abandoned. */
bool cmd_rd_keep_waiting(const struct cmd_rd *, rd_kafka_t *, struct cmd_rd_state *);
/* Waits until all records are acknowledged, have failed or are abandoned. */
void cmd_rd_flush(const struct cmd_rd *, rd_kafka_t *, struct cmd_rd_state *);

/* Handles SIGINT and SIGTERM; cmd_rd_open calls it. After a signal, the process exits once it has gone for the grace
 * period without ending or delivering a record, because librdkafka's calls can block for minutes. */
void cmd_rd_listen(void);
void cmd_rd_extend_grace(int64_t ms);
/* True once a signal came. */
bool cmd_rd_stopped(void);
int cmd_rd_signal(void); /* which; 0: none */
#endif
