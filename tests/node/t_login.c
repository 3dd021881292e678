/* t_login.c - who may come in, whose the connection is then, and for how long; and nodes that log in to nodes.
 *
 * One node is both sides: what it sends as a guest (guest.c, peer.c) is given to it as a host (login.c, serve.c), over
 * a wire and a clock that the test holds. */
#include <check.h>
#include "base/mem.h"
#include "protocol/codec.h"
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sasl_handshake.h"
#include "src/access/authn/sasl.h"
#include "src/node/auth/auth.h"
#include "src/node/broker/broker_in.h"
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/core/core_help.h"

struct end { /* of the wire: what its side has sent and the other has not had */
	struct rk_conn conn;
	uint8_t *bytes;
	uint32_t len, sends;
	bool reading, closed;
};
static struct {
	struct rk_env env;
	int64_t now_ms;
	uint64_t chance;
	struct end guest, host;
} world;
static struct node *node;
static struct rk_arena arena;
static int32_t correlation;

/* --- the world */

static int64_t
now_ms(struct rk_env *e)
{
	(void)e;
	return world.now_ms;
}

static void
wake(struct rk_env *e, int64_t at_ms)
{
	(void)e;
	(void)at_ms;
}

static uint64_t
chance(struct rk_env *e)
{
	(void)e;
	world.chance++;
	return rk_hash(&world.chance, sizeof world.chance, 1);
}

static void
conn_send(struct rk_conn *c, struct rk_out *out)
{
	struct end *e = rk_of(c, struct end, conn);

	ck_assert(!out->over);
	for (uint32_t i = 0; i < out->count && !e->closed; i++) {
		e->bytes = realloc(e->bytes, e->len + out->piece[i].len);
		memcpy(e->bytes + e->len, out->piece[i].u.mem, out->piece[i].len);
		e->len += out->piece[i].len;
	}
	e->sends++;
	rk_out_init(out, out->arena);
}

static void
conn_resume(struct rk_conn *c)
{
	rk_of(c, struct end, conn)->reading = true;
}

static void
conn_close(struct rk_conn *c, bool at_once, const char *why)
{
	(void)at_once;
	rk_of(c, struct end, conn)->closed = true;
	c->why = why;
}

static const char *
conn_peer(const struct rk_conn *c)
{
	(void)c;
	return "10.0.0.1:5555";
}

static void
connect_(void)
{
	world.host = (struct end){ .conn.env = &world.env, .reading = true };
	node_opened(node, &world.host.conn, 0);
}

static struct rk_conn *
conn_open(struct rk_env *e, enum rk_to to, const char *host, uint16_t port)
{
	ck_assert(to == RK_TO_BROKER && port == 9 && strcmp(host, "h") == 0);
	world.guest = (struct end){ .conn = { .env = e, .ours = true }, .reading = true };
	connect_();
	return &world.guest.conn;
}

/* Kerberos, as this world has it: a client says its name, hears "who?", says it again, and is believed. Each step is
 * taken when the test says so. */
struct rk_gss {
	struct rk_gss_said said;
	bool begins;
	int steps;
	rk_gss_done *done; /* NULL: nothing is under way */
	void *arg;
	char heard[100];
};
static struct rk_gss *exchanges[4];

static struct rk_gss *
gss_begin(struct rk_env *e, const struct rk_gss_rules *r, const char **why)
{
	struct rk_gss **free_one = exchanges;

	(void)e;
	(void)why;
	ck_assert(!r->begins || (strcmp(r->host, "h") == 0 && strcmp(r->service, "kafka") == 0
	    && strcmp(r->keytab, "/k") == 0 && strcmp(r->principal, "node/h@R") == 0));
	while (*free_one != NULL)
		free_one++;
	*free_one = rk_new(struct rk_gss);
	(*free_one)->begins = r->begins;
	return *free_one;
}

static void
gss_turn(struct rk_gss *g, struct rk_str message, rk_gss_done *done, void *arg)
{
	ck_assert_ptr_null(g->done);
	rk_str_copy(g->heard, sizeof g->heard, message);
	g->done = done;
	g->arg = arg;
}

