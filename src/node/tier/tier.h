/* tier.h - the component that runs tiered storage (src/tier) on a broker with an object store. */
#ifndef NODE_TIER_H
#define NODE_TIER_H
struct node;

bool node_tier_open(struct node *);
void node_tier_on_record(struct node *, int16_t type, const void *record);
void node_tier_on_snapshot(struct node *);
void node_tier_end_of_turn(struct node *);
void node_tier_close(struct node *);

struct conf;
struct rk_env;
/* The configured object format on env->objects, also for commands. NULL: the reason was logged. */
struct st_remote *node_tier_remote(struct rk_env *, const struct conf *);
#endif
