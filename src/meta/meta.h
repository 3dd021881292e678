/* meta.h - the cluster's metadata: records make the image (apply), wishes make records (plan).
 *
 * The image is ordered tables on LMDB (storage/metadata/table.h). Its values are Kafka's own metadata records in
 * their highest version: a partition's row is its PartitionRecord with all changes folded in. So the image's
 * structs are protocol/'s record structs, read into an arena. One thread: the core's. */
#ifndef META_H
#define META_H
#include "base/env.h"
#include "protocol/codec.h"
#include "protocol/gen/metadata_records.h"
#include "src/access/quota/quota.h"
#include "storage/metadata/table.h"

struct conf;
struct conf_defaults_cache;
struct meta_image;
struct kp_create_topics_req;
struct kp_create_topics_res;
struct kp_delete_topics_req;
struct kp_delete_topics_res;
struct kp_create_partitions_req;
struct kp_create_partitions_res;
struct kp_alter_configs_req;
struct kp_alter_configs_res;
struct kp_incremental_alter_configs_req;
struct kp_incremental_alter_configs_res;
struct kp_allocate_producer_ids_req;
struct kp_allocate_producer_ids_res;
struct kp_broker_registration_req;
struct kp_broker_registration_res;
struct kp_broker_heartbeat_req;
struct kp_broker_heartbeat_res;
struct kp_controller_registration_req;
struct kp_controller_registration_res;
struct kp_alter_partition_req;
struct kp_alter_partition_res;
struct kp_alter_partition_reassignments_req;
struct kp_alter_partition_reassignments_res;
struct kp_list_partition_reassignments_req;
struct kp_list_partition_reassignments_res;
struct kp_elect_leaders_req;
struct kp_elect_leaders_res;
struct kp_assign_replicas_to_dirs_req;
struct kp_assign_replicas_to_dirs_res;
struct kp_unregister_broker_req;
struct kp_unregister_broker_res;
struct kp_unregister_controller_req;
struct kp_unregister_controller_res;
struct kp_describe_user_scram_credentials_req;
struct kp_describe_user_scram_credentials_res;
struct kp_alter_user_scram_credentials_req;
struct kp_alter_user_scram_credentials_res;
struct kp_describe_client_quotas_req;
struct kp_describe_client_quotas_res;
struct kp_alter_client_quotas_req;
struct kp_alter_client_quotas_res;
struct kp_update_features_req;
struct kp_update_features_res;
struct kp_create_acls_req;
struct kp_create_acls_res;
struct kp_delete_acls_req;
struct kp_delete_acls_res;
struct kp_create_delegation_token_req;
struct kp_create_delegation_token_res;
struct kp_renew_delegation_token_req;
struct kp_expire_delegation_token_req;
struct kp_voters_record;

/* --- the image */
/* Opens path (a folder of its own). fresh: it is empty and must be fed from a snapshot and the log. */
rk_must_use enum rk_err meta_open(const char *path, struct meta_image **, bool *fresh);
/* Saves the image, so that the next meta_open keeps it unless it changes again. It stays open. An error is logged. */
enum rk_err meta_mark_clean(struct meta_image *);
void meta_free(struct meta_image *); /* writes nothing */

/* What one looks through: the last commit, or a plan's own unfinished state. */
struct meta_view {
	struct st_txn *txn;
};
void meta_view_begin(struct meta_image *, struct meta_view *); /* the last commit */
void meta_view_end(struct meta_view *);

struct meta_topic {
	struct rk_str name; /* valid as long as the view */
	struct rk_uuid id;
	int32_t partitions;
};
bool meta_topic_named(const struct meta_view *, struct rk_str name, struct meta_topic *);
bool meta_topic_of(const struct meta_view *, struct rk_uuid id, struct meta_topic *);
/* Walks topics by name, from a name on (the empty string: all). */
struct meta_topics {
	struct st_cursor cursor;
	const struct meta_view *view;
	struct meta_topic topic;
};
bool meta_topics_begin(struct meta_topics *, const struct meta_view *, struct rk_str from);
bool meta_topics_next(struct meta_topics *);
void meta_topics_end(struct meta_topics *);
uint64_t meta_topics_count(const struct meta_view *);
uint64_t meta_partitions_count(const struct meta_view *);
uint64_t meta_leaderless_count(const struct meta_view *);  /* walks them */
uint64_t meta_unpreferred_count(const struct meta_view *); /* partitions that their first replica does not lead */

