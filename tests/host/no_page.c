/* no_page.c - for suites that stand on a little node of their own, which has no page. */
#include "src/console/page.h"

const struct page_file *page_file(const char *path) { (void)path; return NULL; }
struct page *page_open(struct node *n, struct rk_env *e, const struct conf *c) { (void)n; (void)e; (void)c; abort(); }
void page_ask(struct page *p, const struct page_question *q) { (void)p; (void)q; abort(); }
void page_close(struct page *p) { (void)p; abort(); }