static void
gss_end(struct rk_gss *g)
{
	for (uint32_t i = 0; i < rk_countof(exchanges); i++)
		if (exchanges[i] == g)
			exchanges[i] = NULL;
	rk_mem_put(g);
}

static void
step(struct rk_gss *g)
{
	rk_gss_done *done = g->done;
	bool last = ++g->steps == (g->begins ? 3 : 2);

	g->done = NULL;
	g->said = (struct rk_gss_said){ .turn = last ? RK_GSS_PASSED : RK_GSS_MORE, .realm = rk_lit("R"),
		.say = last ? rk_lit("") : g->begins ? rk_lit("node/h@R") : rk_lit("who?"),
		.peer = last && !g->begins ? rk_str_of(g->heard) : RK_STR_NULL };
	if (strcmp(g->heard, "old") == 0 || strcmp(g->heard, "late") == 0) {
		g->said.turn = g->heard[0] == 'o' ? RK_GSS_REFUSED : RK_GSS_LATER;
		g->said.why = "its ticket is no good";
	}
	done(g->arg, &g->said);
}

/* The steps under way are taken; false: there was none. */
static bool
tickets_are_read(void)
{
	bool any = false;

	for (uint32_t i = 0; i < rk_countof(exchanges); i++)
		if (exchanges[i] != NULL && exchanges[i]->done != NULL) {
			any = true;
			step(exchanges[i]);
		}
	return any;
}

static const struct rk_world calls = { .gss_begin = gss_begin, .gss_turn = gss_turn, .gss_end = gss_end,
	.now_ms = now_ms, .wall_ms = now_ms, .wake = wake, .chance = chance, .conn_send = conn_send,
	.conn_resume = conn_resume, .conn_close = conn_close, .conn_peer = conn_peer, .conn_open = conn_open };

/* One frame of what e has sent; NULL: there is none. */
static void *
frame_of(struct end *e, uint32_t *len)
{
	if (e->len < 4)
		return NULL;
	*len = rk_get32(e->bytes);
	void *frame = rk_mem_try(*len + 1);
	memcpy(frame, e->bytes + 4, *len);
	e->len -= *len + 4;
	memmove(e->bytes, e->bytes + 4 + *len, e->len);
	return frame;
}

static void
told_sent(struct end *e)
{
	for (; e->sends > 0; e->sends--)
		if (e->conn.ours)
			node_link_sent(&e->conn);
		else
			node_sent(node, &e->conn);
}

static void
later(int64_t ms)
{
	world.now_ms += ms;
	rk_timers_run(&node->timers, world.now_ms);
}

/* Both sides say what they have to say; what was said before an end is heard. */
static void
talk(void)
{
	struct end *g = &world.guest, *h = &world.host;
	uint32_t len;
	void *frame;

	for (int i = 0; i < 100 && !g->closed; i++) {
		told_sent(g), told_sent(h);
		if (h->reading && !h->closed && (frame = frame_of(g, &len)) != NULL) {
			h->reading = false;
			node_frame(node, &h->conn, frame, len);
		}
		if (g->reading && (frame = frame_of(h, &len)) != NULL) {
			g->reading = false;
			node_link_frame(&g->conn, frame, len);
		}
	}
}

static void
hang_up(void)
{
	node->failed = true; /* no controller is to hear of it */
	if (world.host.conn.node != NULL)
		node_gone(node, &world.host.conn);
	if (world.guest.conn.node != NULL)
		node_link_gone(&world.guest.conn);
	free(world.host.bytes);
	free(world.guest.bytes);
	world.host.bytes = world.guest.bytes = NULL;
	world.host.len = world.guest.len = 0;
	node->failed = false;
}

/* --- a stranger: one request, and the answer if there is one yet */

static const void *
heard(int16_t key, int16_t version)
{
	const struct kp_api *api = kp_api(key);
	void *res = rk_arena_raw(&arena, kp_desc_size(api->res));
	uint32_t len;
	size_t used;
	uint8_t *frame = frame_of(&world.host, &len);

	if (frame == NULL)
		return NULL;
	told_sent(&world.host);
	uint32_t head = version >= api->flex && key != KP_API_VERSIONS ? 5 : 4;
	ck_assert_int_eq((int32_t)rk_get32(frame), correlation);
	struct rk_str body = rk_arena_str(&arena, (struct rk_str){ (char *)frame + head, (int32_t)(len - head) });
	ck_assert_int_eq(kp_read(api->res, version, body.at, (size_t)body.len, &arena, res, &used), RK_OK);
	rk_mem_put(frame);
	return res;
}

