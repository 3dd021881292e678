/* user_groups.c - keeps the listed user groups of the ACL cache in step with the file and the committed image.
 *
 * Lists are read from the image, like ACLs, and not from the node's dynamic configs, which a starting broker applies
 * later. So a DENY never takes effect without the lists that were committed before it. */
#include "src/config/identity/user_groups.h"
#include "src/access/acl.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { BROKER_RESOURCE = 4 };

static struct rk_str
cluster_wide(const struct meta_view *v, struct rk_str key)
{
	struct rk_str value;

	return meta_config(v, BROKER_RESOURCE, rk_lit(""), key, &value) ? value : RK_STR_NULL;
}

static void
set_list(void *directory, struct rk_str key, struct rk_str members, uint32_t line)
{
	struct rk_str name = conf_user_group_name(key);

	(void)line;
	if (name.len > 0)
		access_directory_set(directory, name, members);
}

void
node_user_groups_load(struct node *n)
{
	struct access_directory *directory = NULL;
	struct meta_configs it;
	struct meta_view v;

	if (n->shared.book == NULL)
		return;
	meta_view_begin(n->image, &v);
	if (conf_user_groups_enabled(n->conf, cluster_wide(&v, rk_lit(CONF_USER_GROUPS_ENABLE)))) {
		directory = access_directory_new();
		conf_each_file_extra(n->conf, set_list, directory);
		for (bool more = meta_configs_begin(&it, &v, BROKER_RESOURCE, rk_lit("")); more; more = meta_configs_next(&it))
			set_list(directory, it.name, it.value, 0);
		meta_configs_end(&it);
	}
	meta_view_end(&v);
	access_book_set_directory(n->shared.book, directory);
}

static void
update_list(struct node *n, struct access_directory *directory, struct rk_str key)
{
	struct meta_view v;
	char text[256];

	rk_assert(key.len < (int32_t)sizeof text);
	meta_view_begin(n->image, &v);
	struct rk_str members = cluster_wide(&v, key);
	if (members.len < 0)
		members = rk_str_of(conf_text(n->conf, rk_str_copy(text, sizeof text, key)));
	set_list(directory, key, members, 0);
	meta_view_end(&v);
}

bool
node_user_groups_on_config(struct node *n, const struct kp_config_record *r)
{
	struct access_directory *directory = access_book_directory(n->shared.book);

	if (r->resource_type != BROKER_RESOURCE || r->resource_name.len > 0)
		return false;
	if (rk_str_is(r->name, CONF_USER_GROUPS_ENABLE))
		node_user_groups_load(n);
	else if (conf_user_group_name(r->name).len < 0)
		return false;
	else if (directory != NULL)
		update_list(n, directory, r->name);
	return true;
}
