/* hosts.c - quotas of hosts by name. As at Kafka's, the controller looks a name up before it takes the quota, keeps it
 * as it was written, and leaves it to each broker to find the address (src/host/net/rates.c). Only who asked waits
 * meanwhile, and nobody has names looked up who may not set quotas. */
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/keys.h"
#include "src/access/host.h"
#include "src/api/may.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { NAME_MAX_LEN = 255 }; /* DNS has no longer ones */

struct node_asking { /* in its call's arena */
	struct rk_list link;    /* in node->asking */
	struct node_host host;  /* it is being looked for */
	struct node_call *k;
	uint32_t count, next;   /* names; the first ones, up to the call's, are known to be there */
	struct rk_str name[META_HOSTS_MAX];
};

static void
add(struct node_asking *a, struct rk_str name)
{
	struct access_host address;

	if (name.len <= 0 || name.len > NAME_MAX_LEN || memchr(name.at, 0, (size_t)name.len) != NULL
	    || access_address_read(name, &address))
		return;
	for (uint32_t i = 0; i < a->count; i++)
		if (rk_str_eq(a->name[i], name))
			return;
	if (a->count < META_HOSTS_MAX)
		a->name[a->count++] = name;
	else
		a->k->api.hosts.more = true;
}

static void
collect(struct node_asking *a, const struct kp_alter_client_quotas_req *q)
{
	for (int32_t i = 0; i < q->entries.len; i++)
		for (int32_t k = 0; k < q->entries.at[i].entity.len; k++)
			if (rk_str_is(q->entries.at[i].entity.at[k].entity_type, "ip"))
				add(a, q->entries.at[i].entity.at[k].entity_name);
}

static void
ask(struct node_asking *a)
{
	struct node_addresses *world = a->k->node->addresses;

	rk_assert(a->next < a->count);
	a->host.name = a->name[a->next];
	world->find(world, &a->host);
}

static void
found(struct node_host *h, bool there)
{
	struct node_asking *a = rk_of(h, struct node_asking, host);
	struct node_call *k = a->k;
	struct node_conn *c = k->conn;

	if (k->node->ended || k->node->failed)
		return; /* node_hosts_free */
	if (there)
		a->name[k->api.hosts.count++] = a->name[a->next];
	if (++a->next < a->count) {
		ask(a);
		return;
	}
	rk_list_del(&a->link);
	node_serve_run(k);
	if (c != NULL)
		node_serve_read_on(c);
}

bool
node_hosts_wait(struct node_call *k)
{
	struct node *n = k->node;

	if (k->api.head.key != KP_ALTER_CLIENT_QUOTAS || k->api.hosts.at != NULL || n->addresses == NULL
	    || n->addresses->find == NULL || !api_sees_cluster(&k->api, ACCESS_ALTER_CONFIGS))
		return false;
	struct node_asking *a = rk_arena_get(&k->api.arena, 1, sizeof *a);
	if (a == NULL)
		return false;
	a->k = k;
	k->api.hosts = (struct meta_hosts){ .at = a->name };
	collect(a, k->api.req);
	if (a->count == 0)
		return false;
	a->host.done = found;
	rk_list_init(&a->link);
	rk_list_add(&n->asking, &a->link);
	ask(a);
	return true;
}

void
node_hosts_free(struct node *n)
{
	rk_list_each_safe(&n->asking, m, next) {
		struct node_call *k = rk_of(m, struct node_asking, link)->k;
		rk_list_del(m);
		rk_assert(k->conn == NULL);
		node_serve_answer(k, API_CLOSE); /* to nobody */
	}
}
