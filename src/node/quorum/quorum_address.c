/* quorum_address.c - this controller's own address, and peers' addresses that do not work.
 *
 * A leader announces its advertised address, which can differ from its entry in the voter set. Either may be the wrong
 * one: Kafka announces a host name that only its own machine may know, and an entry is outdated after a move. So the
 * two take turns while fetches fail. An address that has just worked gets a second try. */
#include "src/config/network/addresses.h"
#include "src/core/problems.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/quorum_in.h"

enum {
	CONFIRM_MS = 3000, /* a peer that starts or stops sends requests for a moment without listening */
	LASTS_MS = 20000,
	NAME_BYTES = 32,
};

bool
node_address_choose(struct node *n, const struct raft_start *s)
{
	const struct raft_voters *set = NULL;
	struct conf_voter voter[RAFT_VOTERS_MAX];
	uint32_t count = 0;
	bool dynamic = false;
	char why[1000];

	for (uint32_t i = 0; i < s->changes; i++) {
		set = s->change[i].voters != NULL ? s->change[i].voters : set;
		dynamic = dynamic || s->change[i].version >= 1;
	}
	for (uint32_t i = 0; set != NULL && i < set->count; i++) {
		const struct raft_end *e = node_wire_end(&set->voter[i].ends, n->quorum->wire.listener);
		if (e == NULL)
			continue;
		voter[count++] = (struct conf_voter){ e->host, set->voter[i].key.id, e->port };
		if (dynamic && set->voter[i].key.id == n->conf->node_id)
			conf_choose_advertised(n->conf, e->host);
	}
	if (count == 0)
		return true;
	enum conf_reachability reach = conf_voter_reachable(n->conf, voter, count, dynamic, why, sizeof why);
	if (reach == CONF_REACHABLE)
		return true;
	/* An unreachable voter can still follow a leader. One that has done so keeps starting. */
	bool starts = reach == CONF_NEEDS_PROXY || s->log_end > 0;
	rk_say(starts ? RK_WARN : RK_FATAL, "%s", why);
	return starts;
}

/* --- the leader's two addresses */

/* The leader's entry in the voter set, if the leader has announced another address; otherwise NULL. */
static const struct raft_end *
alternative(const struct node_quorum *q, int32_t id)
{
	const struct raft_voter *v = id >= 0 && id == q->raft.vote.leader ? raft_voter_by_id(&q->raft, id) : NULL;
	const struct raft_end *announced = node_wire_end(&q->raft.leader_ends, q->wire.listener);
	const struct raft_end *listed = v != NULL ? node_wire_end(&v->ends, q->wire.listener) : NULL;

	if (announced == NULL || listed == NULL)
		return NULL;
	return announced->port != listed->port || strcmp(announced->host, listed->host) != 0 ? listed : NULL;
}

const struct raft_end *
node_address_of(const struct node_quorum *q, int32_t id, const struct raft_ends *known)
{
	const struct raft_end *listed = q->route.use_listed ? alternative(q, id) : NULL;

	return listed != NULL ? listed : node_wire_end(known, q->wire.listener);
}

bool
node_address_note_fetch(struct node_quorum *q, int32_t id, int32_t epoch, bool listed, bool reached)
{
	struct quorum_route *r = &q->route;

	if (epoch < r->epoch || listed != r->use_listed)
		return false;
	if (epoch > r->epoch)
		*r = (struct quorum_route){ .epoch = epoch, .use_listed = r->use_listed };
	if (alternative(q, id) == NULL)
		return false;
	bool first = !r->tried;
	if (!reached && !r->worked)
		r->use_listed = !r->use_listed;
	r->worked = reached;
	r->tried = true;
	return first && !reached;
}

/* --- peers that run, but not at their address
 *
 * A failed request starts a suspicion, and a successful one ends it. The peer's own messages prove that it runs. */

static struct rk_str
name_of(int32_t id, char to[NAME_BYTES])
{
	return (struct rk_str){ to, snprintf(to, NAME_BYTES, "controller %d", id) };
}

void
node_address_note_result(struct node *n, int32_t id, const char *address, const char *failure)
{
	char text[NAME_BYTES];
	struct rk_str name = name_of(id, text);

	if (failure == NULL) {
		core_problems_close(n->core, CORE_CONTROLLER_ADDRESS, name, -1);
		return;
	}
	struct core_problem *x = core_problem_note(n->core, CORE_CONTROLLER_ADDRESS, name, -1, RK_STR_NULL, LASTS_MS);

	if (x == NULL || x->mark == 0)
		return;
	if (rk_now(n->env) - x->count > LASTS_MS) { /* it has stopped */
		core_problems_close(n->core, CORE_CONTROLLER_ADDRESS, name, -1);
	} else if (x->count - x->mark >= CONFIRM_MS) {
		snprintf(x->place, sizeof x->place, "%s", address);
		core_problem_open(n->core, x, "Controller %d is running, but node %d cannot reach it at its address %s (%s)", id,
		    n->conf->node_id, address, failure);
	}
}

/* mark and count are the times of the peer's first message after the first and after the latest failure. Later messages
 * do not count: a peer that restarts, gets no request for a while and crashes may have been reachable all that time. */
void
node_address_note_running(struct node *n, int32_t id)
{
	char text[NAME_BYTES];
	struct core_problem *x = core_problem_find(n->core, CORE_CONTROLLER_ADDRESS, name_of(id, text), -1, RK_STR_NULL);

	if (x == NULL || x->count >= x->seen_ms)
		return;
	x->count = rk_now(n->env);
	if (x->mark == 0)
		x->mark = x->count;
}
