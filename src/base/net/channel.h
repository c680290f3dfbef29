/*
 * A connected socket, with TLS or without: read, written and ended the same way. Never waits unless the
 * socket itself does, never raises a signal.
 */
#ifndef BASE_NET_CHANNEL_H
#define BASE_NET_CHANNEL_H

#include "base/net/tls.h"

struct channel {
  int fd;          /* -1: closed */
  struct tls *tls; /* NULL: plain */
};

/* The count of octets, or an enum io. */
long channel_read(const struct channel *, void *ptr, size_t size) MUST_USE;
long channel_write(const struct channel *, const void *ptr, size_t len) MUST_USE;
/* Tells the peer that nothing more comes; it may go on sending. IO_END when done, or IO_WANTS_WRITE. */
long channel_end(const struct channel *) MUST_USE;
/* Ends the connection, also when a child of this process has a copy of it. */
void channel_close(struct channel *);
/* Gives up the copy of this process alone: its parent goes on with the connection. */
void channel_forget(struct channel *);

#endif
