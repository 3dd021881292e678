/* claims.h - the objects that tell which cluster owns a key prefix, and which of its copies (doc/internals/tiering.md).
 *
 *	PREFIX rookery/owner                                                  the cluster ID
 *	PREFIX rookery/claims/ID_CRC/GENERATION-TOKEN-OFFSET-CRC.firm         a claim; only its key matters
 *	PREFIX rookery/claims/ID_CRC/GENERATION-TOKEN-OFFSET-CRC.tentative
 *
 * Numbers are decimal and of fixed width. The last key counts, so a PUT that arrives late changes nothing. */
#ifndef ST_REMOTE_CLAIMS_H
#define ST_REMOTE_CLAIMS_H
#include "storage/remote/remote.h"

#define ST_REMOTE_CLAIMS "rookery/claims/"
enum { ST_OWNER_MAX = 256, ST_OBSOLETE_CLAIMS = 8 };

struct st_claim {
	int64_t generation; /* 0: there is no claim */
	struct rk_uuid token;
	int64_t metadata_offset; /* how much of the cluster metadata its broker had applied; 0: a command made it */
	uint32_t metadata_crc;   /* of the batch before that offset; 0: unknown */
	bool firm;
};

struct st_ownership {
	char owner[ST_OWNER_MAX];  /* the cluster ID */
	struct st_claim firm;      /* the last one */
	struct st_claim tentative; /* the last one, if it follows firm */
	struct st_claim obsolete[ST_OBSOLETE_CLAIMS]; /* some of those before firm */
	uint32_t obsolete_count;
	uint32_t tentatives; /* of a later generation than firm */
	int64_t generation;  /* the highest */
};

/* A broker's token begins with its task interval, because it notices another claim only that often. */
struct rk_uuid st_claim_token(struct rk_uuid token, int64_t interval_ms);
/* How long to wait for an objection from the claim's writer: two of its task intervals or ours, if longer. */
int64_t st_claim_wait_ms(const struct st_claim *, int64_t interval_ms);

void st_claim_name(const char *cluster_id, const struct st_claim *, char to[ST_REMOTE_KEY]); /* without the prefix */
/* Accepts only what st_claim_name writes for this cluster. */
rk_must_use bool st_claim_parse(const char *cluster_id, const char *name, struct st_claim *);

/* Lists the claims for this cluster ID, and reads the owner. Sets *to just before done, unless the store fails.
 * RK_OBJECT_MISSING: there is no owner, and *to has only the claims. cluster_id and to must outlive the operation. */
struct st_remote_op *st_remote_read_ownership(struct st_remote *, const char *cluster_id, struct st_ownership *to,
    st_remote_done *, void *arg);
struct st_remote_op *st_remote_put_claim(struct st_remote *, const char *cluster_id, const struct st_claim *,
    st_remote_done *, void *arg);
#endif
