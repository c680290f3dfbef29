/*
 * Parses the output of INFO, and detects a Sentinel from it.
 */
#include "store/valkey/connection.h"

struct ff_str valkey_info(struct ff_str text, const char *name) {
  size_t n = strlen(name);
  while (text.len) {
    const char *end = memchr(text.ptr, '\n', text.len);
    struct ff_str line = text_of(text.ptr, end ? (size_t)(end - text.ptr) : text.len);
    text = text_of(line.ptr + line.len + (end != NULL), text.len - line.len - (end != NULL));
    if (line.len && line.ptr[line.len - 1] == '\r') line.len--;
    if (line.len > n && memcmp(line.ptr, name, n) == 0 && line.ptr[n] == ':')
      return text_of(line.ptr + n + 1, line.len - n - 1);
  }
  return text_of(NULL, 0);
}

enum ff_rc valkey_read_info(struct valkey_store *s, struct valkey_wire *w, const char *section,
                            struct arena *arena, struct ff_str *out, struct ff_error *e) {
  struct buffer request;
  const struct valkey_reply *reply;
  buffer_init(&request);
  valkey_command(&request, "INFO", section, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, arena, &reply, 1, "query the server's status", e);
  *out = rc ? TEXT_LIT("") : valkey_text(reply);
  buffer_fini(&request);
  return rc;
}

bool valkey_is_sentinel(struct ff_str text) {
  return text_equal_c(valkey_info(text, "redis_mode"), "sentinel") ||
         text_equal_c(valkey_info(text, "server_mode"), "sentinel");
}

enum ff_rc valkey_reject_sentinel(const struct valkey_store *s, struct ff_error *e) {
  return error_set(e, FF_CODE_config,
                   "%s: this is the port of a Sentinel, which stores no data; use the address of "
                   "the primary in the URL",
                   s->target.shown);
}

void valkey_name_sentinel(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  struct buffer request;
  struct arena arena;
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "INFO", "server", NULL);
  const struct valkey_reply *r =
      valkey_wire_send(w, request.ptr, request.len) ? valkey_wire_receive(w, &arena) : NULL;
  if (r && valkey_is_sentinel(valkey_text(r))) (void)valkey_reject_sentinel(s, e);
  buffer_fini(&request);
  arena_fini(&arena);
}