static const void *
ask(int16_t key, int16_t version, const void *req)
{
	const struct kp_api *api = kp_api(key);
	struct kp_head h = { .key = key, .version = version, .correlation_id = ++correlation, .client_id = rk_lit("t"),
		.flex = version >= api->flex };
	struct rk_out o;

	ck_assert(world.host.reading && !world.host.closed);
	rk_out_init(&o, &arena);
	kp_head_write(&h, &o);
	kp_write(api->req, version, req, &o);
	struct rk_str flat = rk_out_flat(&o, &arena);
	void *frame = rk_mem_try((size_t)flat.len);
	memcpy(frame, flat.at, (size_t)flat.len);
	world.host.reading = false;
	node_frame(node, &world.host.conn, frame, (uint32_t)flat.len);
	return heard(key, version);
}

static int
handshake(const char *mechanism)
{
	struct kp_sasl_handshake_req q = { rk_str_of(mechanism) };
	const struct kp_sasl_handshake_res *a = ask(KP_SASL_HANDSHAKE, 1, &q);

	return a == NULL ? -1 : a->error_code;
}

static const struct kp_sasl_authenticate_res *
plain(const char *user, const char *password)
{
	struct kp_sasl_authenticate_req q = { rk_arena_print(&arena, "%c%s%c%s", 0, user, 0, password) };

	ck_assert_int_eq(handshake("PLAIN"), 0);
	return ask(KP_SASL_AUTHENTICATE, 1, &q);
}

static const struct kp_describe_cluster_res *
ordinary(void)
{
	struct kp_describe_cluster_req q;

	kp_defaults(&kp_describe_cluster_req_d, &q);
	return ask(KP_DESCRIBE_CLUSTER, 0, &q);
}

static const char *
owner(void)
{
	return ((struct node_conn *)world.host.conn.node)->who->principal.at;
}

/* --- the node */

static void
add_user(const char *name, int8_t mechanism, const char *password)
{
	struct kp_alter_user_scram_credentials_req_upsertions u = { rk_str_of(name), mechanism, 4096, rk_lit("salt"),
		RK_STR_NULL };
	struct kp_alter_user_scram_credentials_req q = { .upsertions = { .at = &u, .len = 1 } };
	struct kp_alter_user_scram_credentials_res a = { 0 };
	enum rk_digest d = mechanism == 1 ? RK_SHA256 : RK_SHA512;
	uint8_t salted[RK_DIGEST_MAX];

	rk_pbkdf2(d, rk_str_of(password), u.salt, u.iterations, salted);
	u.salted_password = (struct rk_str){ (char *)salted, (int32_t)rk_digest_len(d) };
	t_begin();
	meta_alter_scram(&t_plan, &q, &a);
	ck_assert(a.results.len == 1 && a.results.at[0].error_code == 0);
	t_commit();
}

/* Its first listener is for logins, and the one at which it reaches brokers. */
static void
configure(const char *between, const char *life)
{
	const char *const pairs[] = { "process.roles=broker,controller", "node.id=1", "log.dirs=/d",
		"listeners=IN://h:9,CONTROLLER://h:10", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@h:10", "inter.broker.listener.name=IN",
		"listener.security.protocol.map=IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms=GSSAPI,PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.in.plain.sasl.jaas.config=m required username=node password=a user_node=a user_alice=b user_bob=c;",
		"listener.name.in.scram-sha-256.sasl.jaas.config=m required username=node password=two;",
		"listener.name.in.scram-sha-512.sasl.jaas.config=m required username=node password=five;",
		"listener.name.in.gssapi.sasl.jaas.config=m required keyTab=\"/k\" principal=\"node/h@R\";",
		rk_arena_print(&arena, "sasl.mechanism.inter.broker.protocol=%s", between).at,
		"listener.name.in.plain.sasl.server.max.receive.size=9", /* Kafka passes over it: no mechanism has its own */
		rk_arena_print(&arena, "connections.max.reauth.ms=%s", life).at };
	struct conf_notes notes = { .arena = &arena };

	conf_free(node->conf);
	node->conf = conf_make(pairs, rk_countof(pairs), &notes);
	ck_assert_msg(notes.errors == 0, "%s", notes.count > 0 ? notes.at[0].text.at : "");
	node->shared.conf = node->conf;
	node_tickets_close(node);
	ck_assert(node_tickets_open(node));
}

