/* check.c - the rules across the settings of tiered storage. What needs files or the environment is checked when the
 * store is opened. */
#include "src/config/inside.h"
#include "src/config/remote/tiering.h"

static void
require(const struct conf *c, bool needed, const char *key, const char *by, struct conf_notes *n)
{
	const char *prefix = c->remote_log_storage_manager_impl_prefix;

	if (needed && conf_rsm(c, by) != NULL && conf_rsm(c, key) == NULL)
		conf_say(n, RK_ERROR, n->file, "%s%s is not set, but %s%s requires it", prefix, key, prefix, by);
}

static void
exclude(const struct conf *c, const char *one, const char *other, struct conf_notes *n)
{
	const char *prefix = c->remote_log_storage_manager_impl_prefix;

	if (conf_rsm(c, one) != NULL && conf_rsm(c, other) != NULL)
		conf_say(n, RK_ERROR, n->file, "%s%s and %s%s are both set; remove one of them", prefix, one, prefix, other);
}

static void
check_class(const struct conf *c, const char *key, const char *supported, struct conf_notes *n)
{
	const char *class = conf_text(c, key);

	if (class != NULL && strcmp(class, supported) != 0)
		conf_say(n, conf_store(c) == CONF_NO_STORE ? RK_WARN : RK_ERROR, n->file,
		    "%s=%s is not supported: rookery loads no Java plug-ins, and reads only the "
		    "format of %s. Remove the key if that plug-in has stored nothing; otherwise migrate with a mirror", key, class,
		    supported);
}

static void
check_store(const struct conf *c, struct conf_notes *n)
{
	const char *prefix = c->remote_log_storage_manager_impl_prefix;
	enum conf_store store = conf_store(c);

	if (store == CONF_NO_STORE)
		conf_say(n, RK_WARN, n->file, "tiered storage has no object store, so this broker copies nothing; set "
		    "%sstorage.s3.bucket.name or %sstorage.root", prefix, prefix);
	if (store == CONF_FOREIGN_STORE)
		conf_say(n, RK_ERROR, n->file, "%sstorage.backend.class=%s is not supported: remove it, and set "
		    "%sstorage.s3.bucket.name or %sstorage.root", prefix, conf_rsm(c, "storage.backend.class"), prefix, prefix);
	if (conf_rsm(c, "storage.backend.class") == NULL)
		exclude(c, "storage.s3.bucket.name", "storage.root", n);
	require(c, store == CONF_S3_STORE, "storage.s3.bucket.name", "storage.backend.class", n);
	require(c, store == CONF_DIRECTORY_STORE, "storage.root", "storage.backend.class", n);
	require(c, true, "storage.aws.secret.access.key", "storage.aws.access.key.id", n);
	require(c, true, "storage.aws.access.key.id", "storage.aws.secret.access.key", n);
	exclude(c, "storage.aws.access.key.id", "storage.aws.credentials.provider.class", n);
	exclude(c, "storage.aws.access.key.id", "storage.aws.credentials.file", n);
	if (conf_rsm_number(c, "storage.aws.certificate.check.enabled") == 0)
		conf_say(n, RK_WARN, n->file, "the object store's certificate is not verified; remove "
		    "%sstorage.aws.certificate.check.enabled, and name a private CA's file in AWS_CA_BUNDLE", prefix);
}

void
conf_remote_check(const struct conf *c, struct conf_notes *n)
{
	static const char metadata[] = "remote.log.metadata.manager.class.name";

	check_class(c, "remote.log.storage.manager.class.name", "io.aiven.kafka.tieredstorage.RemoteStorageManager", n);
	check_class(c, metadata, conf_row_find(CONF_BROKERS, rk_str_of(metadata))->def, n);
	conf_remote_check_values(c, n);
	check_store(c, n);
	require(c, conf_rsm_number(c, "encryption.enabled") == 1, "encryption.key.pair.id", "encryption.enabled", n);
}