bool meta_partition(const struct meta_view *, struct rk_uuid topic, int32_t partition, struct rk_arena *,
    struct kp_partition_record *);
bool meta_broker(const struct meta_view *, int32_t id, struct rk_arena *,
    struct kp_register_broker_record *);
/* The first broker with an id >= from, ascending; false: none. From 0, and then each time from the last id + 1 (wider
 * than an id, so that the highest ends it), these visit all. */
bool meta_broker_next(const struct meta_view *, int64_t from, struct rk_arena *,
    struct kp_register_broker_record *);
/* Kafka keeps the ids 0..99 for what is no directory: 0 not known to an old version, 1 not assigned yet, 2 lost. */
bool meta_directory_reserved(struct rk_uuid);
/* Is a replica there, as far as its directory is known? dirs: those its broker has online; none: it has not said. */
bool meta_directory_online(const struct rk_uuid *dirs, int32_t count, struct rk_uuid);
/* The offset of the broker's RegisterBroker record, which a broker must have applied to be caught up; -1: none. */
int64_t meta_broker_offset(const struct meta_view *, int32_t id);
bool meta_controller_next(const struct meta_view *, int64_t from, struct rk_arena *,
    struct kp_register_controller_record *);
/* Configs of one resource (type as in ConfigRecord: 2 topic, 4 broker, 16 client-metrics, 32 group). */
bool meta_config(const struct meta_view *, int8_t type, struct rk_str resource,
    struct rk_str name, struct rk_str *value);
struct meta_configs {
	struct st_cursor cursor;
	struct rk_str name, value;
	uint8_t key[300];
};
bool meta_configs_begin(struct meta_configs *, const struct meta_view *, int8_t type,
    struct rk_str resource);
bool meta_configs_next(struct meta_configs *);
void meta_configs_end(struct meta_configs *);
/* Names of the resources of a type that have configs, ascending: after is the one before, or null. */
bool meta_config_resource_next(const struct meta_view *, int8_t type, struct rk_str after,
    struct rk_arena *, struct rk_str *);
int16_t meta_feature(const struct meta_view *, struct rk_str name); /* finalised level; 0: none */
bool meta_feature_next(const struct meta_view *, struct rk_str after, struct rk_arena *,
    struct rk_str *name, int16_t *level);
/* A user's credential for a mechanism (1 SCRAM-SHA-256, 2 SCRAM-SHA-512); its texts are the view's. */
bool meta_scram(const struct meta_view *, int8_t mechanism, struct rk_str user,
    struct kp_user_scram_credential_record *);
void meta_describe_scram(const struct meta_view *, struct rk_arena *,
    const struct kp_describe_user_scram_credentials_req *, struct kp_describe_user_scram_credentials_res *);
/* A quota as rookery reads its record: for whom, what ("producer_byte_rate"), how much (below 0: it was removed). Of a
 * topic they are our own: quotas.c has their form in the log. */
enum { META_WHO_USER, META_WHO_CLIENT, META_WHO_IP, META_WHO_TOPIC, META_WHOS };
struct meta_limit {
	struct quota_part who[META_WHOS];
	struct rk_str key;
	double limit;
};
bool meta_limit_read(const struct kp_client_quota_record *, struct meta_limit *); /* false: for something unknown */
void meta_describe_quotas(const struct meta_view *, struct rk_arena *, const struct kp_describe_client_quotas_req *,
    struct kp_describe_client_quotas_res *);
/* Delegation tokens. Their texts are the arena's, and so is the secret that a client has to know, made with
 * delegation.token.secret.key (meta_tokens_on: it is set). */