static void
setup(void)
{
	static struct api_node duties = { .finish = node_serve_finish, .pass = node_serve_pass };

	broker_begin();
	rk_arena_init(&arena, 64 << 20);
	memset(&world, 0, sizeof world);
	world.env.world = &calls;
	world.now_ms = 5000;
	node = rk_new(struct node);
	*node = (struct node){ .env = &world.env, .image = t_image, .core = b.core, .ready = true,
		.lease_ms = INT64_MAX };
	node->shared = (struct api_shared){ .node = &duties, .env = &world.env, .core = node->core, .image = t_image,
		.timers = &node->timers, .cluster_id = "c", .node_id = 1, .leader_id = 1 };
	rk_list_init(&node->conns);
	rk_list_init(&node->wires);
	configure("PLAIN", "0");
	add_user("node", 1, "two");
	add_user("node", 2, "five");
}

static void
teardown(void)
{
	hang_up();
	node_links_free(node);
	node_serve_free(node);
	node_tickets_close(node);
	node_delegated_free(node);
	for (uint32_t i = 0; i < rk_countof(exchanges); i++)
		ck_assert_ptr_null(exchanges[i]);
	ck_assert_uint_eq(node->timers.count, 0);
	rk_timers_free(&node->timers);
	node_count_free(node);
	node_calls_free(node);
	conf_free(node->conf);
	rk_mem_put(node);
	rk_arena_free(&arena);
	broker_end();
}

/* --- claims */

START_TEST(a_connection_is_whose_who_logged_in)
{
	connect_();
	ck_assert_str_eq(owner(), "User:ANONYMOUS");
	const struct kp_sasl_authenticate_res *a = plain("alice", "b");
	ck_assert(a != NULL && a->error_code == 0 && a->session_lifetime_ms == 0);
	ck_assert_str_eq(owner(), "User:alice");
	ck_assert(ordinary() != NULL);
	ck_assert_int_eq(handshake("PLAIN"), rk_err_wire(RK_ILLEGAL_SASL_STATE));
	ck_assert(ordinary() != NULL);
}
END_TEST

START_TEST(nothing_else_comes_before_a_login)
{
	struct kp_api_versions_req q;

	kp_defaults(&kp_api_versions_req_d, &q);
	for (int greets = 0; greets < 3; greets++) {
		connect_();
		ck_assert_uint_eq(world.host.conn.frame_max, 524288);
		for (int i = 0; i < greets; i++)
			ck_assert((ask(KP_API_VERSIONS, 0, &q) != NULL) == (i == 0));
		if (greets < 2)
			ck_assert_ptr_null(ordinary());
		ck_assert(world.host.closed);
		hang_up();
	}
	connect_();
	ck_assert_int_eq(handshake("PLAIN"), 0);
	ck_assert_ptr_null(ordinary());
	later(100);
	const struct kp_describe_cluster_res *a = heard(KP_DESCRIBE_CLUSTER, 0);
	ck_assert(a != NULL && a->error_code == rk_err_wire(RK_ILLEGAL_SASL_STATE) && a->brokers.len == 0);
	ck_assert(world.host.closed);
}
END_TEST

START_TEST(a_wrong_password_costs_time_and_the_connection)
{
	connect_();
	ck_assert_ptr_null(plain("alice", "c"));
	ck_assert(!world.host.reading);
	later(99);
	ck_assert_uint_eq(world.host.len, 0);
	later(1);
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert_int_eq(a->error_code, rk_err_wire(RK_SASL_AUTHENTICATION_FAILED));
	ck_assert(rk_str_is(a->error_message, "Authentication failed: Invalid username or password"));
	ck_assert(world.host.closed);
	ck_assert_str_eq(owner(), "User:ANONYMOUS");
	hang_up();
	connect_(); /* who leaves before hearing of it leaves nothing behind */
	ck_assert_ptr_null(plain("alice", "c"));
}
END_TEST

