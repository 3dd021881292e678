/* posix.c - see posix.h. */
#include <pthread.h>
#include "src/cmd/posix.h"
#include "src/host/auth/gss.h"
#include "src/host/disk/posix.h"

static struct rk_world calls;

static void
fill_calls(void)
{
	calls = host_posix_calls;
	calls.gss_look = host_gss_look;
}

struct rk_env *
cmd_env(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	static struct rk_env env = {.world = &calls};

	pthread_once(&once, fill_calls);
	return &env;
}
