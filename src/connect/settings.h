/* settings.h - the worker's configuration. It does not change after startup, so any thread may read it. */
#ifndef CONNECT_SETTINGS_H
#define CONNECT_SETTINGS_H
#include "src/config/config.h"
#include "src/connect/config.h"

#define CONNECT_ALLOWED_PATHS "rookery.allowed.paths"

struct connect_settings {
	struct rk_arena arena;
	struct cmd_props props; /* with placeholders resolved */
	bool is_distributed, exactly_once, tracks_topics;
	const char *group_id;
	int64_t flush_interval_ms, flush_timeout_ms, shutdown_timeout_ms;
	struct connect_list allowed_paths;  /* resolved; for connectors */
	struct connect_list provider_paths; /* those, and the providers' own */
	struct conf_world machine;
};

extern const struct connect_key connect_worker_keys[];

/* Without a path, the properties come from the environment.
 * mode is "distributed", "standalone", or NULL to decide by the keys. False: they cannot be read. After other
 * problems the settings serve only to check connectors: invalid keys are unset, and required ones may be missing. */
bool connect_settings_load(struct connect_settings *, const char *path, const char *mode, struct connect_problems *);
struct connect_config connect_settings_config(const struct connect_settings *, struct rk_arena *);

/* The path with its links resolved, if it lies in one of the allowed directories. */
const char *connect_allowed_path(struct connect_list allowed, struct rk_arena *, const char *path,
    struct connect_error *);
/* Copies a connector's properties, and resolves their placeholders with the worker's config providers. */
void connect_settings_provide(const struct connect_settings *, const struct cmd_props *from, struct cmd_props *to,
    struct connect_problems *);
#endif