enum { META_TOKEN_HMAC = 64 };
bool meta_tokens_on(const struct conf *);
struct rk_str meta_token_hmac(const struct conf *, struct rk_str id, struct rk_arena *);
bool meta_token(const struct meta_view *, struct rk_str id, struct rk_arena *, struct kp_delegation_token_record *);
uint64_t meta_tokens_count(const struct meta_view *);
/* Every token, by id. */
struct meta_tokens {
	struct st_cursor cursor;
	struct rk_arena *arena;
	struct kp_delegation_token_record token;
};
bool meta_tokens_begin(struct meta_tokens *, const struct meta_view *, struct rk_arena *);
bool meta_tokens_next(struct meta_tokens *);
void meta_tokens_end(struct meta_tokens *);
/* Its owner, or one of those who may renew it. */
bool meta_token_renewer(const struct kp_delegation_token_record *, struct rk_str principal);
bool meta_token_ended(const struct kp_delegation_token_record *, int64_t wall_ms);
int64_t meta_next_producer_id(const struct meta_view *);
/* The quota for this entity and key; false: there is none. */
bool meta_quota(const struct meta_view *, const struct kp_client_quota_record *of, struct rk_arena *,
    struct kp_client_quota_record *);
/* Every quota, by entity and key. The arena is reset for each: it is theirs alone. */
struct meta_quotas {
	struct st_cursor cursor;
	struct rk_arena *arena;
	struct kp_client_quota_record quota;
};
bool meta_quotas_begin(struct meta_quotas *, const struct meta_view *, struct rk_arena *);
bool meta_quotas_next(struct meta_quotas *);
void meta_quotas_end(struct meta_quotas *);
/* Every ACL, by id; its texts are valid as long as the view, and until the next write of a plan. */
struct meta_acls {
	struct st_cursor cursor;
	struct kp_access_control_entry_record acl;
};
bool meta_acls_begin(struct meta_acls *, const struct meta_view *);
bool meta_acls_next(struct meta_acls *);
void meta_acls_end(struct meta_acls *);
bool meta_acl(const struct meta_view *, struct rk_uuid id, struct kp_access_control_entry_record *);
/* What DescribeAcls and DeleteAcls look for. Null texts, and 1: any; the pattern 2: all that concern a resource of
 * that name. */
struct meta_acl_filter {
	int8_t kind, pattern, op, permission;
	struct rk_str name, principal, host;
};
#define META_ACL_FILTER(f)                                                                               \
	{ .kind = (f)->resource_type_filter, .pattern = (f)->pattern_type_filter, .op = (f)->operation,   \
		.permission = (f)->permission_type, .name = (f)->resource_name_filter,                    \
		.principal = (f)->principal_filter, .host = (f)->host_filter }
bool meta_acl_found(const struct meta_acl_filter *, const struct kp_access_control_entry_record *);
/* Up to where the log is applied (end-exclusive), and the epoch of the last record. */
int64_t meta_applied(const struct meta_view *, int32_t *epoch);

/* --- what this release knows */
struct meta_supported {
	const char *name;
	int16_t min, max;
};
extern const struct meta_supported meta_supported[]; /* features, as brokers and controllers register them */
extern const uint32_t meta_supported_count;
/* The metadata.versions that brought what is asked for by number: SCRAM users, ISRs that shrink in the same leader
 * epoch, delegation tokens, registrations of controllers, directories of replicas, the ELR, cordoned directories,
 * ranges of addresses in ACLs, and controllers that can be forgotten. */
enum {
	META_MV_SCRAM = 11,
	META_MV_QUIET_SHRINK = 12,
	META_MV_TOKENS = 14,
	META_MV_CONTROLLERS = 15,
	META_MV_DIRECTORIES = 17,
	META_MV_ELR = 23,
	META_MV_CORDONED = 30,
	META_MV_ACL_RANGES = 32,
	META_MV_FORGETS_CONTROLLERS = 33
};
/* A metadata.version's name ("4.4-IV2"); NULL: none of ours. */
const char *meta_version_name(int16_t level);
/* The level of a name; a bare release ("3.9") means its last; 0: unknown. */
int16_t meta_version_level(struct rk_str name);
/* The level of a feature that a cluster of this metadata.version begins with. */
int16_t meta_default_level(const char *feature, int16_t metadata_version);
/* May a topic be called so? false: *why is Kafka's message, in the arena. */
bool meta_topic_name_check(struct rk_str name, struct rk_arena *, struct rk_str *why);
/* A topic of the brokers' own: a coordinator's. */
bool meta_topic_internal(struct rk_str name);
/* Kafka iterates some answers over a HashSet of names: puts ascending numbers of places into order. */
void meta_java_order(const struct rk_str *names, uint32_t count, uint32_t *order, struct rk_arena *);

