/* t_vars.c - the variables of Kafka's container image become its settings, and mistyped ones are named. */
#include "src/cmd/server/server_vars.h"
#include "tests/claim.h"

static struct rk_arena arena;
static struct cmd_vars vars;
static struct cmd_props file;
static char said[4096];
static const char *override[3]; /* up to the first NULL */
static const char *there; /* the one path that exists */

int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

static bool
exists(void *arg, const char *path)
{
	(void)arg;
	return there != NULL && strcmp(path, there) == 0;
}

static struct rk_str
content(void *arg, const char *path, struct rk_arena *a, struct rk_str *why)
{
	if (exists(arg, path))
		return rk_lit("se\\same\n");
	*why = rk_arena_print(a, "%s: no such file", path);
	return RK_STR_NULL;
}

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	snprintf(said, sizeof said, "%s", line);
}

static const char *
data_dir(bool bitnami)
{
	return bitnami && exists(NULL, CMD_BITNAMI_DATA) ? CMD_BITNAMI_DATA : CMD_DATA_DIR;
}

static bool
read_all(char *const *all)
{
	static const struct conf_world world = {.file = content, .exists = exists};

	said[0] = 0;
	vars = (struct cmd_vars){.arena = &arena, .world = &world, .all = all, .data_dir = data_dir, .override = override};
	while (override[vars.overrides] != NULL)
		vars.overrides++;
	return cmd_vars_read(&vars, file.count > 0 ? &file : NULL);
}
#define READ(...) read_all((char *[]){__VA_ARGS__, NULL})

static const char *
get(const char *key)
{
	for (uint32_t i = 0; i < vars.count; i++)
		if (strcmp(vars.at[i].key, key) == 0)
			return vars.at[i].value;
	return "(not set)";
}

static void
before(void)
{
	rk_arena_init(&arena, 64 << 20);
	rk_say_to(hear, NULL, RK_INFO);
	there = NULL;
}

static void
after(void)
{
	cmd_props_free(&file);
	rk_arena_free(&arena);
}

START_TEST(underscores_are_dots_underscores_and_dashes)
{
	ck_assert(READ("KAFKA_NUM_PARTITIONS=3", "KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG=a=b",
	    "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="));
	ck_assert_str_eq(get("num.partitions"), "3");
	ck_assert_str_eq(get("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config"), "a=b");
	ck_assert_str_eq(get("ssl.endpoint.identification.algorithm"), "");
}
END_TEST

START_TEST(a_value_is_read_as_in_a_file_and_may_have_lines)
{
	ck_assert(READ("KAFKA_SUPER_USERS=a\\\\b\\nc \\\n   d\ne=f"));
	ck_assert_str_eq(get("super.users"), "a\\b\nc d\ne=f");
	ck_assert(!READ("KAFKA_SUPER_USERS=C:\\users"));
	ck_assert_ptr_nonnull(strstr(said, "KAFKA_SUPER_USERS: \\u must be"));
}
END_TEST

START_TEST(a_slip_is_named_with_what_was_meant)
{
	static char *const slip[][2] = {
	    {"KAFKA_ADVERTISED_LISTNERS=x", "KAFKA_ADVERTISED_LISTENERS"},
	    {"KAFKA_NODEID=1", "KAFKA_NODE_ID"},
	    {"KAFKA_NODE__ID=1", "KAFKA_NODE_ID"},
	    {"KAKFA_NODE_ID=1", "KAFKA_NODE_ID"},
	    {"KAFA_NODE_ID=1", "KAFKA_NODE_ID"},
	    {"kafka_node_id=1", "KAFKA_NODE_ID"},
	    {"KAFKA_CFG_SSL_CLEINT_AUTH=required", "KAFKA_SSL_CLIENT_AUTH"},
	    {"KAKFA_LISTENER_NAME_EXT_SSL_CLIENT_AUTH=required", "KAFKA_LISTENER_NAME_EXT_SSL_CLIENT_AUTH"},
	    {"KAFKA_SSL_KEYSTORE_FILNAME=x", "KAFKA_SSL_KEYSTORE_FILENAME"},
	    {"KAFKA_LISTENER_NAME_A__B_SSL_CLEINT_AUTH=x", "KAFKA_LISTENER_NAME_A__B_SSL_CLIENT_AUTH"},
	    {"KAFKA_LISTENER_NAME_A_PLAIN_SASL_JASS_CONFIG=x", "KAFKA_LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG"},
	    {"CLUSTERID=x", "CLUSTER_ID"},
	    {"CLUTSER_ID=x", "CLUSTER_ID"},
	};

	for (uint32_t i = 0; i < rk_countof(slip); i++) {
		bool starts = READ(slip[i][0]);
		ck_assert_str_eq(said, rk_arena_print(&arena,
		    "the environment variable %.*s matches no config%s: use %s, or remove it",
		    (int)strcspn(slip[i][0], "="), slip[i][0], starts ? " and is ignored" : "", slip[i][1]).at);
	}
}
END_TEST

