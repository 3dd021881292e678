/* t_aws.c - signatures, addresses and responses of S3. Nothing here opens a socket. */
#include "src/host/objects/s3.h"
#include "tests/claim.h"

#define EMPTY_HASH "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define ITEM(key) \
	"<Contents><Key>" key "</Key><LastModified>2026-01-01T00:00:01.5Z</LastModified><Size>7</Size></Contents>"
#define PAGE(items) "<ListBucketResult xmlns=\"x\"><IsTruncated>false</IsTruncated>" items "</ListBucketResult>"

static struct rk_arena arena;

static void
before(void)
{
	clearenv();
	setenv("HOME", "/nonexistent", 1);
	rk_arena_init(&arena, 64 << 20);
}

static void
after(void)
{
	rk_arena_free(&arena);
}

START_TEST(the_signature_equals_botocores)
{
	const char *const header[] = { "host:127.0.0.1:9000", NULL, ("x-amz-content-sha256:" EMPTY_HASH),
		"x-amz-date:20260101T000000Z" };
	const struct host_aws_request r = { "GET", "/tiered",
		host_aws_print(&arena, "list-type=2&prefix=%s", host_aws_encode("a b/", false, &arena)), header, 4, EMPTY_HASH,
		"20260101T000000Z", "us-east-1", "s3" };
	static const struct host_aws_keys keys = { .id = "id", .secret = "peer-secret-key" };

	ck_assert_str_eq(host_aws_sign(&r, &keys, &arena), "authorization:AWS4-HMAC-SHA256 Credential=id/20260101/us-east-1/"
	    "s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
	    "Signature=e65b3c8bad602263cb80bd1ba47c0812efc3e0d271d3d735ab31b7c62d4d46a0");
}
END_TEST

static const char *
address(const char *bucket, const char *setting, const char *path_style)
{
	const char *lines[] = { host_aws_print(&arena, "rsm.config.storage.s3.bucket.name=%s", bucket),
		host_aws_print(&arena, "rsm.config.storage.s3.%s", setting),
		host_aws_print(&arena, "rsm.config.storage.s3.path.style.access.enabled=%s", path_style),
		"rsm.config.storage.aws.access.key.id=id" };
	struct conf *c = conf_make(lines, rk_countof(lines), &(struct conf_notes){ .arena = &arena });
	struct host_backend *b = host_s3_backend(c);
	const char *text = "refused";

	if (b != NULL) {
		const struct host_s3 *s = rk_of(b, struct host_s3, head);
		text = host_aws_print(&arena, "%s%s%s", s->tls ? "" : "plain ", s->authority, s->path);
		b->close(b);
	}
	conf_free(c);
	return text;
}

START_TEST(a_bucket_is_addressed_by_host_or_by_path)
{
	ck_assert_str_eq(address("b", "region=eu-west-1", ""), "b.s3.eu-west-1.amazonaws.com");
	ck_assert_str_eq(address("b", "region=cn-north-1", "true"), "s3.cn-north-1.amazonaws.com.cn/b");
	ck_assert_str_eq(address("a.b", "region=eu-west-1", ""), "s3.eu-west-1.amazonaws.com/a.b");
	ck_assert_str_eq(address("b", "endpoint.url=https://s.example:443/x/", ""), "s.example/x/b");
	ck_assert_str_eq(address("b", "endpoint.url=http://s.example:9000", "false"), "plain b.s.example:9000");
	ck_assert_str_eq(address("b", "endpoint.url=http://[::1]:9000", "false"), "plain [::1]:9000/b");
	ck_assert_str_eq(address("b", "endpoint.url=s.example:9000", ""), "refused");
	ck_assert_str_eq(address("b", "region=x.example/", ""), "refused");
	ck_assert_str_eq(address("b", "region=", ""), "refused");
}
END_TEST

START_TEST(a_container_token_leaves_the_machine_only_encrypted)
{
	ck_assert_str_eq(host_container_url("/v2/x", "https://s.example", &arena), "http://169.254.170.2/v2/x");
	ck_assert_ptr_nonnull(host_container_url(NULL, "https://s.example/x", &arena));
	ck_assert_ptr_null(host_container_url(NULL, "http://127.0.0.1.example/x", &arena));
	ck_assert_ptr_null(host_container_url("@s.example/", NULL, &arena));
	ck_assert_ptr_null(host_container_url(".example/", NULL, &arena));
}
END_TEST

static bool
listing(struct rk_str text, struct rk_object_request *q)
{
	return host_aws_listing(host_xml_read(text, &arena), q, &arena) && host_aws_ascending(q);
}

