/* survey.h - a whole cluster at one moment, by Kafka's own requests: what doctor, balance, drain and top work from.
 *
 * A survey has a client of its own, and everything in it lives until cmd_survey_free. What is not known is -1. A broker
 * that does not answer fails nothing: why says so beside it, and it is not asked again. */
#ifndef CMD_SURVEY_H
#define CMD_SURVEY_H
#include "src/cmd/client/admin.h"
#include "src/cmd/client/group.h"
#include "src/cmd/client/mirrors.h"
#include "src/cmd/client/tiering.h"
#include "src/cmd/ops/triage.h"

/* A config's value, and where it is set. */
enum cmd_origin { CMD_OF_TOPIC = 1, CMD_OF_BROKER = 2, CMD_OF_CLUSTER = 3, CMD_OF_FILE = 4, CMD_OF_DEFAULT = 5 };
struct cmd_setting {
	struct rk_str value; /* null: not told */
	int8_t origin;
	bool read_only;
};
struct kp_describe_configs_res_results;

/* A broker that is registered. */
struct cmd_site {
	int32_t id, port;
	struct rk_str host, rack;
	bool fenced, cordoned;
	bool unregistered;     /* only partitions name it; it counts as fenced */
	bool unreachable;      /* with why: no connection could be made to its advertised address */
	const char *why;       /* it is not fenced, and did not answer; else NULL */
	const char *cause;     /* with why: the same without advice, such as "connection refused" */
	const struct cmd_cause *diagnosis; /* its fault, while the triage that found it is not freed; or NULL */
	struct cmd_disk *disk; /* among the survey's places */
	uint32_t disks;
	const struct kp_describe_configs_res_results *configs; /* NULL: not told */
	/* After cmd_survey_metrics: its /metrics, or why not; when they were asked for and had come, by our wall clock. */
	struct rk_str metrics;
	const char *no_metrics;
	int64_t asked_ms, answered_ms;
	int64_t sampled_ms; /* asked_ms on the monotonic clock, for rates */
};

/* A partition, with its weight. */
struct cmd_log {
	struct cmd_topic *topic;
	struct cmd_part *part;
	int64_t bytes;      /* of the leader's replica, else of the largest */
	int64_t start, end; /* offsets */
	double rate, records; /* written in a second, after cmd_survey_rates; 0 before */
};

/* A group, with what it has committed. */
struct cmd_reader {
	struct cmd_listed is;
	struct cmd_spots committed;
	bool told;
};

struct cmd_survey {
	const struct cmd_args *a;
	struct cmd_client c;
	const char *addresses; /* the bootstrap addresses of the client */
	int64_t at_ms;         /* when the sizes were taken */
	struct cmd_site *site; /* by id */
	struct cmd_view view;  /* marked with the moves */
	struct cmd_log *log;   /* by topic and partition */
	struct cmd_move *move; /* under way */
	struct cmd_reader *reader; /* by id; cmd_survey_groups */
	uint32_t sites, logs, moves, readers;
	uint32_t idle; /* readers without members, apart from share groups */
	struct cmd_places places;
	const struct kp_describe_configs_res_results **configs; /* of each topic of the view; cmd_survey_configs */
	/* Why the moves, the sizes, some offsets, some configs or some groups are not known; NULL: they are. */
	const char *no_moves, *no_sizes, *no_offsets, *no_configs, *no_groups;
	struct cmd_mirrors mirrors; /* cmd_doctor_sample_mirrors */
	const char *no_mirrors;     /* why they are not known, or NULL */
	struct cmd_tiering tiering; /* cmd_doctor_sample_tiering */
	const char *no_tiering;
	bool impatient;          /* see cmd_survey_take_after */
	int64_t controller_wait_ms; /* impatient only: a controller request timed out after this long; 0: none did */
};

/* Brokers, topics, moves, sizes and offsets. False: nobody answered, or not that; the client's why tells. Freeing is
 * needed either way. */