START_TEST(a_misspelling_stops_the_start_only_where_it_matters)
{
	static char roles[] = "KAFKA_PROCESS_ROLES=broker", plain[] = "KAFKA_LISTENERS=PLAINTEXT://:1",
	    tls[] = "KAFKA_LISTENERS=A://:1,B://:2", sasl[] = "KAFKA_ADVERTISED_LISTENERS=c://c:1",
	    map[] = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT, B:SSL,C:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,"
	    "PLAINTEXT:PLAINTEXT";
	/* The variable; a setting with which it is a warning (NULL: none); a setting with which it is an error. */
	static char *const cases[][3] = {
	    {"KAFKA_NUM_PARTITONS=3", sasl, NULL},
	    {"CLUSTERID=x", tls, NULL},
	    {"KAFKA_AUTHORISER_CLASS_NAME=", tls, NULL},
	    {"KAFKA_LISTENER_NAME_B_MAX_CONECTIONS=5", tls, NULL},
	    {"KAFKA_SSL_ENABLED_MECHANISMS=PLAIN", tls, sasl},
	    {"KAFKA_SSL_ENABLED_MECHANISMS=PLAIN", plain, "KAFKA_LISTENERS=${env:L}"},
	    {"KAFKA_CONNECTIONS_MAX_REAUTH_MSS=5", tls, "KAFKA_CONTROLLER_LISTENER_NAMES=C"},
	    {"KAFKA_LISTENER_NAME_C_PLAIN_SASL_JASS_CONFIG=x", plain, sasl},
	    {"KAFKA_CONFIG_PROVIDER=file", tls, sasl},
	    {"KAFKA_SSL_CLEINT_AUTH=required", sasl, tls},
	    {"KAKFA_SSL_CLIENT_AUTH=required", plain, "KAFKA_LISTENERS=SSL://:1"},
	    {"KAFKA_SSL_TRUSTSTORE_FILNAME=a", plain, tls},
	    {"KAFKA_SUPER_USER=User:a", tls, "KAFKA_AUTHORIZER_CLASS_NAME=a"},
	    {"KAFKA_ADVERTISED_LISTNERS=SSL://a:1", plain, roles},
	    {"KAFKA_CONTROLLER_QUORUM_VOTER=1@a:1", roles, plain},
	    {"KAFKA_INTER_BROKER_LISTENER_NAMES=PLAINTEXT", plain, "KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SSL"},
	    {"KAFKA_SECURITY_INTER_BROKER_PROTOCOLS=PLAINTEXT", plain, "KAFKA_INTER_BROKER_LISTENER_NAME=B"},
	    {"KAFKA_INTER_BROKER_LISTENER_NAMES=B", NULL, tls},
	    {"KAFKA_PROCESS_ROLE=broker", NULL, plain},
	    {"KAFKA_CFG_LOGS_DIRS=/data", NULL, plain},
	    {"KAKFA_CFG_SSL_CLIENT_AUTH=required", "KAFKA_CFG_LISTENERS=A://:1", "KAFKA_CFG_LISTENERS=B://:1"},
	    {"KAFKA_LOGS_DIRS=/data", NULL, roles},
	    {"KAFKA_METADATA_LOG_DIRS=/data", NULL, plain},
	    {"KAFKA_LISTNERS=SSL://:1", NULL, roles},
	    {"KAFKA_AUTHORISER_CLASS_NAME=a", NULL, plain},
	};

	for (uint32_t i = 0; i < rk_countof(cases); i++)
		for (uint32_t k = 1; k <= 2; k++) {
			if (cases[i][k] == NULL)
				continue;
			ck_assert_msg(READ(cases[i][0], cases[i][k], map) == (k == 1), "%s %s", cases[i][0], cases[i][k]);
			ck_assert_ptr_nonnull(strstr(said, "matches no config"));
		}
	ck_assert(!READ("KAFKA_INTER_BROKER_LISTENER_NAMES=PLAINTEXT", plain,
	    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:SASL_PLAINTEXT"));
	ck_assert_ptr_nonnull(strstr(said, "use KAFKA_INTER_BROKER_LISTENER_NAME,"));
	cmd_props_set(&file, "listeners", "SASL_SSL://:1");
	ck_assert(!READ("KAFKA_SSL_ENABLED_MECHANISMS=PLAIN"));
	ck_assert(READ("KAFKA_SSL_ENABLED_MECHANISMS=PLAIN", plain));
}
END_TEST

START_TEST(what_is_meant_for_others_is_left_to_them)
{
	ck_assert(READ("KAFKA_PROCESS_ROLES=broker", "KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_OPTS=-Da", "KAFKA_JMX_PORT=1",
	    "KAFKA_LOG4J_LOGGERS=a", "KAFKA_PORT=tcp://a:1", "KAFKA_0_PORT_9092_TCP_ADDR=a", "KAFKA_SERVICE_HOST=a",
	    "PATH=/bin", "CLUSTER_ID=a", "CLUSTER_IP=a", "AKKA_NODE_ID=1", "no sign", "="));
	ck_assert_uint_eq(vars.count, 2); /* with log.dirs */
	ck_assert_str_eq(said, "");
	ck_assert(READ("KAFKA_NODE_IP=a", "KAFKA_NODE_ID=4"));
}
END_TEST

START_TEST(without_roles_or_a_file_it_is_a_cluster_of_one)
{
	ck_assert(READ("KAFKA_NODE_ID=7"));
	ck_assert_str_eq(get("controller.quorum.voters"), "7@127.0.0.1:9093");
	ck_assert_str_eq(get("advertised.listeners"), "PLAINTEXT://localhost:9092");
	ck_assert_str_eq(get("offsets.topic.replication.factor"), "1");
	ck_assert(READ("KAFKA_PROCESS_ROLES=broker"));
	ck_assert_str_eq(get("offsets.topic.replication.factor"), "(not set)");
	ck_assert(READ("KAFKA_BROKER_ID=2", "KAFKA_LISTENERS=PLAINTEXT://:1"));
	ck_assert_str_eq(get("controller.quorum.voters"), "2@127.0.0.1:9093");
	ck_assert_str_eq(get("listeners"), "PLAINTEXT://:1,CONTROLLER://127.0.0.1:9093");
	ck_assert(!READ("KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1"));
	cmd_props_set(&file, "log.dir", "/a");
	ck_assert(READ("PATH=/bin"));
	ck_assert_uint_eq(vars.count, 0);
}
END_TEST

START_TEST(listeners_follow_from_those_advertised)
{
	ck_assert(READ("KAFKA_PROCESS_ROLES=broker", "KAFKA_LISTENERS=",
	    "KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2,odd"));
	ck_assert_str_eq(get("listeners"), "A://:1,B://:2,odd");
	ck_assert(READ("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1"));
	ck_assert_str_eq(get("listeners"), "PLAINTEXT://:1,CONTROLLER://127.0.0.1:9093");
	ck_assert(READ("KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_ADVERTISED_PORT=2"));
	ck_assert_str_eq(get("advertised.listeners"), "PLAINTEXT://a:2");
	ck_assert_str_eq(get("listeners"), "PLAINTEXT://:2,CONTROLLER://127.0.0.1:9093");
	ck_assert(READ("KAFKA_ADVERTISED_HOST_NAME=a"));
	ck_assert_str_eq(get("advertised.listeners"), "PLAINTEXT://a:9092");
	ck_assert(READ("KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:1"));
	ck_assert_str_eq(get("advertised.listeners"), "PLAINTEXT://b:1");
	cmd_props_set(&file, "listeners", "A://:5");
	ck_assert(READ("KAFKA_ADVERTISED_LISTENERS=A://a:1"));
	ck_assert_str_eq(get("listeners"), "(not set)");
}
END_TEST

START_TEST(a_misspelling_of_the_default_listeners_is_a_warning)
{
	static char advertised[] = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1";

	ck_assert(READ("KAFKA_LISTNERS=PLAINTEXT://0.0.0.0:1", advertised));
	ck_assert_ptr_nonnull(strstr(said, "is ignored: use KAFKA_LISTENERS"));
	ck_assert(!READ("KAFKA_LISTNERS=PLAINTEXT://127.0.0.1:1", advertised));
	ck_assert(!READ("KAFKA_LISTNERS=PLAINTEXT://:2", advertised));
	ck_assert(!READ("KAFKA_LISTNERS=SSL://:1", advertised));
}
END_TEST

START_TEST(variables_of_zookeeper_mode_keep_their_meaning)
{
	ck_assert(READ("ZOOKEEPER_CONNECT=z:1", "KAFKA_BROKER_ID=-1"));
	ck_assert_str_eq(vars.zookeeper.value, "z:1");
	ck_assert_str_eq(get("advertised.listeners"), "(not set)");
	ck_assert_str_eq(get("broker.id"), "1");
	static char authorizer[] = "KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer";
	ck_assert(READ("ZOOKEEPER_CONNECT=z:1", authorizer));
	ck_assert_str_eq(get("authorizer.class.name"), CONF_AUTHORIZER);
	ck_assert(READ(authorizer));
	ck_assert_str_ne(get("authorizer.class.name"), CONF_AUTHORIZER);
	ck_assert(READ("KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:2"));
	ck_assert_str_eq(get("advertised.listeners"), "PLAINTEXT://a:2");
	ck_assert(READ("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:9093", "KAFKA_LISTENERS=PLAINTEXT://:9094"));
	ck_assert_str_eq(get("controller.quorum.voters"), "1@127.0.0.1:9095");
	ck_assert(READ("KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_LISTENERS=SSL://:2"));
	ck_assert_str_eq(get("advertised.listeners"), "(not set)");
}
END_TEST

START_TEST(an_added_controller_listener_is_protected_like_the_inter_broker_one)
{
	static char listeners[] = "KAFKA_LISTENERS=A://:1,B://:2",
	    map[] = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_SSL,B:PLAINTEXT",
	    login[] = "KAFKA_LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG=x";

	ck_assert(READ(listeners, map, login, "KAFKA_INTER_BROKER_LISTENER_NAME=A",
	    "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN"));
	ck_assert_str_eq(get("listener.security.protocol.map"), "A:SASL_SSL,B:PLAINTEXT,CONTROLLER:SASL_SSL");
	ck_assert_str_eq(get("listener.name.controller.plain.sasl.jaas.config"), "x");
	ck_assert_str_eq(get("sasl.mechanism.controller.protocol"), "PLAIN");
	ck_assert(READ(listeners, map, login, "KAFKA_INTER_BROKER_LISTENER_NAME=B"));
	ck_assert_str_eq(get("listener.security.protocol.map"), "A:SASL_SSL,B:PLAINTEXT,CONTROLLER:PLAINTEXT");
	ck_assert_str_eq(get("listener.name.controller.plain.sasl.jaas.config"), "(not set)");
	ck_assert(READ("KAFKA_LISTENERS=SSL://:1", "KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SSL"));
	ck_assert_ptr_nonnull(strstr(get("listener.security.protocol.map"), ",CONTROLLER:SSL"));

	static char *const padded[] = {"KAFKA_INTER_BROKER_LISTENER_NAME=A ", "KAFKA_INTER_BROKER_LISTENER_NAME=A\r",
	    "KAFKA_INTER_BROKER_LISTENER_NAME=\\u0041"};
	for (uint32_t i = 0; i < rk_countof(padded); i++) {
		ck_assert(READ(listeners, map, login, padded[i]));
		ck_assert_str_eq(get("listener.security.protocol.map"), "A:SASL_SSL,B:PLAINTEXT,CONTROLLER:SASL_SSL");
		ck_assert_str_eq(get("listener.name.controller.plain.sasl.jaas.config"), "x");
	}
	ck_assert(!READ(listeners, map, "KAFKA_INTER_BROKER_LISTENER_NAME=${env:NAME}"));
	ck_assert_ptr_nonnull(strstr(said, "has no entry in listener.security.protocol.map"));

	override[0] = "listener.name.a.ssl.client.auth=requested";
	override[1] = "listener.name.a.ssl.client.auth=required";
	ck_assert(READ(listeners, map, padded[0], "KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUTH=none"));
	ck_assert_str_eq(get("listener.name.controller.ssl.client.auth"), "required");
	override[0] = "sasl.mechanism.inter.broker.protocol=PLAIN";
	override[1] = "listener.name.A.ssl.client.auth=none"; /* the node ignores a name in upper case */
	ck_assert(READ(listeners, map, padded[0], "KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUTH=required"));
	ck_assert_str_eq(get("listener.name.controller.ssl.client.auth"), "required");
	ck_assert_str_eq(get("sasl.mechanism.controller.protocol"), "PLAIN");
	override[0] = override[1] = NULL;
}
END_TEST

START_TEST(a_node_that_no_other_can_join_has_one_replica)
{
	static char roles[] = "KAFKA_PROCESS_ROLES=broker,controller", named[] = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1",
	    local[] = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:1";
	/* The voters, the advertised listeners, one more variable, and the replication factor. */
	static char *const cases[][4] = {
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:2", named, "A=", "1"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "A=", "1"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3", "3"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_INTER_BROKER_LISTENER_NAME=B", "(not set)"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_DEFAULT_REPLICATION_FACTOR=1", "1"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_DEFAULT_REPLICATION_FACTOR=3", "(not set)"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_MIN_INSYNC_REPLICAS=2", "(not set)"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", local, "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=2", "(not set)"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:2", named, "A=", "(not set)"},
	    {"KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:2,2@localhost:3", local, "A=", "(not set)"},
	};

	for (uint32_t i = 0; i < rk_countof(cases); i++) {
		ck_assert(READ(roles, cases[i][0], cases[i][1], cases[i][2]));
		ck_assert_str_eq(get("offsets.topic.replication.factor"), cases[i][3]);
	}
	override[0] = "default.replication.factor=3";
	ck_assert(READ(roles, cases[0][0], local));
	ck_assert_str_eq(get("transaction.state.log.min.isr"), "(not set)");
	override[0] = NULL;
}
END_TEST

START_TEST(bitnamis_prefix_applies_unless_the_rest_is_complete)
{
	static char roles[] = "KAFKA_PROCESS_ROLES=broker", names[] = "KAFKA_CONTROLLER_LISTENER_NAMES=C";

	ck_assert(READ("KAFKA_CFG_LOG_RETENTION_MS=1", "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required",
	    "KAFKA_CFG_LISTENER_NAME_SASL_SSL_CLIENT_AUTH=none"));
	ck_assert_str_eq(get("log.retention.ms"), "1");
	ck_assert_str_eq(get("listener.name.sasl_ssl.ssl.client.auth"), "required");
	ck_assert_str_eq(get("listener.name.sasl.ssl.client.auth"), "none");
	ck_assert(READ(roles, names, "KAFKA_CFG_LOG_RETENTION_MS=1"));
	ck_assert_str_eq(get("log.retention.ms"), "(not set)");
	ck_assert_ptr_nonnull(strstr(said, "use KAFKA_LOG_RETENTION_MS"));
	ck_assert(READ(roles, names, "KAFKA_CFG_LOG_DIR_FAILURE_TIMEOUT_MS=5", "KAFKA_CFG_CONFIG_PROVIDERS=file"));
	ck_assert(!READ(roles, names, "KAFKA_CFG_LOG_DIRS=/data"));
	ck_assert(!READ(roles, names, "KAFKA_CFG_LISTENER_NAME_A_SSL_CLIENT_AUTH=required"));

	there = CMD_BITNAMI_DATA;
	ck_assert(READ("KAFKA_CFG_NUM_PARTITIONS=2", "KAFKA_NUM_PARTITIONS=3"));
	ck_assert_str_eq(get("num.partitions"), "3");
	ck_assert_ptr_nonnull(strstr(said, "KAFKA_CFG_NUM_PARTITIONS is ignored, because KAFKA_NUM_PARTITIONS"));
	ck_assert(!READ("KAFKA_CFG_PROCESS_ROLES=broker", "KAFKA_CFG_AUTHORIZER_CLASS_NAME=a",
	    "KAFKA_AUTHORIZER_CLASS_NAME="));
}
END_TEST

START_TEST(retention_that_was_ignored_stays_ignored)
{
	static char roles[] = "KAFKA_CFG_PROCESS_ROLES=broker", hours[] = "KAFKA_CFG_LOG_RETENTION_HOURS=1",
	    ms[] = "KAFKA_LOG_RETENTION_MS=1";

	ck_assert(READ(hours, "KAFKA_CFG_LISTENERS=A://:1", "KAFKA_LISTENERS=A://:1"));
	ck_assert_str_eq(get("log.retention.hours"), "(not set)");
	ck_assert_ptr_nonnull(strstr(said, "use KAFKA_LOG_RETENTION_HOURS"));
	ck_assert(READ(roles, ms, "KAFKA_CFG_LOG_RETENTION_MS=-1"));
	ck_assert_str_eq(get("log.retention.ms"), "-1");
	there = CMD_BITNAMI_DATA;
	ck_assert(READ(hours, "KAFKA_LOG_DIRS=/a"));
	ck_assert_str_eq(get("log.retention.hours"), "(not set)");
	ck_assert(READ(roles, "KAFKA_LOG_DIR=/a", ms, "KAFKA_LOG_RETENTION_HOURS=999", "KAFKA_AUTHORIZER_CLASS_NAME=a"));
	ck_assert_str_eq(get("log.retention.ms"), "(not set)");
	ck_assert_ptr_nonnull(strstr(said, "use KAFKA_CFG_LOG_RETENTION_MS"));
	ck_assert_str_eq(get("log.retention.hours"), "999");
	ck_assert_str_eq(get("log.dirs"), CMD_BITNAMI_DATA);
	ck_assert_str_eq(get("authorizer.class.name"), "a");
}
END_TEST

START_TEST(a_lost_quorum_variable_makes_no_standalone_node)
{
	static char roles[] = "KAFKA_CFG_PROCESS_ROLES=broker,controller";

	ck_assert(READ(roles));
	ck_assert(!READ(roles, "KAFKA_CFG_CONTROLLER_QUORUM_VOTER=1@a:1"));
	ck_assert(!READ(roles, "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVER=a:1"));
	ck_assert(!READ(roles, "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND=echo 1@a:1"));
	ck_assert_ptr_nonnull(strstr(said, "VOTERS_COMMAND is not supported"));

	static char *const ignored[] = {"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND=echo a:1", "NODE_ROLE=broker",
	    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS_FILE=/a", "KAFKA_KRAFT_QUORUM_VOTERS=1@a:1", "BROKER_ID_COMMAND=hostname",
	    "CONTROLLER_QUORUM_VOTERS=1@a:1", "controller.quorum.voters=1@a:1", "KAFKA_CFG_INITIAL_CONTROLLERS=1@a:1:b"};
	static char *const harmless[] = {"KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND=", "AWS_ROLE_ARN=a", "VOTERS_PORT=1",
	    "KAFKA_CONTROLLER_QUORUM_FETCH_TIMEOUT_MS=5", "KAFKA_CFG_CONTROLLER_QUORUM_FECTH_TIMEOUT_MS=5",
	    "KAFKA_CONTROLLER_QUORUM_SERVICE_HOST=a", "KAFKA_CREATE_TOPICS=a"};
	for (uint32_t i = 0; i < rk_countof(ignored); i++) {
		ck_assert_msg(!READ(roles, ignored[i]) && !READ(ignored[i]), "%s", ignored[i]);
		ck_assert_ptr_nonnull(strstr(said, "could become a separate cluster"));
	}
	for (uint32_t i = 0; i < rk_countof(harmless); i++)
		ck_assert_msg(READ(roles, harmless[i]) && READ(harmless[i]), "%s", harmless[i]);
	ck_assert(READ(roles, "KAFKA_INITIAL_CONTROLLERS=1@a:1:b"));
	ck_assert(!READ("KAFKA_INITIAL_CONTROLLERS=1@a:1:b"));
	ck_assert(READ(roles, "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1", "NODE_ROLE=broker"));
	ck_assert(!READ(roles, "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1", "KAFKA_NODE_ID_COMMAND=hostname"));
}
END_TEST

START_TEST(an_explicit_key_store_needs_a_trust_store_too)
{
	static char tls[] = "KAFKA_CFG_LISTENERS=SSL://:1", keys[] = "KAFKA_CFG_SSL_KEYSTORE_LOCATION=/a";

	ck_assert(!READ(tls, keys));
	ck_assert_ptr_nonnull(strstr(said, "has no trust store"));
	ck_assert(READ(tls, keys, "KAFKA_TLS_CLIENT_AUTH=none"));
	ck_assert(!READ(tls, keys, "KAFKA_TLS_CLIENT_AUTH=none", "KAFKA_TLS_SSL_CLIENT_AUTH=required"));
	there = "/bitnami/kafka/config/certs/kafka.truststore.jks";
	ck_assert(READ(tls, keys));
	ck_assert_str_eq(get("ssl.truststore.location"), there);
	ck_assert_str_eq(get("ssl.client.auth"), "required");
}
END_TEST

START_TEST(secrets_come_from_their_folder)
{
	there = "/etc/kafka/secrets/a";
	ck_assert(READ("KAFKA_SSL_KEYSTORE_FILENAME=a", "KAFKA_SSL_KEY_CREDENTIALS=a"));
	ck_assert_str_eq(get("ssl.keystore.location"), there);
	ck_assert_str_eq(get("ssl.key.password"), "se\\same");
	ck_assert(READ("KAFKA_SSL_TRUSTSTORE_FILENAME=b"));
	ck_assert_ptr_nonnull(strstr(said, "KAFKA_SSL_TRUSTSTORE_FILENAME is ignored, because no listener uses TLS"));
	ck_assert(!READ("KAFKA_SSL_TRUSTSTORE_FILENAME=b", "KAFKA_LISTENERS=SSL://:1"));
	ck_assert_ptr_nonnull(strstr(said, "KAFKA_SSL_TRUSTSTORE_FILENAME: /etc/kafka/secrets/b does not exist"));
	ck_assert(!READ("KAFKA_SSL_KEY_CREDENTIALS=b", "KAFKA_LISTENERS=SSL://:1"));
	ck_assert(!READ("KAFKA_SSL_KEY_CREDENTIALS=a", "KAFKA_SSL_KEY_PASSWORD=other"));
	ck_assert_str_eq(said, "KAFKA_SSL_KEY_CREDENTIALS and KAFKA_SSL_KEY_PASSWORD both set ssl.key.password: remove one");
}
END_TEST

START_TEST(a_message_is_traced_to_its_variable)
{
	ck_assert(READ("KAFKA_NUM_PARTITIONS=x"));
	ck_assert_str_eq(cmd_vars_blame(&vars, rk_lit("node.id is not num.partitions."), true), "KAFKA_NUM_PARTITIONS");
	ck_assert_str_eq(cmd_vars_blame(&vars, rk_lit("Missing \"broker.rack\""), true), "KAFKA_BROKER_RACK");
	ck_assert_ptr_null(cmd_vars_blame(&vars, rk_lit("Missing \"broker.rack\""), false));
	ck_assert_ptr_null(cmd_vars_blame(&vars, rk_lit("num.partitions.max"), true));
	ck_assert(READ("KAFKA_ADVERTISED_LISTENERS=host:9092"));
	ck_assert_str_eq(cmd_vars_blame(&vars, rk_lit("Unable to parse host:9092"), true), "KAFKA_ADVERTISED_LISTENERS");
}
END_TEST

START_TEST(there_is_a_limit)
{
	char **all = rk_arena_get(&arena, 2 * CMD_VARS_MAX + 1, sizeof *all);

	for (uint32_t i = 0; i < 2 * CMD_VARS_MAX; i++)
		all[i] = (char *)rk_arena_print(&arena, "KAFKA_X%u=1", i).at;
	ck_assert(!read_all(all));
	ck_assert_ptr_nonnull(strstr(said, "more than 1024 variables"));
	all[CMD_VARS_MAX] = NULL;
	ck_assert(read_all(all));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {underscores_are_dots_underscores_and_dashes,
	    a_value_is_read_as_in_a_file_and_may_have_lines,
	    a_slip_is_named_with_what_was_meant, a_misspelling_stops_the_start_only_where_it_matters,
	    what_is_meant_for_others_is_left_to_them,
	    without_roles_or_a_file_it_is_a_cluster_of_one, listeners_follow_from_those_advertised,
	    bitnamis_prefix_applies_unless_the_rest_is_complete, secrets_come_from_their_folder,
	    retention_that_was_ignored_stays_ignored, a_lost_quorum_variable_makes_no_standalone_node,
	    an_explicit_key_store_needs_a_trust_store_too, a_message_is_traced_to_its_variable,
	    a_misspelling_of_the_default_listeners_is_a_warning, variables_of_zookeeper_mode_keep_their_meaning,
	    an_added_controller_listener_is_protected_like_the_inter_broker_one, a_node_that_no_other_can_join_has_one_replica,
	    there_is_a_limit};

	return claims("vars", all, rk_countof(all), before, after);
}