START_TEST(only_a_whole_ascending_listing_is_accepted)
{
	struct rk_str page = rk_lit(PAGE(ITEM("a&amp;&#34;&#x27;+%41") ITEM("b")));
	struct rk_object_request q = { .key = "" };

	ck_assert(listing(page, &q));
	ck_assert(q.count == 2 && !q.more && q.entry[1].bytes == 7 && q.entry[1].modified_ms == 1767225601000);
	ck_assert_str_eq(q.entry[0].key, "a&\"'+%41");
	while (page.len-- > 0)
		ck_assert(!listing(page, &q));
	ck_assert(!listing(rk_lit(PAGE(ITEM("b") ITEM("a"))), &q));
	q.key = "a";
	ck_assert(!listing(rk_lit(PAGE(ITEM("b"))), &q));
	q.after = "a";
	ck_assert(!listing(rk_lit(PAGE(ITEM("a"))), &q));
}
END_TEST

START_TEST(any_spelling_of_a_listing_is_understood)
{
	struct rk_object_request q = { .key = "" };

	ck_assert(listing(rk_lit("\n <?xml version='1.0'?><!-- " ITEM("x") " --><s:ListBucketResult xmlns:s='urn:s'>"
	    "<s:Prefix/><s:IsTruncated a='1' >false</s:IsTruncated >" ITEM("&#233;<![CDATA[<&>]]>")
	    "</s:ListBucketResult>"), &q));
	ck_assert_uint_eq(q.count, 1);
	ck_assert_str_eq(q.entry[0].key, "\xc3\xa9<&>");
}
END_TEST

START_TEST(entity_definitions_and_deep_nesting_are_refused)
{
	const char *text = "x";

	ck_assert_ptr_null(host_xml_read(rk_lit("<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>"), &arena));
	for (int depth = 1; depth < 40; depth++) {
		text = host_aws_print(&arena, "<a>%s</a><b/>", text);
		const struct host_xml *root = host_xml_read(rk_arena_print(&arena, "<r>%s</r>", text), &arena);
		ck_assert(depth < 15 ? rk_str_is(host_xml_text(root, "a"), "x") : root == NULL);
	}
}
END_TEST

static const char *
profile_region(const char *text, bool config, const char *name)
{
	struct host_aws_profile p = { 0 };

	host_aws_profile_add(&p, rk_str_of(text), config, name, &arena);
	return p.value[HOST_PROFILE_REGION] ?: "none";
}

START_TEST(profiles_are_read_as_by_the_sdk)
{
	ck_assert_str_eq(profile_region("[ p ];c\r\nregion = a#b ; c\r\n;region=x\n[q]\nregion=y", false, "p"), "a#b");
	ck_assert_str_eq(profile_region("[profile p]\nregion=a", false, "p"), "none");
	ck_assert_str_eq(profile_region("[p]\nregion=a\n[profilep]\nregion=a", true, "p"), "none");
	ck_assert_str_eq(profile_region("[profile\tp]\nregion=a\ns3 =\n  x=1\n  region=b\n", true, "p"), "a");
	ck_assert_str_eq(profile_region("[profile p]\nregion=a\n[profile p]\nregion=b", true, "p"), "b");
	ck_assert_str_eq(profile_region("[default]\nregion=a", true, "default"), "a");
	ck_assert_str_eq(profile_region("[profile default]\nregion=a\n[default]\nregion=b", true, "default"), "a");
	ck_assert_str_eq(profile_region("[default]\nregion=b\n[profile default]", true, "default"), "none");
}
END_TEST

START_TEST(sts_is_in_the_region_of_the_environment)
{
	ck_assert_str_eq(host_sts_locate("auto", &arena).url, "https://sts.amazonaws.com/");
	ck_assert_str_eq(host_sts_locate("auto", &arena).region, "us-east-1");
	ck_assert_str_eq(host_sts_locate("us-gov-west-1", &arena).url, "https://sts.us-gov-west-1.amazonaws.com/");
	setenv("AWS_REGION", "cn-north-1", 1);
	ck_assert_str_eq(host_sts_locate("eu-west-1", &arena).url, "https://sts.cn-north-1.amazonaws.com.cn/");
	setenv("AWS_REGION", "aws-global", 1);
	ck_assert_str_eq(host_sts_locate("eu-west-1", &arena).url, "https://sts.amazonaws.com/");
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_signature_equals_botocores, a_bucket_is_addressed_by_host_or_by_path,
		a_container_token_leaves_the_machine_only_encrypted, only_a_whole_ascending_listing_is_accepted,
		any_spelling_of_a_listing_is_understood, entity_definitions_and_deep_nesting_are_refused,
		profiles_are_read_as_by_the_sdk, sts_is_in_the_region_of_the_environment };

	return claims("aws", all, rk_countof(all), before, after);
}
