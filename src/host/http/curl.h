/* curl.h - libcurl, loaded when it is first needed: most nodes never make an HTTP request, and the library brings
 * some thirty others with it. Any thread may call this. */
#ifndef HOST_CURL_H
#define HOST_CURL_H
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#undef curl_easy_setopt
#undef curl_easy_getinfo

#define HOST_CURL_CALLS(ONE) \
	ONE(easy_cleanup) ONE(easy_getinfo) ONE(easy_init) ONE(easy_setopt) ONE(easy_strerror) ONE(global_init) \
	ONE(multi_add_handle) ONE(multi_cleanup) ONE(multi_info_read) ONE(multi_init) ONE(multi_perform) ONE(multi_poll) \
	ONE(multi_remove_handle) ONE(slist_append) ONE(slist_free_all) ONE(version_info)
struct host_curl {
#define ONE(name) __typeof__(curl_##name) *name;
	HOST_CURL_CALLS(ONE)
#undef ONE
};

/* NULL: why tells. A failure is not remembered, so the next call tries again. The library is never unloaded. */
const struct host_curl *host_curl(char *why, size_t why_size);
#endif
