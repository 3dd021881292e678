/* curl.c - loads libcurl. It must be built with this program's OpenSSL, because it is handed keys and trust stores. */
#include <dlfcn.h>
#include <pthread.h>
#include "src/host/http/curl.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct host_curl calls;
static void *library;
static bool loaded;

/* NULL: it is ready. */
static const char *
load(void)
{
	if (library == NULL && (library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL)) == NULL)
		return dlerror();
#define ONE(name) \
	if ((*(void **)&calls.name = dlsym(library, "curl_" #name)) == NULL) \
		return "it has no curl_" #name;
	HOST_CURL_CALLS(ONE)
#undef ONE
	if (calls.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return "it failed to initialize";
	const curl_version_info_data *v = calls.version_info(CURLVERSION_NOW);
	if (v->version_num < 0x075500)
		return "it is older than 7.85";
	if (v->ssl_version == NULL || strncmp(v->ssl_version, "OpenSSL/3", 9) != 0)
		return "it is not built with OpenSSL 3";
	return NULL;
}

const struct host_curl *
host_curl(char *why, size_t why_size)
{
	pthread_mutex_lock(&lock);
	const char *error = loaded ? NULL : load();
	loaded = error == NULL;
	if (error != NULL)
		snprintf(why, why_size, "cannot load libcurl (Debian package libcurl4): %s", error);
	pthread_mutex_unlock(&lock);
	return error == NULL ? &calls : NULL;
}
