/* inside.h - what the files of src/console share. */
#ifndef PAGE_INSIDE_H
#define PAGE_INSIDE_H
#include "src/config/config.h"
#include "src/node/request/visit.h"
#include "src/console/json.h"
#include "src/console/page.h"

struct page_doctor {
	const struct page_subprocess_ops *ops;
	struct page_subprocess *run[2]; /* the newest without the transactions check, and with it; NULL: none yet */
};

struct page {
	struct node *node;
	struct rk_env *env;
	const struct conf *conf;
	uint32_t listener; /* whose clients visitors are */
	struct node_visits *visits;
	struct rk_list calls;
	uint32_t asks, logins;   /* of the calls */
	uint32_t searches, lists; /* likewise */
	int64_t search_due_us;   /* the earliest time for the next response to a search */
	struct rk_list sessions; /* the longest unused first */
	uint32_t session_count;
	struct page_doctor doctor;
	struct page_decoder *decoder; /* NULL: no schema registry is configured */
	struct page_cases *cases;     /* NULL until the first search */
};

/* One question, until it is answered. */
struct page_call {
	struct rk_list link;
	struct page *page;
	page_done *done;
	void *arg;
	uint32_t *counted;     /* NULL, or among which it is */
	struct rk_arena arena; /* a worker's, while that has the call */
	struct rk_out out;     /* the answer */
	struct rk_json_writer writer; /* of out; see page_object */
	struct rk_timer pause;
	struct node_visit visit;
	const struct kp_api *api;
	const void *res;
	int16_t version;
	int32_t broker;
	struct page_scan scan; /* of a Fetch */
	char *json; /* out, in one piece */
	struct page_login *login;
};

/* --- page.c */
struct rk_json_writer *page_object(struct page_call *); /* begins the response's object in out */
/* These three end the call. */
void page_answer(struct page_call *, int status);        /* with its out */
void page_answer_object(struct page_call *, int status); /* ends the object first */
void page_refuse(struct page_call *, int status, const char *fmt, ...) rk_format(3, 4);
/* Reads the call's broker from the query, and counts the call against the limit. False: the call has been refused. */
bool page_admit(struct page_call *, const struct rk_json *);

/* --- action.c */
const struct node_visit_api *page_action_named(const char *); /* NULL: it is not an action */
void page_action(struct page_call *, const struct page_question *, const struct access_who *, const struct rk_json *);

/* --- status.c */
void page_status_cluster(struct page_call *, const struct access_who *);
void page_status_probe(struct page_call *, const struct access_who *, const struct rk_json *);

/* --- doctor.c */
void page_doctor_query(struct page_call *, const struct page_question *, const struct access_who *,
    const struct rk_json *); /* ends the call */
void page_doctor_close(struct page *);

/* --- fetch.c */
/* Turns the request into a consumer's bounded Fetch, and sets the call's scan. Returns NULL, or what is invalid. */
const char *page_fetch_prepare(struct page_call *, void *request, const struct rk_json *);
/* When the response to this step of a search may be sent. The pause keeps searches from saturating the CPUs. */
int64_t page_search_due_ms(struct page_call *);
void page_fetch_print(struct page_call *); /* converts res to out; on a worker */

/* --- door.c */
/* Why this question gets no answer, whoever asks it; NULL: it may. */
const char *page_door_bars(const struct page *, const struct page_question *);
/* The same for the host name alone. It matters where no login is needed, because of DNS rebinding. */
const char *page_door_foreign_name(const struct page *, const struct page_question *);
/* Held once; NULL: nobody, until a login. */
struct access_who *page_door_who(struct page *, const struct page_question *, struct rk_arena *);
void page_door_login(struct page_call *, const struct page_question *, const struct rk_json *); /* ends the call */
void page_door_logout(struct page *, const char *session);
void page_door_wipe(struct page_call *); /* its secrets */
void page_door_close(struct page *);
#endif
