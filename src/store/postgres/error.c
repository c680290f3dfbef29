/*
 * From SQLSTATEs to typed errors that say what to do.
 *
 * Every error names the server and database. Never decides whether a write took effect: that is
 * apply.c's.
 */
#include "store/postgres/connection.h"

bool postgres_state_is(const PGresult *r, const char *sqlstate) {
  const char *state = r ? PQresultErrorField(r, PG_DIAG_SQLSTATE) : NULL;
  return state && strncmp(state, sqlstate, strlen(sqlstate)) == 0;
}

bool postgres_is_conflict(const PGresult *r) {
  static const char *const states[] = {"22012", /* a check behind a pooler (pipe.c) */
                                       "23505", /* the key exists */
                                       "40"};   /* serialisation, deadlock */
  for (size_t i = 0; i < ARRAY_LEN(states); i++)
    if (postgres_state_is(r, states[i])) return true;
  return false;
}

struct cause {
  enum ff_code code;
  const char *advice; /* NULL: none is known */
  const char *
      waits_for; /* what comes by itself, when the store is opened too; NULL = nothing is known to */
};

/* A SQLSTATE or its beginning, longer ones first. */
static const struct {
  const char *state;
  struct cause cause;
} known[] = {
    {"25006",
     {FF_CODE_store_read_only,
      "default_transaction_read_only is on, or this is a replica; work resumes when writes are "
      "allowed",
      "writes"}},
    {"42501",
     {FF_CODE_config,
      "the role lacks a privilege; see doc/reference/stores.md, or open the store once as its "
      "owner"}},
    {"2BP01",
     {FF_CODE_config,
      "drop the objects that depend on FlowFabric's views, and recreate them after the upgrade"}},
    {"28P01", {FF_CODE_config, "check the user name and password"}},
    {"28", {FF_CODE_config, "check the user name, the password and pg_hba.conf"}},
    {"3D000", {FF_CODE_config, "create the database first"}},
    {"53100", {FF_CODE_store_full, "the server's disk is full"}},
    {"53200", {FF_CODE_transport, "the server is out of memory"}},
    {"53300", {FF_CODE_transport, "raise the connection limit, or lower `writers` in the URL"}},
    {"53", {FF_CODE_store_full, "the server has run out of a resource"}},
    {"55P03",
     {FF_CODE_store_busy,
      "another session, such as pg_dump, has locked the tables; retry when it has finished"}},
    {"57014",
     {FF_CODE_transport,
      "the statement timed out; if a lock blocks it, pg_blocking_pids() shows the holder"}},
    {"57P0", {FF_CODE_transport, "the server is stopping or starting"}},
    {"25P03", {FF_CODE_transport, "the idle transaction timed out"}},
    {"22021", {FF_CODE_invalid_input, "a string is not valid UTF-8"}},
    {"54", {FF_CODE_payload_too_large, "the value exceeds a limit of the server"}},
    {"58", {FF_CODE_transport, "the server failed to read or write its files"}},
    {"XX001", {FF_CODE_corruption, "the server found corrupt data"}},
    {"XX002", {FF_CODE_corruption, "the server found a corrupt index"}},
};

static struct cause cause_of(const char *state) {
  for (size_t i = 0; i < ARRAY_LEN(known); i++)
    if (strncmp(state, known[i].state, strlen(known[i].state)) == 0) return known[i].cause;
  return (struct cause){FF_CODE_transport};
}

/* Without a newline; libpq ends its messages with one. */
static int message_length(const char *text) { return (int)strcspn(text, "\n"); }

static enum ff_rc fail(const struct postgres_store *s, struct cause cause, const char *text,
                       const char *doing, struct ff_error *e) {
  /* libpq repeats the address first. That goes when the advice would be cut off. */
  const char *reason = strstr(text, " failed: ");
  size_t others = strlen(s->target.shown) + strlen(doing) + strlen(": cannot :  ()");
  size_t length = others + (size_t)message_length(text) + (cause.advice ? strlen(cause.advice) : 0);
  if (reason && length >= sizeof e->detail) text = reason + strlen(" failed: ");
  enum ff_rc rc = error_set(e, cause.code, "%s: cannot %s: %.*s%s%s%s", s->target.shown, doing,
                            message_length(text), text, cause.advice ? " (" : "",
                            cause.advice ? cause.advice : "", cause.advice ? ")" : "");
  if (cause.waits_for) error_context(e, "waits_for", "%s", cause.waits_for);
  return rc;
}

/* ---- no connection ---- */

/* Two spaces follow the severity, whatever it is called. */
static const char *after_severity(const char *message) {
  const char *at = strstr(message, ":  ");
  return at ? at + 3 : NULL;
}

