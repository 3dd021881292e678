/* security_files.c - settings as each kind of client reads them, and files that are written whole or not at all. */
#include <libgen.h>
#include <sys/stat.h>
#include "base/digest.h"
#include "base/formats/base64.h"
#include "src/cmd/posix.h"
#include "src/cmd/security/security.h"
#include "src/host/host.h"

enum { SECRET = 0600, OPEN = 0644 };
static const char *const settings[] = {"client.properties", "librdkafka.conf", "kafka_settings.py"};

void
cmd_security_password(char to[CMD_PASSWORD + 1])
{
	uint64_t chance[CMD_PASSWORD / 8];

	for (size_t i = 0; i < rk_countof(chance); i++)
		chance[i] = rk_chance(cmd_env());
	int32_t len = rk_base64_encode(chance, CMD_PASSWORD / 4 * 3, RK_BASE64_URL, to);
	rk_assert(len == CMD_PASSWORD);
	if (to[0] == '-') /* which a command line would take for an option */
		to[0] = 'a';
}

enum cmd_written
cmd_security_write(const char *folder, const char *name, int mode, const char *text, char *why, size_t size)
{
	char path[PATH_MAX];
	size_t len = strlen(text);

	if (snprintf(path, sizeof path, "%s/%s", folder, name) >= (int)sizeof path) {
		snprintf(why, size, "%s: the path is too long", folder);
		return CMD_NOT_WRITTEN;
	}
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	if (fd < 0 && errno == EEXIST)
		return CMD_THERE;
	ssize_t n = fd < 0 ? -1 : write(fd, text, len);
	if (n == (ssize_t)len && fsync(fd) == 0 && close(fd) == 0)
		return CMD_WRITTEN;
	snprintf(why, size, "%s: %s", path, strerror(n >= 0 && n < (ssize_t)len ? ENOSPC : errno));
	if (fd >= 0) {
		close(fd);
		unlink(path); /* half a file would be taken for a whole one */
	}
	return CMD_NOT_WRITTEN;
}

bool
cmd_security_rename(const char *from, const char *to, char *why, size_t size)
{
	char folder[PATH_MAX];

	snprintf(folder, sizeof folder, "%s", to);
	int fd = rename(from, to) != 0 ? -1 : open(dirname(folder), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool good = fd >= 0 && fsync(fd) == 0;
	if (!good)
		snprintf(why, size, "%s: %s", to, strerror(errno));
	if (fd >= 0)
		close(fd);
	return good;
}

/* The directory may be another user's, so the owner is set through the descriptor. old: NULL if there is no file
 * yet. */
static bool
write_like(const char *path, const struct stat *old, int mode, const char *text)
{
	size_t len = strlen(text);

	(void)unlink(path);
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, old != NULL ? SECRET : mode);
	if (fd < 0)
		return false;
	errno = ENOSPC; /* of a short write */
	bool good = write(fd, text, len) == (ssize_t)len
	    && (old == NULL || (fchown(fd, old->st_uid, old->st_gid) == 0 && fchmod(fd, old->st_mode & 0777) == 0))
	    && fsync(fd) == 0;
	int error = errno;
	close(fd);
	if (!good)
		(void)unlink(path);
	errno = error;
	return good;
}

enum cmd_written
cmd_security_replace(const char *path, int mode, const char *text, char *why, size_t size)
{
	char real[PATH_MAX], name[PATH_MAX + 8];
	struct stat st, link;
	size_t len;
	char *old = host_read_all(path, &len);
	bool same = old != NULL && len == strlen(text) && memcmp(old, text, len) == 0;

	rk_mem_put(old);
	if (same)
		return CMD_THERE;
	bool existed = lstat(path, &link) == 0 && realpath(path, real) != NULL && stat(real, &st) == 0;
	if (existed && link.st_uid != geteuid() && link.st_uid != st.st_uid) {
		snprintf(why, size, "%s is another user's link to a file that is not that user's", path);
		return CMD_NOT_WRITTEN;
	}
	if (!existed)
		snprintf(real, sizeof real, "%s", path);
	snprintf(name, sizeof name, "%s.new", real);
	if (!write_like(name, existed ? &st : NULL, mode, text)) {
		snprintf(why, size, "%s: %s", name, strerror(errno));
		return CMD_NOT_WRITTEN;
	}
	return cmd_security_rename(name, real, why, size) ? CMD_WRITTEN : CMD_NOT_WRITTEN;
}

/* --- texts between quotes */

/* For a value in Java's properties: backslashes twice, and what is not ASCII by its numbers. */
static void
put_java(FILE *f, const char *text)
{
	struct rk_str s = rk_str_of(text);
	uint16_t unit[2];

	for (int32_t i = 0; i < s.len;)
		for (int k = 0, n = rk_utf16_next(s, &i, unit); k < n; k++)
			if (unit[k] == '\\')
				fputs("\\\\", f);
			else if (unit[k] < 0x7f)
				fputc(unit[k], f);
			else
				fprintf(f, "\\u%04x", unit[k]);
}

