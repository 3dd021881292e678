/* mirror_help.c - see mirror_help.h. */
#include "tests/meta/mirror_help.h"
#include "protocol/gen/broker_registration.h"
#include "protocol/gen/controller_registration.h"
#include "protocol/gen/create_topics.h"

struct mirror_test t_mirror;
static struct meta_view view;

static void
end_view(void)
{
	if (view.txn != NULL)
		meta_view_end(&view);
}

const struct meta_view *
t_view(void)
{
	end_view();
	meta_view_begin(t_image, &view);
	return &view;
}

static int32_t
voter(struct meta_quorum *q, uint32_t index)
{
	(void)q;
	return index == 0 && t_mirror.other_voter > 0 ? t_mirror.other_voter : -1;
}

void
t_mirror_begin(void)
{
	static struct meta_quorum quorum = { .voter = voter };

	end_view();
	t_begin();
	t_plan.quorum = &quorum;
	t_plan.cluster_id = "here";
}

enum rk_err
t_mirror_commit(int16_t code, struct rk_str message)
{
	ck_assert(!t_arena.over);
	rk_str_copy(t_mirror.message, sizeof t_mirror.message, message);
	t_mirror.records = t_plan.count;
	t_commit();
	return rk_err_of_wire(code);
}

static bool
allow(void *asker, uint8_t op, uint8_t kind, struct rk_str name, bool only_asked)
{
	(void)asker, (void)op, (void)kind, (void)name, (void)only_asked;
	return true;
}

enum rk_err
t_alter(struct kp_alter_mirror_req q)
{
	if (q.topic_ids.at == NULL)
		q.topic_ids.len = -1;
	kp_defaults(&kp_alter_mirror_res_d, &t_mirror.res);
	t_mirror_begin();
	t_plan.may = allow;
	t_plan.super_user = !t_mirror.unprivileged;
	meta_alter_mirror(&t_plan, &q, &t_mirror.res);
	return t_mirror_commit(t_mirror.res.error_code, t_mirror.res.error_message);
}

enum rk_err
t_configure(int8_t action, const char *mirror, const char *lines)
{
	struct kp_alter_mirror_req_configs configs[8];
	int32_t count = 0;

	while (*lines != '\0') {
		int32_t len = (int32_t)strcspn(lines, "\n"), key = (int32_t)strcspn(lines, "=\n");
		configs[count].name = (struct rk_str){ lines, key };
		configs[count++].value = key == len ? RK_STR_NULL : (struct rk_str){ lines + key + 1, len - key - 1 };
		lines += len + (lines[len] == '\n');
	}
	return t_alter((struct kp_alter_mirror_req){ rk_str_of(mirror), action, .configs = { configs, count } });
}

enum rk_err
t_act(int8_t action, const char *pattern)
{
	struct rk_str one = rk_str_of(pattern);

	return t_alter((struct kp_alter_mirror_req){ rk_lit("dr"), action, .patterns = { &one, pattern != NULL } });
}

enum rk_err
t_update_all(mirror_item *items, int32_t count)
{
	struct kp_update_mirror_topics_req q = { .broker_id = 1, .mirror = rk_lit("dr"), .topics = { items, count },
		.source_cluster_id = rk_str_of(t_mirror.source_id) };
	struct kp_update_mirror_topics_res r = { 0 };
	struct kp_register_broker_record b;

	t_mirror_begin();
	ck_assert(meta_broker(&t_plan.view, 1, &t_arena, &b));
	q.broker_epoch = b.broker_epoch;
	meta_update_mirror_topics(&t_plan, &q, &r);
	ck_assert_int_eq(r.topics.len, r.error_code == 0 ? count : 0);
	for (int32_t i = r.topics.len; i-- > 0;)
		if (r.topics.at[i].error_code != 0)
			return t_mirror_commit(r.topics.at[i].error_code, r.topics.at[i].error_message);
	return t_mirror_commit(r.error_code, r.error_message);
}

