/*
 * HTTPS_PROXY and NO_PROXY, with the conventions of curl.
 */
#include "client/proxy.h"

#include "base/os/socket.h"
#include "base/net/url.h"
#include "op/values/values.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const char *read_variable(const char *lower_case, const char *upper_case) {
  const char *value = getenv(lower_case);
  if (!value || !*value) value = getenv(upper_case);
  return value ? value : "";
}

/* Splits HOST[:PORT] or [IPV6][:PORT]. An IPv6 address without brackets has no port. */
static struct ff_str split_port(struct ff_str text, struct ff_str *port) {
  const char *end = text.ptr + text.len, *colon = memchr(text.ptr, ':', text.len);
  const char *bracket = text.len && text.ptr[0] == '[' ? memchr(text.ptr, ']', text.len) : NULL;
  *port = TEXT_LIT("");
  if (bracket) {
    if (end - bracket > 1) *port = text_of(bracket + 2, (size_t)(end - bracket - 2));
    return text_of(text.ptr + 1, (size_t)(bracket - text.ptr - 1));
  }
  if (!colon || memchr(colon + 1, ':', (size_t)(end - colon - 1))) return text;
  *port = text_of(colon + 1, (size_t)(end - colon - 1));
  return text_of(text.ptr, (size_t)(colon - text.ptr));
}

/* ---- NO_PROXY ---- */

/* network: ADDRESS/BITS. */
static bool is_in_network(const char *host, struct ff_str network, const char *slash) {
  uint8_t address[16] = {0}, base[16] = {0};
  char text[INET6_ADDRSTRLEN];
  uint64_t bits;
  int family = strchr(host, ':') ? AF_INET6 : AF_INET;
  size_t len = (size_t)(slash - network.ptr);
  if (len >= sizeof text || !parse_u64(text_of(slash + 1, network.len - len - 1), &bits))
    return false;
  memcpy(text, network.ptr, len);
  text[len] = '\0';
  if (inet_pton(family, host, address) != 1 || inet_pton(family, text, base) != 1) return false;
  if (bits > (family == AF_INET6 ? 128u : 32u)) return false;
  for (uint64_t bit = 0; bit < bits; bit++)
    if ((address[bit / 8] ^ base[bit / 8]) & (0x80 >> bit % 8)) return false;
  return true;
}

static bool entry_matches(struct ff_str entry, const char *host, const char *port) {
  const char *slash = memchr(entry.ptr, '/', entry.len);
  if (slash) return is_in_network(host, entry, slash);
  if (text_equal_c(entry, "*")) return true;
  struct ff_str only_port, domain = split_port(entry, &only_port);
  if (only_port.len && !text_equal_c(only_port, port)) return false;
  while (domain.len && (*domain.ptr == '*' || *domain.ptr == '.')) domain.ptr++, domain.len--;
  size_t len = strlen(host);
  if (!domain.len || domain.len > len) return false;
  const char *suffix = host + len - domain.len;
  return (suffix == host || suffix[-1] == '.') && strncasecmp(suffix, domain.ptr, domain.len) == 0;
}

static bool is_exempt(const char *host, const char *port) {
  const char *at = read_variable("no_proxy", "NO_PROXY");
  while (*(at += strspn(at, ", "))) {
    struct ff_str entry = text_of(at, strcspn(at, ", "));
    if (entry_matches(entry, host, port)) return true;
    at += entry.len;
  }
  return false;
}

/* ---- HTTPS_PROXY ---- */

static bool read_credentials(struct ff_str encoded, struct proxy *out) {
  char plain[768];
  struct buffer base64;
  if (!url_decode(encoded, plain, sizeof plain - 1)) return false;
  size_t len = strlen(plain);
  if (!strchr(plain, ':')) plain[len++] = ':';
  buffer_init(&base64);
  base64_append(&base64, (struct ff_bytes){plain, len});
  snprintf(out->authorization, sizeof out->authorization,
           "Proxy-Authorization: Basic " TEXT_FMT "\r\n", TEXT_ARG(buffer_text(&base64)));
  buffer_fini(&base64);
  return true;
}

static bool parse_proxy(const char *url, struct proxy *out) {
  uint64_t number = 80;
  if (strncasecmp(url, "http://", 7) == 0) url += 7;
  if (strstr(url, "://")) return false;
  const char *at = strrchr(url, '@');
  if (at && !read_credentials(text_of(url, (size_t)(at - url)), out)) return false;
  if (at) url = at + 1;
  struct ff_str digits, name = split_port(text_of(url, strcspn(url, "/")), &digits);
  if (digits.len && (!parse_u64(digits, &number) || number > UINT16_MAX)) return false;
  if (!name.len || name.len >= sizeof out->host) return false;
  snprintf(out->host, sizeof out->host, TEXT_FMT, TEXT_ARG(name));
  snprintf(out->port, sizeof out->port, "%u", (unsigned)(uint16_t)number);
  return true;
}

enum ff_rc proxy_from_environment(const char *host, const char *port, struct proxy *out,
                                  struct ff_error *error) {
  const char *url = read_variable("https_proxy", "HTTPS_PROXY");
  *out = (struct proxy){0};
  if (!*url || is_exempt(host, port) || parse_proxy(url, out)) return FF_OK;
  return error_field(error, FF_CODE_config, "HTTPS_PROXY",
                     "HTTPS_PROXY must have the form http://[USER:PASSWORD@]HOST[:PORT]; to "
                     "connect directly, add %.100s to NO_PROXY",
                     host);
}
