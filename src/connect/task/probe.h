/* probe.h - checks a connector against its external system and the brokers, and changes nothing in them.
 *
 * A plugin writes each check once, and reports findings. This file decides what a finding means to the caller:
 *
 *              validation    --check        a task, at its start or after a schema change
 *   REFUSAL    status 400    exit status 1  fails
 *   OBSTACLE   logs it       exit status 1  retries
 *   MISSING    logs it       exit status 1  logs it
 *   CHANGE     passes        exit status 1  logs it
 *   WARNING    passes        prints it      logs it */
#ifndef CONNECT_PROBE_H
#define CONNECT_PROBE_H
#include "src/connect/task/connector.h"

enum connect_finding {
	CONNECT_REFUSAL,  /* the task would certainly fail, lose data or do harm */
	CONNECT_OBSTACLE, /* it may go away by itself, like an unreachable server */
	CONNECT_MISSING,  /* a table, topic or right that may be added before it is needed */
	CONNECT_CHANGE,   /* a take-over would change which records or rows are written */
	CONNECT_WARNING   /* it may be intended */
};

struct connect_probe {
	struct connect_connector *connector;
	struct connect_session *session; /* NULL: no task runs the probe */
	bool is_take_over;               /* --check runs it */
	struct connect_offsets *offsets; /* a source's, for --check; NULL: they are not known */
	const char *previous_version;    /* of the plugin that ran the connector, for --check; NULL: it is not known */
	enum { CONNECT_RAN_NOWHERE, CONNECT_RAN_ELSEWHERE, CONNECT_RAN_HERE } previous; /* HERE: on a rookery worker */
	bool has_recent_offset; /* from Debezium 3.4 or later */

	struct connect_list topics;   /* a source adds those that it will write, before the transformations */
	struct connect_list warnings; /* for --check */
	uint32_t logged;              /* findings of a validation */
	bool has_failed;
	struct connect_error failure; /* for a task: the first refusal, or else the first obstacle */
};

/* Outside a task: runs all checks of an open connector, and adds the findings that fail to its problems. */
void connect_probe_run(struct connect_probe *);

/* In a task, the plugin runs its checks between these two calls, on its own connection. */
struct connect_probe connect_probe_begin(struct connect_session *);
rk_must_use bool connect_probe_end(struct connect_probe *); /* sets the session's error */

/* key is the config key to look at. Secrets are removed from the text. */
void connect_probe_report(struct connect_probe *, enum connect_finding, const char *key, const char *fmt, ...)
    rk_format(4, 5);
/* A retriable error is an obstacle, and any other a refusal. */
void connect_probe_error(struct connect_probe *, const char *key, const struct connect_error *);
/* For what a task cannot start without, but which may be added after a validation: a database or a right. */
void connect_probe_need(struct connect_probe *, const char *key, const struct connect_error *);
/* For a table, topic or right that only some records need. A connector that has run without it may never get those. */
static inline enum connect_finding
connect_probe_if_unused(const struct connect_probe *p)
{
	return p->previous == CONNECT_RAN_NOWHERE ? CONNECT_MISSING : CONNECT_WARNING;
}

/* --- probe_brokers.c. Its findings fail only --check: a task's client meets the same errors when it matters. */

void connect_probe_brokers(struct connect_probe *, const char *role);

/* --- takeover.c */

/* A status names the plugin's version only from Kafka 4.1, but the offset of a PostgreSQL source also gives a hint. */
void connect_takeover_note_offset(struct connect_probe *, const struct rk_json *offset);
void connect_takeover_check(struct connect_probe *);
#endif
