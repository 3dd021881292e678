/* sample.c - the tables as a server.properties to start from. */
#include "src/config/inside.h"

static const char opening[] =
    "# server.properties of a rookery node. Every key is listed with its default.\n"
    "# The keys below are enough for a single node that is both broker and controller.\n"
    "process.roles=broker,controller\n"
    "node.id=1\n"
    "controller.listener.names=CONTROLLER\n"
    "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n"
    "controller.quorum.bootstrap.servers=127.0.0.1:9093\n"
    "log.dirs=/var/lib/rookery\n";

static const char *
mode_words(const struct conf_row *r)
{
	switch (r->mode) {
	case CONF_PER_BROKER:
		return "dynamic, per broker";
	case CONF_CLUSTER_WIDE:
		return "dynamic";
	default:
		return "needs a restart";
	}
}

/* Writes text as comment lines of at most 100 columns. Returns their length, as snprintf does. */
static size_t
comment(char *to, size_t room, const char *text)
{
	enum { TEXT_MAX = 98 };
	size_t at = 0;

	while (*text != '\0' && at < room) {
		size_t len = strlen(text);
		if (len > TEXT_MAX) {
			const char *space = memrchr(text, ' ', TEXT_MAX + 1);
			len = space != NULL ? (size_t)(space - text) : strcspn(text, " ");
		}
		at += (size_t)snprintf(to + at, room - at, "\n# %.*s", (int)len, text);
		text += len + (text[len] == ' ');
	}
	return at;
}

struct rk_str
conf_sample(struct rk_arena *a)
{
	enum { MOST = 1 << 18 };
	char *to = rk_arena_raw(a, MOST);
	uint32_t n;
	const struct conf_row *r = conf_rows(CONF_BROKERS, &n);

	if (to == NULL)
		return RK_STR_NULL;
	size_t at = (size_t)snprintf(to, MOST, "%s", opening);
	for (uint32_t i = 0; i < n && at < MOST; i++) {
		if (r[i].shown == CONF_INTERNAL)
			continue;
		at += comment(to + at, MOST - at, r[i].doc);
		rk_assert(at < MOST);
		at += (size_t)snprintf(to + at, MOST - at, "\n# (%s%s%s%s)\n#%s=%s\n",
		    mode_words(&r[i]), r[i].valid[0] != '\0' ? "; " : "", r[i].valid,
		    r[i].effect == CONF_LATER ? "; no effect in this release" : "", r[i].name,
		    r[i].def != NULL ? r[i].def : "");
	}
	rk_assert(at < MOST);
	return (struct rk_str){to, (int32_t)at};
}
