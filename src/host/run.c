/* run.c - one server process: listeners, node, signals, the end. */
#include "src/config/remote/tiering.h"
#include "src/host/net/resolve.h"
#include "src/host/objects/store.h"
#include "src/host/world.h"

enum { SAME_MS = 500 };

static void
node_stopped(void *arg, enum rk_err err)
{
	struct host_world *w = arg;

	w->stopped = true;
	if (err == RK_OK)
		return;
	if (node_failed(w->node))
		rk_say(RK_ERROR, "The node has stopped because of the fatal error above.");
	else
		rk_say(RK_ERROR, "The node could not shut down cleanly (%s). Its logs are recovered at the next start.",
		    rk_err_name(err));
	w->status = 1;
}

/* `timeout`, `sudo` and terminals like to deliver a signal both to us and to our process group: what follows
 * within SAME_MS is the same wish. */
void
host_quit(struct host_world *w)
{
	if (w->stopping && w->now_ms - w->quit_ms < SAME_MS)
		return;
	if (w->stopping) {
		rk_say(RK_WARN, "Received a second signal: exiting immediately. The logs are recovered at the next start.");
		w->status = 1;
		w->stopped = true;
		return;
	}
	w->stopping = true;
	w->quit_ms = w->now_ms;
	rk_say(RK_INFO, "Shutting down. A second signal forces an immediate exit.");
	host_notify("STOPPING=1");
	host_listen_close(w);
	w->called = true;
	node_stop(w->node, node_stopped, w);
}

/* An advertised port of 0 stands for the bound port. */
static void
advertise_bound_ports(struct host_world *w)
{
	for (uint32_t i = 0; w->opt.conf != NULL && i < w->opt.conf->listener_count; i++) {
		struct conf_listener *l = &w->opt.conf->listener[i];
		if (l->advertised_port == 0)
			l->advertised_port = host_port(w, i);
		if (l->configured_port == 0)
			l->configured_port = host_port(w, i);
	}
}

/* The node may have found its advertised host in the metadata log, and that host may need IPv6. */
static bool
rebind_for_ipv6(struct host_world *w)
{
	const struct conf *c = w->opt.conf;

	for (uint32_t i = 0; c != NULL && i < c->listener_count; i++)
		if (c->listener[i].chosen && c->listener[i].is_controller && w->opt.listen[i].host[0] != '\0'
		    && host_bind_address(c, &c->listener[i])[0] == '\0' && !host_listen_widen(w, i))
			return false;
	return true;
}

/* Listeners are bound before the node starts, so that a taken port is noticed before anything is
 * recovered or written, and opened after. */
static bool
start(struct host_world *w)
{
	rk_say(RK_INFO, "File descriptor limits: %" PRIu32 " for files, %" PRIu32 " for connections.",
	    w->opt.files_max, w->opt.conns_max);
	rk_say(RK_INFO, "The memory budget for requests and responses is %" PRId64 " MiB (queued.max.request.bytes).",
	    w->env.budget.limit >> 20);
	host_say_look();
	host_signals_open(w);
	if (!host_listen_bind(w))
		return false;
	advertise_bound_ports(w);
	w->called = true;
	host_notify_start(w);
	if (w->opt.conf != NULL && conf_tiers(w->opt.conf) && !host_store_open(w, w->opt.conf))
		return false;
	if (node_start(&w->env, w->opt.conf, &w->node) != RK_OK)
		return false;
	host_tokens_open(w);
	host_gate_open(w);
	node_addresses(w->node, &host_rates_new(w)->told);
	if (!rebind_for_ipv6(w) || !host_http_open(w) || !host_listen_open(w))
		return false;
	if (w->opt.started != NULL)
		w->opt.started(w->opt.started_arg, w);
	return true;
}

/* A node that cannot go on has said why; it is stopped like any other, for what can be saved. */
static void
give_up(struct host_world *w)
{
	if (w->stopping || !node_failed(w->node))
		return;
	w->status = 1;
	host_quit(w);
}

int
host_run(const struct host_options *o)
{
	struct host_world *w = host_open(o);

	if (w == NULL)
		return 1;
	host_tune_heap(true);
	bool started = start(w), announced = o->ready == NULL;
	host_tune_heap(false);
	if (started)
		while (!w->stopped) {
			host_round(w, -1);
			give_up(w);
			host_notify_turn(w);
			if (w->serving && !announced) {
				announced = true;
				o->ready(o->started_arg);
			}
		}
	else
		w->status = 1;
	host_listen_close(w);
	if (w->node != NULL) {
		host_conns_close(w);
		host_tokens_stop(w);
		host_store_stop(w);
		host_http_close(w);
		node_free(w->node);
		w->node = NULL;
		host_tokens_close(w);
	}
	host_store_close(w);
	host_signals_close(w);
	int status = w->status;
	rk_say(RK_INFO, status == 0 ? "stopped" : "stopped with an error");
	host_close(w);
	return status;
}
