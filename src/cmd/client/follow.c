/* follow.c - asks for the topics there are, now and then, and reads what is new. */
#include "src/cmd/client/follow.h"

enum { ANSWER_MS = 10000, WAIT_MS = 500 }; /* for metadata; between looks while there is nothing to read */

static bool
wanted(const struct cmd_follow *f, const char *topic)
{
	struct rk_str name = rk_str_of(topic);

	return f->topic != NULL ? strcmp(f->topic, topic) == 0
				: cmd_regex_is(f->re, name) && (f->internal || !cmd_topic_internal(name));
}

static bool
has(const rd_kafka_topic_partition_list_t *list, const char *topic, int32_t partition)
{
	for (int i = 0; i < list->cnt; i++)
		if (list->elems[i].partition == partition && strcmp(list->elems[i].topic, topic) == 0)
			return true;
	return false;
}

/* Adds to news what is wanted and not read yet. */
static void
compare(const struct cmd_follow *f, const struct rd_kafka_metadata *md, rd_kafka_topic_partition_list_t *news)
{
	for (int i = 0; i < md->topic_cnt; i++) {
		const struct rd_kafka_metadata_topic *t = &md->topics[i];
		if (t->partition_cnt == 0 || !wanted(f, t->topic))
			continue;
		if (f->grouped && !has(f->have, t->topic, RD_KAFKA_PARTITION_UA))
			f->rd->topic_partition_list_add(news, t->topic, RD_KAFKA_PARTITION_UA);
		for (int k = 0; k < t->partition_cnt && !f->grouped; k++) {
			int32_t p = t->partitions[k].id;
			if ((f->partition >= 0 && p != f->partition) || has(f->have, t->topic, p))
				continue;
			/* All records of what comes later came while we were here. */
			bool is_new = f->start == RD_KAFKA_OFFSET_END && f->state->old_partitions != NULL;
			f->rd->topic_partition_list_add(news, t->topic, p)->offset = is_new ? RD_KAFKA_OFFSET_BEGINNING : f->start;
		}
	}
}

static void
note_old_partitions(const struct cmd_follow *f, const struct rd_kafka_metadata *md)
{
	rd_kafka_topic_partition_list_t *old = f->state->old_partitions = f->rd->topic_partition_list_new(8);

	for (const struct rd_kafka_metadata_topic *t = md->topics; t < md->topics + md->topic_cnt; t++)
		for (int k = 0; k < t->partition_cnt && wanted(f, t->topic); k++)
			f->rd->topic_partition_list_add(old, t->topic, t->partitions[k].id);
}

static int
take(struct cmd_follow *f, rd_kafka_topic_partition_list_t *news)
{
	const char *why = NULL;

	if (news->cnt == 0)
		return 0;
	bool first = f->have->cnt == 0;
	for (int i = 0; i < news->cnt; i++)
		f->rd->topic_partition_list_add(f->have, news->elems[i].topic, news->elems[i].partition)->offset =
		    news->elems[i].offset;
	if (f->grouped || first) {
		rd_kafka_resp_err_t e =
		    f->grouped ? f->rd->subscribe(f->rk, f->have) : f->rd->assign(f->rk, f->have);
		return e == 0 ? 0 : cmd_fail(f->a,
		    "cannot consume from topic %s: %s", news->elems[0].topic, f->rd->err2str(e));
	}
	rd_kafka_error_t *e = f->rd->incremental_assign(f->rk, news);
	if (e == NULL)
		return 0;
	why = f->rd->error_string(e);
	int rc = cmd_fail(f->a, "cannot consume from topic %s: %s", news->elems[0].topic, why);
	f->rd->error_destroy(e);
	return rc;
}

/* There is nothing to read yet: says so once, with the name that may have been meant. */
static void
say_missing(struct cmd_follow *f)
{
	const struct rd_kafka_metadata *md = NULL;
	const char *near = NULL;
	uint32_t least = 4;
	bool there = false;

	f->said = true;
	if (f->topic == NULL) {
		cmd_fail(f->a, "no topic matches %s yet; waiting for one", f->include);
		return;
	}
	if (f->rd->metadata(f->rk, 1, NULL, &md, ANSWER_MS) != 0)
		return;
	for (int i = 0; i < md->topic_cnt; i++) {
		uint32_t d = rk_text_apart(f->topic, md->topics[i].topic);
		there = there || (d == 0 && md->topics[i].partition_cnt > 0);
		if (d < least && d < strlen(f->topic)) {
			least = d;
			near = md->topics[i].topic;
		}
	}
	if (there)
		cmd_fail(f->a, "the topic %s has no partition %d; waiting for it", f->topic, f->partition);
	else
		cmd_fail(f->a, "the topic %s does not exist%s%s%s; waiting for it", f->topic,
		    near == NULL ? "" : " (did you mean ", near == NULL ? "" : near, near == NULL ? "" : "?)");
	f->rd->metadata_destroy(md);
}

int
cmd_follow(struct cmd_follow *f)
{
	const struct rd_kafka_metadata *md;
	int64_t now = cmd_now_ms();
	int rc = 0;

	if (now < f->next_ms)
		return 0;
	rd_kafka_topic_t *handle = f->topic == NULL ? NULL : f->rd->topic_new(f->rk, f->topic, NULL);
	rd_kafka_resp_err_t e = f->rd->metadata(f->rk, f->topic == NULL, handle, &md, ANSWER_MS);
	if (e == 0 && f->topic != NULL && md->topic_cnt == 1
	    && md->topics[0].err == RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION) {
		rc = cmd_fail(f->a, "Invalid topics: [%s] (INVALID_TOPIC_EXCEPTION)", f->topic);
		f->rd->metadata_destroy(md);
	} else if (e == 0) {
		rd_kafka_topic_partition_list_t *news = f->rd->topic_partition_list_new(8);
		compare(f, md, news);
		if (f->state->old_partitions == NULL)
			note_old_partitions(f, md);
		rc = take(f, news);
		f->rd->topic_partition_list_destroy(news);
		f->rd->metadata_destroy(md);
		if (f->have->cnt == 0 && !f->said)
			say_missing(f);
	}
	if (handle != NULL)
		f->rd->topic_destroy(handle);
	f->next_ms = now + (f->have->cnt == 0 ? WAIT_MS : f->each_ms);
	return rc;
}

int
cmd_follow_start(struct cmd_follow *f)
{
	char why[300];

	f->have = f->rd->topic_partition_list_new(8);
	if (f->include != NULL && (f->re = cmd_regex_topics(f->include, why, sizeof why)) == NULL)
		return cmd_fail(f->a, "--include: %s", why);
	return cmd_follow(f);
}

void
cmd_follow_free(struct cmd_follow *f)
{
	if (f->have != NULL)
		f->rd->topic_partition_list_destroy(f->have);
	if (f->state->old_partitions != NULL)
		f->rd->topic_partition_list_destroy(f->state->old_partitions);
	f->state->old_partitions = NULL;
	f->state->start = 0; /* nothing starts any more */
	cmd_regex_free(f->re);
}
