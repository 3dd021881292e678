/* usage_file.h - keeps a month's usage sums on disk.
 *
 * They are in the metadata directory, in a file such as .rookery-usage-2026-12, which Kafka ignores. Less than a minute
 * after a change, a new file is written and renamed, and workers sync it and its directory. A crash or power cut
 * therefore loses at most the last minute. The newest 25 months are kept. */
#ifndef NODE_USAGE_FILE_H
#define NODE_USAGE_FILE_H
#include "base/list.h"
#include "base/say.h"
#include "src/access/usage/meter.h"
#include "src/node/node.h"

struct node_usage_file {
	struct access_bill *bill; /* of the current month */
	/* Private. */
	struct node *node;
	enum access_bill_of of;
	struct access_meter *meter; /* settled before each write; may be NULL */
	int64_t begins_ms, ends_ms; /* of the month, by the wall clock */
	struct rk_timer soon;       /* armed while a change is not written */
	struct rk_file *file;       /* the file or directory that is being synced, or NULL */
	int32_t file_month;
	bool changed;               /* since the month was read */
	struct rk_say_limit troubles;
};

void node_usage_file_open(struct node_usage_file *, struct node *, enum access_bill_of, struct access_meter *);
/* True if that time is in another month. The old bill has then been saved and replaced. */
bool node_usage_file_advance(struct node_usage_file *, int64_t wall_ms);
void node_usage_file_changed(struct node_usage_file *, int64_t now_ms);
void node_usage_file_save(struct node_usage_file *); /* waits for the disk */
void node_usage_file_close(struct node_usage_file *); /* writes nothing */
#endif
