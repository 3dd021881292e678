/* dump_decode.c - what the records of Kafka's own topics say. */
#include <ctype.h>
#include "protocol/gen/consumer_protocol.h"
#include "protocol/gen/control_records.h"
#include "protocol/gen/metadata_records.h"
#include "src/cmd/client/remote_record.h"
#include "src/cmd/dump/dump.h"
#include "src/cmd/jread.h"
#include "src/config/mirror.h"

static struct rk_arena *arena; /* for what is nested; commands have one thread */

const struct kp_desc *
cmd_dump_schema(const char *family, int16_t id, const char *suffix)
{
	for (uint32_t i = 0; i < kp_messages_count; i++) {
		const struct kp_desc *d = kp_messages[i];
		size_t n = strlen(d->name), k = strlen(suffix);
		if (d->kind == KP_RECORD && d->id == id && strcmp(d->family, family) == 0 && n >= k
		    && strcmp(d->name + n - k, suffix) == 0)
			return d;
	}
	return NULL;
}

static void
raw(const char *label, struct rk_str s)
{
	if (s.len < 0)
		return;
	fputs(label, stdout);
	fwrite(s.at, 1, (size_t)s.len, stdout);
}

/* A classic consumer's subscription and assignment stand in the group's record as bytes. */
static bool
consumer_bytes(const struct kp_field *f, const void *value)
{
	struct rk_str b = f->type == KP_T_BYTES ? *(const struct rk_str *)value : RK_STR_NULL;
	const struct kp_desc *d =
	    strcmp(f->name, "subscription") == 0 ? &kp_consumer_protocol_subscription_d
	    : strcmp(f->name, "assignment") == 0 ? &kp_consumer_protocol_assignment_d
						 : NULL;

	if (d == NULL || b.len < 2)
		return false;
	return cmd_json_bytes(d, (int16_t)rk_min((int16_t)rk_get16(b.at), d->max), b.at + 2,
	    (size_t)b.len - 2, arena, NULL);
}

/* The bytes begin with an int16, which is the record's type in a key, and its version in a value. */
static void
print_prefixed(const struct kp_desc *d, struct rk_str bytes, bool is_key)
{
	struct rk_json_writer w = cmd_jackson_writer(stdout);
	int16_t prefix = (int16_t)rk_get16(bytes.at);
	char text[8];

	snprintf(text, sizeof text, "%d", prefix);
	rk_json_object(&w, NULL);
	rk_json_add_text(&w, is_key ? "type" : "version", text);
	rk_json_begin_value(&w, "data");
	if (d == NULL || !cmd_json_bytes(d, is_key ? 0 : prefix, bytes.at + 2, (size_t)bytes.len - 2, arena,
	    is_key ? NULL : consumer_bytes))
		rk_json_put_string(&w, rk_lit("unknown"));
	rk_json_end(&w);
}

/* Topics of a coordinator. */
static void
coordinator(const char *family, const struct kp_record *r)
{
	if (r->key.len < 2) {
		raw(" key: ", r->key);
		raw(" payload: ", r->value);
		return;
	}
	int16_t type = (int16_t)rk_get16(r->key.at);
	fputs(" key: ", stdout);
	print_prefixed(cmd_dump_schema(family, type, "_key"), r->key, true);
	fputs(" payload: ", stdout);
	if (r->value.len < 2)
		fputs("<DELETE>", stdout);
	else
		print_prefixed(cmd_dump_schema(family, type, "_value"), r->value, false);
}

/* Records of a quorum's metadata, and of the remote log metadata topic: uvarint frame, type,
 * version. */
