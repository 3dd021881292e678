/* line.c - how the bytes of a connection come and go: plain sockets. What encrypts is another struct host_line. */
#include <netinet/in.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include "src/host/world.h"

/* What a call that failed means for the connection. */
static enum host_step
failed(struct host_conn *c, enum host_step when_full)
{
	if (errno == EAGAIN || errno == EWOULDBLOCK)
		return when_full;
	c->trouble = strerror(errno);
	return HOST_BROKEN;
}

static enum host_step
receive(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	ssize_t n;

	do
		n = recv(c->fd, to, room, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (n < 0)
		return failed(c, HOST_WAITS_READ);
	if (n == 0)
		return HOST_ENDED;
	/* A short read has emptied the socket: the next byte makes an edge. So does a FIN, unless it came before: half. */
	*more = (uint32_t)n == room || c->half;
	*got = (uint32_t)n;
	return HOST_DONE;
}

static enum host_step
send_pieces(struct host_conn *c, struct iovec *v, int count, bool more, uint32_t *taken)
{
	struct msghdr m = { .msg_iov = v, .msg_iovlen = (size_t)count };
	int flags = MSG_DONTWAIT | MSG_NOSIGNAL | (more ? MSG_MORE : 0);
	ssize_t n;

	do /* send spares the kernel from copying in the header and the vector */
		n = count == 1 ? send(c->fd, v->iov_base, v->iov_len, flags) : sendmsg(c->fd, &m, flags);
	while (n < 0 && errno == EINTR);
	if (n < 0)
		return failed(c, HOST_WAITS_WRITE);
	*taken = (uint32_t)n;
	return HOST_DONE;
}

static enum host_step
send_file(struct host_conn *c, int fd, uint64_t pos, uint32_t len, uint32_t *taken)
{
	off_t at = (off_t)pos;
	ssize_t n;

	do
		n = sendfile(c->fd, fd, &at, len);
	while (n < 0 && errno == EINTR);
	if (n == 0 || (n < 0 && errno == EIO)) {
		c->trouble = n == 0 ? "the file was truncated" : strerror(EIO);
		return HOST_NO_FILE;
	}
	if (n < 0)
		return failed(c, HOST_WAITS_WRITE);
	*taken = (uint32_t)n;
	return HOST_DONE;
}

static enum host_step
knocked(struct host_conn *c)
{
	c->trouble = "the probe succeeded: the port is open";
	return HOST_BROKEN;
}

const struct host_line host_knock = { .greet = knocked };
const struct host_line host_plain = { .receive = receive, .send = send_pieces, .send_file = send_file };
