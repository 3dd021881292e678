/* xml.h - an XML response as a tree in an arena. Attributes and namespaces are dropped. */
#ifndef HOST_OBJECTS_XML_H
#define HOST_OBJECTS_XML_H
#include "base/arena.h"

struct host_xml {
	const char *name;
	struct rk_str text; /* zero-terminated; null if the element has children */
	const struct host_xml *first, *next;
};

/* The root. NULL: the document is malformed, has a DTD, is nested too deeply, or does not fit the arena. */
const struct host_xml *host_xml_read(struct rk_str, struct rk_arena *);
/* These accept NULL. */
bool host_xml_is(const struct host_xml *, const char *name);
struct rk_str host_xml_text(const struct host_xml *, const char *name); /* of the first such leaf, or null */
#endif
