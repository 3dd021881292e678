/* may.h - what the caller of a request may do. Without an authorizer, and when the node asks itself: everything.
 *
 * The rights that an API asks for stand in its row of api.tbl, and it can ask for no others. Of a row whose right is on
 * CLUSTER it is asked before the handler runs, and the whole answer is CLUSTER_AUTHORIZATION_FAILED. Handlers ask for
 * each thing that a request names, in Kafka's order: before they say whether it exists. A denial is logged here, at a
 * bounded rate, with who, what, from where and the ACL that decided or is missing. */
#ifndef API_MAY_H
#define API_MAY_H
#include "src/access/acl.h"
#include "src/api/api.h"

/* What the functions below come to when there are rights to be asked for. */
bool api_judged(struct api_call *, enum access_op, enum access_kind, struct rk_str name, bool only_asked);

static inline bool
api_free(const struct api_call *c)
{
	return c->shared->book == NULL || c->own;
}
static inline bool
api_may_do(struct api_call *c, enum access_op op, enum access_kind kind, struct rk_str name)
{
	return api_free(c) || api_judged(c, op, kind, name, false);
}
/* The same without a line in the log: what is only a question (listings, authorized operations). */
static inline bool
api_sees(struct api_call *c, enum access_op op, enum access_kind kind, struct rk_str name)
{
	return api_free(c) || api_judged(c, op, kind, name, true);
}
/* The right of the API's row, on this resource. */
static inline bool
api_may(struct api_call *c, struct rk_str name)
{
	return api_free(c) || api_judged(c, api_row(c->head.key)->right.op, api_row(c->head.key)->right.kind, name, false);
}
/* Whether the caller is in super.users. Without an authorizer every caller counts as a super user. */
static inline bool
api_is_super_user(const struct api_call *c)
{
	return api_free(c) || access_is_super_user(c->shared->book, c->who);
}
bool api_may_cluster(struct api_call *, enum access_op);
bool api_sees_cluster(struct api_call *, enum access_op);
/* The operation on any resource of the kind at all. */
bool api_may_any(struct api_call *, enum access_op, enum access_kind);
/* For the fields of authorized operations; those of the cluster are 0 for who may not describe it. */
int32_t api_ops(struct api_call *, enum access_kind, struct rk_str name);
int32_t api_cluster_ops(struct api_call *);

/* Before the handler of a row: false: the right that it names on the cluster is missing, and the answer says so. */
bool api_admits(struct api_call *, enum access_op);
static inline bool
api_admitted(struct api_call *c, enum access_op op, enum access_kind kind)
{
	return kind != ACCESS_CLUSTER || api_free(c) || api_admits(c, op);
}
/* Kafka's answer to who lacks a right on the cluster. */
void api_deny(struct api_call *);
/* The answer of a controller that does not lead, to a request for the one that does (leader; -1: nobody). Who lacks a
 * right on the cluster hears that instead: it would get no further there. */
void api_elsewhere(struct api_call *, int32_t leader);
/* Has the plan of a CONTROL row ask as this call does (meta.h: meta_may, meta_changes). */
void api_guard(struct api_call *);
#endif