START_TEST(a_session_ends_unless_its_user_renews_it)
{
	configure("PLAIN", "5000");
	connect_();
	ck_assert_int_eq(plain("alice", "b")->session_lifetime_ms, 5000);
	later(4000);
	ck_assert_int_eq(plain("alice", "b")->session_lifetime_ms, 5000);
	ck_assert_int_eq(handshake("PLAIN"), rk_err_wire(RK_ILLEGAL_SASL_STATE)); /* not twice in a second */
	later(4999);
	ck_assert(ordinary() != NULL);
	later(1);
	ck_assert_int_eq(plain("alice", "b")->session_lifetime_ms, 5000); /* late, but it does */
	later(5000);
	ck_assert_ptr_null(ordinary());
	ck_assert(world.host.closed);
	hang_up();
	connect_();
	ck_assert_int_eq(plain("alice", "b")->error_code, 0);
	ck_assert_ptr_null(plain("bob", "c"));
	later(100);
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert(rk_str_is(a->error_message,
	    "Cannot change principals during re-authentication from User.alice: User.bob"));
	ck_assert_str_eq(owner(), "User:alice");
}
END_TEST

START_TEST(a_session_is_renewed_by_the_mechanism_that_began_it)
{
	configure("PLAIN", "5000");
	connect_();
	ck_assert_int_eq(plain("alice", "b")->error_code, 0);
	ck_assert_int_eq(handshake("SCRAM-SHA-256"), 0);
	ck_assert_ptr_null(ordinary());
	ck_assert(world.host.closed);
}
END_TEST

/* Logs in by SCRAM with alice's delegation token, which ends at end_ms; its last answer, or NULL. */
static const struct kp_sasl_authenticate_res *
by_token(enum access_mechanism m, int64_t end_ms)
{
	struct kp_delegation_token_record r = { .owner = rk_lit("User:alice"), .requester = rk_lit("User:bob"),
		.max_timestamp = end_ms, .expiration_timestamp = end_ms, .token_id = rk_lit("AAAAAAAAAAAAAAAAAAAAAQ") };
	const struct kp_sasl_authenticate_res *a = NULL;
	struct access_client c = { .arena = &arena, .mechanism = m, .user = r.token_id, .token = true };
	struct kp_sasl_authenticate_req q;

	t_begin();
	meta_plan_add(&t_plan, KP_DELEGATION_TOKEN_RECORD, &r);
	t_commit();
	c.password = rk_base64(meta_token_hmac(node->conf, r.token_id, &arena), &arena);
	ck_assert_int_eq(handshake(access_mechanism_name(m)), 0);
	while (access_client_say(&c, a == NULL ? RK_STR_NULL : a->auth_bytes, &q.auth_bytes) == ACCESS_MORE)
		if ((a = ask(KP_SASL_AUTHENTICATE, 1, &q)) == NULL)
			break;
	return a;
}

START_TEST(a_token_is_its_owners_login_until_it_ends)
{
	for (int m = ACCESS_SCRAM_SHA_256; m <= ACCESS_SCRAM_SHA_512; m++) {
		node->conf->delegation_token_secret_key = "secret";
		connect_();
		const struct kp_sasl_authenticate_res *a = by_token((enum access_mechanism)m, world.now_ms + 3000);
		ck_assert(a != NULL && a->error_code == 0 && a->session_lifetime_ms == 3000);
		ck_assert_str_eq(owner(), "User:alice");
		ck_assert(((struct node_conn *)world.host.conn.node)->who->token);
		later(2999);
		ck_assert(ordinary() != NULL);
		later(1);
		ck_assert_ptr_null(ordinary());
		ck_assert(world.host.closed);
		hang_up();
		connect_();
		ck_assert_ptr_null(by_token((enum access_mechanism)m, world.now_ms - 1));
		later(100);
		a = heard(KP_SASL_AUTHENTICATE, 1);
		ck_assert_int_eq(a->error_code, rk_err_wire(RK_SASL_AUTHENTICATION_FAILED));
		ck_assert(world.host.closed);
		hang_up();
	}
	node->conf->delegation_token_secret_key = NULL;
}
END_TEST

