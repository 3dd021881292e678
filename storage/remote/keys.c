/* keys.c - object keys, and the plug-in's custom metadata, which can override them. That is a section of Kafka's tagged
 * fields, with the tags of enum st_custom_field. */
#include "protocol/codec.h"
#include "storage/remote/op.h"

enum { STEM_MAX = 400 }; /* the part of a key between the prefix and the suffix */

static struct rk_str
stem_of(const struct st_remote_segment *s, char to[STEM_MAX])
{
	char topic_id[RK_UUID_TEXT], id[RK_UUID_TEXT];

	snprintf(to, STEM_MAX, "%.*s-%s/%d/%020" PRId64 "-%s", s->partition.topic.len, s->partition.topic.at,
	    rk_uuid_text(s->partition.topic_id, topic_id), s->partition.index, s->start, rk_uuid_text(s->id, id));
	return rk_str_of(to);
}

/* Leaves *text as it is unless the field is there and valid. */
static void
read_text(struct rk_str custom, enum st_custom_field field, uint32_t max, struct rk_str *text)
{
	const uint8_t *at = (const uint8_t *)custom.at, *end = at + custom.len;
	uint32_t count, tag, size, len;

	if (!kp_uvarint(&at, end, &count))
		return;
	while (count-- > 0 && kp_uvarint(&at, end, &tag) && kp_uvarint(&at, end, &size) && size <= end - at) {
		const uint8_t *value = at;
		at += size;
		if (tag == field && kp_uvarint(&value, at, &len) && len-- == at - value + 1 && len <= max
		    && memchr(value, 0, len) == NULL && memmem(value, len, "../", 3) == NULL)
			*text = (struct rk_str){ (const char *)value, (int32_t)len };
	}
}

/* As in the plug-in, the manifest's key is never overridden. No record may name another segment's objects. */
void
st_remote_key(const struct st_remote *r, const struct st_remote_segment *s, enum st_remote_object object,
    char to[ST_REMOTE_KEY])
{
	static const char *const suffix[ST_OBJECTS] = { "log", "indexes", "rsm-manifest" };
	char text[STEM_MAX], id[RK_UUID_TEXT];
	struct rk_str prefix = rk_str_of(r->options.prefix), stem = stem_of(s, text);

	if (s->custom.len > 0 && object != ST_OBJECT_MANIFEST) {
		read_text(s->custom, ST_CUSTOM_PREFIX, ST_REMOTE_PREFIX_MAX, &prefix);
		read_text(s->custom, ST_CUSTOM_KEY, STEM_MAX, &stem);
		if (memmem(stem.at, (size_t)stem.len, rk_uuid_text(s->id, id), RK_UUID_TEXT - 1) == NULL)
			stem = rk_str_of(text);
	}
	snprintf(to, ST_REMOTE_KEY, "%.*s%.*s.%s", prefix.len, prefix.at, stem.len, stem.at, suffix[object]);
}

void
st_remote_descriptor_name(const struct st_remote_partition *p, char to[ST_REMOTE_KEY])
{
	char id[RK_UUID_TEXT];

	snprintf(to, ST_REMOTE_KEY, "rookery/%s/%d.json", rk_uuid_text(p->topic_id, id), p->index);
}

void
st_remote_restore_point_name(const struct st_remote_partition *p, char to[ST_REMOTE_KEY])
{
	char id[RK_UUID_TEXT];

	snprintf(to, ST_REMOTE_KEY, "rookery/%s/%d.restored.json", rk_uuid_text(p->topic_id, id), p->index);
}

void
st_remote_discard_name(const struct st_remote_partition *p, char to[ST_REMOTE_KEY])
{
	char id[RK_UUID_TEXT];

	snprintf(to, ST_REMOTE_KEY, "rookery/%s/%d" ST_REMOTE_DISCARD_SUFFIX, rk_uuid_text(p->topic_id, id), p->index);
}

struct rk_str
st_op_custom_metadata(struct st_remote_op *op, int64_t stored_bytes)
{
	const struct st_remote_options *o = &op->remote->options;
	uint8_t bytes[ST_REMOTE_KEY] = { 0 }, *to = bytes + 1, number[10];
	char stem[STEM_MAX];
	const struct rk_str text[ST_CUSTOM_FIELDS] = { rk_lit(""), rk_str_of(o->prefix), stem_of(op->segment, stem) };

	for (uint8_t tag = 0; tag < ST_CUSTOM_FIELDS; tag++) {
		uint32_t len = (uint32_t)text[tag].len;
		uint32_t head = tag == ST_CUSTOM_SIZE ? kp_put_varlong(number, stored_bytes) : kp_put_uvarint(number, len + 1);
		if (!o->custom[tag])
			continue;
		bytes[0]++;
		*to++ = tag;
		to += kp_put_uvarint(to, head + len);
		to = mempcpy(mempcpy(to, number, head), text[tag].at, len);
	}
	return bytes[0] == 0 ? RK_STR_NULL : rk_arena_str(&op->arena, (struct rk_str){ (char *)bytes, (int32_t)(to - bytes) });
}