static void
framed(const char *family, const struct kp_record *r)
{
	const uint8_t *p = (const uint8_t *)r->value.at, *end = p + rk_max(r->value.len, 0);
	uint32_t one, type, version;
	const struct kp_desc *d;

	fputs(" payload: ", stdout);
	if (strcmp(family, "storage_records") == 0 && cmd_remote_record_print(r->value))
		return;
	if (!kp_uvarint(&p, end, &one) || one != 1 || !kp_uvarint(&p, end, &type)
	    || type > INT16_MAX || !kp_uvarint(&p, end, &version)
	    || (d = cmd_dump_schema(family, (int16_t)type, "")) == NULL) {
		printf("Error at %" PRId64 ", skipping. Not a record of %s.", r->offset, family);
		return;
	}
	struct rk_json_writer w = cmd_jackson_writer(stdout);
	char name[100] = ""; /* "kp_topic_record" is Kafka's TOPIC_RECORD */
	for (size_t i = 0; i < sizeof name - 1 && d->name[i + 3] != 0; i++)
		name[i] = (char)toupper((unsigned char)d->name[i + 3]);
	rk_json_object(&w, NULL);
	rk_json_add_text(&w, "type", name);
	rk_json_add_int(&w, "version", version);
	rk_json_begin_value(&w, "data");
	if (version > INT16_MAX || !cmd_json_bytes(d, (int16_t)version, p, (size_t)(end - p), arena, NULL))
		rk_json_put_string(&w, rk_lit("cannot be read at this version"));
	rk_json_end(&w);
}

struct rk_str
cmd_dump_hide_secret(struct rk_str value, struct rk_arena *a)
{
	static const char frame[] = {1, KP_CONFIG_RECORD, 0};
	static const char hidden[] = "\x09[hidden]"; /* a compact string; its zero is the count of tagged fields */
	struct kp_config_record c;

	if (value.len < (int32_t)sizeof frame || memcmp(value.at, frame, sizeof frame) != 0
	    || kp_read(&kp_config_record_d, 0, value.at + sizeof frame, (size_t)value.len - sizeof frame, a, &c, NULL) != RK_OK
	    || c.value.len < 0 || !conf_mirror_stores_secret(c.name))
		return value;
	size_t kept = (size_t)(c.name.at + c.name.len - value.at);
	char *copy = rk_arena_raw(a, kept + sizeof hidden);
	if (copy == NULL)
		return rk_lit("");
	memcpy(mempcpy(copy, value.at, kept), hidden, sizeof hidden);
	return (struct rk_str){copy, (int32_t)(kept + sizeof hidden)};
}

void
cmd_dump_record(enum cmd_decoder how, const struct kp_record *r, struct rk_arena *a)
{
	static const char *const families[] = {"", "metadata_records", "group_records",
	    "txn_records", "share_records", "storage_records"};

	arena = a;
	if (how == CMD_AS_TEXT) {
		raw(" key: ", r->key);
		raw(" payload: ", r->value);
	} else if (how == CMD_AS_METADATA || how == CMD_AS_REMOTE) {
		framed(families[how], r);
	} else {
		coordinator(families[how], r);
	}
}

void
cmd_dump_control(const struct kp_record *r, struct rk_arena *a)
{
	static const struct {
		const char *label;
		const struct kp_desc *desc;
	} kinds[] = {
	    {" LeaderChange: ", &kp_leader_change_message_d},
	    {" SnapshotHeader ", &kp_snapshot_header_record_d},
	    {" SnapshotFooter ", &kp_snapshot_footer_record_d},
	    {" KRaftVersion ", &kp_kraft_version_record_d},
	    {" KRaftVoters ", &kp_voters_record_d},
	};
	int16_t type = r->key.len < 4 ? -1 : (int16_t)rk_get16(r->key.at + 2), version;

	if ((type == 0 || type == 1) && r->value.len >= 6) {
		printf(" endTxnMarker: %s coordinatorEpoch: %d", type == 1 ? "COMMIT" : "ABORT",
		    (int32_t)rk_get32(r->value.at + 2));
		return;
	}
	if (type < 2 || type >= 2 + (int16_t)rk_countof(kinds) || r->value.len < 2) {
		printf(" controlType: %d", type);
		return;
	}
	fputs(kinds[type - 2].label, stdout);
	version = (int16_t)rk_get16(r->value.at);
	if (!cmd_json_bytes(kinds[type - 2].desc,
		(int16_t)rk_min(version, kinds[type - 2].desc->max), r->value.at,
		(size_t)r->value.len, a, NULL))
		fputs("unreadable", stdout);
}
