/* roles.c - what a node says of itself to the active controller, and the registration of its own controller. */
#include "base/mem.h"
#include "protocol/gen/broker_registration.h"
#include "protocol/gen/controller_registration.h"
#include "src/meta/election/compare.h"
#include "src/core/problems.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "storage/remote/segment.h"

enum { AGAIN_MS = 100, RECLAIM_MS = 5000, CLONE_LASTS_MS = 60000 };

struct node_controller {
	struct node *node;
	struct node_ask ask;
	struct kp_controller_registration_req req;
	struct rk_arena words; /* its arrays */
	struct rk_timer again;
	int64_t seen;          /* applied when it was last looked at whether the cluster knows it */
	int32_t seen_leader;
	bool told;             /* the image has it */
	bool replaced;         /* or had it, until another process registered with this ID */
};

#define LISTENERS(n, q, arena, controllers)                                                           \
	do {                                                                                          \
		(q)->listeners.at = rk_arena_get(arena, (n)->conf->listener_count, sizeof *(q)->listeners.at); \
		for (uint32_t i_ = 0; (q)->listeners.at != NULL && i_ < (n)->conf->listener_count; i_++) { \
			const struct conf_listener *l_ = &(n)->conf->listener[i_];                    \
			if (l_->is_controller != (controllers) || l_->advertised_host == NULL)        \
				continue;                                                             \
			(q)->listeners.at[(q)->listeners.len].name = rk_str_of(l_->name);             \
			(q)->listeners.at[(q)->listeners.len].host = rk_str_of(l_->advertised_host);  \
			(q)->listeners.at[(q)->listeners.len].port = (uint16_t)l_->advertised_port;   \
			(q)->listeners.at[(q)->listeners.len++].security_protocol = (int16_t)l_->protocol; \
		}                                                                                     \
	} while (0)

static const struct meta_supported never_finalized[] = {
	{ META_MIRROR_FEATURE, 0, META_MIRROR_TRUNCATES },
	{ META_ELECTION_FEATURE, 0, 1 },
	{ ST_REMOTE_FEATURE, 0, ST_REMOTE_FEATURE_VERSION },
	{ META_MIN_ISR_FEATURE, 0, CONF_MIN_ISR_UNSET }, /* last: see node_say_broker */
};

/* The supported features, and after them those that are only registered. */
static const struct meta_supported *
feature(int32_t index)
{
	uint32_t i = (uint32_t)index;

	return i < meta_supported_count ? &meta_supported[i] : &never_finalized[i - meta_supported_count];
}

#define FEATURES(q, arena)                                                                            \
	do {                                                                                          \
		size_t count_ = meta_supported_count + rk_countof(never_finalized);                   \
		(q)->features.at = rk_arena_get(arena, count_, sizeof *(q)->features.at);             \
		(q)->features.len = (q)->features.at == NULL ? 0 : (int32_t)count_;                   \
		for (int32_t i_ = 0; i_ < (q)->features.len; i_++) {                                  \
			(q)->features.at[i_].name = rk_str_of(feature(i_)->name);                     \
			(q)->features.at[i_].min_supported_version = feature(i_)->min;                \
			(q)->features.at[i_].max_supported_version = feature(i_)->max;                \
		}                                                                                     \
	} while (0)

void
node_say_controller(struct node *n, struct kp_controller_registration_req *q, struct rk_arena *a)
{
	kp_defaults(&kp_controller_registration_req_d, q);
	q->controller_id = n->conf->node_id;
	q->incarnation_id = n->incarnation;
	LISTENERS(n, q, a, true);
	FEATURES(q, a);
}

void
node_say_broker(struct node *n, int64_t previous_epoch, struct kp_broker_registration_req *q, struct rk_arena *a)
{
	kp_defaults(&kp_broker_registration_req_d, q);
	q->broker_id = n->conf->node_id;
	q->cluster_id = rk_str_of(n->cluster_id);
	q->incarnation_id = n->broker_incarnation;
	q->previous_broker_epoch = previous_epoch;
	q->crashed = n->crashed_intact;
	q->rack = rk_str_of(n->conf->broker_rack);
	struct conf_topic file;
	conf_topic_defaults_with(n->conf, NULL, 0, &file);
	q->file_never_deletes = (file.cleanup_policy & CONF_DELETE) == 0;
	q->file_retention_ms = file.retention_ms;
	q->file_retention_bytes = file.retention_bytes;
	LISTENERS(n, q, a, false);
	FEATURES(q, a);
	if (q->features.len > 0)
		q->features.at[q->features.len - 1].max_supported_version =
		    (int16_t)rk_min(conf_min_isr_of_file(n->conf), INT16_MAX);
	q->log_dirs.at = rk_arena_get(a, n->dirs, sizeof *q->log_dirs.at);
	for (uint32_t i = 0; q->log_dirs.at != NULL && i < n->dirs; i++)
		if (!st_dir_failed(n->dir[i]))
			q->log_dirs.at[q->log_dirs.len++] = st_dir_id(n->dir[i]);
}

