/* subscribed.h - answers whether a group is subscribed to a topic, for many topics in a row.
 *
 * The subscriptions of classic members and the matches of regular expressions are lists. They are read into a set as
 * far as the questions need them, each at most once. The group's members must not change between begin and end. */
#ifndef COORD_SUBSCRIBED_H
#define COORD_SUBSCRIBED_H
#include "base/list.h"
#include "base/set.h"

struct coord_group;
struct coord_group_member;

struct coord_subscribed {
	const struct coord_group *group;
	struct rk_arena arena;
	struct rk_set topics;
	const struct rk_list *last; /* the last member or regular expression that is in topics; NULL: none */
	bool unreadable;            /* a subscription cannot be decoded, so it may name any topic */
};

void coord_subscribed_begin(struct coord_subscribed *, const struct coord_group *);
void coord_subscribed_end(struct coord_subscribed *);
/* One for each kind of group with offsets: see `subscribed` in struct coord_ways. */
bool coord_subscribed_classic(struct coord_subscribed *, struct rk_str topic);
bool coord_subscribed_consumer(struct coord_subscribed *, struct rk_str topic);
bool coord_subscribed_streams(struct coord_subscribed *, struct rk_str topic);

/* True if a classic consumer's subscription owns a partition that its assignment lacks. With the cooperative protocol,
 * that partition has no owner until the next rebalance, which the member starts after revoking it. */
bool coord_subscribed_must_revoke(const struct coord_group_member *);
#endif