/* Commits one record, and lets the node react to it. */
static void
apply(int16_t type, const void *record)
{
	t_begin();
	meta_plan_add(&t_plan, type, record);
	t_commit();
	node_login_heard(node, type, NULL);
	node_login_turn(node);
}

static void
delete_credential(const char *user, int8_t mechanism)
{
	apply(KP_REMOVE_USER_SCRAM_CREDENTIAL_RECORD,
	    &(struct kp_remove_user_scram_credential_record){ .name = rk_str_of(user), .mechanism = mechanism });
}

/* Authenticates as carol by SCRAM-SHA-256; the last response, or NULL. */
static const struct kp_sasl_authenticate_res *
as_carol(bool deleted_midway)
{
	struct access_client c = { .arena = &arena, .mechanism = ACCESS_SCRAM_SHA_256, .user = rk_lit("carol"),
		.password = rk_lit("pw") };
	const struct kp_sasl_authenticate_res *a = NULL;
	struct kp_sasl_authenticate_req q;

	add_user("carol", 1, "pw");
	connect_();
	ck_assert_int_eq(handshake("SCRAM-SHA-256"), 0);
	while (access_client_say(&c, a == NULL ? RK_STR_NULL : a->auth_bytes, &q.auth_bytes) == ACCESS_MORE) {
		if (a != NULL && deleted_midway)
			delete_credential("carol", 1);
		if ((a = ask(KP_SASL_AUTHENTICATE, 1, &q)) == NULL)
			break;
	}
	return a;
}

START_TEST(deleting_a_credential_closes_its_connections_and_no_others)
{
	ck_assert_int_eq(as_carol(false)->error_code, 0);
	add_user("carol", 1, "another");
	add_user("carol", 2, "pw");
	delete_credential("carol", 2);
	delete_credential("node", 1);
	ck_assert_ptr_nonnull(ordinary());
	delete_credential("carol", 1);
	ck_assert(world.host.closed);
	hang_up();
	add_user("alice", 1, "pw");
	connect_();
	ck_assert_int_eq(plain("alice", "b")->error_code, 0);
	delete_credential("alice", 1);
	ck_assert_ptr_nonnull(ordinary());
}
END_TEST

START_TEST(an_authentication_does_not_outlast_its_credential)
{
	ck_assert_ptr_null(as_carol(true));
	later(100);
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert_int_eq(a->error_code, rk_err_wire(RK_SASL_AUTHENTICATION_FAILED));
	ck_assert(world.host.closed);
}
END_TEST

START_TEST(a_token_that_is_ended_early_ends_its_sessions)
{
	const struct kp_delegation_token_record shorter = { .owner = rk_lit("User:alice"), .requester = rk_lit("User:bob"),
		.max_timestamp = world.now_ms + 3000, .expiration_timestamp = world.now_ms + 1000,
		.token_id = rk_lit("AAAAAAAAAAAAAAAAAAAAAQ") };

	node->conf->delegation_token_secret_key = "secret";
	connect_();
	ck_assert_int_eq(by_token(ACCESS_SCRAM_SHA_256, world.now_ms + 3000)->error_code, 0);
	apply(KP_DELEGATION_TOKEN_RECORD, &shorter);
	later(999);
	ck_assert_ptr_nonnull(ordinary());
	later(1);
	ck_assert_ptr_null(ordinary());
	hang_up();
	connect_();
	ck_assert_int_eq(by_token(ACCESS_SCRAM_SHA_512, world.now_ms + 3000)->error_code, 0);
	apply(KP_REMOVE_DELEGATION_TOKEN_RECORD, &(struct kp_remove_delegation_token_record){ .token_id = shorter.token_id });
	ck_assert(world.host.closed);
	node->conf->delegation_token_secret_key = NULL;
}
END_TEST

static int answers;
static enum rk_err last;

static void
answered(struct node_ask *a, enum rk_err err, const void *res, int16_t version)
{
	(void)a;
	(void)version;
	ck_assert((res != NULL) == (err == RK_OK));
	answers++;
	last = err;
}

