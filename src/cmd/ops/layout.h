/* layout.h - a survey as the planner's brokers and partitions, and its plan as people and Kafka's requests want it.
 *
 * Broker i of a layout is site i of its survey, partition i is log i; all of it lives in the survey's arena. */
#ifndef CMD_LAYOUT_H
#define CMD_LAYOUT_H
#include "src/cmd/ops/survey.h"
#include "src/meta/balance/even.h"

/* Moves under way count as done. Usable are the brokers that answer and are not cordoned; fixed are the partitions that
 * move, lack a replica in sync, or have one on a broker that is not usable. The caller changes that as it likes. */
void cmd_layout_of(struct meta_even *, struct cmd_survey *, int64_t tolerance_percent);
/* The replicas that the plan gives partition i, as brokers' ids. */
struct cmd_ids cmd_layout_ids(const struct meta_even *, struct cmd_survey *, uint32_t i);
/* A table of what each broker carries, now and then. */
void cmd_layout_print(const struct meta_even *, const struct cmd_survey *);
/* "1.2 GB", "3.0 MB/s", "17" */
const char *cmd_load_text(enum meta_load, double, char to[32]);
/* The bytes a second that a throttle has to allow for the new replicas of a partition ever to catch up: its leader's
 * counts what goes to all followers. */
int64_t cmd_layout_needs(const struct meta_even_part *);
/* Whether that is so for each; else it is said which one is written to faster. */
bool cmd_layout_passes(const struct meta_even *, const struct cmd_survey *, const struct cmd_args *, int64_t throttle);
#endif
