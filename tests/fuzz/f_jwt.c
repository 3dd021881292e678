/* f_jwt.c - any bytes as JSON, as a set of keys, as a token: read or refused, and nobody gets in. */
#include "base/formats/json_write.h"
#include "src/access/authn/jwt.h"
#include "tests/fuzz/fuzz.h"

static struct rk_str
written(const struct rk_json *j, struct rk_arena *a)
{
	struct rk_out out;

	rk_out_init(&out, a);
	rk_json_put_tree(&(struct rk_json_writer){ .out = &out, .style = RK_JSON_JACKSON }, j);
	return rk_out_flat(&out, a);
}

/* The lenient reader agrees with the strict one wherever that accepts the text, and its tree survives being written. */
static void
as_lenient_json(struct rk_str text, const struct rk_json *strict, struct rk_arena *a)
{
	const char *why;
	int32_t pos;
	const struct rk_json *j = rk_json_read_lenient(text, a, &why, &pos);

	rk_assert(pos >= 0 && pos <= text.len);
	rk_assert(j != NULL || strict == NULL || a->over);
	if (j == NULL)
		return;
	struct rk_str compact = written(j, a);
	const struct rk_json *again = rk_json_read_lenient(compact, a, &why, &pos);
	rk_assert((again != NULL && rk_str_eq(written(again, a), compact)) || a->over);
	rk_assert(strict == NULL || rk_str_eq(written(strict, a), compact) || a->over);
}

static void
as_json(struct rk_str text, struct rk_arena *a)
{
	const char *why = NULL;
	const struct rk_json *j = rk_json_read(text, a, &why);
	int64_t n;

	rk_assert((j == NULL) == (why != NULL));
	for (const struct rk_json *m = j == NULL ? NULL : j->first; m != NULL; m = m->next)
		rk_assert((m->name.len >= 0) == (j->kind == RK_JSON_OBJECT) && (rk_json_int(m, &n) == (m->kind == RK_JSON_NUMBER)));
	as_lenient_json(text, j, a);
}

static void
as_token(struct rk_str text, struct rk_arena *a)
{
	const struct access_jwt_rules rules = { .issuer = "i", .audience = "a,b", .skew_s = 30 };
	const char *why = NULL;
	struct access_jwt j;
	struct rk_str user;
	int64_t ends;

	if (!access_jwt_read(text, a, &j, &why)) {
		rk_assert(why != NULL);
		return;
	}
	rk_assert(j.text.len < text.len);
	bool good = access_jwt_holds(&j, &rules, 1000000, a, &user, &ends, &why);
	rk_assert(good ? user.len > 0 && ends >= 970000 : why != NULL);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_arena a;
	char why[300];

	if (n < 1 || n > 1 << 16)
		return 0;
	struct rk_str text = { (const char *)p + 1, (int32_t)n - 1 };
	rk_arena_init(&a, 4 << 20);
	if (p[0] % 3 == 0)
		as_json(text, &a);
	else if (p[0] % 3 == 1)
		as_token(text, &a);
	else
		rk_jwks_free(rk_jwks_read(text, why, sizeof why));
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const sample[] = {
		"{\"a\":[1,-2.5e3,\"\\u00e4\\ud83d\\ude00\",null,true,{\"b\":{}}],\"c\":\"d\"}",
		"eyJhbGciOiJSUzI1NiIsImtpZCI6ImsifQ."
		"eyJpc3MiOiJpIiwiYXVkIjoiYSIsInN1YiI6ImFsaWNlIiwiaWF0IjoxLCJleHAiOjIwMDAsInNjb3BlIjoieCJ9.c2ln",
		"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"k\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","
		"\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"},{\"kty\":\"RSA\",\"n\":\"AQAB\","
		    "\"e\":\"AQAB\",\"use\":\"sig\"}]}",
	};
	uint64_t s = seed;
	size_t i = fuzz_draw(&s) % rk_countof(sample), len = strlen(sample[i]);

	rk_assert(size > len);
	to[0] = (uint8_t)i;
	memcpy(to + 1, sample[i], len);
	return len + 1;
}