/* --- from the log */
/* One metadata record out of a batch: its type id, version, and struct. */
typedef void meta_heard(void *arg, int16_t type, int16_t version, const void *record,
    int64_t offset);
/* Applies every record of the record batches (control batches too: they only move the offset) in one
 * transaction and commits it. heard, when not NULL, is called for each after the commit. Records inside a
 * metadata transaction (Begin..End) wait in the image until their end. RK_CORRUPT_MESSAGE: bytes that are not
 * metadata; nothing is applied. An unknown record type is an error that names it. */
rk_must_use enum rk_err meta_apply(struct meta_image *, const uint8_t *batches, uint32_t len,
    meta_heard *, void *arg);
/* The same, but stops after the batch with which *cost reaches max_cost, and sets *len to the bytes applied. The cost
 * is the bytes, plus an amount for each partition: one small record can remove thousands. */
rk_must_use enum rk_err meta_apply_some(struct meta_image *, const uint8_t *batches, uint32_t *len, int64_t *cost,
    int64_t max_cost, meta_heard *, void *arg);
/* Decodes without applying. */
rk_must_use enum rk_err meta_each(const uint8_t *batches, uint32_t len, struct rk_arena *,
    meta_heard *, void *arg);

/* What the active controller knows of brokers beyond the log: src/node/controller/sessions.c. */
struct meta_sessions {
	/* It was heard of within its session, and nothing says that it has died since. same_address: somebody with its
	 * number listens where it did. */
	bool (*alive)(struct meta_sessions *, int32_t broker, bool same_address);
	/* Every active broker but this one has reported that it has applied the record at the offset. */
	bool (*reached)(struct meta_sessions *, int64_t offset, int32_t but);
	/* The last record by which leaderships of a broker that wants to leave went to others; -1: none yet. */
	int64_t *(*leaving)(struct meta_sessions *, int32_t broker);
	/* It was heard of a moment ago, by this controller, and is still connected. A new controller is sure of nobody. NULL:
	 * of everybody. */
	bool (*sure)(struct meta_sessions *, int32_t broker);
};

/* --- planning: the active controller. A batch of requests shares one top transaction; each request is
 * planned in a child and kept or dropped as a whole (a request that reports errors topic by topic keeps
 * what it planned for the others). */
