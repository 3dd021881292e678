/* files.c - the files and folders of an input, and the passwords that it refers to. */
#include <dirent.h>
#include <sys/stat.h>
#include "base/formats/base64.h"
#include "src/cmd/apply/input.h"

enum { FOLDER_DEPTH_MAX = 16 };

static void
note_if_empty(struct cmd_apply_input *in, const char *name, size_t objects_before)
{
	if (in->objects == objects_before && in->empty_file == NULL)
		in->empty_file = name;
}

/* Standard input can be a socket, which has no path to open. */
static void
load_stream(struct cmd_apply_input *in, FILE *f, const char *name)
{
	size_t room = CMD_APPLY_BYTES_MAX - in->bytes, before = in->objects;
	char *bytes = rk_mem_grow(NULL, room + 1);
	size_t len = fread(bytes, 1, room + 1, f);
	struct cmd_line at = {name, 0};

	if (ferror(f)) {
		cmd_apply_error(in, at, "%s", strerror(errno));
	} else if (len > room) {
		cmd_apply_error(in, at, "the files are larger than %d MiB; apply them in parts", CMD_APPLY_BYTES_MAX >> 20);
	} else {
		char *text = rk_mem_get(rk_text_room(len));
		in->bytes += len;
		const char *wrong = rk_text_read(bytes, len, text, &len, &at.line);
		if (wrong != NULL)
			cmd_apply_error(in, at, "%s", wrong);
		else
			cmd_apply_read(in, name, text, len);
		rk_mem_put(text);
	}
	rk_mem_put(bytes);
	note_if_empty(in, name, before);
}

