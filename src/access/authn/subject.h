/* subject.h - from a certificate's subject to the name of a user: ssl.principal.mapping.rules.
 *
 * The rules are Kafka's: "DEFAULT" is the whole subject, "RULE:expression/name/" the name when Java's expression
 * matches the whole subject, with $1 for its first group and L or U behind the last slash for lower or upper case; \/
 * is a slash. They stand in a list with commas, and the first that matches counts. Nothing here knows a certificate. */
#ifndef ACCESS_SUBJECT_H
#define ACCESS_SUBJECT_H
#include "base/arena.h"
#include "base/str.h"

struct access_subjects;

/* NULL: *why tells which rule is wrong, and how, in the arena. */
struct access_subjects *access_subjects_new(struct rk_str rules, struct rk_arena *, struct rk_str *why);
void access_subjects_free(struct access_subjects *); /* NULL is allowed */
/* The user's name, in the arena; null: no rule matches, and the connection must not be served. */
struct rk_str access_subject_user(const struct access_subjects *, struct rk_str subject, struct rk_arena *);
#endif
