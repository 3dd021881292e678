/* audit_entry.h - formats one entry of the audit log and writes it, in several lines if it is long. */
#ifndef API_AUDIT_ENTRY_H
#define API_AUDIT_ENTRY_H
#include "src/api/api.h"
#include "src/api/security/audit_items.h"

enum { API_ENTRY_TEXT = 1200, API_ENTRY_PRINCIPAL = 560 }; /* bytes; a line with both fits the log's limit of 2 KiB */

struct api_outcome {
	const char *word; /* "done", "refused", ... */
	int16_t error;    /* the error code that follows the word, or 0 */
	bool limited;     /* nothing changed here: the entry is rate-limited and cut to one line */
};

struct api_entry {
	const struct api_call *call;
	const char *sibling_lists[2];        /* the request's lists of items: an entry shows only its own */
	const char *logged[API_ITEMS_DEPTH]; /* the enclosing structs of the last item, whose strings were logged whole */
	struct api_outcome outcome;
	bool first_field, cut;
	uint32_t parts;
	int32_t len;
	char text[API_ENTRY_TEXT], principal[API_ENTRY_PRINCIPAL];
};

/* Prepares for the entries of one request. */
void api_entry_init(struct api_entry *, const struct api_call *);
/* True if the principal's refusals are within the rate limit now. */
bool api_entry_may_refuse(const struct api_entry *);
/* Starts an entry with the fields of the request, reduced to one item (NULL: to none). Returns false if the rate limit
 * suppresses it; nothing may be appended then. */
bool api_entry_begin(struct api_entry *, const struct api_items *item, struct api_outcome);
/* Append a field. */
void api_entry_string(struct api_entry *, const char *name, struct rk_str value);
void api_entry_struct(struct api_entry *, const char *name, const struct kp_desc *, const void *value);
void api_entry_flag(struct api_entry *, const char *name);
void api_entry_end(struct api_entry *);
#endif