START_TEST(nodes_log_in_to_nodes_and_stay)
{
	struct node_link *l = node_link_new(node, RK_TO_BROKER, "broker-1", "h", 9);
	struct kp_describe_cluster_req q;
	struct node_ask a;

	configure(access_mechanism_name((enum access_mechanism)_i), "3000");
	kp_defaults(&kp_describe_cluster_req_d, &q);
	node_ask_init(&a, answered);
	answers = 0;
	for (int i = 0; i < 8; i++) { /* many sessions, one connection */
		node_link_ask(l, &a, KP_DESCRIBE_CLUSTER, 0, 0, &q, 1000);
		talk();
		ck_assert(answers == i + 1 && last == RK_OK);
		ck_assert_str_eq(owner(), "User:node");
		later(1350);
		talk();
	}
	node_link_free(l);
}
END_TEST

START_TEST(a_node_that_is_refused_says_why)
{
	struct node_link *l = node_link_new(node, RK_TO_BROKER, "broker-1", "h", 9);
	struct kp_describe_cluster_req q;
	struct node_ask a;

	configure(_i == 0 ? "SCRAM-SHA-256" : "NTLM", "0");
	add_user("node", 1, "another");
	kp_defaults(&kp_describe_cluster_req_d, &q);
	node_ask_init(&a, answered);
	answers = 0;
	node_link_ask(l, &a, KP_DESCRIBE_CLUSTER, 0, 0, &q, 10000);
	talk();
	later(100);
	talk();
	ck_assert(world.guest.closed);
	node_link_gone(&world.guest.conn);
	ck_assert(answers == 1 && last == RK_NETWORK_EXCEPTION);
	ck_assert_str_eq(node_link_why(l), "SASL authentication failed");
	node_link_free(l);
}
END_TEST

/* --- Kerberos */

static const struct kp_sasl_authenticate_res *
ticket(const char *message)
{
	struct kp_sasl_authenticate_req q = { rk_str_of(message) };

	return ask(KP_SASL_AUTHENTICATE, 1, &q);
}

START_TEST(a_login_waits_for_its_ticket_to_be_read)
{
	connect_();
	ck_assert_int_eq(handshake("GSSAPI"), 0);
	ck_assert_ptr_null(ticket("alice@R"));
	later(1000);
	ck_assert(!world.host.reading && world.host.len == 0);
	ck_assert(tickets_are_read());
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert(a != NULL && a->error_code == 0 && rk_str_is(a->auth_bytes, "who?"));
	ck_assert_str_eq(owner(), "User:ANONYMOUS");
	ck_assert_ptr_null(ticket("alice@R"));
	ck_assert(tickets_are_read());
	a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert(a != NULL && a->error_code == 0 && a->auth_bytes.len == 0);
	ck_assert_str_eq(owner(), "User:alice");
	ck_assert_ptr_null(exchanges[0]); /* nothing is kept of it */
	ck_assert(ordinary() != NULL);
}
END_TEST

START_TEST(who_leaves_meanwhile_leaves_nothing_behind)
{
	connect_();
	ck_assert_int_eq(handshake("GSSAPI"), 0);
	ck_assert_ptr_null(ticket("alice@R"));
	hang_up();
	ck_assert(!tickets_are_read());
}
END_TEST

static void
note_stop(void *arg, enum rk_err err)
{
	ck_assert_int_eq(err, RK_OK);
	*(bool *)arg = true;
}

/* A worker's result, or the login's timer, can follow the end of the shutdown in the same batch of events. */
START_TEST(a_login_can_resume_after_the_shutdown_has_finished)
{
	struct node_broker broker = { .node = node, .left_soon = { .at_ms = INT64_MAX, .fire = node_broker_left_soon } };
	bool stopped = false;

	node->broker = &broker;
	connect_();
	ck_assert_int_eq(handshake("GSSAPI"), 0);
	ck_assert_ptr_null(ticket("alice@R"));
	node_stop(node, note_stop, &stopped);
	later(0);
	settle();
	pass(20);
	ck_assert(stopped);
	if (_i == 1)
		later(1000);
	ck_assert(tickets_are_read());
	ck_assert_ptr_nonnull(heard(KP_SASL_AUTHENTICATE, 1));
	node->broker = NULL;
}
END_TEST

