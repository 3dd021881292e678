/* image.c - opens and closes the metadata image, and has the lookups that several components share. */
#include "base/say.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"

bool
node_metadata_folder(const struct node *n, char folder[PATH_MAX])
{
	const char *root = n->conf->metadata_dir;

	if (snprintf(folder, PATH_MAX, "%s/__cluster_metadata-0", root) < PATH_MAX - 8)
		return true;
	rk_say(RK_FATAL, "The path %s is too long.", root);
	return false;
}

bool
node_image_open(struct node *n)
{
	char folder[PATH_MAX], path[PATH_MAX];
	const char *root = n->conf->metadata_dir;
	bool fresh;

	if (!node_metadata_folder(n, folder))
		return false;
	snprintf(path, sizeof path, "%.*s/image", PATH_MAX - 8, folder);
	/* The folders are synced, or a power failure could lose a vote or a snapshot with them. The image's folder could
	 * not be created again on a full disk. */
	if (rk_dir_make(n->env, folder) != RK_OK || rk_dir_sync(n->env, root) != RK_OK ||
	    rk_dir_make(n->env, path) != RK_OK || rk_dir_sync(n->env, folder) != RK_OK) {
		rk_say(RK_FATAL, "%s could not be created or synced. Check the permissions, the free space and the disk of %s.",
		    path, root);
		return false;
	}
	if (meta_open(path, &n->image, &fresh) != RK_OK)
		return false;
	n->shared.image = n->image;
	return true;
}

void
node_image_free(struct node *n)
{
	meta_free(n->image);
	n->shared.image = n->image = NULL;
}

struct node_seen
node_broker_seen(struct node *n, int32_t id)
{
	struct kp_register_broker_record r;
	struct node_seen s = { .epoch = -1 };
	struct meta_view v;
	struct rk_arena a;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	if (meta_broker(&v, id, &a, &r))
		s = (struct node_seen){ r.broker_epoch, r.fenced, r.incarnation_id };
	meta_view_end(&v);
	rk_arena_free(&a);
	return s;
}

int16_t
node_metadata_version(struct node *n)
{
	struct meta_view v;

	meta_view_begin(n->image, &v);
	int16_t version = meta_feature(&v, rk_lit("metadata.version"));
	meta_view_end(&v);
	return version;
}
