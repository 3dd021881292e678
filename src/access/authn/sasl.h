/* sasl.h - logins as arithmetic: a message in, a message out, on the server's side and on the client's.
 *
 * The mechanisms are PLAIN (RFC 4616), SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, 7677) and OAUTHBEARER (RFC
 * 7628), with the messages and the refusals of Kafka. An exchange keeps what it remembers in the arena that it was
 * given; chance is handed in, and who knows the users is asked through struct access_keeper. Nothing here logs,
 * waits or knows a connection. */
#ifndef ACCESS_SASL_H
#define ACCESS_SASL_H
#include "base/digest.h"
#include "base/formats/base64.h"

enum access_mechanism {
	ACCESS_PLAIN,
	ACCESS_SCRAM_SHA_256,
	ACCESS_SCRAM_SHA_512,
	ACCESS_OAUTHBEARER,
	ACCESS_GSSAPI,
	ACCESS_MECHANISMS,
	ACCESS_PASSWORDS = ACCESS_OAUTHBEARER /* those before it know users by name and password */
};
const char *access_mechanism_name(enum access_mechanism);
/* Exactly so written; false: none of the above. */
bool access_mechanism_of(struct rk_str name, enum access_mechanism *);

/* --- SCRAM's keys */
enum { ACCESS_ITERATIONS_MIN = 4096, ACCESS_ITERATIONS_MAX = 16384 };
/* What is kept of a password. */
struct access_scram_key {
	struct rk_str salt, stored_key, server_key;
	int32_t iterations;
};
/* Both keys of a salted password (PBKDF2's), in the arena; false: it is over. */
rk_must_use bool access_scram_keys(enum rk_digest, struct rk_str salted, struct rk_arena *, struct rk_str *stored_key,
    struct rk_str *server_key);

/* --- the server's side */
enum access_turn {
	ACCESS_MORE,
	ACCESS_PASSED,
	ACCESS_REFUSED,
	ACCESS_WAIT /* something is not there yet: the same message is to be heard again, a little later */
};
struct access_login;
struct access_keeper { /* false: no such user. What they hand out is read before the next event. */
	void *arg;
	bool (*password)(void *arg, struct rk_str user, struct rk_str *);
	bool (*scram)(void *arg, enum access_mechanism, struct rk_str user, struct access_scram_key *);
	/* PASSED: the token is good, and the login's user and ends_ms are set; REFUSED: its why is; or WAIT. NULL: no token
	 * is good. */
	enum access_turn (*bearer)(void *arg, struct access_login *, struct rk_str token);
	/* GSSAPI's messages, which the world understands (base/gss.h). NULL: nobody does. */
	enum access_turn (*ticket)(void *arg, struct access_login *, struct rk_str message, struct rk_str *answer);
	/* By a delegation token's id: the login's owner and ends_ms are set, too; false: its why may be. NULL: there are
	 * no tokens. */
	bool (*token)(void *arg, struct access_login *, struct rk_str id, struct access_scram_key *);
};
enum { ACCESS_NONCE = 24 }; /* random bytes, new ones for each exchange */
struct access_login {
	struct rk_arena *arena;
	enum access_mechanism mechanism;
	uint8_t chance[ACCESS_NONCE];
	struct rk_str user;      /* who it claims to be; null: not known yet */
	struct rk_str owner;     /* user is a delegation token's id, and the token is this one's; null: it is no token */
	struct rk_str groups;    /* PASSED: the OAuth token's groups, packed (src/access/groups.h) */
	const char *why;         /* REFUSED: for our log; never a secret */
	struct rk_str says;      /* REFUSED: for the client; null: in general words */
	bool silent;             /* REFUSED: the connection ends without a word, after which clients try again */
	int64_t ends_ms;         /* PASSED: when what it showed ends, by the wall clock; 0: never */
	bool hurried;            /* it has waited long enough: WAIT is no answer any more */
	const char *doubt;       /* OAUTHBEARER: why its last token was refused */
	uint8_t doubts;          /* how many were */
	/* SCRAM's own */
	struct access_scram_key key;
	struct rk_str first, challenge, nonce;
	int32_t theirs; /* of the nonce, the client's part */
	bool challenged;
};
void access_login_begin(struct access_login *, enum access_mechanism, struct rk_arena *,
    const uint8_t chance[ACCESS_NONCE]);
/* What the client said; *answer is for it, unless it is refused. After PASSED or REFUSED nothing may follow. */
enum access_turn access_login_hear(struct access_login *, const struct access_keeper *, struct rk_str message,
    struct rk_str *answer);

/* --- the client's side: a node that logs in to another */
struct access_client {
	struct rk_arena *arena;
	enum access_mechanism mechanism;
	struct rk_str user, password; /* the caller's, until the end; the password may be a token */
	struct rk_str extensions;     /* OAUTHBEARER: "key=value", each with a byte 1 behind it */
	bool token;                   /* SCRAM: they are a delegation token's id and HMAC */
	uint8_t chance[ACCESS_NONCE];
	const char *why;              /* REFUSED */
	/* GSSAPI's messages, which the world understands. WAIT: what was heard is taken; it is to be asked again, without. */
	enum access_turn (*ticket)(void *arg, struct access_client *, struct rk_str heard, struct rk_str *say);
	void *arg;
	struct rk_str first, nonce;
	uint8_t proof[RK_DIGEST_MAX]; /* what the server has to show */
	uint32_t said;
};
/* heard: the server's last message, null at first. MORE: *say is to be sent. PASSED: the server has shown what it had
 * to; REFUSED: what it said is wrong, *why tells. */
enum access_turn access_client_say(struct access_client *, struct rk_str heard, struct rk_str *say);

/* The mechanisms' own, for sasl.c. */
enum access_turn access_plain_hear(struct access_login *, const struct access_keeper *, struct rk_str, struct rk_str *);
enum access_turn access_scram_hear(struct access_login *, const struct access_keeper *, struct rk_str, struct rk_str *);
enum access_turn access_scram_say(struct access_client *, struct rk_str, struct rk_str *);
enum access_turn access_bearer_hear(struct access_login *, const struct access_keeper *, struct rk_str,
    struct rk_str *);
enum access_turn access_bearer_say(struct access_client *, struct rk_str, struct rk_str *);
enum access_turn access_plain_say(struct access_client *, struct rk_str, struct rk_str *);
enum access_turn access_refuse(struct access_login *, const char *why, struct rk_str says);
#endif
