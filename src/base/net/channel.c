/*
 * See channel.h.
 */
#include "base/net/channel.h"

#include "base/os/socket.h"

#include <errno.h>

static bool would_wait(void) { return errno == EAGAIN; }

long channel_read(const struct channel *c, void *ptr, size_t size) {
  if (c->tls) return tls_read(c->tls, ptr, size);
  long n = (long)os_recv(c->fd, ptr, size);
  return n >= 0 ? n : would_wait() ? IO_WANTS_READ : IO_BROKEN;
}

long channel_write(const struct channel *c, const void *ptr, size_t len) {
  if (c->tls) return tls_write(c->tls, ptr, len);
  long n = (long)os_send(c->fd, ptr, len);
  return n >= 0 ? n : would_wait() ? IO_WANTS_WRITE : IO_BROKEN;
}

long channel_end(const struct channel *c) {
  if (c->tls && tls_end(c->tls) == IO_WANTS_WRITE) return IO_WANTS_WRITE;
  os_shutdown(c->fd, SHUT_WR);
  return IO_END;
}

void channel_close(struct channel *c) {
  if (c->fd >= 0) os_shutdown(c->fd, SHUT_RDWR);
  channel_forget(c);
}

void channel_forget(struct channel *c) {
  if (c->tls) tls_connection_free(c->tls);
  if (c->fd >= 0) os_socket_close(c->fd);
  *c = (struct channel){-1, NULL};
}
