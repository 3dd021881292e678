/* console.h - what console-consumer and console-share-consumer have in common: options, properties, and how a record
 * is printed. */
#ifndef CMD_CONSOLE_H
#define CMD_CONSOLE_H
#include "src/cmd/cmd.h"

/* Rows of both tables of options, in runs as the alphabet has them. */
#define CMD_CONSOLE_CLIENT_OPTS \
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL, \
	"Brokers to connect to: host:port,..."}, \
    {"command-config", CMD_TEXT, 0, 0, 0, "config file", NULL, \
	"Properties file with consumer configs. --command-property overrides it."}, \
    {"command-property", CMD_TEXT, CMD_REPEAT, 0, 0, "consumer_prop", NULL, \
	"A consumer config, as key=value. Can be repeated."}, \
    {"consumer-property", CMD_TEXT, CMD_REPEAT | CMD_OLD, 0, 0, "consumer_prop", NULL, \
	"Use --command-property instead."}
#define CMD_CONSOLE_FORMAT_OPTS \
    {"formatter", CMD_TEXT, 0, 0, 0, "class", \
	"org.apache.kafka.tools.consumer.DefaultMessageFormatter", \
	"How records are printed: DefaultMessageFormatter, LoggingMessageFormatter (also logs each record " \
	"to standard error), NoOpMessageFormatter, RemoteLogMetadataFormatter for __remote_log_metadata, " \
	"or AvroMessageFormatter, which prints Avro keys and values as JSON.\n" \
	"These print internal records as JSON: OffsetsMessageFormatter, GroupMetadataMessageFormatter and " \
	"ShareGroupMessageFormatter for __consumer_offsets, TransactionLogMessageFormatter for __transaction_state, and " \
	"ShareGroupStateMessageFormatter for __share_group_state. As in Kafka, nothing separates the objects in a file or " \
	"pipe, unless you set line.separator."}, \
    {"formatter-config", CMD_TEXT, 0, 0, 0, "config file", NULL, \
	"Properties file with formatter properties. --formatter-property overrides it."}, \
    {"formatter-property", CMD_TEXT, CMD_REPEAT, 0, 0, "prop", NULL, \
	"How records are printed, as key=value, such as print.key=true. The keys and their defaults:\n" \
	"print.timestamp, print.key, print.offset, print.delivery, print.epoch, print.partition and " \
	"print.headers (all false), print.value (true), key.separator (tab), line.separator (newline), " \
	"headers.separator (comma) and null.literal (null).\n" \
	"key.deserializer, value.deserializer and headers.deserializer take the same names as --value-deserializer.\n" \
	"AvroMessageFormatter needs schema.registry.url. It also takes basic.auth.user.info, bearer.auth.*, " \
	"schema.registry.ssl.*, print.schema.ids (false) and schema.id.separator (tab)."}
#define CMD_CONSOLE_KEY_AND_MOST_OPTS \
    {"key-deserializer", CMD_TEXT, 0, 0, 0, "deserializer for keys", NULL, \
	"How to decode keys; see --value-deserializer."}, \
    {"max-messages", CMD_INT, 0, 0, 0, "num_messages", NULL, "Exit after this many records."}
#define CMD_CONSOLE_LAST_OPTS \
    {"timeout-ms", CMD_LONG, 0, 0, 0, "timeout_ms", NULL, \
	"Exit if no record arrives for this many milliseconds."}, \
    {"topic", CMD_TEXT, 0, 0, 0, "topic", NULL, "The topic to read."}, \
    {"value-deserializer", CMD_TEXT, 0, 0, 0, "deserializer for values", NULL, \
	"How to decode values: the Java class name of StringDeserializer, ByteArrayDeserializer " \
	"(both print the raw bytes), " \
	"LongDeserializer, IntegerDeserializer, ShortDeserializer, DoubleDeserializer or " \
	"FloatDeserializer."}

/* An old option must not stand beside its new name; alone it is told to be old. old_config: what --command-config was
 * called. The exit status; 0: go on. */
int cmd_console_check(const struct cmd_args *, const char *old_config);
/* The consumer's properties: the file's, the listed ones, the bootstrap servers. False: said. */
bool cmd_console_props(const struct cmd_args *, const char *old_config, struct cmd_props *);
void cmd_console_late(const struct cmd_args *); /* says that --timeout-ms is over */

enum cmd_codec { CMD_AS_BYTES, CMD_AS_LONG, CMD_AS_INTEGER, CMD_AS_SHORT, CMD_AS_DOUBLE, CMD_AS_FLOAT, CMD_AS_AVRO };
struct cmd_formatter {
	struct cmd_props props;
	bool timestamp, key, offset, delivery, epoch, partition, headers, value;
	const char *key_sep, *line_sep, *header_sep, *null_text;
	enum cmd_codec key_is, value_is, header_is;
	bool silent, log, remote_metadata;
	const struct cmd_coordinator_format *coordinator; /* NULL: another formatter */
	struct host_printer *avro; /* NULL: no field is Avro */
	const char *id_sep;        /* before a schema's ID; NULL: none is printed */
};
struct cmd_shown {
	const char *clock; /* "CreateTime" or "LogAppendTime"; NULL: it has no time */
	int64_t ms, offset;
	int32_t partition, deliveries; /* 0: nobody counts them */
	struct rk_str topic, key, value;
	bool (*header)(void *arg, struct rk_str *name, struct rk_str *value); /* the next; false: no more */
	void *arg;
};
/* From the options. The exit status; 0: go on. */
int cmd_formatter_set(struct cmd_formatter *, const struct cmd_args *);
/* To stdout. False: a field is not what its deserializer takes; that has been said. */
bool cmd_formatter_print(const struct cmd_formatter *, const struct cmd_shown *);
/* After a failed print: the schema registry is the cause, so the record must not be skipped. */
bool cmd_formatter_is_blocked(const struct cmd_formatter *);
void cmd_formatter_free(struct cmd_formatter *);
#endif
