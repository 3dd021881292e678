/* inside.h - what the files of src/coord share: the coordinators of one core, and what stands beside them. */
#ifndef COORD_INSIDE_H
#define COORD_INSIDE_H
#include "src/config/config.h"
#include "src/coord/coord.h"

/* Made with the first coordinator, gone with the core. */
struct coord_all {
	uint32_t magic;
	struct core *core;
	struct rk_env *env;        /* the core's, with conf and timers */
	struct conf *conf;
	struct rk_timers *timers;
	struct core_above above;
	struct rk_list coords;     /* of coord */
	struct rk_map group_confs; /* of groups that have configs of their own (group_conf.c) */
	struct rk_map ends;        /* of coord_end (ends.h) */
	struct rk_list ends_due;
	struct rk_list decided;    /* shards with decisions of this round */
	uint64_t streams_epochs;   /* how often the epoch of a streams group has risen here */
	bool writing;              /* a shard's record is being appended */
	bool configured;           /* the configs were read once */
};
struct coord_all *coord_all(const struct core *); /* of a core that has coordinators */
struct coord_all *coord_all_of(const struct coord *);

/* --- group_conf.c */
/* One group's have changed. */
void coord_group_conf_read(struct coord_all *, const struct meta_view *, struct rk_str group);
void coord_group_confs_read(struct coord_all *, const struct meta_view *);
void coord_assignors_tell(const struct conf *); /* warns of those that are not ours */
void coord_streams_plugins_tell(const struct conf *); /* the same of streams groups */
void coord_group_confs_free(struct coord_all *);

/* --- ends.c */
void coord_ends_forget(struct coord_all *, struct rk_str topic); /* it is gone: one of its name has other ends */
void coord_ends_free(struct coord_all *);
#endif
