/* text.h - the two text forms of values in Java: toString, and the form of header values. */
#ifndef CONNECT_TEXT_H
#define CONNECT_TEXT_H
#include "src/connect/data/data.h"

/* Struct{a=1,b=x}, {a=1, b=x} and [1, null]. Bytes are base64, where Java prints an address. */
void connect_put_java_text(struct connect_buffer *, struct connect_value);
/* Like JSON, but a string at the top has no quotes. Dates are in ISO 8601. */
void connect_put_header_text(struct connect_buffer *, struct connect_value);
/* The reverse, with guessed types. Any text that is nothing else is a string. */
struct connect_datum connect_header_text_parse(struct rk_arena *, struct rk_str);
#endif
