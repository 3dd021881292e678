/* quotas.h - what rookery quotas top asks, reads and counts, apart from how it is shown. */
#ifndef CMD_QUOTAS_H
#define CMD_QUOTAS_H
#include "src/access/usage/meter.h"
#include "src/cmd/cmd.h"

/* --- quotas_read.c: the numbers of one broker */

/* One name's counters, as a node told them last. */
struct cmd_user {
	struct access_use now, before;
	uint32_t born, look;           /* the first look and the last one in which it was told */
	bool rest;                     /* all names without a counter of their own */
	int32_t len;
	char name[ACCESS_NAME_MAX];
};
struct cmd_users {
	struct cmd_user *at;
	uint32_t count, cap;
};
struct cmd_usage {
	struct cmd_users by[ACCESS_METERS];
	uint32_t look;
};

/* Takes what the node's /metrics says now; what was now is before. False: there is nothing of it; it is no broker of
 * rookery's. */
rk_must_use bool cmd_usage_read(struct cmd_usage *, struct rk_str metrics);
/* What came between the last two looks. A counter that went back is of a node that was started anew. One that is new
 * began at 0 while there was room for every name; else nobody knows, and it counts from the next look on. */
struct access_use cmd_usage_since(const struct cmd_usage *, enum access_meter_of, const struct cmd_user *);
void cmd_usage_free(struct cmd_usage *);

/* --- quotas_ask.c: whom to ask, and asking */

/* A broker's /metrics. */
struct cmd_source {
	int32_t broker;            /* that --bootstrap-server led to */
	char host[256], port[8];   /* no port: there is none, or it is not known; why says so */
	char name[300];            /* for people */
	struct cmd_usage usage;
	int64_t at_ms, took_ms;    /* the last good look, and how long before it the one before was */
	int status;                /* of the last HTTP response */
	char why[400];             /* it did not answer the last time; "": it did */
};
struct cmd_sources {
	struct cmd_source *at;
	uint32_t count, cap;
	const struct cmd_args *args;
	int64_t found_ms;
};

/* Those that --metrics names, or all of the cluster that --bootstrap-server leads to. False: it is said why not. */
rk_must_use bool cmd_sources_find(const struct cmd_args *, struct cmd_sources *);
/* Which of a broker's rookery.http.listeners can be reached where its clients reach it, at host: "HOST:PORT". False:
 * to says why none can. */
rk_must_use bool cmd_source_of(struct rk_str listeners, struct rk_str host, char *to, size_t size);
/* Where that is, by the broker's own configs; and all that it answers of the names that every node has; the
 * caller frees that. False, NULL: why tells. */
struct cmd_client;
struct cmd_broker;
rk_must_use bool cmd_source_find(struct cmd_client *, const struct cmd_broker *, struct cmd_source *);
rk_must_use bool cmd_source_parse(struct cmd_source *, const char *address); /* HOST:PORT or [HOST]:PORT */
char *cmd_source_get(struct cmd_source *, size_t *len);
/* The body of any route, whatever the response's status. */
enum { CMD_SOURCE_TIMEOUT_MS = 5000 };
char *cmd_source_fetch(struct cmd_source *, const char *path, int64_t timeout_ms, size_t *len);
/* Asks each of them, and now and then the cluster for new ones; returns how many answered. */
uint32_t cmd_sources_look(struct cmd_sources *);
void cmd_sources_free(struct cmd_sources *);

int cmd_quotas_top(struct cmd_args *);
#endif