/* kraft.version is the quorum's, not the image's: what UpdateFeatures must know of it and do to it. */
struct meta_quorum {
	int16_t kraft_version; /* as it is */
	/* Begins to change it (validate_only: could it?). RK_INVALID_UPDATE_VERSION with *why when it cannot. */
	enum rk_err (*upgrade)(struct meta_quorum *, int16_t to, bool validate_only, struct rk_str *why);
	int32_t (*voter)(struct meta_quorum *, uint32_t index); /* the node ID of a voter; -1: past the last */
};
struct meta_plan {
	struct rk_env *env;
	const struct conf *conf;
	struct meta_image *image;
	struct meta_view view;   /* reads see what was planned so far */
	struct rk_arena *arena;  /* the whole batch's */
	struct rk_str *value;    /* record values, encoded, in order */
	bool *joined;            /* for each value: it should be in the same record batch as the one before */
	uint32_t count, cap;
	uint32_t group;          /* 1 + the index of the open group's first record; 0: no group is open */
	int64_t base_offset;     /* where the batch will stand in the log: RegisterBroker's epoch */
	uint32_t mark;           /* count at the child's beginning */
	uint64_t bytes;          /* of values: a batch must stay below 8 MiB, so begin no request past 4 */
	struct meta_sessions *sessions; /* NULL: nobody is alive but whom the log says is */
	const char *cluster_id;  /* what a registering broker must name; NULL: not looked at */
	struct meta_quorum *quorum; /* NULL: its kraft.version is 0 and stays it */
	bool others;             /* configs of other brokers than this one, too: the request came through that broker,
	                          * which has looked at the number, or to a controller, which takes any */
	bool direct;             /* the controller itself was asked, and no broker that has its own way to say no */
	/* Who asks may do that to the thing of that kind (numbers of the protocol)? only_asked: a denial is no offence.
	 * NULL: everything. */
	bool (*may)(void *asker, uint8_t op, uint8_t kind, struct rk_str name, bool only_asked);
	/* Who asks is about to make or remove so many partitions: false: a quota says not now. NULL: any number. */
	bool (*changes)(void *asker, int32_t partitions);
	void *asker;
	bool super_user;         /* the asker is one; set by the handlers that need it, and read only if may is set */
	uint32_t examined;       /* partitions considered for a change in this batch */
	uint32_t divisible_from, divisible_end; /* these records may be committed in part, so they get small batches */
	bool resumable;          /* the node can plan the rest of this request after the commit */
	uint32_t piece_changes;  /* see meta_plan_admit; 0: the request is planned as a whole */
	uint32_t admitted;       /* changes of this request so far */
	struct conf_defaults_cache *defaults;
	struct rk_arena *scratch;
	struct rk_arena *work;   /* of the partition that is changed at the moment */
	int16_t version;         /* the finalised metadata.version */
	struct st_txn *top;
};
static inline bool
meta_may(const struct meta_plan *p, uint8_t op, uint8_t kind, struct rk_str name)
{
	return p->may == NULL || p->may(p->asker, op, kind, name, false);
}
static inline bool
meta_sees(const struct meta_plan *p, uint8_t op, uint8_t kind, struct rk_str name)
{
	return p->may == NULL || p->may(p->asker, op, kind, name, true);
}
static inline bool
meta_changes(const struct meta_plan *p, int32_t partitions)
{
	return p->changes == NULL || p->changes(p->asker, partitions);
}
/* Every node applies a batch in one turn of its loop. So a request in pieces makes at most piece_changes changes
 * at a time, or else one topic's. A config is one change, and a topic or partition three. False: this topic and all
 * later ones get RK_OPERATION_NOT_ATTEMPTED and *why, and the node plans them again after the commit. */
enum { META_PIECE_CHANGES = 3000 };
rk_must_use bool meta_plan_admit(struct meta_plan *, uint32_t changes, struct rk_str *why);
void meta_plan_in_pieces(struct meta_plan *, uint32_t topics); /* if it is resumable; a tenant's request always is */
/* Begins the batch's top transaction; there can be only one. */
void meta_plan_begin(struct meta_plan *, struct meta_image *, struct rk_env *, const struct conf *, struct rk_arena *,
    int64_t base_offset);
void meta_plan_enter(struct meta_plan *);             /* one request begins */
void meta_plan_leave(struct meta_plan *, bool keep);  /* keep it, or forget its records */
/* Adds a record and applies it to the plan's view at once. type is the metadata record's id. */
void meta_plan_add(struct meta_plan *, int16_t type, const void *record);
/* The records added between these calls are in one record batch, and so are committed together, unless they exceed
 * 3 MiB. Groups do not nest. */
void meta_plan_group_begin(struct meta_plan *);
void meta_plan_group_end(struct meta_plan *);
/* The bytes for the log (record versions those of the finalised metadata.version); null when there is no
 * record, or the arena is over. One record batch, or several end to end when they would pass what Raft takes
 * (a broker that comes back with hundreds of thousands of partitions). After it only commit or abort may follow. */
struct rk_str meta_plan_batch(struct meta_plan *, int32_t leader_epoch, int64_t now_ms);
int64_t meta_plan_end(const struct meta_plan *); /* behind its last record */
/* The log has committed the batch up to applied (end-exclusive): the image is now what was planned. */
rk_must_use enum rk_err meta_plan_commit(struct meta_plan *, int64_t applied, int32_t epoch);
void meta_plan_abort(struct meta_plan *);

/* What the controller does for each request: fills in the answer, adds records. Kafka's checks, in
 * Kafka's order, with Kafka's messages. Strings of the answer live in the arena or the request. */
