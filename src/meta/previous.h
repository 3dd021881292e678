/* previous.h - the state that the records of the latest batch replaced, so that the log can report "from A to B".
 *
 * Records are published after their whole batch is in the image, where the earlier state is gone. So applying a record
 * keeps a copy of that state, until the next batch begins. No decision depends on these copies. */
#ifndef META_PREVIOUS_H
#define META_PREVIOUS_H
#include "src/meta/meta.h"

struct meta_previous {
	int64_t offset;                       /* of the record */
	struct kp_partition_record partition; /* for a PartitionChangeRecord; without the ELR lists */
	struct meta_topic topic;              /* for a RemoveTopicRecord */
};

/* The state before the record at this offset, which is being published. NULL: the batch exceeded the memory limit for
 * these copies, or the record is part of a metadata transaction. */
const struct meta_previous *meta_previous(const struct meta_image *, int64_t offset);
bool meta_in_transaction(const struct meta_view *); /* a metadata transaction has begun and not ended */

/* --- for src/meta */
struct meta_previous_list {
	struct meta_previous *at; /* ascending by offset */
	uint32_t count, cap;
	struct rk_arena arena;
};
void meta_previous_clear(struct meta_previous_list *); /* also initializes and frees the list */
void meta_previous_partition(struct meta_previous_list *, int64_t offset, const struct kp_partition_record *);
void meta_previous_topic(struct meta_previous_list *, int64_t offset, const struct meta_topic *);
#endif
