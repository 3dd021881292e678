/* xml.c - see xml.h. */
#include <expat.h>
#include "src/host/objects/xml.h"

enum { DEPTH_MAX = 16, NAMESPACE_END = ' ' };

struct reader {
	XML_Parser parser;
	struct rk_arena *arena;
	struct host_xml document;
	struct level {
		struct host_xml *element, *last_child;
	} open[DEPTH_MAX];
	uint32_t depth;
	bool refused;
	char *text; /* since the latest start tag; no longer than the document, which defines no entities */
	int32_t len, room;
};

/* expat may still call handlers afterwards. */
static void
refuse(struct reader *r)
{
	r->refused = true;
	XML_StopParser(r->parser, XML_FALSE);
}

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct reader *r = arg;
	struct level *parent = &r->open[r->depth];
	struct host_xml *e = rk_arena_get(r->arena, 1, sizeof *e);
	const char *separator = strrchr(name, NAMESPACE_END);

	(void)attributes;
	name = rk_arena_str(r->arena, rk_str_of(separator != NULL ? separator + 1 : name)).at;
	if (e == NULL || name == NULL || r->refused || r->depth + 1 == DEPTH_MAX) {
		refuse(r);
		return;
	}
	*e = (struct host_xml){ .name = name, .text = RK_STR_NULL };
	*(parent->last_child != NULL ? &parent->last_child->next : &parent->element->first) = e;
	parent->last_child = e;
	r->open[++r->depth] = (struct level){ .element = e };
	r->len = 0;
}

static void
on_text(void *arg, const char *text, int len)
{
	struct reader *r = arg;

	if (len > r->room - r->len) {
		refuse(r);
		return;
	}
	memcpy(r->text + r->len, text, (size_t)len);
	r->len += len;
}

static void
on_end(void *arg, const char *name)
{
	struct reader *r = arg;

	(void)name;
	if (r->refused)
		return;
	struct host_xml *e = r->open[r->depth--].element;
	if (e->first == NULL)
		e->text = rk_arena_str(r->arena, (struct rk_str){ r->text, r->len });
}

static void
on_doctype(void *arg, const char *name, const char *system_id, const char *public_id, int has_subset)
{
	(void)name;
	(void)system_id;
	(void)public_id;
	(void)has_subset;
	refuse(arg);
}

const struct host_xml *
host_xml_read(struct rk_str text, struct rk_arena *a)
{
	text = rk_str_trim(text); /* a slow server sends spaces to keep the connection open */
	if (text.len <= 0 || text.at[0] != '<')
		return NULL;
	struct reader r = { .parser = XML_ParserCreateNS("UTF-8", NAMESPACE_END), .arena = a, .room = text.len,
		.text = rk_arena_raw(a, (size_t)text.len) };
	if (r.parser == NULL)
		return NULL;
	r.open[0].element = &r.document;
	XML_SetUserData(r.parser, &r);
	XML_SetElementHandler(r.parser, on_start, on_end);
	XML_SetCharacterDataHandler(r.parser, on_text);
	XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
	bool whole = r.text != NULL && XML_Parse(r.parser, text.at, text.len, XML_TRUE) == XML_STATUS_OK;
	XML_ParserFree(r.parser);
	return whole && !r.refused && !a->over ? r.document.first : NULL;
}

bool
host_xml_is(const struct host_xml *e, const char *name)
{
	return e != NULL && strcmp(e->name, name) == 0;
}

struct rk_str
host_xml_text(const struct host_xml *parent, const char *name)
{
	for (const struct host_xml *e = parent == NULL ? NULL : parent->first; e != NULL; e = e->next) {
		struct rk_str text = e->first == NULL && host_xml_is(e, name) ? e->text : host_xml_text(e, name);
		if (text.len >= 0)
			return text;
	}
	return RK_STR_NULL;
}
