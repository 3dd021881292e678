/* f_rules.c - any text as rules for users' names, and any other as the subject or the Kerberos principal that a client
 * shows: a name, none, or a reason. */
#include "src/access/authn/local.h"
#include "src/access/authn/subject.h"
#include "tests/fuzz/fuzz.h"

static void
by_both(struct rk_str rules, struct rk_str shown, struct rk_arena *a)
{
	struct rk_str why = RK_STR_NULL, name = RK_STR_NULL;
	struct access_subjects *s = access_subjects_new(rules, a, &why);

	rk_assert(s != NULL || why.len > 0);
	if (s != NULL)
		name = access_subject_user(s, shown, a);
	rk_assert(name.len < 0 || name.at != NULL);
	access_subjects_free(s);

	why = name = RK_STR_NULL;
	struct access_locals *l = access_locals_new(rules, a, &why);
	rk_assert(l != NULL || why.len > 0);
	if (l != NULL)
		name = access_local_user(l, shown, rk_lit("R"), a);
	rk_assert(name.len < 0 || name.at != NULL);
	access_locals_free(l);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const uint8_t *cut = n == 0 ? NULL : memchr(p, '\n', n);
	struct rk_arena a;

	if (cut == NULL)
		return 0;
	rk_arena_init(&a, 1 << 20);
	by_both((struct rk_str){ (const char *)p, (int32_t)(cut - p) },
	    (struct rk_str){ (const char *)cut + 1, (int32_t)(p + n - cut - 1) }, &a);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const text[] = {
		"DEFAULT\nCN=a,O=b",
		"DEFAULT\nalice@R",
		"RULE:^CN=(.*?),O=(.*)$/$1@$2/L, DEFAULT\nCN=Alice,O=B\xc3\xa4r",
		"RULE:CN=x/y/,RULE:.*=(.*)/a\\/$1${n}$12/U\nCN=a\\, b",
		"RULE:(?<n>a*)|./<${n}>$0/\naab\xc3\xa4",
		"RULE:(?iu)CN=([a-z&&[^x]\\p{IsLatin}\\W]{1,9}?)\\Q.\\E(?x: \\u00e4|\\1 )$/$1/\nCN=ab.ab",
		"RULE:[1:$1@$0](.*@R)s/@.*//L, DEFAULT\nAlice@R",
		"RULE:[2:$1;$2](^.*;admin$)s/;admin$//,RULE:[2:$2]/U\nbob/admin@B\xc3\xa4r",
		"RULE:[1:$1x]s/(?<n>a*)|./<${n}>$0$12\\$/g\naab\xc3\xa4@R",
	};
	const char *one = text[seed % rk_countof(text)];

	rk_assert(strlen(one) < size);
	memcpy(to, one, strlen(one));
	return strlen(one);
}
