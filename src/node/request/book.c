/* book.c - the ACLs by which this node judges (src/access/acl.h), kept as the committed image has them.
 *
 * A record says only which ACL to look at: the image is asked what became of it. So what is held back in an open
 * metadata transaction does not count yet, and all of it does when the transaction ends: then all ACLs are read again,
 * if one came in it. Until the node has all that was committed when it heard of a leader, super users alone are served:
 * a DENY may be among what is missing. */
#include "protocol/desc.h"
#include "src/access/acl.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"

static struct access_book *
empty(const struct node *n)
{
	return access_book_new(rk_str_of(conf_text(n->conf, "super.users")), n->conf->allow_everyone_if_no_acl_found);
}

static void
add(struct node *n, struct access_book *b, const struct kp_access_control_entry_record *r)
{
	const struct access_acl a = { .id = r->id, .kind = (uint8_t)r->resource_type, .pattern = (uint8_t)r->pattern_type,
		.op = (uint8_t)r->operation, .permission = (uint8_t)r->permission_type, .name = r->resource_name,
		.principal = r->principal, .host = r->host };

	/* Of a kind that a later release brought: nobody here can ask for it. The image keeps it. */
	if (a.kind < ACCESS_TOPIC || a.kind >= ACCESS_KINDS || (a.pattern != ACCESS_LITERAL && a.pattern != ACCESS_PREFIXED))
		return;
	if (access_book_add(b, &a) != RK_OK)
		node_fail(n, "out of memory for the cluster's ACLs");
}

bool
node_book_open(struct node *n)
{
	const char *class = n->conf->authorizer_class_name;

	rk_assert(n->shared.book == NULL);
	if (class == NULL || strcmp(class, CONF_AUTHORIZER) != 0)
		return true;
	n->shared.book = empty(n);
	if (n->shared.book == NULL)
		rk_die(__FILE__, __LINE__, "there is memory for a node's first tables");
	return true;
}

void
node_book_resync(struct node *n)
{
	struct meta_view v;
	struct meta_acls w;

	if (n->shared.book == NULL)
		return;
	struct access_book *b = empty(n);
	if (b == NULL) {
		node_fail(n, "out of memory for the cluster's ACLs");
		return;
	}
	meta_view_begin(n->image, &v);
	for (bool more = meta_acls_begin(&w, &v); more && !n->failed; more = meta_acls_next(&w))
		add(n, b, &w.acl);
	meta_acls_end(&w);
	meta_view_end(&v);
	if (n->acls_read)
		access_book_ready(b);
	access_book_free(n->shared.book);
	n->shared.book = b;
	node_user_groups_load(n);
}

static void
look(struct node *n, struct rk_uuid id)
{
	struct kp_access_control_entry_record r;
	struct meta_view v;

	meta_view_begin(n->image, &v);
	if (meta_acl(&v, id, &r))
		add(n, n->shared.book, &r);
	else
		access_book_remove(n->shared.book, &id);
	meta_view_end(&v);
}

void
node_book_heard(struct node *n, int16_t type, const void *record)
{
	if (n->shared.book == NULL)
		return;
	bool of_groups = type == KP_CONFIG_RECORD && node_user_groups_on_config(n, record);
	if (type == KP_ACCESS_CONTROL_ENTRY_RECORD)
		look(n, ((const struct kp_access_control_entry_record *)record)->id);
	else if (type == KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD)
		look(n, ((const struct kp_remove_access_control_entry_record *)record)->id);
	else if (type == KP_END_TRANSACTION_RECORD && n->acls_held)
		node_book_resync(n);
	n->acls_held = of_groups || type == KP_ACCESS_CONTROL_ENTRY_RECORD || type == KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD
	    || (n->acls_held && type != KP_BEGIN_TRANSACTION_RECORD && type != KP_END_TRANSACTION_RECORD);
}

void
node_book_turn(struct node *n)
{
	if (n->shared.book == NULL || n->acls_read || !node_caught_up(n))
		return;
	n->acls_read = true;
	access_book_ready(n->shared.book);
	rk_say(RK_INFO, "Loaded the cluster's ACLs: %" PRIu32 " entries.", access_book_count(n->shared.book));
}

void
node_book_free(struct node *n)
{
	access_book_free(n->shared.book);
	n->shared.book = NULL;
}
