/* client.c - see client.h. */
#include "src/connect/kafka/client.h"
#include "src/connect/kafka/admin.h"
#include "src/host/connect/system.h"

static _Thread_local char last_report[700];
static _Thread_local bool is_checking; /* reports are not logged */

void
connect_client_report(const char *fmt, va_list ap)
{
	vsnprintf(last_report, sizeof last_report, fmt, ap);
	if (!is_checking)
		rk_say(RK_WARN, "Client configuration: %s", last_report);
}

bool
connect_is_java_client_key(const char *key)
{
	static const char *names[] = {
#define RD(name, to, kind, least, words) name,
#include "src/cmd/client/rd.tbl"
#undef RD
		"bootstrap.servers", "partition.assignment.strategy", "group.protocol", "sasl.jaas.config", "ssl.key.password",
		"ssl.cipher.suites", "ssl.endpoint.identification.algorithm"
	};

	return connect_list_find((struct connect_list){ names, rk_countof(names) }, rk_str_of(key)) >= 0
	    || rk_after_prefix(key, "ssl.keystore.") != NULL || rk_after_prefix(key, "ssl.truststore.") != NULL
	    || rk_after_prefix(key, "sasl.oauthbearer.") != NULL;
}

/* For values that cmd_rd_conf accepts, but that fail later or are ignored: the advice. NULL: it is supported. */
static const char *
why_unsupported(const char *key, const char *value)
{
	static const char *names[] = { "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "GSSAPI", "OAUTHBEARER" };
	struct connect_list mechanisms = { names, rk_countof(names) };
	bool is_class = (rk_after_prefix(key, "sasl.") != NULL && connect_has_suffix(key, ".class"))
	    || strcmp(key, "ssl.engine.factory.class") == 0 || strcmp(key, "security.providers") == 0;

	if (is_class && *value != '\0'
	    && (rk_after_prefix(value, "org.apache.kafka.common.security.") == NULL
	        || strstr(value, "JwtBearer") != NULL || strstr(value, "Unsecured") != NULL))
		return "It cannot load Java classes.";
	if (strcmp(key, "sasl.mechanism") == 0 && connect_list_find(mechanisms, rk_str_of(value)) < 0)
		return "Use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI or OAUTHBEARER.";
	if (strcmp(key, "partition.assignment.strategy") == 0 && strcasestr(value, "Range") == NULL
	    && strcasestr(value, "RoundRobin") == NULL && strcasestr(value, "Cooperative") == NULL)
		return "Use RangeAssignor, RoundRobinAssignor or CooperativeStickyAssignor.";
	if (strcmp(key, "auto.offset.reset") == 0 && rk_after_prefix(value, "by_duration") != NULL)
		return "Use earliest, latest or none.";
	return NULL;
}

void
connect_client_check(struct connect_problems *p, const char *key, const char *client_key, const char *value)
{
	const char *advice = why_unsupported(client_key, value);
	struct connect_client c = { 0 };

	if (advice != NULL) {
		connect_problem(p, key, "%s=%.200s is not supported by rookery. %s", key, value, advice);
		return;
	}
	if (!connect_is_java_client_key(client_key))
		return;
	cmd_props_set(&c.props, "sasl.username", "unused"); /* so that no JAAS file is read */
	cmd_props_set(&c.props, client_key, value);
	connect_client_check_all(p, key, &c);
}

void
connect_client_check_all(struct connect_problems *p, const char *key, struct connect_client *c)
{
	is_checking = true;
	rd_kafka_conf_t *conf = cmd_rd_conf(NULL, &c->props, &c->state);
	is_checking = false;
	if (conf == NULL)
		connect_problem(p, key, "%s: %s", key, last_report);
	else
		rd_kafka_conf_destroy(conf);
	connect_client_close(c);
}

bool
connect_client_error(struct connect_error *e, rd_kafka_resp_err_t code, const char *text)
{
	bool permanent = code > 0 ? connect_is_permanent(rk_err_of_wire((int16_t)code))
	                          : code == RD_KAFKA_RESP_ERR__INVALID_ARG || code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION
	        || code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE || code == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET
	        || code == RD_KAFKA_RESP_ERR__BAD_MSG || code == RD_KAFKA_RESP_ERR__BAD_COMPRESSION;

	return (permanent ? connect_fail : connect_retry)(e, "%s", text == NULL ? rd_kafka_err2str(code) : text);
}

void
connect_client_note_failure(struct connect_client *c, rd_kafka_resp_err_t code, const char *text)
{
	if (!c->has_failed)
		connect_client_error(&c->failure, code, text);
	c->has_failed = true;
}

static void
on_error(rd_kafka_t *handle, int code, const char *reason, void *opaque)
{
	struct connect_client *c = opaque;
	char text[500];

	if (code == RD_KAFKA_RESP_ERR__FATAL)
		connect_client_note_failure(c, rd_kafka_fatal_error(handle, text, sizeof text), text);
	else if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION)
		connect_client_note_failure(c, code, reason);
	else if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
		rk_say_limited(&c->log_limit, host_clock_ms(), RK_WARN, "Task %s: %s", c->name, reason);
}

static void
on_log(const rd_kafka_t *handle, int level, const char *facility, const char *text)
{
	(void)handle;
	/* A warning about an offset says that it was reset, so the consumer has missed or will repeat records. */
	int least_severe = strcmp(facility, "OFFSET") == 0 ? 4 : 3;
	rk_say(level <= least_severe && strcmp(facility, "FAIL") != 0 ? RK_WARN : RK_DEBUG, "librdkafka: %s", text);
}

bool
connect_client_open(struct connect_client *c, struct connect_error *e)
{
	char why[500];

	last_report[0] = '\0';
	if (c->delivered == NULL) { /* no consumer acts on damaged or aborted records */
		connect_props_default(&c->props, "check.crcs", "true");
		connect_props_default(&c->props, "isolation.level", "read_committed");
	}
	rd_kafka_conf_t *conf = cmd_rd_conf(NULL, &c->props, &c->state);
	if (conf == NULL)
		return connect_fail(e, "Invalid client configuration: %s", last_report);
	rd_kafka_conf_set_error_cb(conf, on_error);
	rd_kafka_conf_set_log_cb(conf, on_log);
	if (c->delivered != NULL)
		rd_kafka_conf_set_dr_msg_cb(conf, c->delivered);
	c->handle = rd_kafka_new(c->delivered != NULL ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER, conf, why, sizeof why);
	if (c->handle == NULL) {
		rd_kafka_conf_destroy(conf);
		return connect_fail(e, "Invalid client configuration: %s", why);
	}
	rd_kafka_error_destroy(rd_kafka_sasl_background_callbacks_enable(c->handle)); /* it fails without OAUTHBEARER */
	return true;
}

void
connect_client_close(struct connect_client *c)
{
	if (c->handle != NULL && c->delivered != NULL) {
		rd_kafka_purge(c->handle, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
		rd_kafka_poll(c->handle, 0);
	}
	if (c->handle != NULL)
		rd_kafka_destroy_flags(c->handle, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
	c->handle = NULL;
	cmd_rd_release(&c->state);
	cmd_props_free(&c->props);
}
