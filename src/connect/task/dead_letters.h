/* dead_letters.h - a sink's dead-letter topic. Functions that return false leave the cause in the session's error. */
#ifndef CONNECT_DEAD_LETTERS_H
#define CONNECT_DEAD_LETTERS_H
#include "src/connect/kafka/client.h"
#include "src/connect/task/runner.h"

struct connect_dead_letters {
	struct connect_client producer; /* it has no handle if there is no such topic */
	const char *topic;
	bool has_context;
};

/* Creates the topic if the connector names one. Close the producer either way. */
rk_must_use bool connect_dead_letters_open(struct connect_dead_letters *, struct connect_session *);
/* Sends the original message, with the session's error as its cause. */
rk_must_use bool connect_dead_letters_send(struct connect_dead_letters *, struct connect_session *,
    const rd_kafka_message_t *, struct connect_failure);
/* Waits until Kafka has acknowledged all of them. This must precede the commit of their offsets. */
rk_must_use bool connect_dead_letters_flush(struct connect_dead_letters *, struct connect_session *);
#endif
