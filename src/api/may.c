/* may.c - rights are asked for, and denials told. */
#include "src/api/may.h"
#include "base/formats/escape.h"
#include "base/wary.h"
#include "protocol/gen/keys.h"
#include "src/api/tenant.h"

#define CLUSTER_NAME rk_lit("kafka-cluster")

enum { WHY_MAX = 900, SHOWN_MAX = 255 }; /* bytes; the whole line fits the log's limit */

/* The options of the acls command that would allow the operation, quoted for a shell. A command that does not fit is
 * left out: a cut one would grant something else, or leave a quote open. */
static void
suggest_acl(char why[WHY_MAX], struct rk_str principal, enum access_op op, enum access_kind kind, struct rk_str name)
{
	struct rk_arena a;
	int len = WHY_MAX;

	rk_arena_init(&a, SIZE_MAX);
	if (principal.len + name.len < WHY_MAX)
		len = snprintf(why, WHY_MAX, "no ACL allows it%s; to allow it, run rookery-acls with: --add "
		    "--allow-principal %s --operation %s --%s%s%s",
		    kind == ACCESS_GROUP && op == ACCESS_DESCRIBE ? " (for a consumer, use Read instead of Describe)" : "",
		    rk_shell_word(&a, principal), access_op_name(op), access_kind_name(kind),
		    kind == ACCESS_CLUSTER ? "" : name.len > 0 && name.at[0] == '-' ? "=" : " ",
		    kind == ACCESS_CLUSTER ? "" : rk_shell_word(&a, name));
	if (len >= WHY_MAX || rk_str_is(name, "*") || rk_str_is(principal, "User:*")) /* in an ACL these are wildcards */
		snprintf(why, WHY_MAX, "no ACL allows it");
	rk_arena_free(&a);
}

/* A client's text in the sentence before the suggestion, quoted so that it cannot pose as one. */
static const char *
shown(struct rk_arena *a, struct rk_str s)
{
	const char *word = s.len <= 0 ? "" : rk_shell_word(a, (struct rk_str){ s.at, (int32_t)rk_min(s.len, SHOWN_MAX) });

	return s.len > SHOWN_MAX || strlen(word) > SHOWN_MAX + 2 ? "(too long to show)" : word;
}

/* Who, what, from where, and the ACL that decided or is missing. */
static void
say_denied(struct api_call *c, enum access_op op, enum access_kind kind, struct rk_str name,
    const struct access_verdict *v)
{
	const struct access_who *w = c->who;
	const struct access_acl *a = v->by;
	char why[WHY_MAX];
	struct rk_arena words;
	struct rk_say_limit *often = rk_say_share(&c->shared->denials, w->principal.at, w->principal.len);

	if (often->last_ms != 0 && c->now_ms - often->last_ms < 1000) { /* held back: spare the formatting */
		often->held++;
		return;
	}
	if (v->cause == ACCESS_BY_ACL)
		snprintf(why, sizeof why, "a DENY ACL matches, for %.*s from host %.*s on the %s %.*s%s", a->principal.len,
		    a->principal.at, a->host.len, a->host.at, access_kind_name(a->kind), a->name.len, a->name.at,
		    a->pattern == ACCESS_PREFIXED ? "*" : "");
	else if (v->cause == ACCESS_NOT_READY)
		snprintf(why, sizeof why, "the ACLs are not loaded yet; until then only super users are authorized");
	else if (op == ACCESS_CLUSTER_ACTION)
		snprintf(why, sizeof why, "this operation is for brokers and controllers; if the client is one, add its principal to "
		    "super.users on every node");
	else
		suggest_acl(why, w->principal, op, kind, name);
	rk_arena_init(&words, SIZE_MAX);
	rk_say_limited(often, c->now_ms, RK_WARN, "%.*s from %s is denied %s on the %s %s (%s, client id %s): %s",
	    (int)rk_min(w->principal.len, SHOWN_MAX), w->principal.at, w->peer, access_op_name(op), access_kind_name(kind),
	    shown(&words, name), c->api == NULL ? "" : c->api->name, shown(&words, c->head.client_id), why);
	rk_arena_free(&words);
}

bool
api_judged(struct api_call *c, enum access_op op, enum access_kind kind, struct rk_str name, bool only_asked)
{
	rk_assert(op != ACCESS_NONE && kind != ACCESS_ANY);
	rk_assert(!rk_wary || api_names(c->head.key, op, kind)); /* the table is the whole truth: tests hold it to that */
	rk_assert(c->who != NULL);
	if (name.len < 0)
		name = rk_lit("");
	struct access_verdict v = access_judge(c->shared->book, c->who, op, kind, name);
	c->shared->judged[v.allowed] += !only_asked;
	if (!v.allowed && !only_asked) {
		c->denied = true;
		say_denied(c, op, kind, name, &v);
	}
	return v.allowed;
}

bool
api_may_cluster(struct api_call *c, enum access_op op)
{
	return api_may_do(c, op, ACCESS_CLUSTER, CLUSTER_NAME);
}

bool
api_sees_cluster(struct api_call *c, enum access_op op)
{
	return api_sees(c, op, ACCESS_CLUSTER, CLUSTER_NAME);
}

bool
api_may_any(struct api_call *c, enum access_op op, enum access_kind kind)
{
	return api_free(c) || access_may_any(c->shared->book, c->who, op, kind);
}

int32_t
api_ops(struct api_call *c, enum access_kind kind, struct rk_str name)
{
	return api_free(c) ? access_ops(kind) : access_ops_of(c->shared->book, c->who, kind, name.len < 0 ? rk_lit("") : name);
}

int32_t
api_cluster_ops(struct api_call *c)
{
	return api_sees_cluster(c, ACCESS_DESCRIBE) ? api_ops(c, ACCESS_CLUSTER, CLUSTER_NAME) : 0;
}

bool
api_admits(struct api_call *c, enum access_op op)
{
	/* Markers are written by tools, too: who may alter the cluster need not be of it. */
	if (c->head.key == KP_WRITE_TXN_MARKERS && api_sees_cluster(c, ACCESS_ALTER))
		return true;
	if (api_may_cluster(c, op))
		return true;
	api_deny(c);
	return false;
}

void
api_elsewhere(struct api_call *c, int32_t leader)
{
	const struct access_right r = api_row(c->head.key)->right;

	rk_assert(c->controller && c->req != NULL);
	if (api_admitted(c, r.op, r.kind))
		api_fail(c, RK_NOT_CONTROLLER, leader < 0 ? rk_lit("No controller appears to be active.")
		    : rk_arena_print(&c->arena, "The active controller appears to be node %" PRId32 ".", leader));
}

static bool
asks(void *call, uint8_t op, uint8_t kind, struct rk_str name, bool only_asked)
{
	return api_judged(call, op, kind, name, only_asked);
}

static bool
changes(void *call, int32_t partitions)
{
	struct api_call *c = call;

	return c->shared->node->changes(c, partitions);
}

void
api_guard(struct api_call *c)
{
	rk_assert(c->plan != NULL);
	c->plan->may = api_free(c) ? NULL : asks;
	c->plan->changes = c->shared->node->changes == NULL || c->own ? NULL : changes;
	c->plan->asker = c;
	c->plan->piece_changes = !c->own && api_caller_tenant(c) != NULL ? META_PIECE_CHANGES : 0;
}
