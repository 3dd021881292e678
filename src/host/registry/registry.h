/* registry.h - a blocking client of a schema registry, for Avro schemas.
 *
 * A request tries each server once, starting with the one that last responded. The caller retries and caches. Functions
 * that return false set fault and why. Their arenas should have the limit RK_AVRO_SCHEMA_MEMORY. */
#ifndef HOST_REGISTRY_H
#define HOST_REGISTRY_H
#include "base/avro/cursor.h"
#include "base/avro/schema.h"

enum host_registry_fault {
	HOST_REGISTRY_UNAVAILABLE, /* the request may succeed later */
	HOST_REGISTRY_REFUSED,     /* the settings, the login, the rights or the schema must change */
	HOST_REGISTRY_MISSING      /* the registry has no such schema or subject */
};

struct host_registry {
	/* The owner may set these. */
	int64_t limit_ms;             /* for each server */
	bool (*keep_waiting)(void *); /* called ten times a second; false ends the request */
	void *arg;

	enum host_registry_fault fault;
	int status; /* of the last response; 0: there was none */
	char why[900];
	struct host_registry_settings *settings;
};

/* The value of one of Confluent's keys, such as schema.registry.url, or NULL. */
typedef const char *host_registry_value(const void *arg, const char *key);
/* Does no I/O. The client lives in the arena, which must have no limit. Returns NULL, or the key that is invalid. */
const char *host_registry_init(struct host_registry *, struct rk_arena *, host_registry_value *, const void *arg);

struct host_registry_schema {
	int32_t id; /* -1 if it was requested by its GUID */
	const struct rk_avro_type *type;
};
/* These load the references too. They refuse formats other than Avro, and schemas with rules. id is a frame's. The
 * subject, which may be NULL, tells the registry in which context to look. */
rk_must_use bool host_registry_by_id(struct host_registry *, struct rk_str id, const char *subject, struct rk_arena *,
    struct host_registry_schema *);
rk_must_use bool host_registry_latest(struct host_registry *, const char *subject, struct rk_arena *,
    struct host_registry_schema *);

enum { HOST_REGISTRY_REGISTER = 1, HOST_REGISTRY_NORMALIZE = 2 };
/* Finds or registers a schema's ID. It is safe to repeat. */
rk_must_use bool host_registry_identify(struct host_registry *, const char *subject, struct rk_str text, int flags,
    struct rk_arena *, int32_t *id);
/* Checks that a registry responds and accepts the login. */
rk_must_use bool host_registry_check(struct host_registry *);
#endif
