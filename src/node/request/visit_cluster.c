/* visit_cluster.c - what a web console user may see of this node's own metadata and health. See visit.h.
 *
 * No request is sent, so the console can show this even when it reaches no broker. */
#include "base/formats/json_write.h"
#include "protocol/gen/metadata_records.h"
#include "src/access/acl.h"
#include "src/meta/mirror.h"
#include "src/node/health.h"
#include "src/node/inside.h"
#include "src/node/request/visit.h"
#include "storage/remote/segment.h"

static bool
may_describe(const struct node *n, const struct access_who *who)
{
	return access_judge(n->shared.book, who, ACCESS_DESCRIBE, ACCESS_CLUSTER, rk_lit("kafka-cluster")).allowed;
}

void
node_visit_print_health(struct node *n, const struct access_who *who, struct rk_out *o)
{
	node_health_print_summary(n, may_describe(n, who), o);
}

/* only: NULL, or the one listener that is printed besides the inter-broker listener. */
static void
print_listeners(const struct node *n, const struct kp_register_broker_record *r, const char *only,
    struct rk_json_writer *w)
{
	struct conf_listener between;
	bool known = conf_reaches(n->conf, false, &between);

	for (int32_t i = 0; i < r->end_points.len; i++) {
		const struct kp_register_broker_record_end_points *e = &r->end_points.at[i];
		bool inter_broker = known && rk_str_is_nocase(e->name, between.name);
		if (only != NULL && !inter_broker && !rk_str_is_nocase(e->name, only))
			continue;
		rk_json_object(w, NULL);
		rk_json_add_str(w, "name", e->name);
		rk_json_add_str(w, "host", e->host);
		rk_json_add_int(w, "port", e->port);
		rk_json_add_int(w, "security_protocol", e->security_protocol);
		rk_json_add_bool(w, "inter_broker", inter_broker);
		rk_json_end(w);
	}
}

/* The console hides the tabs of features that are not in use. */
static void
print_features(const struct node *n, const struct meta_view *v, struct rk_arena *a, struct rk_json_writer *w)
{
	bool acls = n->conf->authorizer_class_name != NULL && n->conf->authorizer_class_name[0] != '\0', users = false;
	struct meta_quotas walk;
	bool quotas = meta_quotas_begin(&walk, v, a);

	meta_quotas_end(&walk);
	for (uint32_t i = 0; i < n->conf->listener_count; i++)
		users = users || conf_logs_in(&n->conf->listener[i]);
	rk_json_add_bool(w, "acls", acls);
	rk_json_add_bool(w, "users", users);
	rk_json_add_bool(w, "quotas", quotas);
	rk_json_add_bool(w, "tenants", n->shared.tenants != NULL);
}

void
node_visit_print_cluster(struct node *n, uint32_t listener, const struct access_who *who, struct rk_arena *a,
    struct rk_out *o)
{
	bool described = may_describe(n, who), mirrors = false, tiering = false;
	char mirror[CONF_MIRROR_NAME_MAX + 1] = "";
	struct kp_register_broker_record r;
	struct meta_topic topic;
	struct meta_view v;
	struct rk_json_writer w = { .out = o };

	rk_json_object(&w, NULL);
	rk_json_add_text(&w, "id", n->cluster_id);
	rk_json_add_bool(&w, "described", described);
	rk_json_array(&w, "brokers");
	if (n->ended) {
		rk_json_end(&w);
	} else {
		meta_view_begin(n->image, &v);
		for (int64_t id = 0; meta_broker_next(&v, id, a, &r); id = (int64_t)r.broker_id + 1) {
			bool hidden = node_visit_needs_login(n, who, &r);
			rk_json_object(&w, NULL);
			rk_json_add_int(&w, "broker_id", r.broker_id);
			rk_json_add_bool(&w, "is_fenced", r.fenced);
			rk_json_add_str(&w, "rack", hidden || r.rack.len < 0 ? rk_lit("") : r.rack);
			rk_json_array(&w, "listeners");
			if (!hidden)
				print_listeners(n, &r, described ? NULL : n->conf->listener[listener].name, &w);
			rk_json_end(&w);
			rk_json_end(&w);
		}
		rk_json_end(&w);
		mirrors = described && meta_mirror_next(&v, mirror);
		tiering = described && (n->shared.tier != NULL || meta_topic_named(&v, rk_lit(ST_REMOTE_TOPIC), &topic));
		print_features(n, &v, a, &w);
		meta_view_end(&v);
	}
	rk_json_add_bool(&w, "moves", described);
	rk_json_add_bool(&w, "mirrors", mirrors);
	rk_json_add_bool(&w, "tiering", tiering);
	rk_json_end(&w);
}
