/* jaas.h - a streaming parser for JAAS configurations, with the grammars of Java and Apache Kafka.
 *
 *	file:      { NAME "{" { module } "}" ";" }      (sun.security.provider.ConfigFile)
 *	property:  module                               (sasl.jaas.config in Kafka 4.4)
 *	module:    CLASS FLAG { NAME "=" VALUE } ";"
 *
 * Both are tokenized as by java.io.StreamTokenizer. The parser allocates nothing and takes linear time. The input is
 * UTF-8 and holds passwords, so an error has a position and a cause, but never a part of the input. */
#ifndef RK_JAAS_H
#define RK_JAAS_H
#include "base/arena.h"

enum rk_jaas_syntax {
	RK_JAAS_FILE,
	RK_JAAS_PROPERTY,
	/* For values that were stored before they were validated: any word is a name, flag or value, a string may span
	 * lines, the semicolon is optional, and whatever follows it is ignored. */
	RK_JAAS_LENIENT,
};
enum rk_jaas_event { RK_JAAS_SECTION, RK_JAAS_MODULE, RK_JAAS_OPTION, RK_JAAS_END, RK_JAAS_ERROR };

struct rk_jaas_token {
	int kind;          /* private */
	struct rk_str raw; /* a word, or the inside of a string with its escapes; null for any other token */
	int32_t pos;       /* byte offset in the input */
};
struct rk_jaas {
	struct rk_jaas_token name;  /* of the section, module or option just returned */
	struct rk_jaas_token value; /* of the option */
	const char *error;          /* after RK_JAAS_ERROR: a literal */
	int32_t error_pos;
	/* private */
	struct rk_str text;
	enum rk_jaas_syntax syntax;
	int state;
	int32_t at, open_quote, lone_slash;
};

void rk_jaas_begin(struct rk_jaas *, struct rk_str text, enum rk_jaas_syntax);
/* The next element. END and ERROR repeat once they are reached. */
enum rk_jaas_event rk_jaas_next(struct rk_jaas *);
/* The token's text with escapes resolved, zero-terminated, in the arena. Null: it has none, or the arena is full. */
struct rk_str rk_jaas_text(const struct rk_jaas_token *, struct rk_arena *);
/* Whether the token's text is prefix followed by rest. With a null rest: whether it begins with prefix. */
bool rk_jaas_is(const struct rk_jaas_token *, const char *prefix, struct rk_str rest);
/* The line and column of a byte offset, both from 1. */
void rk_jaas_place(struct rk_str text, int32_t pos, uint32_t *line, uint32_t *column);
/* Whether Kafka accepts the text as the value of sasl.jaas.config. If not, why has the position and the cause. */
rk_must_use bool rk_jaas_valid(struct rk_str property, char *why, size_t why_size);
#endif
