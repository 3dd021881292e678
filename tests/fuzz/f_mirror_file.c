/* f_mirror_file.c - any text as --mirror-config gives configs or a printable message. A MirrorMaker 2 file gives only
 * keys that mirrors have. */
#include "base/formats/escape.h"
#include "src/cmd/mirror/config_file.h"
#include "src/config/mirror.h"
#include "tests/fuzz/fuzz.h"

/* In place of main.c's. The parser returns its errors instead of printing them. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a, (void)fmt;
	abort();
}

static void
check_result(const struct cmd_mirror_file *f)
{
	char *report;
	size_t len;
	FILE *to = open_memstream(&report, &len);

	cmd_mirror_file_report(f, to);
	fclose(to);
	for (size_t i = 0; i < len; i++)
		rk_assert(report[i] == '\n' || (uint8_t)report[i] >= ' ');
	free(report);
	for (uint32_t i = 0; f->source != NULL && i < f->configs.count; i++)
		rk_assert(conf_mirror_key_known(rk_str_of(f->configs.at[i].key)));
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct cmd_mirror_file f;

	for (int flow = 0; flow < 2; flow++) {
		if (cmd_mirror_file_parse(&f, (struct rk_str){ (const char *)p, (int32_t)n }, flow ? "A->b.c" : NULL))
			check_result(&f);
		else
			rk_assert(f.why[0] != '\0' && rk_all_printable(rk_str_of(f.why)));
		cmd_mirror_file_free(&f);
	}
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const scopes[] = { "", "", "A.", "A.consumer.", "A->b.c.", "b.c->A." };
	static const char *const lines[] = { "enabled=true", "topics=a,b", "topics.blacklist=", "groups='g'",
		"bootstrap.servers=h:1", "sasl.jaas.config=M required \\\n password=\"p\";", "source.cluster.alias=",
		"replication.policy.separator=", "replication.policy.class=x.IdentityReplicationPolicy",
		"sync.group.offsets.interval.seconds=5", "config.providers=file", "\\u001b.x=\\u0000" };
	size_t n = 0;

	if (size > 100 && fuzz_draw(&seed) % 4 != 0)
		n = (size_t)sprintf((char *)to, "clusters=A, b.c\nA.bootstrap.servers=h:1\n");
	for (uint64_t i = fuzz_draw(&seed) % 10; i > 0 && n + 100 < size; i--) {
		const char *scope = scopes[fuzz_draw(&seed) % rk_countof(scopes)];
		n += (size_t)sprintf((char *)to + n, "%s%s\n", scope, lines[fuzz_draw(&seed) % rk_countof(lines)]);
	}
	return n;
}
