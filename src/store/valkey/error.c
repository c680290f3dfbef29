/*
 * From answers that are errors to typed errors that say what to do.
 *
 * Every error names the server. Never decides whether a write took effect: that is apply.c's.
 */
#include "store/valkey/connection.h"

#define MOVING \
  "the slot is being migrated; if the migration is stuck, run `valkey-cli --cluster fix`"

static const struct {
  const char *begin;
  enum ff_code code;
  const char *advice;
} known[] = {
    {"WRONGPASS", FF_CODE_config, "check the user name and password"},
    {"NOAUTH", FF_CODE_config, "add the user name and password to the URL"},
    {"NOPERM", FF_CODE_config, "the user lacks a permission; see doc/reference/stores.md"},
    {"ERR AUTH", FF_CODE_config, "the server has no password; remove the password from the URL"},
    {"ERR Client sent AUTH", FF_CODE_config,
     "the server has no password; remove the password from the URL"},
    {"ERR invalid password", FF_CODE_config, "check the user name and password"},
    {"DENIED", FF_CODE_config, "the server is in protected mode; set a password on it"},
    {"ERR DB index", FF_CODE_config, "use a lower database number in the URL"},
    {"ERR SELECT is not allowed", FF_CODE_config, "a cluster has only database 0"},
    {"ERR This instance has cluster support disabled", FF_CODE_config,
     "only the URL of a cluster can have several nodes; name just the primary"},
    {"READONLY", FF_CODE_store_read_only,
     "the server is a replica; connect to the primary, or read with mode=ro"},
    {"OOM", FF_CODE_store_full,
     "the server's memory is full; discard queued runs, delete finished runs or raise maxmemory"},
    {"MISCONF", FF_CODE_store_full,
     "the server rejects writes because it cannot save its files; free space on its disk"},
    {"LOADING", FF_CODE_transport, "the server is starting"},
    {"BUSY", FF_CODE_transport, "the server is busy with a script"},
    {"MASTERDOWN", FF_CODE_transport, "the replica has lost its primary"},
    {"NOREPLICAS", FF_CODE_transport, "too few replicas are connected"},
    {"UNBLOCKED", FF_CODE_transport, "the server changed its role"},
    {"WRONGTYPE", FF_CODE_corruption, "another application uses a key with FlowFabric's prefix"},
    {"ERR max number of clients", FF_CODE_transport, "raise maxclients"},
    {"CLUSTERDOWN", FF_CODE_transport, "the cluster does not serve this slot"},
    {"TRYAGAIN", FF_CODE_transport, MOVING},
    {"ASK ", FF_CODE_transport, MOVING},
};

enum ff_rc valkey_error(const struct valkey_store *s, const struct valkey_reply *r,
                        const char *doing, struct ff_error *e) {
  enum ff_code code = FF_CODE_transport;
  const char *advice = NULL;
  for (size_t i = 0; i < ARRAY_LEN(known) && !advice; i++)
    if (valkey_error_is(r, known[i].begin)) code = known[i].code, advice = known[i].advice;
  /* Once we were let in user and password were right: they are away for now. */
  bool login = valkey_error_is(r, "WRONGPASS") || valkey_error_is(r, "NOAUTH");
  if (login && s->base.traits.version[0]) code = FF_CODE_transport;
  int shown = (int)strcspn(r->text.ptr, "\r\n");
  return error_set(e, code,
                   "%s: cannot %s: %.*s%s%s%s",
                   s->target.shown, doing, shown < 200 ? shown : 200,
                   r->text.ptr, advice ? " (" : "", advice ? advice : "", advice ? ")" : "");
}

bool valkey_is_blocked(const struct valkey_reply *r) {
  return valkey_error_is(r, "NOPERM") || valkey_error_is(r, "ERR unknown command") ||
         valkey_error_is(r, "ERR This instance has");
}

/* A full server accepts the other writes of a batch once they are separated from new work. */
enum store_failure valkey_classify(const struct ff_error *e) {
  const char *awaited = ff_error_context_get(e, "waits_for");
  if (awaited && strcmp(awaited, "replica") == 0) return STORE_FAILURE_NO_REPLICA;
  return e->code == FF_CODE_store_full ? STORE_FAILURE_BAD_WRITE : STORE_FAILURE_UNSPECIFIED;
}

enum ff_rc valkey_lost(const struct valkey_store *s, const struct valkey_wire *w, const char *doing,
                       struct ff_error *e) {
  const char *problem = w ? valkey_wire_problem(w) : "";
  return error_set(e, FF_CODE_transport, "%s: cannot %s: %s", s->target.shown, doing,
                   *problem ? problem : "the connection was lost");
}

enum ff_rc valkey_strange(const struct valkey_store *s, const char *doing, struct ff_error *e) {
  return error_set(e, FF_CODE_transport,
                   "%s: cannot %s: unexpected response from the server",
                   s->target.shown, doing);
}
