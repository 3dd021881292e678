/* client.h - the librdkafka producers and consumers of tasks, configured with the keys of Java's clients. */
#ifndef CONNECT_CLIENT_H
#define CONNECT_CLIENT_H
#include "src/cmd/client/rd.h"
#include "src/connect/config.h"

/* librdkafka's callbacks get the address of this struct as their opaque pointer. */
struct connect_client {
	struct cmd_rd_state state; /* must be first */
	struct cmd_props props;    /* filled by the caller */
	const char *name;          /* for log lines */
	rd_kafka_t *handle;
	void (*delivered)(rd_kafka_t *, const rd_kafka_message_t *, void *client); /* NULL: it is a consumer */
	/* The first error that librdkafka cannot recover from. Only the thread that polls sets it. */
	bool has_failed;
	struct connect_error failure;
	struct rk_say_limit log_limit;
};

rk_must_use bool connect_client_open(struct connect_client *, struct connect_error *);
/* Drops records that are still queued, and does not wait for the brokers. It is also for a client that is not open. */
void connect_client_close(struct connect_client *);
/* Turns an error of librdkafka into one that is retriable unless a config, an ACL or the record must change. */
bool connect_client_error(struct connect_error *, rd_kafka_resp_err_t, const char *text);
void connect_client_note_failure(struct connect_client *, rd_kafka_resp_err_t, const char *text);

/* The commands' client code reports problems through cmd_fail and cmd_say. The program passes them on to this. */
void connect_client_report(const char *fmt, va_list) rk_format(1, 0);
/* Whether Java's clients have the key. librdkafka's own keys can load libraries and run commands. */
bool connect_is_java_client_key(const char *key);
/* Adds a problem for the key if the value of its client config is invalid or not supported. It does not connect. */
void connect_client_check(struct connect_problems *, const char *key, const char *client_key, const char *value);
/* The same for all the properties of a client that is not open. It frees them. */
void connect_client_check_all(struct connect_problems *, const char *key, struct connect_client *);
#endif
