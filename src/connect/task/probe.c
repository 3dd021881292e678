/* probe.c - see probe.h. */
#include "src/connect/kafka/client.h"
#include "src/connect/task/task.h"

enum { LOGGED_MAX = 20 };

/* A session logs each warning once, as far as it can remember them. */
static bool
is_news(struct connect_session *s, const char *text)
{
	if (s->warnings.arena == NULL)
		s->warnings = rk_set_make(&s->connector.arena, 16);
	if (rk_set_find(&s->warnings, rk_str_of(text), 0) != NULL)
		return false;
	if (s->warnings.count < CONNECT_PROBLEMS_MAX)
		rk_set_add(&s->warnings, rk_arena_str(&s->connector.arena, rk_str_of(text)), 0);
	return true;
}

void
connect_probe_report(struct connect_probe *p, enum connect_finding finding, const char *key, const char *fmt, ...)
{
	struct connect_connector *c = p->connector;
	struct connect_error e = { .retriable = finding == CONNECT_OBSTACLE, .is_fatal = true };
	enum connect_finding mildest_failure = p->is_take_over ? CONNECT_CHANGE
	    : p->session != NULL                               ? CONNECT_OBSTACLE
	                                                       : CONNECT_REFUSAL;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(e.text, sizeof e.text, fmt, ap);
	va_end(ap);
	if (finding > mildest_failure && p->session != NULL && !is_news(p->session, e.text))
		return;
	connect_secrets_hide(e.text, sizeof e.text);
	if (finding > mildest_failure) {
		if (p->session != NULL)
			rk_say(RK_WARN, "Task %s: %s", p->session->id, e.text);
		else if (p->is_take_over && p->warnings.count < CONNECT_PROBLEMS_MAX)
			connect_append(&c->arena, p->warnings.at, p->warnings.count) = connect_print(&c->arena, "%s", e.text);
		else if (finding <= CONNECT_MISSING && p->logged++ < LOGGED_MAX)
			rk_say(RK_WARN, "Validation of the connector %s: %s", c->name, e.text);
		return;
	}
	if (p->session == NULL)
		connect_problem(&c->problems, key, "%s", e.text);
	if (!p->has_failed || (p->failure.retriable && !e.retriable))
		p->failure = e;
	p->has_failed = true;
}

void
connect_probe_error(struct connect_probe *p, const char *key, const struct connect_error *e)
{
	connect_probe_report(p, e->retriable ? CONNECT_OBSTACLE : CONNECT_REFUSAL, key, "%s", e->text);
}

void
connect_probe_need(struct connect_probe *p, const char *key, const struct connect_error *e)
{
	if (p->session != NULL)
		connect_probe_error(p, key, e);
	else
		connect_probe_report(p, CONNECT_MISSING, key, "%s", e->text);
}

struct connect_probe
connect_probe_begin(struct connect_session *s)
{
	return (struct connect_probe){ .connector = &s->connector, .session = s };
}

bool
connect_probe_end(struct connect_probe *p)
{
	if (p->has_failed)
		p->session->context.error = p->failure;
	return !p->has_failed;
}

/* Key stores and JAAS entries can only be checked together with the other security settings. */
static void
check_client(struct connect_probe *p, const char *role)
{
	struct connect_problems problems = { .arena = &p->connector->arena };
	struct connect_client client = { 0 };

	connect_connector_client(p->connector, role, &client.props);
	connect_client_check_all(&problems, role, &client);
	for (uint32_t i = 0; i < problems.count; i++)
		connect_probe_report(p, CONNECT_REFUSAL, problems.at[i].key, "%s", problems.at[i].text);
}

static void
check_converter(struct connect_probe *p, const struct connect_converter *v, const char *key)
{
	struct connect_error e;

	if (v->ops->probe != NULL && !v->ops->probe(v->state, &e)) {
		connect_wrap(&e, "%s", key);
		connect_probe_error(p, key, &e);
	}
}

void
connect_probe_run(struct connect_probe *p)
{
	struct connect_connector *c = p->connector;

	if (c->problems.count > 0)
		return;
	const struct connect_connector_ops *ops = c->plugin->ops;
	const char *role = c->plugin->kind == CONNECT_SOURCE ? "producer" : "consumer";
	check_client(p, role);
	bool has_client = !p->has_failed;
	check_converter(p, &c->key, "key.converter");
	check_converter(p, &c->value, "value.converter");
	if (ops->probe != NULL)
		ops->probe(p);
	if (has_client)
		connect_probe_brokers(p, role);
	if (p->is_take_over)
		connect_takeover_check(p);
}