/* A mounted ConfigMap has each file a second time, in a hidden folder. */
static int
is_visible(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

static bool
is_document(const char *path)
{
	const char *dot = strrchr(path, '.');

	return dot != NULL && (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 || strcasecmp(dot, ".json") == 0);
}

/* False: the folders are nested too deeply, as with a link to a parent. */
static bool
load(struct cmd_apply_input *in, const char *path, uint32_t depth)
{
	struct cmd_line at = {path, 0};
	size_t before = in->objects;
	struct dirent **entry;
	struct stat st;
	bool good = true;
	int count;
	FILE *f;

	if (depth > FOLDER_DEPTH_MAX)
		return cmd_apply_error(in, at, "folders are nested more than %d deep", FOLDER_DEPTH_MAX);
	if (stat(path, &st) != 0) {
		cmd_apply_error(in, at, "%s", strerror(errno));
	} else if (S_ISDIR(st.st_mode)) {
		if ((count = scandir(path, &entry, is_visible, alphasort)) < 0)
			return !cmd_apply_error(in, at, "%s", strerror(errno));
		const char *slash = rk_str_has_suffix(rk_str_of(path), rk_lit("/")) ? "" : "/";
		for (int i = 0; i < count; free(entry[i++]))
			good = good && load(in, rk_arena_print(&in->arena, "%s%s%s", path, slash, entry[i]->d_name).at, depth + 1);
		free(entry);
		note_if_empty(in, path, before);
	} else if (depth > 0 && !is_document(path)) {
		cmd_apply_note(in, at, "skipping a file whose name does not end in .yaml, .yml or .json");
	} else if ((f = fopen(path, "r")) == NULL) {
		cmd_apply_error(in, at, "%s", strerror(errno));
	} else {
		load_stream(in, f, path);
		fclose(f);
	}
	return good;
}

void
cmd_apply_load(struct cmd_apply_input *in, const char *path)
{
	if (strcmp(path, "-") == 0)
		load_stream(in, stdin, "standard input");
	else
		load(in, path, 0);
}

/* --- passwords. No message quotes env or file, because a template may have put the password itself there. */

static void
set_password(struct cmd_apply_input *in, struct cmd_apply_user *u, struct rk_str text)
{
	while (text.len > 0 && (text.at[text.len - 1] == '\n' || text.at[text.len - 1] == '\r'))
		text.len--;
	bool good = text.len > 0 && text.len <= CMD_APPLY_TEXT_MAX;
	for (int32_t i = 0; good && i < text.len; i++)
		good = (unsigned char)text.at[i] >= ' ' && text.at[i] != 0x7f;
	if (good)
		u->password = rk_arena_str(&in->arena, text).at;
	else
		cmd_apply_error(in, u->password_at, "the password of %s must be one line of 1 to %d bytes, without control "
		    "characters", u->name, CMD_APPLY_TEXT_MAX);
}

static void
from_file(struct cmd_apply_input *in, struct cmd_apply_user *u, const char *path)
{
	char why[600];
	size_t len;
	char *text = cmd_file_read(path, &len, why, sizeof why);

	if (text != NULL)
		set_password(in, u, (struct rk_str){text, (int32_t)rk_min((int64_t)len, INT32_MAX)});
	else if (u->file != NULL)
		cmd_apply_error(in, u->password_at, "cannot read the file with the password of %s: %s. A relative path "
		    "starts at the folder of the YAML file", u->name, errno == EILSEQ ? "it is not UTF-8 text" : strerror(errno));
	else if (errno != ENOENT)
		cmd_apply_error(in, u->password_at, "cannot read the password of %s: %s", u->name, why);
	else if (!u->own_secret)
		cmd_apply_error(in, u->password_at, "the password of %s is in the Secret %s: add that Secret to the input, "
		    "or save the password in the file %s", u->name, u->secret, path);
	rk_mem_put(text);
}

static void
from_secret(struct cmd_apply_input *in, struct cmd_apply_user *u, const struct rk_set_entry *found)
{
	const struct cmd_yaml *secret = in->secret[found->index];
	const struct cmd_yaml *plain = cmd_yaml_get(cmd_yaml_get(secret, "stringData"), u->secret_key);
	const struct cmd_yaml *encoded = cmd_yaml_get(cmd_yaml_get(secret, "data"), u->secret_key);
	struct rk_str text;

	if (found->times > 1)
		cmd_apply_error(in, secret->at, "the Secret %s, which %s uses, is declared more than once", u->secret, u->name);
	else if (cmd_yaml_get(secret, "sops") != NULL)
		cmd_apply_error(in, secret->at, "the Secret %s is encrypted with SOPS; decrypt it first", u->secret);
	else if (plain != NULL)
		set_password(in, u, rk_str_of(plain->text));
	else if (encoded == NULL)
		cmd_apply_error(in, secret->at, "the Secret %s has no key %s, which %s uses", u->secret, u->secret_key, u->name);
	else if ((text = rk_unbase64(rk_str_trim(rk_str_of(encoded->text)), &in->arena)).len < 0)
		cmd_apply_error(in, encoded->at, "this value of data is not base64; plain text belongs in stringData");
	else
		set_password(in, u, text);
}

/* A relative path starts at the folder of the file that has it. */
static const char *
beside(struct rk_arena *a, const char *file, const char *path)
{
	const char *slash = strrchr(file, '/');

	return path[0] == '/' || slash == NULL ? path : rk_arena_print(a, "%.*s/%s", (int)(slash - file), file, path).at;
}

void
cmd_apply_find_passwords(struct cmd_apply_input *in, const char *secrets)
{
	for (uint32_t i = 0; i < in->users; i++) {
		struct cmd_apply_user *u = &in->user[i];
		const struct rk_set_entry *found;
		if (u->variable != NULL && getenv(u->variable) != NULL)
			set_password(in, u, rk_str_of(getenv(u->variable)));
		else if (u->variable != NULL)
			cmd_apply_error(in, u->password_at, "the variable with the password of %s is not set; export it "
			    "before you run the command, and write its name in env without $", u->name);
		else if (u->file != NULL)
			from_file(in, u, beside(&in->arena, u->at.file, u->file));
		else if (u->secret == NULL || u->secret_key == NULL)
			continue;
		else if ((found = rk_set_find(&in->secret_names, rk_str_of(u->secret), 0)) != NULL)
			from_secret(in, u, found);
		else if (secrets != NULL)
			from_file(in, u, rk_arena_print(&in->arena, "%s/%s/%s", secrets, u->secret, u->secret_key).at);
		else if (!u->own_secret)
			cmd_apply_error(in, u->password_at, "the password of %s is in the Secret %s: add that Secret to the input, "
			    "or name a folder with the file %s/%s in --secrets", u->name, u->secret, u->secret, u->secret_key);
	}
}
