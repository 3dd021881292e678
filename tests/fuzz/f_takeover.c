/* f_takeover.c - any bytes as the files of a node of Apache Kafka's: a look at them changes nothing, a refusal says
 * why, and a metadata log that is not refused is taken over to its end.
 *
 * An input is a byte that says whether checksums are made right, and then files as folder.h packs them. */
#include "base/say.h"
#include "protocol/batch.h"
#include "protocol/gen/metadata_records.h"
#include "src/meta/image.h"
#include "src/node/quorum/takeover.h"
#include "tests/fuzz/folder.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/world/mlog_sim.h"
#include "tests/sim/world/world.h"

enum { FIRST, SECOND, CHECKPOINT, PARTITION, VOTE, PRODUCERS, INDEX, POINTS, CLEAN, FILES };
enum { HALF = 4 }; /* records in each segment */
static const char *const names[FILES] = { "/meta/00000000000000000000.log", "/meta/00000000000000000004.log",
	"/meta/00000000000000000004-0000000001.checkpoint", "/t-0/00000000000000000000.log", "/meta/quorum-state",
	"/meta/00000000000000000008.snapshot", "/t-0/00000000000000000000.index", "/recovery-point-offset-checkpoint",
	"/.kafka_cleanshutdown" };

static void
silent(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static void
old_format(void *arg, const char *folder)
{
	(void)arg;
	rk_assert(strcmp(folder, "//t-0") == 0);
}

static void
look_and_take(struct sim_world *w, struct sim_mdisk *ours)
{
	char why[ST_KAFKAS_WHY] = "";
	struct node_found found;
	struct st_mlog *log;
	uint64_t before = sim_disk_hash(w->disk);

	node_takeover_old_formats(&w->env, (struct conf_list){ (const char *[]){ "/" }, 1 }, old_format, NULL);
	rk_assert(node_takeover_whole(&w->env, (struct conf_list){ (const char *[]){ "" }, 1 }, why) == (why[0] == '\0'));
	bool fit = node_takeover_look(&w->env, "/meta", &found);
	rk_assert(fit == (found.why[0] == '\0') && sim_disk_hash(w->disk) == before);
	rk_assert(sim_mlog_open(&w->env, ours, 1, &log) == RK_OK);
	rk_assert(node_takeover(log, "/meta", true, &found) == fit);
	rk_assert(fit ? st_mlog_info(log)->flushed_end == found.log.end : sim_disk_hash(w->disk) == before);
	st_mlog_close(log);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct sim sim;
	struct sim_world w;

	if (n < 1)
		return 0;
	rk_say_to(silent, NULL, RK_FATAL);
	sim_start(&sim, 1);
	struct sim_mdisk *ours = sim_mdisk_new();
	sim_world_init(&w, &sim, sim_disk_new(&sim), ours, NULL);
	rk_assert(rk_dir_make(&w.env, "/meta") == RK_OK && rk_dir_make(&w.env, "/t-0") == RK_OK);
	fuzz_unpack(&w.env, "", names, FILES, p[0] % 2 == 1 ? VOTE : 0, p + 1, n - 1);
	look_and_take(&w, ours);
	sim_world_end(&w);
	sim_disk_free(w.disk);
	sim_mdisk_free(ours);
	sim_end(&sim);
	return 0;
}

static struct rk_str
segment(int64_t base, struct rk_arena *a)
{
	struct kp_feature_level_record r = { rk_lit("metadata.version"), 21 };
	struct kp_build b;
	struct rk_out o;

	rk_out_init(&o, a);
	for (int64_t at = base; at < base + HALF; at++) {
		kp_build_start(&b, a, at, 0, 1);
		kp_build_add(&b, 1, RK_STR_NULL, meta_frame(KP_FEATURE_LEVEL_RECORD, 0, &r, a, a));
		struct rk_str batch = kp_build_end(&b, 1, -1, -1, -1);
		rk_out_put(&o, batch.at, (uint32_t)batch.len);
	}
	return rk_out_flat(&o, a);
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct rk_arena a;
	struct kp_build footer;
	size_t n = 1;

	rk_arena_init(&a, 1 << 20);
	kp_build_start(&footer, &a, 0, KP_ATTR_CONTROL, 1);
	kp_build_add(&footer, 1, rk_lit("\0\0\0\4"), rk_lit("\0\0\0"));
	const struct rk_str file[FILES] = { [FIRST] = segment(0, &a), [SECOND] = segment(HALF, &a),
		[CHECKPOINT] = kp_build_end(&footer, 1, -1, -1, -1), [PARTITION] = segment(0, &a),
		[VOTE] = rk_lit("{\"leaderId\":2,\"leaderEpoch\":9,\"votedId\":3,\"votedDirectoryId\":\"BwAAAAAAAAAAAAAAAAAAAA\"}"),
		[PRODUCERS] = rk_lit(""), [INDEX] = rk_lit("\0\0\0\0\0\0\0\0"), [POINTS] = rk_lit("0\n1\nt 0 4\n"),
		[CLEAN] = rk_lit("{}") };
	to[0] = fuzz_draw(&seed) % 4 > 0;
	for (uint8_t i = 0; i < FILES; i++)
		if (fuzz_draw(&seed) % 8 > 0)
			n += fuzz_pack(to + n, size - n, i, file[i]);
	rk_arena_free(&a);
	return n;
}