rk_must_use bool cmd_survey_take(struct cmd_survey *, const struct cmd_args *);
rk_must_use bool cmd_survey_take_without_offsets(struct cmd_survey *, const struct cmd_args *);
/* The same after a successful triage, with its properties. The survey skips the brokers that the triage found unusable,
 * and it is impatient: a controller request waits 10 s unless request.timeout.ms is set, and a slow one is announced on
 * standard error. None is sent without a quorum leader, or after one has timed out. After a triage of controllers, the
 * survey is empty apart from its client. */
rk_must_use bool cmd_survey_take_after(struct cmd_survey *, const struct cmd_args *, const struct cmd_triage *);
/* Two of them, --sample seconds apart (else so many), and the rates; more, unless NULL, is called for each. With 0
 * seconds the first one stays empty. False: said. */
rk_must_use bool cmd_survey_twice(struct cmd_survey two[2], const struct cmd_args *, int64_t seconds,
    void (*more)(struct cmd_survey *, void *), void *arg);
void cmd_survey_pause(int64_t seconds); /* between two samples; a terminal shows a countdown */
void cmd_survey_free(struct cmd_survey *); /* one that is all zeros, too */
/* All configs of the brokers, and of topics those on replicas, retention and throttles. */
void cmd_survey_configs(struct cmd_survey *);
/* These configs (keys -1: all) of each topic of the view; NULL for a topic that could not be described. */
const struct kp_describe_configs_res_results **cmd_survey_topic_configs(struct cmd_survey *, struct rk_str *key,
    int32_t keys);
void cmd_survey_metrics(struct cmd_survey *);
/* DescribeQuorum, under the rules of an impatient survey. False: the client tells. */
struct kp_describe_quorum_res;
rk_must_use bool cmd_survey_quorum(struct cmd_survey *, struct kp_describe_quorum_res *);
/* After a request that had no answer: connects anew, for a late answer would be taken for the next one's. */
void cmd_survey_recover(struct cmd_survey *);
/* All groups, and what those of consumers and streams have committed; of those without members, the first idle_max. */
void cmd_survey_groups(struct cmd_survey *, uint32_t idle_max);
/* Sets the rates from what has changed since the one before. */
void cmd_survey_rates(struct cmd_survey *, const struct cmd_survey *before);
/* Bytes that were written between two looks at a partition, whatever retention and compaction took away meanwhile. */
int64_t cmd_log_written(const struct cmd_log *now, const struct cmd_log *before);

/* NULL: not there. */
struct cmd_site *cmd_survey_site(const struct cmd_survey *, int32_t id);
struct cmd_log *cmd_survey_log(const struct cmd_survey *, struct rk_str topic, int32_t partition);
struct cmd_reader *cmd_survey_reader(const struct cmd_survey *, struct rk_str id);
struct cmd_setting cmd_site_config(const struct cmd_site *, const char *key);
struct cmd_setting cmd_topic_config(const struct cmd_survey *, const struct cmd_topic *, const char *key);
int64_t cmd_setting_number(struct cmd_setting, int64_t otherwise);
/* Records of the partition behind a committed offset; -1: not known. */
int64_t cmd_survey_lag(const struct cmd_survey *, const struct cmd_spot *);

/* --- throttles; after cmd_survey_configs */

enum cmd_throttled { CMD_FREE, CMD_SOME_REPLICAS, CMD_ALL_REPLICAS };
enum cmd_throttled cmd_topic_throttled(const struct cmd_survey *, const struct cmd_topic *);
/* Takes away these topics' lists of throttled replicas. False, here and below: the client tells. */
rk_must_use bool cmd_throttle_unlist(struct cmd_client *, const struct rk_str *topic, uint32_t topics);
/* Those of the caller's own topics and all that moves have left, and the brokers' rates with them. Another list that
 * says "*" was meant to stay, and keeps the rates where there is nothing else to take, unless all is true. *any: there
 * was something to take. */
rk_must_use bool cmd_survey_unthrottle(
    struct cmd_survey *, const struct rk_str *own, uint32_t owns, bool all, bool *any);
#endif