void meta_create_topics(struct meta_plan *, int16_t version,
    const struct kp_create_topics_req *, struct kp_create_topics_res *);
void meta_delete_topics(struct meta_plan *, int16_t version,
    const struct kp_delete_topics_req *, struct kp_delete_topics_res *);
void meta_create_partitions(struct meta_plan *, int16_t version, const struct kp_create_partitions_req *,
    struct kp_create_partitions_res *);
void meta_alter_configs(struct meta_plan *, int16_t version,
    const struct kp_alter_configs_req *, struct kp_alter_configs_res *);
void meta_incremental_alter_configs(struct meta_plan *, int16_t version,
    const struct kp_incremental_alter_configs_req *, struct kp_incremental_alter_configs_res *);
void meta_allocate_producer_ids(struct meta_plan *, const struct kp_allocate_producer_ids_req *,
    struct kp_allocate_producer_ids_res *);
void meta_register_broker(struct meta_plan *, int16_t version, const struct kp_broker_registration_req *,
    struct kp_broker_registration_res *);
void meta_broker_heartbeat(struct meta_plan *, int16_t version, const struct kp_broker_heartbeat_req *,
    struct kp_broker_heartbeat_res *);
/* Its partitions without a leader get one, if there is anybody: called when an unfenced broker is heard of that a new
 * controller was not sure of. */
void meta_elect_waiting(struct meta_plan *, int32_t broker);
/* The broker's session has run out: leaderships move, it is fenced. Nothing when it is fenced already. */
void meta_fence_broker(struct meta_plan *, int32_t id);
struct meta_place_of {
	struct rk_uuid topic;
	int32_t partition;
};
/* Prepares the fencing of a broker with many partitions: takes it out of the next few thousand ISRs, and advances
 * *next, which is zero at first. False: few are left and nothing was planned; meta_fence_broker does the rest. */
bool meta_shed_partitions(struct meta_plan *, int32_t id, struct meta_place_of *next);
/* True if each partition that has the broker in its ISR has another member there that runs. */
typedef bool meta_broker_runs(struct meta_sessions *, int32_t broker);
bool meta_broker_replaceable(struct meta_plan *, int32_t id, meta_broker_runs *runs);
void meta_register_controller(struct meta_plan *, const struct kp_controller_registration_req *,
    struct kp_controller_registration_res *);
void meta_alter_partition(struct meta_plan *, int16_t version, const struct kp_alter_partition_req *,
    struct kp_alter_partition_res *);
void meta_elect_leaders(struct meta_plan *, int16_t version, const struct kp_elect_leaders_req *,
    struct kp_elect_leaders_res *);
struct meta_impairments; /* election/impaired.h; NULL: none */
/* Gives at most limit partitions back to their preferred leaders, where those are in the ISR and not impaired:
 * called every leader.imbalance.check.interval.seconds when auto.leader.rebalance.enable. true: there may be more. */
bool meta_balance(struct meta_plan *, const struct meta_impairments *, uint32_t limit);
/* Elects uncleanly for at most limit leaderless partitions whose configs allow it: called every
 * unclean.leader.election.interval.ms. true: there may be more. */
bool meta_elect_unclean(struct meta_plan *, uint32_t limit);
enum { META_ELECT_MAX = 1000 }; /* Kafka's limit for both */
/* A new active controller's first records: a metadata transaction that its predecessor left open is aborted. */
void meta_activate(struct meta_plan *);
/* A record that says nothing and moves the log's end: whoever follows the log sees that it lives. */
void meta_no_op(struct meta_plan *);
void meta_alter_partition_reassignments(struct meta_plan *, int16_t version,
    const struct kp_alter_partition_reassignments_req *, struct kp_alter_partition_reassignments_res *);
void meta_list_partition_reassignments(struct meta_plan *, const struct kp_list_partition_reassignments_req *,
    struct kp_list_partition_reassignments_res *);
void meta_assign_replicas_to_dirs(struct meta_plan *, const struct kp_assign_replicas_to_dirs_req *,
    struct kp_assign_replicas_to_dirs_res *);
