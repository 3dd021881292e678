/* mirror_help.h - for the tests of mirror plans. Each request is committed before its function returns. */
#ifndef T_MIRROR_HELP_H
#define T_MIRROR_HELP_H
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/meta/mirror/store.h"
#include "tests/claim.h"
#include "tests/meta/meta_help.h"

typedef struct kp_update_mirror_topics_req_topics mirror_item;

extern struct mirror_test {
	bool unprivileged;           /* the principal is not a super user */
	int32_t other_voter;         /* 0: there is none */
	const char *source_id;       /* for UpdateMirrorTopics */
	/* The results of the last request. */
	struct kp_alter_mirror_res res;
	char message[512];
	uint32_t records;
} t_mirror;

/* Cluster "here" has the capable brokers 1 and 2, the incapable broker 3, and the mirror "dr". */
void t_mirror_start(void);
void t_mirror_stop(void);
const struct meta_view *t_view(void); /* valid until the next call or request */
void t_mirror_begin(void);
enum rk_err t_mirror_commit(int16_t code, struct rk_str message);

enum rk_err t_alter(struct kp_alter_mirror_req);
enum rk_err t_configure(int8_t action, const char *mirror, const char *lines); /* "key=value\nremoved.key" */
enum rk_err t_act(int8_t action, const char *pattern);                         /* on "dr" */
enum rk_err t_update_all(mirror_item *, int32_t count); /* from broker 1 for "dr"; returns the last error */
enum rk_err t_update_one(const char *topic, mirror_item);
#define t_update(op, topic, ...) t_update_one(topic, (mirror_item){ .operation = KP_UPDATE_##op, __VA_ARGS__ })
#define t_mirrored(topic, count) t_update(CREATE, topic, .partition_count = count, .replication_factor = 2)
void t_ordinary(const char *topic, int32_t broker); /* with one partition */
enum rk_err t_register_broker(int32_t id, bool capable);
enum rk_err t_register_controller(int32_t id, bool capable);

struct meta_topic t_topic(const char *name); /* zeroed if it does not exist */
struct meta_mirror_topic t_state(const char *topic);
struct kp_partition_record t_partition(const char *topic, int32_t index);
const char *t_setting(const char *key); /* of "dr" */

#define expect(err, call) \
	do { \
		enum rk_err got_ = (call); \
		ck_assert_msg(got_ == RK_##err, "%s: %s", rk_err_name(got_), t_mirror.message); \
	} while (0)
/* The request has this result, and writes nothing. */
#define unchanged(err, call) \
	do { \
		expect(err, call); \
		ck_assert_uint_eq(t_mirror.records, 0); \
	} while (0)
#define mentions(text) ck_assert_msg(strstr(t_mirror.message, text) != NULL, "%s", t_mirror.message)
#endif
