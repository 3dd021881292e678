/* streams_reset_offsets.c - the offsets that rookery streams-application-reset commits. */
#include "src/cmd/groups/streams_reset.h"

#define TEXT(s) (s).len, (s).at

/* The first four lists have the same partitions in the same order. */
struct positions {
	struct cmd_spots target, start, end, at_time, committed;
};

int
cmd_streams_reset_read_target(struct cmd_streams_reset *r)
{
	const struct cmd_args *a = r->job.a;
	struct cmd_plan *plan = NULL;
	uint32_t plans = 0;

	r->time_ms = -1;
	if (cmd_groups_reset_time(&r->job, &r->time_ms) != 0)
		return 1;
	if (r->time_ms < 0 && (cmd_given(a, "to-datetime") || cmd_given(a, "by-duration")))
		return cmd_fail(a, "the time is before 1970. Use --to-earliest.");
	if (cmd_given(a, "from-file") && cmd_plan_read(&r->job, cmd_text(a, "from-file"), &plan, &plans) != 0)
		return 1;
	for (uint32_t i = 0; i < plans; i++)
		if (rk_str_eq(plan[i].group, r->application))
			r->file = plan[i].spots;
	return 0;
}

static bool
is_input(const struct cmd_streams_reset *r, const struct cmd_spot *s)
{
	return cmd_spots_find(&r->input, s->topic, -1) != NULL;
}

static struct cmd_spots
partitions_of(struct cmd_client *c, const struct cmd_view *view)
{
	struct cmd_spots s = {0};

	for (uint32_t i = 0; i < view->topics; i++)
		for (uint32_t k = 0; k < view->topic[i].parts; k++)
			cmd_spots_add(&c->arena, &s, view->topic[i].name, view->topic[i].part[k].index);
	return s;
}

static bool
list_offsets(struct cmd_client *c, struct cmd_view *view, int64_t at, struct cmd_spots *s)
{
	*s = partitions_of(c, view);
	if (!cmd_spots_ask(c, view, s, at))
		return false;
	for (uint32_t i = 0; i < s->count; i++)
		if (s->at[i].err != RK_OK)
			return cmd_client_fail(c, s->at[i].err, "partition %.*s-%d: %s", TEXT(s->at[i].topic), s->at[i].partition,
			    rk_err_text(s->at[i].err));
	return true;
}

static bool
read_positions(struct cmd_streams_reset *r, const struct cmd_spots *topics, struct positions *p)
{
	struct cmd_client *c = &r->job.c;
	struct cmd_view view = {0};
	bool ok = cmd_client_brokers(c) && cmd_spots_view(c, topics, &view);

	for (uint32_t i = 0; ok && i < view.topics; i++)
		if (view.topic[i].err != RK_OK)
			ok = cmd_client_fail(c, view.topic[i].err, "topic %.*s: %s", TEXT(view.topic[i].name),
			    rk_err_text(view.topic[i].err));
	*p = (struct positions){.target = partitions_of(c, &view)};
	ok = ok && list_offsets(c, &view, CMD_AT_EARLIEST, &p->start) && list_offsets(c, &view, CMD_AT_LATEST, &p->end)
	    && (r->time_ms < 0 || list_offsets(c, &view, r->time_ms, &p->at_time))
	    && (!cmd_given(r->job.a, "shift-by") || cmd_group_committed(c, r->application, &p->committed));
	cmd_view_free(&view);
	return ok;
}

/* The file must have exactly the partitions of the input topics. */
static int
check_file(const struct cmd_streams_reset *r, const struct cmd_spots *partitions)
{
	const char *path = cmd_text(r->job.a, "from-file");

	for (uint32_t i = 0; i < r->file.count; i++) {
		const struct cmd_spot *s = &r->file.at[i];
		if (!is_input(r, s) || cmd_spots_find(partitions, s->topic, s->partition) == NULL)
			return cmd_fail(r->job.a, "%s, line %d: %.*s-%d is not a partition of --input-topics", path, s->epoch,
			    TEXT(s->topic), s->partition);
	}
	for (uint32_t i = 0; path != NULL && i < partitions->count; i++) {
		const struct cmd_spot *s = &partitions->at[i];
		if (is_input(r, s) && cmd_spots_find(&r->file, s->topic, s->partition) == NULL)
			return cmd_fail(r->job.a, "%s has no offset for partition %.*s-%d", path, TEXT(s->topic), s->partition);
	}
	return 0;
}

