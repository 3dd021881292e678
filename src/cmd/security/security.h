/* security.h - what the files of rookery security share: certificates, and the settings that people are given. */
#ifndef CMD_SECURITY_H
#define CMD_SECURITY_H
#include "src/cmd/client/client.h"

enum { CMD_PASSWORD = 24 }; /* characters of one that is made here */
/* Random letters, digits, '-' and '_'; to has room for a zero behind them. */
void cmd_security_password(char to[CMD_PASSWORD + 1]);

/* --- security_cert.c: an authority, and who it vouches for. All texts are PEM, and the caller frees them. */
struct cmd_authority {
	struct evp_pkey_st *key;
	struct x509_st *cert; /* of that key */
	/* Its file has a second certificate while the authority is being replaced. */
	char *trusted;        /* all of them */
	uint32_t count;
	bool is_last;         /* cert is the last one */
	char first_name[256]; /* the first one's subject, as struct conf_tls_status has an issuer */
};
enum { CMD_AUTHORITY_DAYS = 3650 };
void cmd_authority_new(struct cmd_authority *, const char *name, int days);
/* Without key_path, key and cert are NULL. False: why tells. */
bool cmd_authority_read(struct cmd_authority *, const char *cert_path, const char *key_path, char *why, size_t size);
void cmd_authority_free(struct cmd_authority *);
char *cmd_authority_text(const struct cmd_authority *, bool key);
/* A new key and its certificate "CN=name,OU=unit", good for the names ("DNS:a,IP:10.0.0.1") as a server's and as a
 * client's. NULL: the names are none. */
char *cmd_authority_issue(
    const struct cmd_authority *, const char *name, const char *unit, const char *names, int days);
/* The certificates of trusted (NULL: none) and add, without those of drop (NULL: none). NULL: trusted is not PEM. */
char *cmd_trust_edit(const char *trusted, const char *add, const char *drop);
/* Whether client configs have a trust store with one of these certificates. */
bool cmd_trust_includes(const struct cmd_props *, const char *pem);
/* The names of the certificate in that file, as "a, 10.0.0.1"; "" if it cannot be read. Returns to. */
char *cmd_certificate_names(const char *path, char *to, size_t size);

/* --- security_files.c */
/* Writes a file that is not there yet; false: why tells. */
enum cmd_written { CMD_WRITTEN, CMD_THERE, CMD_NOT_WRITTEN };
enum cmd_written cmd_security_write(const char *folder, const char *name, int mode, const char *text, char *why,
    size_t size);
/* Both are atomic and durable. A replaced file keeps its mode and owner. CMD_THERE: it has this text already. */
enum cmd_written cmd_security_replace(const char *path, int mode, const char *text, char *why, size_t size);
bool cmd_security_rename(const char *from, const char *to, char *why, size_t size);
/* Applies cmd_trust_edit to a PEM file, which is created if it is missing. */
enum cmd_written cmd_security_retrust_pem(const char *path, const char *add, const char *drop, char *why, size_t size);
/* The same for the settings in a folder, or for one properties file of that kind. */
bool cmd_security_retrust(const char *path, const char *add, const char *drop, char *why, size_t size);
/* Whether a folder has any such settings; path is one of them. */
bool cmd_security_settings_in(const char *folder, char *path, size_t size);
/* How somebody reaches the cluster. */
struct cmd_settings {
	const char *servers, *protocol, *mechanism, *user, *password;
	const char *trusted; /* PEM; NULL: the system's authorities */
	const char *group;   /* NULL: no group to begin with */
};
/* The settings for Java, librdkafka with kcat, and Python in a folder, which is made: those that are not there yet.
 * CMD_THERE: all were. */
enum cmd_written cmd_security_settings(const char *folder, const struct cmd_settings *, char *why, size_t size);

/* --- acls_groups.c: warns on standard error if ACLs for the principal would apply to no client. */
struct cmd_client;
void cmd_security_warn_of_principal(struct cmd_client *, struct rk_str principal);

/* --- security_user.c: expires the delegation tokens of a deleted user. Returns 0, or 1 after reporting a failure. */
int cmd_security_revoke_tokens(const struct cmd_args *, struct cmd_client *, const char *user);

/* --- the actions; the exit status */
int cmd_security_init(const struct cmd_args *, const char *folder);
int cmd_security_renew(const struct cmd_args *, const char *folder);
int cmd_security_rotate(const struct cmd_args *, const char *folder);
int cmd_security_user(const struct cmd_args *, const char *name);
int cmd_security_check(const struct cmd_args *, const char *address);

enum { CMD_SOON_DAYS = 30 }; /* a certificate that ends within them is told of */
#endif
