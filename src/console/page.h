/* page.h - the page to look at: its files, and the answers to what its script asks (doc/web-console.md).
 *
 * The script is a client of Kafka's protocol that speaks JSON: a question is a request by the names of its schema, the
 * answer is the response. No handler is here and no right is judged here: a question goes to a broker as its visitor's
 * (src/node/request/visit.h). What is here is who a visitor is, and the translation; that of answers runs on a
 * worker. */
#ifndef PAGE_H
#define PAGE_H
#include "base/avro/cursor.h"
#include "src/console/subprocess.h"
#include "src/node/node.h"

enum { PAGE_BODY_MAX = 128 << 10 };

struct page_file {
	const char *path, *type;
	const unsigned char *at;
	size_t len;
};
const struct page_file *page_file(const char *path); /* "/", "/page.js", ...; NULL: there is none */

/* Turns Avro keys and values into JSON. src/host implements it. It caches schemas and may wait for the schema registry,
 * so one worker at a time uses it. */
struct page_decoder {
	/* Starts a response. Its calls of decode take a few seconds at most. */
	void (*begin)(struct page_decoder *);
	/* The text, or the null string and a reason. Both are valid until the next call. */
	struct rk_str (*decode)(struct page_decoder *, struct rk_avro_frame, struct rk_str topic, bool is_key,
	    const char **why);
	void (*release)(struct page_decoder *);
};

/* Does no I/O. It copies the registry's URLs, and the path of a file with client properties, which may be NULL. */
typedef struct page_decoder *page_decoder_new(const char *urls, const char *path);

/* Called once for each question, perhaps from inside page_ask. status is HTTP's; json is from rk_mem_get, and the
 * callee's. */
typedef void page_done(void *arg, int status, char *json, size_t len);
struct page_question { /* nothing of it is kept */
	const char *what;    /* "hello", "login", "DescribeCluster", ... */
	struct rk_str body;
	const char *session; /* NULL: none is shown */
	const char *host;    /* by which name it came: the header Host; NULL: none */
	const char *origin, *fetch_site; /* the headers Origin and Sec-Fetch-Site; NULL: none */
	const char *peer;    /* "127.0.0.1:51234" */
	const char *subject; /* of its certificate; NULL: none */
	bool tls;
	const struct page_subprocess_ops *subprocess; /* lives for ever, and is kept */
	page_decoder_new *new_decoder;
	page_done *done;
	void *arg;
};

/* Whether a Host header has an IP address, localhost, a listener's host or a name in rookery.page.names. */
bool page_is_own_name(const struct conf *, const char *host);
#define PAGE_FOREIGN_NAME \
	"The host name in the URL is not allowed for this node. Use its IP address, or add the name to rookery.page.names."

struct page;
/* conf has a listener for it. */
struct page *page_open(struct node *, struct rk_env *, const struct conf *);
void page_ask(struct page *, const struct page_question *);
/* What is under way is answered with an error. When no worker runs any more, before node_free. */
void page_close(struct page *);
#endif
