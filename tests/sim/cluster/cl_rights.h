/* cl_rights.h - people in cluster_sim who may do something, now and then: cl_rights.c has the ACLs and what must hold,
 * cl_person.c the people. See cluster.h. */
#ifndef SIM_CL_RIGHTS_H
#define SIM_CL_RIGHTS_H
#include "src/access/access.h"
#include "src/access/authn/sasl.h"
#include "src/meta/meta.h"
#include "tests/sim/cluster/cluster.h"

enum { CL_PERSONS = 3, CL_TRIES = 8192, CL_PERSON_PLACE = CL_CLIENT_PLACE + 8, CL_USERS_PORT = 9094 };
#define CL_GUARDED "guarded" /* the topic that ACLs come and go for */
#define CL_PASSWORD "secret"

enum cl_want { CL_WRITES, CL_READS, CL_DESCRIBES, CL_FINDS, CL_ALTERS, CL_WANTS };
enum { CL_DENIED = 1, CL_ALLOWED = 2 };
enum { CL_WHOEVER_LEADS = -1, CL_NOBODY = -2 };

struct cl_person {
	struct cl_client client;
	struct cl_rights *of;
	char name[4];
	struct access_client login;
	struct rk_arena words;
	uint32_t in[CL_NODES]; /* the number of the connection on which it has logged in */
	bool wrong;            /* this time it says another password than its own */
	int32_t node;          /* where the partition is led, as far as it knows (index); -1: not known */
	int64_t at;            /* read up to here */
	/* of the request under way */
	enum cl_want wants;
	int32_t judge;         /* the node (index) that decides, or one of the two above */
	uint8_t could;         /* what its ACLs have said since the request was sent: a bit each */
	uint32_t try;          /* what it would leave behind, by number */
	uint32_t logins, refusals, allowed, denied;
	int64_t allowed_us;
	int64_t may_alter_us; /* when a controller last applied ACLs that allow CL_ALTERS */
};

struct cl_rights {
	struct cl_client client; /* a super user's */
	struct cl_person person[CL_PERSONS];
	struct sim_known sent;   /* tries by their batch's hash */
	struct cl_trace {
		bool denied, there;
		uint32_t forwarded;             /* how often a broker has sent it to a controller */
		const struct cl_person *person; /* if it was denied */
		int64_t denied_us;
	} trace[CL_TRIES];
	uint32_t tries, changes;
	bool made, user;         /* there are the topic, and the credential of the last person */
	int32_t node, end;       /* end: the steps of the end that are done */
	int64_t at, open_us, read_us;
	bool deletes_b;          /* the next change of tenants does, so that its prefix can change */
	int64_t refused_us, full_us, full_bytes; /* the last write above a storage limit; the last growth of the topic */
};

/* cl_user_groups.c: the groups g0 and g1 */
#define CL_G0_IN_FILE "User:p0;User:p2"
bool cl_user_group_has(const struct meta_view *, struct rk_str principal, const struct cl_person *);
void cl_user_groups_change(struct cl *, void (*done)(struct cl_ask *, const void *));

/* cl_tenants.c */
void cl_tenants_act(void *cl, bool lost); /* checks all nodes, makes a change, and schedules itself */
bool cl_tenants_done(const struct cl *, char why[256]); /* a full tenant is refused, and all brokers know its size */

/* cl_rights.c */
uint32_t cl_rights_try(struct cl_rights *);
/* A request is on its way, and this node decides on it. */
void cl_rights_ask(struct cl_person *, enum cl_want, int32_t judge);
/* An answer leaves the node: it is what the ACLs have said at some moment since. code: 0 or Kafka's error. */
void cl_rights_answered(struct cl_person *, int32_t node, int16_t code);
void cl_rights_forwarded(struct cl *, struct rk_str request); /* a broker sends it to a controller */
/* What somebody was given of the topic: nothing in it was denied. The offset behind it. */
int64_t cl_rights_read(struct cl *, const struct kp_records *, int64_t at);

/* cl_person.c */
void cl_person_start(struct cl *, uint32_t number);
void cl_guarded_fetch(struct cl_client *, int32_t node, int64_t at, cl_done *, void *arg, cl_done *leaves);
#endif
