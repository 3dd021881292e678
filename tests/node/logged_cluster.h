/* logged_cluster.h - three combined nodes in the simulator's world, with their log lines recorded.
 *
 * Nothing fails unless a test causes it, and time passes only while a test waits. Node IDs are 1 to 3. */
#ifndef LOGGED_CLUSTER_H
#define LOGGED_CLUSTER_H
#include "base/logging/logger.h"
#include "protocol/codec.h"
#include "tests/sim/world/world.h"

enum { NODES = 3, ANY_NODE = 0 };

void cluster_start(void); /* returns when all nodes are ready, with no lines recorded */
void cluster_stop(void);
void cluster_pass(int64_t ms);
void cluster_kill(int32_t id);
/* setting: one more "key=value", or NULL. Does not wait for the node to be ready. */
void cluster_restart(int32_t id, const char *setting);
void cluster_shut_down(int32_t id); /* begins a controlled shutdown */
void cluster_isolate(int32_t id, bool isolated);
int32_t cluster_controller(void);
struct node *cluster_node(int32_t id);
struct sim_world *cluster_world(int32_t id);
struct rk_arena *cluster_arena(void);
/* Sends a request to a node's client listener. The response lives until cluster_stop. */
void *cluster_ask(int32_t id, int16_t key, int16_t version, const void *request);
/* The same for several requests on one connection. Its link is NULL once the node has closed it. */
struct sim_client *cluster_connect(int32_t id);
void *cluster_ask_on(struct sim_client *, int16_t key, int16_t version, const void *request);

/* The recorded lines of a node at this level or above that match an fnmatch pattern anywhere. */
uint32_t log_count(int32_t id, enum rk_level, const char *pattern);
/* Passes time until there is such a line at INFO or above. Returns the milliseconds that took; -1: over limit_ms. */
int64_t log_await(int32_t id, const char *pattern, int64_t limit_ms);
void log_clear(void); /* prints the lines first if SHOW_LOG is set in the environment */
void log_print(void); /* the lines at INFO and above */
#endif