START_TEST(a_ticket_that_is_never_read_is_refused)
{
	connect_();
	ck_assert_int_eq(handshake("GSSAPI"), 0);
	ck_assert_ptr_null(ticket("alice@R"));
	for (int i = 0; i < 600; i++)
		later(20);
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert(a != NULL && a->error_code == rk_err_wire(RK_SASL_AUTHENTICATION_FAILED));
	ck_assert(world.host.closed);
}
END_TEST

START_TEST(a_bad_ticket_is_refused_as_kafka_does_it)
{
	static const struct {
		const char *first, *then, *says; /* says NULL: the connection ends without a word */
	} row[] = {
		{ "old", NULL,
		    "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI" },
		{ "late", NULL, NULL },
		{ "alice@R", "alice@ELSEWHERE", "Authentication failed: no rule in this node's "
		    "sasl.kerberos.principal.to.local.rules matches alice@ELSEWHERE" },
	};
	connect_();
	ck_assert_int_eq(handshake("GSSAPI"), 0);
	ck_assert_ptr_null(ticket(row[_i].first));
	ck_assert(tickets_are_read());
	if (row[_i].then != NULL) {
		ck_assert(heard(KP_SASL_AUTHENTICATE, 1) != NULL);
		ck_assert_ptr_null(ticket(row[_i].then));
		ck_assert(tickets_are_read());
	}
	later(100);
	const struct kp_sasl_authenticate_res *a = heard(KP_SASL_AUTHENTICATE, 1);
	ck_assert((a != NULL) == (row[_i].says != NULL));
	ck_assert(a == NULL || rk_str_is(a->error_message, row[_i].says));
	ck_assert(world.host.closed);
	ck_assert_str_eq(owner(), "User:ANONYMOUS");
}
END_TEST

START_TEST(nodes_log_in_to_nodes_by_tickets)
{
	struct node_link *l = node_link_new(node, RK_TO_BROKER, "broker-1", "h", 9);
	struct kp_describe_cluster_req q;
	struct node_ask a;

	configure("GSSAPI", "3000");
	kp_defaults(&kp_describe_cluster_req_d, &q);
	node_ask_init(&a, answered);
	answers = 0;
	for (int i = 0; i < 3; i++) {
		node_link_ask(l, &a, KP_DESCRIBE_CLUSTER, 0, 0, &q, 1000);
		do
			talk();
		while (tickets_are_read());
		ck_assert(answers == i + 1 && last == RK_OK);
		ck_assert_str_eq(owner(), "User:node");
		later(2700); /* it logs in again */
	}
	node_link_free(l); /* and does not end it */
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("login");
	TCase *c = tcase_create("login");

	tcase_add_checked_fixture(c, setup, teardown);
	tcase_add_test(c, a_connection_is_whose_who_logged_in);
	tcase_add_test(c, nothing_else_comes_before_a_login);
	tcase_add_test(c, a_wrong_password_costs_time_and_the_connection);
	tcase_add_test(c, a_session_ends_unless_its_user_renews_it);
	tcase_add_test(c, a_session_is_renewed_by_the_mechanism_that_began_it);
	tcase_add_test(c, a_token_is_its_owners_login_until_it_ends);
	tcase_add_test(c, deleting_a_credential_closes_its_connections_and_no_others);
	tcase_add_test(c, an_authentication_does_not_outlast_its_credential);
	tcase_add_test(c, a_token_that_is_ended_early_ends_its_sessions);
	tcase_add_loop_test(c, nodes_log_in_to_nodes_and_stay, 0, ACCESS_PASSWORDS);
	tcase_add_loop_test(c, a_node_that_is_refused_says_why, 0, 2);
	tcase_add_test(c, a_login_waits_for_its_ticket_to_be_read);
	tcase_add_test(c, who_leaves_meanwhile_leaves_nothing_behind);
	tcase_add_loop_test(c, a_login_can_resume_after_the_shutdown_has_finished, 0, 2);
	tcase_add_test(c, a_ticket_that_is_never_read_is_refused);
	tcase_add_loop_test(c, a_bad_ticket_is_refused_as_kafka_does_it, 0, 3);
	tcase_add_test(c, nodes_log_in_to_nodes_by_tickets);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
