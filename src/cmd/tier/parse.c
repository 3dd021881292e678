/* parse.c - see parse.h. */
#include "src/cmd/tier/parse.h"

enum { ID_LEN = RK_UUID_TEXT - 1, OFFSET_DIGITS = 20 };

static bool
take_text(const char **at, const char *text)
{
	bool found = strncmp(*at, text, strlen(text)) == 0;

	*at += found ? strlen(text) : 0;
	return found;
}

static bool
take_id(const char **at, struct rk_uuid *id)
{
	char text[RK_UUID_TEXT];

	return strlen(*at) >= ID_LEN && rk_uuid_parse((struct rk_str){*at, ID_LEN}, id) && !rk_uuid_zero(*id)
	    && take_text(at, rk_uuid_text(*id, text));
}

static bool
take_number(const char **at, int width, int64_t *number)
{
	char text[OFFSET_DIGITS + 1];

	*number = strtoll(*at, NULL, 10);
	snprintf(text, sizeof text, "%0*" PRId64, width, *number);
	return *number >= 0 && take_text(at, text);
}

static bool
take_partition(const char **at, struct st_remote_partition *p)
{
	int64_t index;

	if (!take_id(at, &p->topic_id) || !take_text(at, "/") || !take_number(at, 1, &index)
	    || index >= ST_REMOTE_PARTITIONS_MAX)
		return false;
	p->index = (int32_t)index;
	return true;
}

bool
cmd_tier_parse_key(const char *key, struct cmd_tier_key *k)
{
	static const char *const suffix[ST_OBJECTS] = {".log", ".indexes", ".rsm-manifest"};
	int32_t name_len = (int32_t)strcspn(key, "/") - ID_LEN - 1;

	*k = (struct cmd_tier_key){.partition.topic = RK_STR_NULL, .descriptor = take_text(&key, "rookery/")};
	if (k->descriptor && !take_partition(&key, &k->partition))
		return false;
	k->restore_point = k->descriptor && take_text(&key, ".restored");
	if (k->descriptor)
		return strcmp(key, ".json") == 0;
	if (name_len <= 0)
		return false;
	k->partition.topic = (struct rk_str){key, name_len};
	key += name_len;
	if (!st_remote_name_valid(k->partition.topic) || !take_text(&key, "-") || !take_partition(&key, &k->partition)
	    || !take_text(&key, "/") || !take_number(&key, OFFSET_DIGITS, &k->start) || !take_text(&key, "-")
	    || !take_id(&key, &k->id))
		return false;
	while (k->object < ST_OBJECTS && strcmp(key, suffix[k->object]) != 0)
		k->object++;
	return k->object < ST_OBJECTS;
}