bool postgres_server_said(const char *message) { return after_severity(message) != NULL; }

/* The SQLSTATE of a verbose message: `FATAL:  28P01: …`. */
static bool state_in(const char *message, char state[6]) {
  for (const char *at = message; (at = after_severity(at));) {
    size_t n = strspn(at, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    if (n != 5 || at[n] != ':') continue;
    memcpy(state, at, 5);
    state[5] = '\0';
    return true;
  }
  return false;
}

/* What fails before the server answers has no SQLSTATE; libpq's words are all there is. */
static struct cause cause_in(const char *text) {
  static const struct {
    const char *words;
    struct cause cause;
  } causes[] = {
      {"but not private key file",
       {FF_CODE_config, "set sslkey, or add sslaccept=strict if sslcert is Prisma's CA file"}},
      {"certificate", {FF_CODE_config, "check sslrootcert, sslcert and the host name"}},
      {"server does not support SSL",
       {FF_CODE_config, "set sslmode=prefer, or enable TLS on the server"}},
      /* A container's name is known from its start on. */
      {"could not translate host name", {FF_CODE_config, "check the host name", "host"}},
      {"session is read-only", {FF_CODE_store_read_only, "no host in the URL accepts writes"}},
      {"hot standby mode", {FF_CODE_store_read_only, "no host in the URL accepts writes"}},
      {"definition of service", {FF_CODE_config, "check PGSERVICEFILE"}},
      {"invalid ", {FF_CODE_config, "check the URL and the PG* environment variables"}},
  };
  for (size_t i = 0; i < ARRAY_LEN(causes); i++)
    if (strstr(text, causes[i].words)) return causes[i].cause;
  return (struct cause){FF_CODE_transport};
}

/* libpq reports each host on a line of its own. */
static bool has_unreachable_host(const char *text) {
  static const char failed[] = " failed: ";
  for (const char *at = text; (at = strstr(at, failed)); at += strlen(failed)) {
    char reason[80];
    snprintf(reason, sizeof reason, "%.*s", message_length(at), at);
    if (cause_in(reason).code != FF_CODE_store_read_only) return true;
  }
  return false;
}

static enum ff_rc connection_error(const struct postgres_store *s, const PGconn *conn,
                                   const char *doing, struct ff_error *e) {
  const char *text = conn ? PQerrorMessage(conn) : "";
  const struct postgres_link *link = postgres_link(conn);
  if (link && link->timed_out) text = "the server did not respond";
  char state[6] = "";
  struct cause cause = {FF_CODE_config, "add a password to the URL, or set PGPASSWORD"};
  if (state_in(text, state)) cause = cause_of(state);
  else if (!conn || !PQconnectionNeedsPassword(conn)) cause = cause_in(text);
  if (cause.code == FF_CODE_store_read_only && has_unreachable_host(text))
    cause = (struct cause){FF_CODE_transport, "restart the primary, or promote a standby"};
  /* Once we were let in the settings were right: a name, a role or a certificate is away for now. */
  if (cause.code == FF_CODE_config && s->base.traits.version[0]) cause.code = FF_CODE_transport;
  return fail(s, cause, *text ? text : "the connection was lost", doing, e);
}

enum ff_rc postgres_error(const struct postgres_store *s, const PGconn *conn, const PGresult *r,
                          const char *doing, struct ff_error *e) {
  const char *state = r ? PQresultErrorField(r, PG_DIAG_SQLSTATE) : NULL;
  if (!state) return connection_error(s, conn, doing, e);
  const char *text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
  struct cause cause = cause_of(state);
  /* Who could write has lost a right for now. */
  if (cause.code == FF_CODE_config && atomic_load(&s->has_written)) cause.code = FF_CODE_transport;
  enum ff_rc rc = fail(s, cause, text ? text : "", doing, e);
  error_context(e, "sqlstate", "%s", state);
  return rc;
}

enum store_failure postgres_classify(const struct ff_error *e) {
  static const char *const caused_by_a_write[] = {"22",  /* data exception */
                                                  "23",  /* constraint violation */
                                                  "42",  /* access rule violation */
                                                  "54",  /* program limit exceeded */
                                                  "55"}; /* object not in prerequisite state */
  const char *state = ff_error_context_get(e, "sqlstate");
  if (!state) return STORE_FAILURE_UNSPECIFIED;
  if (strcmp(state, "55P03") == 0) return STORE_FAILURE_REJECTED; /* a lock blocks all writes */
  for (size_t i = 0; i < ARRAY_LEN(caused_by_a_write); i++)
    if (strncmp(state, caused_by_a_write[i], 2) == 0) return STORE_FAILURE_BAD_WRITE;
  return STORE_FAILURE_REJECTED;
}
