/*
 * Where to listen, as people write it: host:port, an IPv6 host in brackets.
 */
#include "server/server.h"

static bool resolve(const char *host, const char *port, struct server_options *o) {
  /* With AI_NUMERICSERV, macOS can reject port 0 of a host name. */
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
  struct addrinfo *found = NULL;
  if (getaddrinfo(host, port, &hints, &found) != 0 || !found) return false;
  memcpy(&o->address, found->ai_addr, found->ai_addrlen);
  o->address_size = found->ai_addrlen;
  freeaddrinfo(found);
  return true;
}

bool server_address(const char *text, struct server_options *o) {
  char host[256];
  uint64_t port;
  const char *colon = strrchr(text, ':');
  size_t len = colon ? (size_t)(colon - text) : 0;
  bool brackets = len > 2 && text[0] == '[' && text[len - 1] == ']';
  if (!len || len >= sizeof host || (!brackets && memchr(text, ':', len))) return false;
  if (!parse_u64(ff_text(colon + 1), &port) || port > 65535) return false;
  snprintf(host, sizeof host, "%.*s", (int)(len - 2u * brackets), text + brackets);
  return resolve(host, colon + 1, o);
}

bool origin_is_valid(const char *o) {
  static const char host[] = "abcdefghijklmnopqrstuvwxyz0123456789.-_[]:";
  bool secure = strncmp(o, "https://", 8) == 0;
  uint64_t port;
  if (!secure && strncmp(o, "http://", 7) != 0) return false;
  o += secure ? 8 : 7;
  const char *colon = strrchr(o, ':'), *bracket = strrchr(o, ']');
  if (colon == o || !*o || o[strspn(o, host)] || (*o == '[') != (bracket != NULL)) return false;
  if (!colon || colon < bracket) return true;
  if (!bracket && strchr(o, ':') != colon) return false;
  return parse_u64(ff_text(colon + 1), &port) && port >= 1 && port <= 65535 &&
         port != (secure ? 443 : 80);
}