/* Between double quotes, where a backslash stands before both of them: in a login module's line, and in Python. */
static void
quote(char *to, size_t size, const char *text)
{
	size_t n = 0;

	to[n++] = '"';
	for (; *text != '\0' && n + 4 < size; text++) {
		if (*text == '"' || *text == '\\')
			to[n++] = '\\';
		to[n++] = *text;
	}
	to[n++] = '"';
	to[n] = '\0';
}

/* PEM as one value, in lines. */
static void
put_pem(FILE *f, const char *pem)
{
	for (; *pem != '\0'; pem++)
		if (*pem != '\n')
			fputc(*pem, f);
		else if (pem[1] != '\0')
			fputs("\\n\\\n", f);
	fputc('\n', f);
}

/* --- one for each kind of client */

static void
java(FILE *f, const struct cmd_settings *s)
{
	char user[600], password[600];

	quote(user, sizeof user, s->user);
	quote(password, sizeof password, s->password);
	fprintf(f, "# For Java clients, Kafka's tools and rookery's commands (--command-config).\nbootstrap.servers=%s\n"
		   "security.protocol=%s\nsasl.mechanism=%s\nsasl.jaas.config=org.apache.kafka.common.security.%sLoginModule "
		   "required username=", s->servers, s->protocol, s->mechanism,
	    strcmp(s->mechanism, "PLAIN") == 0 ? "plain.Plain" : "scram.Scram");
	put_java(f, user);
	fputs(" password=", f);
	put_java(f, password);
	fputs(";\n", f);
	if (s->group != NULL) {
		fputs("group.id=", f);
		put_java(f, s->group);
		fputc('\n', f);
	}
	if (s->trusted == NULL)
		return;
	fputs("ssl.truststore.type=PEM\nssl.truststore.certificates=", f);
	put_pem(f, s->trusted);
}

static void
librdkafka(FILE *f, const struct cmd_settings *s, const char *folder)
{
	fprintf(f, "# For librdkafka and clients based on it: kcat -F FILE ...\nbootstrap.servers=%s\nsecurity.protocol=%s\n"
		   "sasl.mechanism=%s\nsasl.username=%s\nsasl.password=%s\n", s->servers, s->protocol, s->mechanism, s->user,
	    s->password);
	if (s->trusted != NULL)
		fprintf(f, "ssl.ca.location=%s/ca.pem\n", folder);
	if (s->group != NULL)
		fprintf(f, "# The consumer group of %s: kcat -G %s TOPIC\n", s->user, s->group);
}

static void
python(FILE *f, const struct cmd_settings *s)
{
	char user[600], password[600];
	bool tls = s->trusted != NULL;

	quote(user, sizeof user, s->user);
	quote(password, sizeof password, s->password);
	fprintf(f, "\"\"\"Settings for Python: from kafka_settings import confluent, kafka_python, aiokafka\"\"\"\n");
	if (tls)
		fputs("import os\nimport ssl\n\n"
		      "ca = os.path.join(os.path.dirname(os.path.abspath(__file__)), \"ca.pem\")\n", f);
	fprintf(f, "\nservers = \"%s\"\nuser = %s\npassword = %s\n", s->servers, user, password);
	if (s->group != NULL) {
		quote(user, sizeof user, s->group);
		fprintf(f, "group = %s  # the consumer group of this user\n", user);
	}
	fprintf(f, "\n# confluent_kafka.Producer(confluent)\nconfluent = {\n\t\"bootstrap.servers\": servers,\n"
		   "\t\"security.protocol\": \"%s\",\n%s\t\"sasl.mechanism\": \"%s\",\n\t\"sasl.username\": user,\n"
		   "\t\"sasl.password\": password,\n}\n", s->protocol, tls ? "\t\"ssl.ca.location\": ca,\n" : "", s->mechanism);
	fprintf(f, "\n# kafka.KafkaProducer(**kafka_python)\nkafka_python = {\n"
		   "\t\"bootstrap_servers\": servers.split(\",\"),\n"
		   "\t\"security_protocol\": \"%s\",\n%s\t\"sasl_mechanism\": \"%s\",\n\t\"sasl_plain_username\": user,\n"
		   "\t\"sasl_plain_password\": password,\n}\n", s->protocol, tls ? "\t\"ssl_cafile\": ca,\n" : "", s->mechanism);
	fprintf(f, "\n# aiokafka.AIOKafkaProducer(**aiokafka)\naiokafka = {\n\t\"bootstrap_servers\": servers,\n"
		   "\t\"security_protocol\": \"%s\",\n%s\t\"sasl_mechanism\": \"%s\",\n\t\"sasl_plain_username\": user,\n"
		   "\t\"sasl_plain_password\": password,\n}\n", s->protocol,
	    tls ? "\t\"ssl_context\": ssl.create_default_context(cafile=ca),\n" : "", s->mechanism);
}

