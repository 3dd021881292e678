/* crash.h - runs a storage operation, and checks what a crash after each of its file calls would leave.
 *
 * A scenario widens the model before an operation and narrows it afterwards. It never crashes itself: at each crash
 * point, other machines recover copies of its disk, and compare the result with the model. See README.md. */
#ifndef CRASH_H
#define CRASH_H
#include "storage/dir/dir.h"
#include "tests/claim.h"
#include "tests/sim/world/world.h"

enum { CRASH_OFFSETS = 64, CRASH_KEYS = 5 };
#define CRASH_TOPIC rk_lit("t")
#define CRASH_TOPIC_ID ((struct rk_uuid){ { 1 } })
#define CRASH_PROCESS ((struct rk_uuid){ { 2 } })

struct machine;

/* What a recovery may find of partition t-0. Every batch has one record. */
struct model {
	struct model_record {
		int32_t epoch;  /* 0: no record has this offset */
		bool removable; /* compaction or a repair may have removed it */
		bool damaged;   /* it need not be readable */
		bool preserved; /* it is in the log or in a .cut file */
	} record[CRASH_OFFSETS];
	int64_t start_min, start_max, end_min, end_max;
	int64_t loss_below;    /* a log that ends below this offset must be reported as a loss */
	int64_t neighbor_end;  /* the acknowledged end of t-1, which shares the journal */
	int32_t epoch;         /* of the next append */
	bool may_be_absent, must_be_absent, may_be_future, may_lack_id;
	bool may_report_loss, must_report_loss;
	bool may_be_incomplete; /* the manifest may show a loss, which is then accepted */
	bool unlisted;         /* the manifest lists no segments of t-0 */
	bool reorders;         /* the operation is also safe if unsynced folder changes survive out of order */
	bool no_logs;          /* only check is called */
	int32_t stage;         /* for check */
	void (*check)(struct machine *); /* further checks after a recovery; may be NULL */
	struct st_rules rules;
};

struct machine {
	struct sim sim;
	struct sim_world world;
	struct rk_env *env;
	struct rk_arena arena;
	struct model model;
	struct st_dir *dir;
	struct st_dir_opened opened;
	struct st_log *log, *neighbor;
	uint32_t journal_bytes;
	bool armed;                   /* file calls are crash points */
	bool no_rename, no_remove;    /* these calls fail with RK_NO_SPACE */
	const struct machine *parent; /* whose crash this machine recovers from */
	uint32_t depth, points;
	char call[160], outcome[96];  /* its last file call, and its parent's crash */
};

/* --- explore.c */
void crash_explore(void (*scenario)(struct machine *)); /* without and with a journal */
void crash_point(struct machine *);                     /* call it after narrowing the model */
void crash_settle(struct machine *);                    /* lets background work finish */
void crash_kill(struct machine *);                      /* frees the logs and the directory without a write */
_Noreturn void crash_fail(const struct machine *, const char *file, int line, const char *condition);
#define REQUIRE(m, condition) ((condition) ? (void)0 : crash_fail(m, __FILE__, __LINE__, #condition))
#define MUST(m, call) ((call) == RK_OK ? (void)0 : crash_fail(m, __FILE__, __LINE__, #call))
#define SCENARIO(name)                              \
	static void run_##name(struct machine *);   \
	START_TEST(name)                            \
	{                                           \
		crash_explore(run_##name);          \
	}                                           \
	END_TEST                                    \
	static void run_##name(struct machine *m)

/* --- model.c */
extern const struct st_meta crash_meta;
/* Creates /d with both logs, acknowledges count records of t-0, and arms the machine. A segment holds four records. */
void crash_prepare(struct machine *, int count);
/* The same for a compacted log from Kafka, in which recovery takes every gap for the work of the cleaner. */
void crash_prepare_compacted(struct machine *, int count);
void crash_create(struct machine *); /* t-0, which crash_prepare leaves out if count is 0 */
struct rk_str crash_batch(struct machine *, int64_t offset);
void crash_append(struct machine *, int count);  /* without a sync */
void crash_produce(struct machine *, int count); /* each record is acknowledged before the next */
void crash_stop(struct machine *);               /* a clean shutdown */
void crash_recover(struct machine *);            /* opens everything, checks it, and narrows the model */
void crash_ends_at(struct machine *, int64_t end); /* narrows the model, and begins a new leader epoch */
bool crash_exists(struct machine *, const char *path);
#endif
