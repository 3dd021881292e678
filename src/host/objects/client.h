/* client.h - blocking HTTP exchanges over reused connections, for S3 and its credential services. Any thread may
 * call. Redirects are never followed, because requests carry credentials. */
#ifndef HOST_OBJECTS_CLIENT_H
#define HOST_OBJECTS_CLIENT_H
#include "src/host/host.h"
#include "src/host/objects/backend.h"

enum { HOST_EXCHANGE_HEADERS = 14, HOST_HEADER_BYTES = 96, HOST_ETAG_MAX = 1024 };

struct host_url {
	char host[256];      /* an IPv6 address has brackets */
	char authority[264]; /* with the port, unless that is the scheme's default */
	char path[256];      /* without a final slash */
	bool tls;
};
bool host_url_parse(const char *, struct host_url *); /* http or https, without a user name */

struct host_exchange {
	const char *method, *url;
	const char *header[HOST_EXCHANGE_HEADERS]; /* "name:value"; may contain NULLs */
	const char *form;                          /* a small body, or NULL */
	bool upload;                               /* sends this range of the body of the transfer's PUT */
	uint32_t pos, len;
	bool download;                             /* the body of a 200 or 206 goes to the buffer of the transfer's GET */
	bool direct, unverified;                   /* uses no proxy; accepts any certificate */
	int64_t stall_ms, limit_ms;                /* without progress; in all */

	long status;
	struct rk_str body; /* in the arena, unless it was downloaded */
	char content_range[HOST_HEADER_BYTES], date[HOST_HEADER_BYTES], region[HOST_HEADER_BYTES];
	char encryption[HOST_HEADER_BYTES], crc32c[HOST_HEADER_BYTES], etag[HOST_ETAG_MAX + 1];
	bool etag_truncated;
};

struct host_client *host_client_new(void);
void host_client_free(struct host_client *);
/* True: a whole response has arrived, whatever its status. Otherwise the transfer has failed. */
bool host_client_exchange(struct host_client *, struct host_transfer *, struct host_exchange *, struct rk_arena *);
#endif