static void
registered(struct node_ask *ask, enum rk_err err, const void *answer, int16_t version)
{
	struct node_controller *b = rk_of(ask, struct node_controller, ask);
	const struct kp_controller_registration_res *res = answer;

	(void)version;
	if (err == RK_OK && res->error_code == 0)
		return; /* the image will show it */
	rk_timer_set(&b->node->timers, &b->again, rk_now(b->node->env) + AGAIN_MS);
}

static void
again(struct rk_timer *t, int64_t now_ms)
{
	struct node_controller *b = rk_of(t, struct node_controller, again);

	(void)now_ms;
	b->seen = -1;
	b->told = b->told && !b->replaced;
	b->replaced = false;
}

static bool
has_address(const struct conf *c, const struct kp_register_controller_record_end_points *e)
{
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++)
		if (l->advertised_host != NULL && l->advertised_port == e->port && rk_str_is(e->host, l->advertised_host))
			return true;
	return false;
}

/* A clone of this node does the same, so each waits a while: the one that keeps running has the last word.
 * Neither can tell which of them is the clone. */
static void
reclaim(struct node_controller *b, const struct kp_register_controller_record *r)
{
	struct node *n = b->node;
	const struct kp_register_controller_record_end_points *e = r->end_points.at;

	if (!b->told || r->controller_id != n->conf->node_id || rk_uuid_eq(r->incarnation_id, n->incarnation)
	    || r->end_points.len <= 0 || b->req.listeners.len <= 0 || has_address(n->conf, e))
		return;
	b->replaced = true;
	rk_timer_set(&n->timers, &b->again, rk_now(n->env) + RECLAIM_MS);
	struct core_problem *x = core_problem_note(n->core, CORE_CONTROLLER_CLONED, RK_STR_NULL, -1, RK_STR_NULL,
	    CLONE_LASTS_MS);
	if (x == NULL)
		return;
	snprintf(x->place, sizeof x->place, "%.*s:%d", (int)rk_min(rk_max(e->host.len, 0), 255), e->host.at, e->port);
	core_problem_open(n->core, x, "Two processes, at %.*s:%d and %s, have registered as controller %d, so clients of "
	    "the controllers may be sent to the wrong one. One is probably a clone of the other",
	    b->req.listeners.at[0].host.len, b->req.listeners.at[0].host.at, b->req.listeners.at[0].port, x->place,
	    r->controller_id);
}

void
node_controller_heard(struct node *n, int16_t type, const void *record)
{
	struct node_controller *b = n->controller;

	if (b != NULL && type == KP_REGISTER_CONTROLLER_RECORD)
		reclaim(b, record);
	if (b == NULL || type != KP_UNREGISTER_CONTROLLER_RECORD
	    || ((const struct kp_unregister_controller_record *)record)->controller_id != n->conf->node_id)
		return;
	rk_say(RK_INFO, "This controller was unregistered while it is running. Registering again.");
	b->told = false;
	b->seen = -1;
}

/* Each controller says who it is to whoever is active: once in its life, unless that is undone. */
void
node_controller_turn(struct node *n)
{
	struct node_controller *b = n->controller;
	struct kp_register_controller_record r;
	struct meta_view v;
	struct rk_arena a;

	if (b->told || n->shared.leader_id < 0 || (b->seen == node_quorum_applied(n) && b->seen_leader == n->shared.leader_id)
	    || node_ask_busy(&b->ask) || !node_caught_up(n))
		return;
	b->seen = node_quorum_applied(n);
	b->seen_leader = n->shared.leader_id;
	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	b->told = meta_controller_next(&v, n->conf->node_id, &a, &r) && r.controller_id == n->conf->node_id
	    && rk_uuid_eq(r.incarnation_id, n->incarnation);
	bool too_old = meta_feature(&v, rk_lit("metadata.version")) < META_MV_CONTROLLERS;
	meta_view_end(&v);
	rk_arena_free(&a);
	if (b->told || too_old)
		return;
	rk_arena_reset(&b->words);
	node_say_controller(n, &b->req, &b->words);
	node_desk_ask(n, &b->ask, KP_CONTROLLER_REGISTRATION, 0, 0, &b->req, INT64_MAX);
}

bool
node_controller_open(struct node *n)
{
	struct node_controller *b = rk_new(struct node_controller);

	b->node = n;
	b->seen = -1;
	b->again = (struct rk_timer){ .at_ms = INT64_MAX, .fire = again };
	rk_arena_init(&b->words, 16u << 20);
	node_ask_init(&b->ask, registered);
	n->incarnation = n->broker_incarnation = rk_env_uuid(n->env);
	n->controller = b;
	return true;
}

void
node_controller_free(struct node *n)
{
	struct node_controller *b = n->controller;

	if (b == NULL)
		return;
	node_desk_forget(n, &b->ask);
	rk_timer_stop(&n->timers, &b->again);
	rk_arena_free(&b->words);
	rk_mem_put(b);
	n->controller = NULL;
}