bool
cmd_security_settings_in(const char *folder, char *path, size_t size)
{
	for (uint32_t i = 0; i < rk_countof(settings); i++) {
		snprintf(path, size, "%s/%s", folder, settings[i]);
		if (access(path, F_OK) == 0)
			return true;
	}
	return false;
}

enum cmd_written
cmd_security_settings(const char *folder, const struct cmd_settings *s, char *why, size_t size)
{
	char real[PATH_MAX];
	enum cmd_written done = CMD_THERE, one;

	if ((mkdir(folder, 0700) != 0 && errno != EEXIST) || realpath(folder, real) == NULL) {
		snprintf(why, size, "%s: %s", folder, strerror(errno));
		return CMD_NOT_WRITTEN;
	}
	for (uint32_t i = 0; i < rk_countof(settings) && done != CMD_NOT_WRITTEN; i++) {
		char *text = NULL;
		size_t len;
		FILE *f = open_memstream(&text, &len);
		rk_assert(f != NULL);
		if (i == 0)
			java(f, s);
		else if (i == 1)
			librdkafka(f, s, real);
		else
			python(f, s);
		rk_assert(fclose(f) == 0);
		one = cmd_security_write(folder, settings[i], SECRET, text, why, size);
		done = one == CMD_THERE ? done : one;
		rk_secret_wipe(text, len);
		free(text);
	}
	if (done != CMD_NOT_WRITTEN && s->trusted != NULL
	    && cmd_security_write(folder, "ca.pem", OPEN, s->trusted, why, size) == CMD_NOT_WRITTEN)
		done = CMD_NOT_WRITTEN;
	return done;
}

/* --- other authorities for existing settings */

/* The end of the line, or of the lines that continue it. */
static const char *
end_of_value(const char *p)
{
	for (; *p != '\0' && *p != '\n'; p++)
		if (*p == '\\' && p[1] != '\0')
			p += p[1] == '\r' && p[2] == '\n' ? 2 : 1;
	return p + (*p == '\n');
}

/* The rest of the file stays as it is, because its owner may have edited it. */
static bool
retrust_java(const char *path, const char *add, const char *drop, bool required, char *why, size_t size)
{
	static const char key[] = "\nssl.truststore.certificates=";
	struct cmd_props props = { 0 };
	char *text = NULL, *old;
	size_t len;
	bool good = !required;

	if ((old = host_read_all(path, &len)) == NULL) {
		good = good && errno == ENOENT;
		snprintf(why, size, "%s: %s", path, strerror(errno));
		return good;
	}
	char *whole = rk_mem_str(old, len);
	const char *value = strstr(whole, key), *had = cmd_props_read(&props, path) ? cmd_props_get(&props,
	    "ssl.truststore.certificates") : NULL;
	char *trusted = value == NULL || had == NULL ? NULL : cmd_trust_edit(had, add, drop);
	good = good && had == NULL;
	snprintf(why, size, "%s has no valid line ssl.truststore.certificates=; add ca.pem to its trust store", path);
	if (trusted != NULL) {
		FILE *f = open_memstream(&text, &len);
		value += strlen(key);
		rk_assert(f != NULL);
		fwrite(whole, 1, (size_t)(value - whole), f);
		put_pem(f, trusted);
		fputs(end_of_value(value), f);
		rk_assert(fclose(f) == 0);
		good = cmd_security_replace(path, SECRET, text, why, size) != CMD_NOT_WRITTEN;
	}
	free(text);
	cmd_props_free(&props);
	rk_mem_put(trusted);
	rk_mem_put(whole);
	rk_mem_put(old);
	return good;
}

enum cmd_written
cmd_security_retrust_pem(const char *path, const char *add, const char *drop, char *why, size_t size)
{
	size_t len;
	char *old = cmd_file_read(path, &len, why, size);

	if (old == NULL && errno != ENOENT)
		return CMD_NOT_WRITTEN;
	char *had = old == NULL ? NULL : rk_mem_str(old, len), *trusted = cmd_trust_edit(had, add, drop);
	snprintf(why, size, "%s does not contain valid PEM certificates", path);
	enum cmd_written w = trusted == NULL ? CMD_NOT_WRITTEN : cmd_security_replace(path, OPEN, trusted, why, size);
	rk_mem_put(trusted);
	rk_mem_put(had);
	rk_mem_put(old);
	return w;
}

bool
cmd_security_retrust(const char *path, const char *add, const char *drop, char *why, size_t size)
{
	char file[PATH_MAX];
	struct stat st;

	if (stat(path, &st) != 0 || !S_ISDIR(st.st_mode))
		return retrust_java(path, add, drop, true, why, size);
	snprintf(file, sizeof file, "%s/%s", path, settings[0]);
	if (!retrust_java(file, add, drop, false, why, size))
		return false;
	snprintf(file, sizeof file, "%s/ca.pem", path);
	return cmd_security_retrust_pem(file, add, drop, why, size) != CMD_NOT_WRITTEN;
}
