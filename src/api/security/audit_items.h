/* audit_items.h - iterates over the innermost elements of nested lists in a message, and identifies each element so
 * that an item of a request can be paired with its result in the response. */
#ifndef API_AUDIT_ITEMS_H
#define API_AUDIT_ITEMS_H
#include "protocol/field.h"

enum { API_ITEMS_DEPTH = 3 };

struct api_items {
	const char *message;
	int depth; /* of the path */
	bool started, ended;
	struct api_items_level {
		const struct kp_field *list;
		const struct kp_field *name, *number, *producer, *id, *entity, *error; /* of an element, or NULL */
		const char *element;
		int32_t index;
	} level[API_ITEMS_DEPTH];
};

struct api_item_key {
	struct rk_str name, second_name, third_name;
	int64_t number, producer;
};

/* The path names the lists, separated by dots. Returns false if this version of the message does not have them. */
bool api_items_begin(struct api_items *, const struct kp_desc *, int16_t version, const void *message,
    const char *path);
bool api_items_next(struct api_items *);
/* The key of the current item. A topic without a name is identified by its ID. */
struct api_item_key api_items_key(const struct api_items *);
struct api_item_key api_item_key_of_id(const struct rk_uuid *);
int api_item_key_cmp(const struct api_item_key *, const struct api_item_key *);
/* The outermost error code of the current item and the elements that contain it. */
int16_t api_items_error(const struct api_items *);

const struct kp_field *api_field_named(const struct kp_desc *, const char *name); /* NULL if there is none */
#endif