enum rk_err
t_update_one(const char *topic, mirror_item item)
{
	item.name = rk_str_of(topic);
	item.topic_id = t_topic(topic).id;
	return t_update_all(&item, 1);
}

void
t_ordinary(const char *topic, int32_t broker)
{
	struct kp_create_topics_req_topics_assignments where = { 0, { &broker, 1 } };
	struct kp_create_topics_req_topics t = { rk_str_of(topic), -1, -1, .assignments = { &where, 1 } };
	struct kp_create_topics_res r = { 0 };

	t_mirror_begin();
	meta_create_topics(&t_plan, 4, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 1000 }, &r);
	expect(OK, t_mirror_commit(r.topics.at[0].error_code, r.topics.at[0].error_message));
}

/* With its earlier incarnation ID, so that it stays unfenced. */
enum rk_err
t_register_broker(int32_t id, bool capable)
{
	struct kp_broker_registration_req_features features[16];
	struct kp_broker_registration_res r = { 0 };
	struct kp_register_broker_record old;

	for (uint32_t i = 0; i < meta_supported_count; i++)
		features[i] = (struct kp_broker_registration_req_features){ rk_str_of(meta_supported[i].name),
			meta_supported[i].min, meta_supported[i].max };
	features[meta_supported_count] = (struct kp_broker_registration_req_features){ rk_lit(META_MIRROR_FEATURE), 0, 1 };
	t_mirror_begin();
	ck_assert(meta_broker(&t_plan.view, id, &t_arena, &old));
	struct kp_broker_registration_req q = { .broker_id = id, .cluster_id = rk_lit("here"), .rack = RK_STR_NULL,
		.incarnation_id = old.incarnation_id, .features = { features, (int32_t)meta_supported_count + capable },
		.log_dirs = { old.log_dirs.at, old.log_dirs.len } };
	meta_register_broker(&t_plan, 4, &q, &r);
	return t_mirror_commit(r.error_code, RK_STR_NULL);
}

enum rk_err
t_register_controller(int32_t id, bool capable)
{
	struct kp_controller_registration_req_features feature = { rk_lit(META_MIRROR_FEATURE), 0, 1 };
	struct kp_controller_registration_req q = { .controller_id = id, .features = { &feature, capable } };
	struct kp_controller_registration_res r = { 0 };

	t_mirror_begin();
	meta_register_controller(&t_plan, &q, &r);
	return t_mirror_commit(r.error_code, r.error_message);
}

struct meta_topic
t_topic(const char *name)
{
	struct meta_topic t;

	return meta_topic_named(t_view(), rk_str_of(name), &t) ? t : (struct meta_topic){ .partitions = 0 };
}

struct meta_mirror_topic
t_state(const char *topic)
{
	struct rk_uuid id = t_topic(topic).id;
	struct meta_mirror_topic t;

	meta_mirror_topic(t_view(), id, &t);
	return t;
}

struct kp_partition_record
t_partition(const char *topic, int32_t index)
{
	struct rk_uuid id = t_topic(topic).id;
	struct kp_partition_record r;

	ck_assert(meta_partition(t_view(), id, index, &t_arena, &r));
	return r;
}

const char *
t_setting(const char *key)
{
	return rk_arena_str(&t_arena, meta_mirror_setting(t_view(), rk_lit("dr"), key)).at;
}

void
t_mirror_start(void)
{
	static const char *const node[] = { "process.roles=broker,controller", "node.id=1",
		"controller.quorum.voters=1@localhost:9093", "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093" };

	t_mirror = (struct mirror_test){ .source_id = NULL };
	t_start();
	conf_free(t_conf);
	t_conf = conf_make(node, rk_countof(node), &(struct conf_notes){ .arena = &t_arena });
	t_bootstrap();
	for (int32_t id = 1; id <= 3; id++) {
		t_broker(id, NULL);
		expect(OK, t_register_broker(id, id < 3));
	}
	expect(OK, t_configure(KP_MIRROR_CREATE, "dr", "bootstrap.servers=source:9092"));
}

void
t_mirror_stop(void)
{
	end_view();
	t_stop();
}
