/* mirror.h - copies the records of the mirror partitions that this broker leads (doc/internals/mirroring.md).
 *
 * This layer builds the requests and interprets the responses. A transport carries them: src/node/mirror, or a test.
 * A fetcher is one connection to a source broker, with one request in flight. */
#ifndef MIRROR_H
#define MIRROR_H
#include "src/config/mirror.h"
#include "src/core/core.h"

struct kp_metadata_res;
struct kp_update_mirror_topics_req;
struct kp_update_mirror_topics_res;
struct mirror_fetcher;
struct mirror_set;

enum { MIRROR_ANY_BROKER = -1 };

struct mirror_request {
	int16_t key, min_version, max_version;
	int64_t timeout_ms;
	const void *body; /* valid until the response, or until the connection is closed */
};

struct mirror_response {
	const void *body;    /* NULL: there is none */
	int16_t version;
	uint32_t connection; /* changes when the transport has reconnected */
	/* Without a body: */
	enum rk_err err;
	bool rejected;       /* by TLS or SASL */
	const char *address, *why;
};

/* No function calls back before it returns. */
struct mirror_transport {
	void *arg;
	/* NULL: the settings are unusable, and *why, in the arena, says why. */
	void *(*source_new)(void *arg, struct rk_str mirror, const struct conf_mirror *, struct rk_arena *,
	    struct rk_str *why);
	void (*source_free)(void *source);
	void (*source_learn)(void *source, const struct kp_metadata_res *);
	void *(*connection_new)(void *arg, void *source, int32_t broker, struct mirror_fetcher *);
	void (*connection_free)(void *connection); /* no response follows */
	/* mirror_on_response follows. False: the broker has no known address. */
	bool (*request)(void *connection, const struct mirror_request *);
	/* Frees a response that was kept. */
	void (*release)(void *connection);
	/* Fills in the broker's ID and epoch, and sends the request to the controller. mirror_on_raised follows. */
	void (*raise_epochs)(void *arg, struct kp_update_mirror_topics_req *);
};

/* Before core_load. */
struct mirror_set *mirror_set_new(struct core *, const struct mirror_transport *);
void mirror_set_free(struct mirror_set *);
/* The definition of a mirror may have changed in the image. */
void mirror_set_reconfigure(struct mirror_set *);
/* True: the transport must keep the body until release or connection_free, because it is appended in slices. */
rk_must_use bool mirror_on_response(struct mirror_fetcher *, const struct mirror_response *);
void mirror_on_raised(struct mirror_set *, enum rk_err, const struct kp_update_mirror_topics_res *);
#endif