/* Kafka's tool also prints its notice for an offset that equals a bound. */
static int64_t
clamp(int64_t offset, int64_t start, int64_t end)
{
	int64_t valid = rk_min(rk_max(offset, start), end);

	if (valid == start || valid == end)
		printf("New offset (%" PRId64 ") is %s offset. Value will be set to %" PRId64 "\n", offset,
		    offset >= end ? "higher than latest" : "lower than earliest", valid);
	return valid;
}

/* Without a committed offset, the shift begins where a consumer with these client configs would. */
static int64_t
shifted(const struct cmd_streams_reset *r, const struct cmd_spot *committed, int64_t start, int64_t end)
{
	const char *policy = cmd_props_get(&r->job.c.props, "auto.offset.reset");
	bool earliest = policy != NULL && strcmp(policy, "earliest") == 0;
	int64_t offset = committed != NULL ? committed->offset : earliest ? start : end;

	return __builtin_add_overflow(offset, cmd_number(r->job.a, "shift-by", 0), &offset) ? INT64_MAX : offset;
}

static int64_t
input_offset(const struct cmd_streams_reset *r, const struct positions *p, uint32_t i)
{
	const struct cmd_args *a = r->job.a;
	const struct cmd_spot *s = &p->target.at[i];
	int64_t start = p->start.at[i].offset, end = p->end.at[i].offset;

	if (cmd_given(a, "to-offset"))
		return clamp(cmd_number(a, "to-offset", 0), start, end);
	if (cmd_given(a, "from-file"))
		return clamp(cmd_spots_find(&r->file, s->topic, s->partition)->offset, start, end);
	if (cmd_given(a, "shift-by"))
		return clamp(shifted(r, cmd_spots_find(&p->committed, s->topic, s->partition), start, end), start, end);
	if (r->time_ms < 0)
		return cmd_given(a, "to-latest") ? end : start;
	if (p->at_time.at[i].offset >= 0)
		return p->at_time.at[i].offset;
	printf("Partition %d from topic %.*s is empty, without a committed record. Falling back to latest known offset.\n",
	    s->partition, TEXT(s->topic));
	return end;
}

static void
choose_offsets(const struct cmd_streams_reset *r, struct positions *p)
{
	struct cmd_spot *s = p->target.at;
	uint32_t count = p->target.count, inputs = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (is_input(r, &s[i]) && inputs++ == 0)
			printf("Following input topics offsets will be reset to (for consumer group %s)\n", r->application.at);
		s[i].offset = is_input(r, &s[i]) ? input_offset(r, p, i) : p->end.at[i].offset;
	}
	for (uint32_t i = 0; i < count; i++)
		if (is_input(r, &s[i]))
			printf("Topic: %.*s Partition: %d Offset: %" PRId64 "\n", TEXT(s[i].topic), s[i].partition, s[i].offset);
	if (inputs < count)
		printf("Following intermediate topics offsets will be reset to end (for consumer group %s)\n", r->application.at);
	for (uint32_t i = 0; i < count; i++)
		if (!is_input(r, &s[i]))
			printf("Topic: %.*s\n", TEXT(s[i].topic));
}

int
cmd_streams_reset_offsets(struct cmd_streams_reset *r)
{
	struct cmd_client *c = &r->job.c;
	struct cmd_spots topics = {0};
	struct positions p;

	for (uint32_t i = 0; i < r->existing.count; i++)
		if (is_input(r, &r->existing.at[i]) || cmd_spots_find(&r->intermediate, r->existing.at[i].topic, -1) != NULL)
			cmd_spots_add(&c->arena, &topics, r->existing.at[i].topic, -1);
	if (topics.count == 0)
		return 0;
	while (!read_positions(r, &topics, &p))
		if (!cmd_client_again(c, c->err))
			return cmd_fail(r->job.a, "cannot read the offsets: %s", c->why);
	if (check_file(r, &p.target) != 0)
		return 1;
	choose_offsets(r, &p);
	if (!r->dry_run && !cmd_group_commit(c, r->application, &p.target))
		return cmd_fail(r->job.a, "not all offsets are known to be reset, so no topic was deleted: %s", c->why);
	puts("Done.");
	return 0;
}
