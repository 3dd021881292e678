/* input.h - the topics, users and ACLs that the files of rookery apply declare.
 *
 * Reading goes on after an error, so that one run names all of them. An input with an error is never applied. All
 * strings live in the input's arena. */
#ifndef CMD_APPLY_INPUT_H
#define CMD_APPLY_INPUT_H
#include "base/set.h"
#include "src/access/acl.h"
#include "src/cmd/apply/document.h"

enum {
	CMD_APPLY_BYTES_MAX = 32 << 20, /* of all files */
	CMD_APPLY_ITEMS_MAX = 200000,   /* topics, users and ACLs together */
	CMD_APPLY_TEXT_MAX = 1000,      /* bytes of a name, a value or a password */
	CMD_APPLY_MESSAGES_MAX = 50,
};
enum { CMD_SCRAM_256 = 1, CMD_SCRAM_512 }; /* as on the wire */
extern const char *const cmd_apply_mechanisms[CMD_SCRAM_512 + 1];

/* Configs or quotas. */
struct cmd_apply_settings {
	struct cmd_apply_setting {
		struct cmd_line at;
		const char *key, *value; /* value NULL, only in a plan: remove it */
	} *at;
	uint32_t count;
};

struct cmd_apply_topic {
	struct cmd_line at, partitions_at, replicas_at;
	const char *name;
	int32_t partitions, replicas; /* -1: the cluster's default, or whatever the topic has */
	struct cmd_apply_settings configs;
	bool unmanaged; /* it is neither changed nor pruned */
};

struct cmd_apply_user {
	struct cmd_line at, password_at;
	const char *name;
	uint8_t mechanisms; /* a bit for each; 0: it has no password */
	const char *variable, *file, *secret, *secret_key; /* one of the first three has the password */
	bool own_secret; /* the Secret that Strimzi's operator would generate, which may be missing */
	const char *scram_name; /* of a KafkaUser without SCRAM: the name under which it should have no password */
	const char *password; /* set by cmd_apply_find_passwords; NULL: own_secret is missing */
	bool password_is_current; /* this run has checked it, or has set it and cannot check it */
	uint8_t mechanisms_set;   /* those for which the controller has accepted the password in this run */
	struct cmd_apply_settings quotas;
	bool unmanaged;
};

struct cmd_apply_acl {
	struct cmd_line at;
	struct access_acl acl;
};

struct cmd_apply_messages {
	const char *text[CMD_APPLY_MESSAGES_MAX]; /* the first ones */
	uint32_t count;
};

struct cmd_apply_input {
	struct rk_arena arena;
	struct cmd_yaml_reader yaml;
	size_t bytes;
	struct cmd_apply_topic *topic;
	struct cmd_apply_user *user;
	struct cmd_apply_acl *acl;
	const struct cmd_yaml **secret;
	uint32_t topics, users, acls, secrets, topic_cap, user_cap, acl_cap, secret_cap;
	struct rk_set topic_names, user_names, acl_keys, secret_names; /* the last three: index is that of the array */
	struct rk_set principals;    /* of the users and the ACLs; value 1: of an unmanaged user */
	const char *strimzi_cluster; /* may be set: manifests with the label of another cluster are skipped */
	const char *first_cluster;
	struct rk_set skipped;  /* the topic names and principals of other clusters' manifests, and unmanaged users */
	size_t objects;         /* topics, users, ACLs and Kubernetes objects, with the repeated and the skipped ones */
	const char *empty_file; /* the first file or folder that added no object */
	struct cmd_apply_messages errors, notes;
};

/* --- input.c */
void cmd_apply_input_init(struct cmd_apply_input *);
void cmd_apply_input_free(struct cmd_apply_input *);
/* Adds "FILE, line N: ..." to the errors or the notes. Both return false. */
bool cmd_apply_error(struct cmd_apply_input *, struct cmd_line, const char *fmt, ...) rk_format(3, 4);
bool cmd_apply_note(struct cmd_apply_input *, struct cmd_line, const char *fmt, ...) rk_format(3, 4);
const char *cmd_apply_where(struct rk_arena *, struct cmd_line); /* "FILE, line N: ", or empty */
/* These report duplicates. */
void cmd_apply_add_topic(struct cmd_apply_input *, const struct cmd_apply_topic *);
void cmd_apply_add_user(struct cmd_apply_input *, const struct cmd_apply_user *);
void cmd_apply_add_acl(struct cmd_apply_input *, const struct cmd_apply_acl *);
struct rk_str cmd_apply_acl_key(struct rk_arena *, const struct access_acl *);
const struct cmd_apply_setting *cmd_apply_setting(const struct cmd_apply_settings *, struct rk_str key);

/* --- read.c: adds the documents of a text. It reads no file and no variable. */
void cmd_apply_read(struct cmd_apply_input *, const char *file, const char *text, size_t len);

/* --- files.c */
/* A file, all YAML and JSON files below a folder, or "-" for standard input. */
void cmd_apply_load(struct cmd_apply_input *, const char *path);
/* After all files are read. secrets is a folder with a file SECRET/KEY for each value, or NULL. */
void cmd_apply_find_passwords(struct cmd_apply_input *, const char *secrets);
#endif
