/* known_claims.h - a broker's own copy of its cluster's recent claims (claims.h).
 *
 * It outlasts a loss of __remote_log_metadata, and tells rookery-server -t what the right store has. The file is the
 * snapshot of a catalog without segments. In place of a topic ID, it has the origin (base/env.h) of the meta.properties
 * beside it, if its broker has been an owner with that very file. */
#ifndef ST_REMOTE_KNOWN_CLAIMS_H
#define ST_REMOTE_KNOWN_CLAIMS_H
#include "storage/dir/dir.h"
#include "storage/remote/catalog.h"

/* Whether a broker's log directories are those of an owner. The highest value of its directories counts. */
enum st_lineage { ST_LINEAGE_UNRECORDED, ST_LINEAGE_COPY, ST_LINEAGE_OWNER };

struct st_known_claims { /* all zero: none */
	struct st_catalog catalog;
	enum st_lineage lineage;
	struct rk_uuid recorded; /* the origin in the file that gave the lineage; zero: none */
	struct st_replace *saving;
	void (*saved)(struct st_known_claims *, bool ok);
};

/* Keeps later claims, and returns the directory's origin. Waits. */
struct rk_origin st_known_claims_load(struct st_known_claims *, struct rk_env *, const char *dir);
/* Durably; may call saved at once. */
void st_known_claims_save(struct st_known_claims *, struct st_dir *, struct rk_uuid origin);
void st_known_claims_free(struct st_known_claims *); /* when no sync can complete any more */

int64_t st_claims_highest(const struct st_catalog *);  /* generation; 0: there is none */
int64_t st_claims_expected(const struct st_catalog *); /* a generation that the cluster's store has reached */
#endif
