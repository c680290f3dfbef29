/*
 * See local_gate.h.
 */
#include "server/local_gate.h"

#include "base/net/local_address.h"
#include "base/os/stop.h"
#include "server/impl.h"

static bool allows_stop;

void local_gate_allow_stop(void) { allows_stop = true; }

static bool respond(struct connection *c, const char *body) {
  connection_skip_or_close(c);
  answer_begin(c, 200, ff_text(body), "Cache-Control: no-store\r\n");
  return false;
}

bool local_gate_admit(struct connection *c, const struct http_head *h) {
  const char *token = c->loop->server->options.local_token;
  const size_t prefix = strlen(LOCAL_PROOF_PATH);
  if (!token[0]) return true;
  /* A draining server releases its port. The next listener could relay challenges here. */
  if (!c->loop->server->draining && text_equal_c(h->method, "GET") &&
      h->target.len == prefix + LOCAL_CHALLENGE_BYTES &&
      memcmp(h->target.ptr, LOCAL_PROOF_PATH, prefix) == 0) {
    char proof[LOCAL_PROOF_SIZE];
    local_address_prove(token, text_of(h->target.ptr + prefix, LOCAL_CHALLENGE_BYTES), proof);
    return respond(c, proof);
  }
  if (!c->has_local_token)
    c->has_local_token = local_address_is_token(token, http_header(h, LOCAL_TOKEN_HEADER, NULL));
  if (!c->has_local_token) {
    connection_skip_or_close(c);
    answer_refuse(c, 401, "missing or invalid FlowFabric-Local-Token header", "");
    return false;
  }
  if (!allows_stop || !text_equal_c(h->method, "POST") || !text_equal_c(h->target, LOCAL_STOP_PATH))
    return true;
  os_stop_request();
  return respond(c, "{}");
}
