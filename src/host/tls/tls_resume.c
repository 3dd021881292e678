/* tls_resume.c - sessions of connections of ours: the next one to the same peer begins with half a handshake.
 *
 * A session is kept under the address that was dialled, for whose it is was checked then and is not again. When keys or
 * rules change all are forgotten. The loop's alone. */
#include <openssl/ssl.h>
#include "src/host/tls/tls.h"

enum { PEERS = 64 };

struct host_tls_kept {
	struct {
		char *peer;
		SSL_SESSION *session;
	} of[PEERS];
	uint32_t next; /* to go when all are taken */
};

void
host_tls_keep(struct host_tls *of, const char *peer, SSL_SESSION *s)
{
	uint32_t i = 0;

	rk_assert(of->dials && s != NULL);
	if (of->kept == NULL)
		of->kept = rk_new(struct host_tls_kept);
	while (i < PEERS && of->kept->of[i].peer != NULL && strcmp(of->kept->of[i].peer, peer) != 0)
		i++;
	if (i == PEERS)
		i = of->kept->next++ % PEERS;
	rk_mem_put(of->kept->of[i].peer);
	SSL_SESSION_free(of->kept->of[i].session);
	of->kept->of[i].peer = rk_mem_str(peer, strlen(peer));
	of->kept->of[i].session = s;
}

SSL_SESSION *
host_tls_kept(const struct host_tls *of, const char *peer)
{
	for (uint32_t i = 0; of->kept != NULL && i < PEERS && of->kept->of[i].peer != NULL; i++)
		if (strcmp(of->kept->of[i].peer, peer) == 0)
			return of->kept->of[i].session;
	return NULL;
}

void
host_tls_forget(struct host_tls *of)
{
	for (uint32_t i = 0; of->kept != NULL && i < PEERS; i++) {
		rk_mem_put(of->kept->of[i].peer);
		SSL_SESSION_free(of->kept->of[i].session);
	}
	rk_mem_put(of->kept);
	of->kept = NULL;
}
