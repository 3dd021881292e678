/* no_page.c - for suites that stand on a little node of their own, which has no page and no health component. */
#include "src/console/page.h"
#include "src/node/health.h"
#include "src/node/listeners.h"

const struct page_file *page_file(const char *path) { (void)path; return NULL; }
bool page_is_own_name(const struct conf *c, const char *host) { (void)c; (void)host; return true; }
struct page *page_open(struct node *n, struct rk_env *e, const struct conf *c) { (void)n; (void)e; (void)c; abort(); }
void page_ask(struct page *p, const struct page_question *q) { (void)p; (void)q; abort(); }
void page_close(struct page *p) { (void)p; abort(); }

void node_health_set_host(struct node *n, struct node_health_host h) { (void)n; (void)h; }
bool no_page_starting;
bool node_health_has_served(const struct node *n) { (void)n; return !no_page_starting; }
int64_t no_page_denied_ms;
int64_t node_health_denied_ms(const struct node *n) { (void)n; return no_page_denied_ms; }
void node_health_set_tls(struct node *n, const struct conf_tls_status *s, uint32_t k) { (void)n; (void)s; (void)k; }
const char *node_health_why(const struct node *n) { return node_why(n); }
void node_health_refresh(struct node *n, struct node_health_wait *w) { (void)n; (void)w; abort(); }
bool node_health_print(struct node *n, struct rk_out *o) { (void)n; (void)o; abort(); }

bool node_listener_open(struct node *n, uint32_t i, char *w, size_t s) { (void)n; (void)i; (void)w; (void)s; abort(); }
void node_listeners_changed(struct node *n) { (void)n; abort(); }
void node_listener_failed(struct node *n, const char *l, const char *w) { (void)n; (void)l; (void)w; abort(); }
void node_listeners_retry(struct node *n) { (void)n; }
