/* token.c - one token for logins by OAUTHBEARER: from a file, or from an endpoint for the client's credentials
 * (RFC 6749, 4.4), as Kafka's DefaultJwtRetriever does it. */
#include "base/formats/escape.h"
#include "base/formats/base64.h"
#include "src/access/authn/jaas.h"
#include "src/access/authn/jwt.h"
#include "base/digest.h"
#include "src/host/auth/token.h"

#define SHOWN_URL(fetch) rk_url_shown(rk_str_of((fetch)->url), (char[RK_URL_SHOWN]){ 0 })
enum { TOKEN_MAX = 1000000, MEMORY = 64 << 20, WAIT_MS = 10000 };

static const char *
word(const struct host_token_words *w, struct rk_arena *a, const char *key, const char *option)
{
	const char *text = key == NULL ? NULL : w->key(w->arg, key);
	struct rk_str value;

	if (text != NULL && *text != '\0')
		return rk_arena_str(a, rk_str_trim(rk_str_of(text))).at;
	return option != NULL && w->jaas.len > 0 && access_jaas_get(w->jaas, "", rk_str_of(option), a, &value) && value.len > 0
	    ? value.at : NULL;
}

void
host_token_trust(const struct host_token_words *w, struct rk_arena *a, struct host_tls_rules *r)
{
	*r = (struct host_tls_rules){
		.name = "to the OAuth token issuer",
		.dials = true,
		.truststore = word(w, a, NULL, "ssl.truststore.location"),
		.truststore_password = word(w, a, NULL, "ssl.truststore.password"),
		.trusted = word(w, a, NULL, "ssl.truststore.certificates"),
		.keystore = word(w, a, NULL, "ssl.keystore.location"),
		.keystore_password = word(w, a, NULL, "ssl.keystore.password"),
		.key_password = word(w, a, NULL, "ssl.key.password"),
		.identification = "https",
	};
	if (w->oauth != NULL && (w->oauth->certificates != NULL || w->oauth->truststore != NULL)) {
		r->trusted = w->oauth->certificates;
		r->truststore = r->trusted != NULL ? NULL : w->oauth->truststore;
		r->truststore_password = r->trusted != NULL ? NULL : w->oauth->truststore_password;
	}
}

static int64_t
wait_ms(const struct host_token_words *w, const char *key)
{
	const char *text = w->key(w->arg, key);
	int64_t n;

	return text != NULL && rk_str_int(rk_str_of(text), &n) && n > 0 ? n : WAIT_MS;
}

/* A text as a form has it. */
static struct rk_str
encoded(const char *text, struct rk_arena *a)
{
	static const char hex[] = "0123456789ABCDEF";
	char *to = rk_arena_raw(a, strlen(text) * 3 + 1), *p = to;

	for (; to != NULL && *text != 0; text++) {
		uint8_t c = (uint8_t)*text;
		bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || strchr("-_.*", c) != NULL;
		if (plain || c == ' ') {
			*p++ = plain ? (char)c : '+';
			continue;
		}
		*p++ = '%';
		*p++ = hex[c >> 4];
		*p++ = hex[c & 15];
	}
	if (to == NULL)
		return RK_STR_NULL;
	*p = 0;
	return (struct rk_str){ to, (int32_t)(p - to) };
}

