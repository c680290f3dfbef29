/*
 * Run tokens: `run1.<key ID in hex>.<expiry>.<HMAC in hex>`, which needs no escaping in a URL.
 * A token that can also read the run's progress starts with `run2`. The prefix is signed.
 *
 * They are signed with the secrets of waitpoint tokens. The signed message starts with a space,
 * which a key ID cannot contain, so neither kind of token can pass as the other. No error shows any
 * part of a token.
 */
#include "op/signal/keystore.h"
#include "op/stream/run_stream.h"
#include "op/values/token.h"

#define TTL_DEFAULT_MS 3600000
#define TTL_MAX_MS (30 * INT64_C(86400000))

static const char *prefix_of(bool reads_progress) { return reads_progress ? "run2" : "run1"; }

static bool sign(const struct token_key *key, struct exec_id run, int64_t expires_at,
                 bool reads_progress, uint8_t digest[HMAC_SIZE]) {
  char message[TOKEN_KID_MAX + FF_ID_MAX + 64];
  struct ff_id id;
  exec_id_format_plain(run, &id);
  int len = snprintf(message, sizeof message, " %s " TEXT_FMT " %s %lld", prefix_of(reads_progress),
                     TEXT_ARG(key->kid), id.text, (long long)expires_at);
  return token_kid_valid(key->kid) &&
         hmac_sha256(key->secret, (struct ff_bytes){message, (size_t)len}, digest);
}

/* ---- verifying ---- */

struct parts {
  uint8_t kid[TOKEN_KID_MAX], digest[HMAC_SIZE];
  size_t kid_len;
  int64_t expires_at;
  bool reads_progress;
};

static struct ff_str next_part(struct ff_str *rest) {
  const char *dot = rest->len ? memchr(rest->ptr, '.', rest->len) : NULL;
  if (!dot) return TEXT_LIT("");
  struct ff_str part = text_of(rest->ptr, (size_t)(dot - rest->ptr));
  *rest = text_of(dot + 1, rest->len - part.len - 1);
  return part;
}

static bool parse(struct ff_str rest, struct parts *out) {
  struct ff_str prefix = next_part(&rest);
  out->reads_progress = text_compare(prefix, ff_text(prefix_of(true))) == 0;
  if (text_compare(prefix, ff_text(prefix_of(out->reads_progress))) != 0) return false;
  struct ff_str kid = next_part(&rest);
  out->kid_len = kid.len / 2;
  return out->kid_len <= sizeof out->kid && hex_decode(kid, out->kid) &&
         parse_i64(next_part(&rest), &out->expires_at) && rest.len == TOKEN_DIGEST_LEN &&
         hex_decode(rest, out->digest);
}

enum ff_rc run_token_verify(struct tx *tx, struct ff_str token, struct exec_id run,
                            bool *reads_progress, struct ff_error *e) {
  struct keystore store;
  struct parts parts;
  uint8_t expected[HMAC_SIZE];
  TRY(keystore_load(tx, &store));
  const struct token_key *key =
      parse(token, &parts) ? keystore_find(&store, text_of((const char *)parts.kid, parts.kid_len))
                           : NULL;
  if (key && !keystore_verifies(&store, key, tx_now(tx)))
    return error_field(e, FF_CODE_token_expired, "run_token",
                       "the secret that signed the token has been rotated; request a new token");
  if (!key || !sign(key, run, parts.expires_at, parts.reads_progress, expected) ||
      !secret_equal(expected, parts.digest, HMAC_SIZE))
    return error_field(e, FF_CODE_invalid_token, "run_token", RUN_TOKEN_INVALID);
  *reads_progress = parts.reads_progress;
  if (tx_now(tx) < parts.expires_at) return FF_OK;
  return error_field(e, FF_CODE_token_expired, "run_token",
                     "the token has expired; request a new token");
}

/* ---- create_run_token ---- */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_create_run_token_args *a = args;
  (void)arena;
  if (a->ttl_ms > TTL_MAX_MS)
    return error_field(e, FF_CODE_invalid_input, "ttl_ms",
                       "must be at most 30 days (%lld ms), got %llu ms", (long long)TTL_MAX_MS,
                       (unsigned long long)a->ttl_ms);
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
}

static void declare(struct declare *d, const void *args, const void *prep) {
  declare_prepared_execution(d, args, prep);
  keystore_declare(d);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_create_run_token_args *a = args;
  const struct exec_id *id = prep;
  struct ff_create_run_token_result *r = result;
  const struct execution *x = NULL;
  struct keystore store;
  uint8_t digest[HMAC_SIZE];
  char kid_hex[2 * TOKEN_KID_MAX + 1], digest_hex[TOKEN_DIGEST_LEN + 1];
  TRY(execution_load(tx, *id, &x, e));
  TRY(keystore_load(tx, &store));
  if (!text_nonempty(store.current_kid))
    return error_set(e, FF_CODE_hmac_secret_not_initialized, NULL);
  const struct token_key *key = keystore_find(&store, store.current_kid);
  r->expires_at = add_saturating(tx_now(tx), a->ttl_ms ? (int64_t)a->ttl_ms : TTL_DEFAULT_MS);
  if (!key || !sign(key, *id, r->expires_at, a->with_progress, digest))
    return error_set(e, FF_CODE_invalid_secret,
                     "the signing secret is unusable; replace it with `ff secret rotate`");
  if (key->expires_at == KEY_UNUSED) tx_edit_token_key(tx, key)->expires_at = 0;
  hex_encode(key->kid.ptr, key->kid.len, kid_hex);
  hex_encode(digest, sizeof digest, digest_hex);
  r->run_token = arena_printf(tx_arena(tx), "%s.%s.%lld.%s", prefix_of(a->with_progress), kid_hex,
                              (long long)r->expires_at, digest_hex);
  return FF_OK;
}

const struct op_code op_code_create_run_token = {sizeof(struct exec_id), prepare, declare, run};
