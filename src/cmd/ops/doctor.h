/* doctor.h - rookery cluster doctor: what its checks are given, and how they speak.
 *
 * A check is a row in doctor.tbl and a function. It looks at two surveys that are --sample seconds apart, may ask more
 * through the client of the second one, and changes nothing. What passes by itself is a finding only when both show
 * it. Before each survey, a triage (triage.h) reports the root cause of an outage and finds the nodes to avoid. */
#ifndef CMD_DOCTOR_H
#define CMD_DOCTOR_H
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "src/cmd/ops/survey.h"

enum {
#define CHECK(name, text) CMD_CHECK_##name,
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
	CMD_CHECKS
};
enum { CMD_DOCTOR_IDLE_MAX = 1000 }; /* groups without members whose offsets are fetched, with one request each */

struct cmd_doctor {
	const struct cmd_args *a;
	struct cmd_survey *now, *before; /* the same one when there is no time between them */
	const struct cmd_triage *triage; /* the one before now */
	struct rk_arena *arena;
	const char *connect; /* the options that lead a mend to this cluster */
	const char *check;   /* the one that runs */
	uint32_t found, of_check;
	bool hushed;         /* this finding is one too many for a terminal */
	uint32_t wanted;     /* the checks to run, a bit each */
	bool critical;       /* the running check looks for an outage, not for a risk */
	struct cmd_props reported; /* the keys of cmd_doctor_once */
	FILE *out, *notes;   /* findings; notes and skipped checks. With json, everything goes to out */
	bool json;
	bool in_note;        /* the steps that follow belong to a note */
	struct rk_json_writer line; /* with json: the last object stays open for its steps until cmd_doctor_flush */
};

/* Runs the doctor with the arguments of rookery cluster, and returns its exit status. */
int cmd_doctor_run(const struct cmd_args *, FILE *out, FILE *notes, bool json);
#define CHECK(name, text) void cmd_doctor_##name(struct cmd_doctor *);
#include "src/cmd/ops/doctor.tbl"
#undef CHECK
/* Parts of the check "brokers". The first needs only one survey. */
void cmd_doctor_fenced(struct cmd_doctor *);
void cmd_doctor_cordoned(struct cmd_doctor *);
/* True if the check "problems" reports one whose kind has this prefix, so that other checks need not guess at the
 * cause. node -1: any node. */
bool cmd_doctor_has_problem(const struct cmd_doctor *, const char *kind, int32_t node, struct rk_str name,
    int32_t partition);
/* Adds the mirrors to a survey. A cluster that does not support mirroring has none. */
void cmd_doctor_sample_mirrors(struct cmd_survey *, bool partitions);
bool cmd_doctor_is_mirrored(const struct cmd_survey *, struct rk_str topic); /* and not stopped */
bool cmd_doctor_mirror_stalls(const struct cmd_survey *, struct rk_str topic, int32_t partition); /* paused or broken */
/* After cmd_survey_configs. A cluster without tiered storage gets no request. */
void cmd_doctor_sample_tiering(struct cmd_survey *);
bool cmd_doctor_is_tiered(const struct cmd_survey *, const struct cmd_topic *);
/* Independent of the order of the keys; 0 if the broker has no wanted key of that origin. */
uint64_t cmd_doctor_hash_configs(const struct cmd_site *, bool (*wanted)(struct rk_str key), enum cmd_origin);

/* A finding; what follows belongs to it. */
void cmd_doctor_found(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
/* "fix: rookery ...": a command that can be run here and loses no record. */
void cmd_doctor_mend(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
/* "on HOST: ...": what is to be done on another machine. */
void cmd_doctor_on(struct cmd_doctor *, struct rk_str host, const char *fmt, ...) rk_format(3, 4);
/* "or: rookery ...  # price": a command that gives something up. */
void cmd_doctor_or(struct cmd_doctor *, const char *price, const char *fmt, ...) rk_format(3, 4);
/* The alternative to starting a node that is down. */
void cmd_doctor_or_replace(struct cmd_doctor *, int32_t id);
/* Call this before suggesting a command that moves leaders or replicas. False: the command could move them to a broker
 * that is unreachable or does not respond, and a step that says so has been printed in its place. */
enum cmd_placing { CMD_REASSIGNS, CMD_ELECTS_PREFERRED, CMD_ELECTS_UNCLEAN };
rk_must_use bool cmd_doctor_may_place(struct cmd_doctor *, enum cmd_placing);
/* What could not be looked at, and why; on standard error. */
void cmd_doctor_unseen(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
/* A fact that is worth knowing, but does not change the exit status; on standard error. */
void cmd_doctor_note(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
/* The same, and steps may follow as after a finding. */
void cmd_doctor_note_with_steps(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
/* True the first time for each key. The keys of problems that a triage finds too are those of struct cmd_cause. */
bool cmd_doctor_once(struct cmd_doctor *, const char *fmt, ...) rk_format(2, 3);
void cmd_doctor_flush(struct cmd_doctor *); /* No step may follow before the next finding. */
void cmd_doctor_end_check(struct cmd_doctor *);

/* Names, of which the first few are told: "a, b, c and 7 more". */
struct cmd_some {
	uint32_t count;
	const char *text;
};
void cmd_some_add(struct rk_arena *, struct cmd_some *, struct rk_str name, int32_t partition); /* -1: none */
const char *cmd_some_text(struct rk_arena *, const struct cmd_some *);

/* --- arithmetic */

/* What a partition grows by in so many seconds at its rate, until retention holds it; limits below 0: none. */
double cmd_doctor_growth(
    int64_t size, double rate, int64_t seconds, int64_t retention_ms, int64_t retention_bytes, int64_t segment_bytes);
/* Of clocks, told as their distances from ours: the middle one, ours counted too; of two middle ones the nearer. */
int64_t cmd_doctor_middle(int64_t *ahead_ms, uint32_t count);
/* Whether "1.6.0-RC1" comes before "1.8.2"; never, when it does not begin with a number. */
bool cmd_version_before(struct rk_str version, const char *other);
#endif