bool
host_token_plan(const struct host_token_words *w, struct rk_arena *a, struct host_fetch *f, char *why, size_t why_size)
{
	static const char url_key[] = "sasl.oauthbearer.token.endpoint.url";

	*f = (struct host_fetch){ .url = word(w, a, url_key, NULL), .most = TOKEN_MAX,
		.limit_ms = wait_ms(w, "sasl.login.connect.timeout.ms") + wait_ms(w, "sasl.login.read.timeout.ms") };
	if (f->url == NULL) {
		snprintf(why, why_size, "%s is not set: set it to the token endpoint's URL, or to a file with a token "
		    "(file:///PATH)", url_key);
		return false;
	}
	if (!host_fetch_can(f->url, f->why, sizeof f->why)) {
		snprintf(why, why_size, "%s=%s: %s", url_key, SHOWN_URL(f), f->why);
		return false;
	}
	f->sub_claim = word(w, a, "sasl.oauthbearer.sub.claim.name", NULL);
	if (strncasecmp(f->url, "file:", 5) == 0)
		return true;
	const char *id = word(w, a, "sasl.oauthbearer.client.credentials.client.id", "clientId");
	const char *secret = word(w, a, "sasl.oauthbearer.client.credentials.client.secret", "clientSecret");
	const char *scope = word(w, a, "sasl.oauthbearer.scope", "scope");
	if (id == NULL || secret == NULL) {
		snprintf(why, why_size, "sasl.oauthbearer.client.credentials.client.%s is not set", id == NULL ? "id" : "secret");
		return false;
	}
	const char *encode = word(w, a, "sasl.oauthbearer.header.urlencode", NULL);
	if (encode != NULL && strcasecmp(encode, "true") != 0 && strcasecmp(encode, "false") != 0) {
		snprintf(why, why_size, "sasl.oauthbearer.header.urlencode must be true or false, not %s", encode);
		return false;
	}
	if (encode != NULL && strcasecmp(encode, "true") == 0) { /* RFC 6749, 2.3.1 */
		id = encoded(id, a).at;
		secret = encoded(secret, a).at;
	}
	if (a->over) {
		snprintf(why, why_size, "the client credentials are too long");
		return false;
	}
	struct rk_str both = rk_arena_print(a, "%s:%s", id, secret);
	f->authorization = rk_arena_print(a, "Basic %s", rk_base64(both, a).at).at;
	f->form = rk_arena_print(a, "grant_type=client_credentials%s%s", scope == NULL ? "" : "&scope=",
	    scope == NULL ? "" : encoded(scope, a).at).at;
	if (w->oauth != NULL && w->oauth->audience != NULL && !a->over)
		f->form = rk_arena_print(a, "%s&audience=%s", f->form, encoded(w->oauth->audience, a).at).at;
	host_token_trust(w, a, &f->trust);
	return !a->over;
}

/* What an endpoint answers: {"access_token":"...", ...}. */
static struct rk_str
in_answer(const struct host_fetch *f, struct rk_arena *a, const char **why)
{
	const struct rk_json *j = rk_json_read((struct rk_str){ f->text, (int32_t)f->len }, a, why);
	struct rk_str token = rk_json_text(j, "access_token");

	if (token.len < 0)
		token = rk_json_text(j, "id_token");
	if (j != NULL && token.len <= 0) {
		char error[320];
		host_fetch_oauth_error((struct rk_str){ f->text, (int32_t)f->len }, error, sizeof error);
		*why = rk_arena_print(a, "the response has no access_token%s", error).at;
	}
	return token;
}

bool
host_token_get(struct host_fetch *f, struct host_token *t, char *why, size_t why_size)
{
	const struct access_jwt_rules rules = { .sub_name = f->sub_claim }; /* the broker checks all other claims */
	struct rk_arena a;
	struct rk_str user = RK_STR_NULL;
	const char *odd = NULL;

	if (!host_fetch(f)) {
		snprintf(why, why_size, "%s: %s", SHOWN_URL(f), f->why);
		return false;
	}
	rk_arena_init(&a, MEMORY);
	struct rk_str token = rk_str_trim(f->form != NULL ? in_answer(f, &a, &odd)
	    : (struct rk_str){ f->text, (int32_t)f->len });
	int64_t made, ends;
	bool good = token.len > 0 && access_jwt_look(token, &rules, &a, &user, &made, &ends, &odd);
	if (good) {
		host_token_free(t);
		*t = (struct host_token){ .text = rk_mem_str(token.at, (size_t)token.len),
			.user = rk_mem_str(user.at, (size_t)user.len), .made_ms = made, .ends_ms = ends };
	} else {
		snprintf(why, why_size, "%s: %s", SHOWN_URL(f), odd == NULL ? "no token found" : odd);
	}
	rk_secret_wipe(f->text, f->len);
	rk_mem_put(f->text);
	f->text = NULL;
	rk_arena_free(&a);
	return good;
}

void
host_token_free(struct host_token *t)
{
	if (t->text != NULL)
		rk_secret_wipe(t->text, strlen(t->text));
	rk_mem_put(t->text);
	rk_mem_put(t->user);
	*t = (struct host_token){ 0 };
}
