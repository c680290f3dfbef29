/*
 * Bearer tokens, kept as digests.
 */
#include "base/hash/hmac.h"
#include "server/access/file.h"
#include "server/server.h"
#include "wire/http.h"

#include <stdlib.h>

void token_digest(struct ff_str token, uint8_t out[32]) {
  sha256((struct ff_bytes){token.ptr, token.len}, out);
}

static void add(struct auth *a, const uint8_t digest[32], unsigned granted) {
  char actor[sizeof "token:12345678"] = "token:";
  hex_encode(digest, 4, actor + strlen(actor));
  a->tokens = heap_realloc(a->tokens, (a->count + 1) * sizeof *a->tokens);
  a->tokens[a->count].scopes = granted;
  a->tokens[a->count].caller =
      caller_new(&(struct caller){.actor = ff_text(actor), .may_operate = scopes_operate(granted)});
  memcpy(a->tokens[a->count++].digest, digest, 32);
}

void auth_add_token(struct auth *a, struct ff_str token) {
  uint8_t digest[32];
  token_digest(token, digest);
  add(a, digest, SCOPE_ALL);
}

void auth_add_owner_token(struct auth *a, char token[OWNER_TOKEN_SIZE]) {
  uint64_t random[OWNER_TOKEN_SIZE / 2 / sizeof(uint64_t)];
  for (size_t i = 0; i < ARRAY_LEN(random); i++) random[i] = random_u64();
  hex_encode((const uint8_t *)random, sizeof random, token);
  auth_add_token(a, ff_text(token));
  /* Only the store's owner gets this token, so it acts as `local`, which may answer any approval. */
  caller_release(a->tokens[a->count - 1].caller);
  a->tokens[a->count - 1].caller = NULL;
}

unsigned scopes_parse(struct ff_str names) {
  unsigned granted = 0;
  while (names.len) {
    const char *plus = memchr(names.ptr, '+', names.len);
    struct ff_str name = text_of(names.ptr, plus ? (size_t)(plus - names.ptr) : names.len);
    unsigned scope = scope_named(name);
    if (!scope) return 0;
    granted |= scope;
    names = text_of(names.ptr + name.len + (plus != NULL), names.len - name.len - (plus != NULL));
  }
  return granted;
}

bool auth_add_digest(struct auth *a, struct ff_str line) {
  const char *colon = line.len ? memchr(line.ptr, ':', line.len) : NULL;
  uint8_t digest[32];
  if (!colon) return false;
  struct ff_str names = text_of(line.ptr, (size_t)(colon - line.ptr));
  struct ff_str digits = text_of(colon + 1, line.len - names.len - 1);
  unsigned granted = scopes_parse(names);
  if (!granted || digits.len != 64 || !hex_decode(digits, digest)) return false;
  add(a, digest, granted);
  return true;
}

void auth_fini(struct auth *a) {
  access_file_close(a->file);
  for (size_t i = 0; i < a->count; i++) caller_release(a->tokens[i].caller);
  if (a->tokens) secret_wipe(a->tokens, a->count * sizeof *a->tokens);
  free(a->tokens);
  *a = (struct auth){0};
}

bool bearer_digest(struct ff_str header, uint8_t digest[32]) {
  if (header.len < 8 || !http_same(text_of(header.ptr, 7), "bearer ")) return false;
  struct ff_str token = text_of(header.ptr + 7, header.len - 7);
  while (token.len && *token.ptr == ' ') token.ptr++, token.len--; /* one blank or more (RFC 9110 §11.4) */
  token_digest(token, digest);
  return true;
}

/* Every token is compared, whatever the others said (AU-1). */
unsigned auth_scopes(const struct auth *a, const uint8_t digest[32], const struct caller **caller) {
  unsigned granted = 0;
  for (size_t i = 0; i < a->count; i++) {
    if (!secret_equal(digest, a->tokens[i].digest, 32)) continue;
    granted |= a->tokens[i].scopes;
    *caller = a->tokens[i].caller;
  }
  return granted;
}