/* A heartbeat says which directories are offline, and which are cordoned (count -1: it says nothing): those of them
 * that were not yet take their replicas out of the ISRs, and the registration says so. */
void meta_directories_offline(struct meta_plan *, const struct kp_register_broker_record *,
    const struct rk_uuid *offline, int32_t count);
void meta_directories_cordoned(struct meta_plan *, const struct kp_register_broker_record *,
    const struct rk_uuid *cordoned, int32_t count);
void meta_unregister_broker(struct meta_plan *, const struct kp_unregister_broker_req *,
    struct kp_unregister_broker_res *);
void meta_unregister_controller(struct meta_plan *, const struct kp_unregister_controller_req *,
    struct kp_unregister_controller_res *);
void meta_alter_scram(struct meta_plan *, const struct kp_alter_user_scram_credentials_req *,
    struct kp_alter_user_scram_credentials_res *);
/* Hosts that a request names, and that can be found. */
enum { META_HOSTS_MAX = 64 };
struct meta_hosts {
	const struct rk_str *at; /* NULL: nobody has looked for any */
	uint32_t count;
	bool more;               /* there were more names than are looked up for one request */
};
void meta_alter_quotas(struct meta_plan *, const struct kp_alter_client_quotas_req *, struct meta_hosts,
    struct kp_alter_client_quotas_res *);
void meta_update_features(struct meta_plan *, int16_t version, const struct kp_update_features_req *,
    struct kp_update_features_res *);
void meta_create_acls(struct meta_plan *, const struct kp_create_acls_req *, struct kp_create_acls_res *);
void meta_delete_acls(struct meta_plan *, const struct kp_delete_acls_req *, struct kp_delete_acls_res *);
/* Of delegation tokens: principals are as in records, "User:alice"; who asks for one may do so. The answer has its
 * defaults, but for what says who. */
void meta_create_token(struct meta_plan *, struct rk_str owner, struct rk_str requester,
    const struct kp_create_delegation_token_req *, struct kp_create_delegation_token_res *);
/* *end_ms: when it ends now; untouched by an error. */
enum rk_err meta_renew_token(struct meta_plan *, struct rk_str who, const struct kp_renew_delegation_token_req *,
    int64_t *end_ms);
enum rk_err meta_expire_token(struct meta_plan *, struct rk_str who, const struct kp_expire_delegation_token_req *,
    int64_t *end_ms);
/* Removes at most limit tokens that have ended: called every delegation.token.expiry.check.interval.ms. true: there may
 * be more. */
bool meta_forget_tokens(struct meta_plan *, uint32_t limit);
/* The first records of an empty log: from the batches of the checkpoint that a formatter wrote, in a metadata
 * transaction. RK_NOT_FOUND: it names no metadata.version. */
rk_must_use enum rk_err meta_bootstrap(struct meta_plan *, const uint8_t *checkpoint, uint32_t len);
/* The same where nothing was written: the newest metadata.version, and no other feature. */
void meta_bootstrap_bare(struct meta_plan *);

/* --- snapshots and formatting */
/* Kafka's checkpoint file of the view, to path, durably (path.part, sync, rename). voters: the encoded
 * VotersRecord and kraft.version, or null. Waits: it is called rarely. */
rk_must_use enum rk_err meta_snapshot_write(struct rk_env *, const struct meta_view *, const char *path,
    int64_t last_ms, int16_t kraft_version, struct rk_str voters);
/* What a formatter writes, the metadata log's 0-0 checkpoint: kraft.version and the first voters of a dynamic quorum
 * (voters NULL: a static one), then the records that a new cluster begins with; the list ends with a NULL record.
 * Durable, as above. */
struct meta_seed {
	int16_t type;
	const void *record;
};
rk_must_use enum rk_err meta_write_first(struct rk_env *, const char *path, const struct kp_voters_record *voters,
    const struct meta_seed *, int64_t now_ms);
/* Empties the image and fills it from a checkpoint's bytes. */
rk_must_use enum rk_err meta_snapshot_load(struct meta_image *, const uint8_t *, uint32_t len,
    int64_t end_offset, int32_t epoch);
#endif
