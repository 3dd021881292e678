/* f_zookeeper.c - any zookeeper.connect, then a zero byte, then any responses: no crash, and no leaked connection.
 *
 * The client is compiled in with a connection that reads the input, so nothing is resolved or sent. */
#define cmd_wire_dial fake_dial
#define cmd_wire_send fake_send
#define cmd_wire_recv fake_recv
#define cmd_wire_close fake_close
#define cmd_server_is_lone_broker unused_is_lone_broker
#include "src/cmd/server/server_zookeeper.c"
#include "base/formats/escape.h"
#include "tests/fuzz/fuzz.h"

static struct rk_str input;

int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a, (void)fmt;
	return 1;
}

bool
fake_dial(struct cmd_wire *w, const char *host, const char *port, int64_t timeout_ms, int *gai)
{
	rk_assert(w->fd == 0 && *host != 0 && *port != 0 && timeout_ms > 0);
	*gai = 0;
	w->fd = input.len > 0;
	return w->fd != 0;
}

bool
fake_send(struct cmd_wire *w, const void *request, size_t len, int64_t until_ms)
{
	(void)until_ms;
	rk_assert(w->fd != 0 && len <= MESSAGE_BYTES && rk_get32(request) == len - 4);
	return true;
}

bool
fake_recv(struct cmd_wire *w, void *to, size_t len, int64_t until_ms)
{
	(void)until_ms;
	rk_assert(w->fd != 0 && len <= MESSAGE_BYTES);
	if (len > (size_t)input.len)
		return false;
	memcpy(to, input.at, len);
	input = rk_str_from(input, (int32_t)len);
	return true;
}

void
fake_close(struct cmd_wire *w)
{
	rk_assert(w->fd != 0);
	w->fd = 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	char *text = rk_mem_str((const char *)p, n);
	size_t used = strlen(text) + (strlen(text) < n);

	memset(&zk, 0, sizeof zk);
	set_addresses(text);
	rk_assert(strchr(zk.path + 1, '/') == NULL);
	input = (struct rk_str){ text + used, (int32_t)(n - used) };
	for (int i = 0; i < 8; i++) {
		enum claim result = claim();
		rk_assert(zk.claimed == (result == CLAIMED) && zk.connected == (zk.wire.fd != 0));
		rk_assert(zk.connected || (result != CLAIMED && result != TAKEN));
		rk_assert(zk.session_ms <= SESSION_MAX_MS);
	}
	rk_mem_put(text);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const address[] = { "a", "a:2181,[::1]:2182/kafka/one", "a, b,,c/" };
	uint8_t *at = to;

	if (size < 200)
		return 0;
	at += sprintf((char *)to, "%s", address[fuzz_draw(&seed) % rk_countof(address)]) + 1;
	for (uint64_t i = fuzz_draw(&seed) % 8; i > 0; i--) {
		at = put_int(put_int(put_int(put_int(at, 16), 0), SESSION_MS), 0);
		at = put_int(at, fuzz_draw(&seed) % 2 == 0 ? 0 : (uint32_t)NODE_EXISTS);
	}
	return (size_t)(at - to);
}
