/*
 * Connections to the node that serves a deployment: checking the server, its functions and the schema, and finding
 * other engines.
 */
#ifndef STORE_VALKEY_CONNECTION_H
#define STORE_VALKEY_CONNECTION_H

#include "store/valkey/state.h"

/* ---- error.c ---- */
/* The typed error for an error reply. */
enum ff_rc valkey_error(const struct valkey_store *s, const struct valkey_reply *r,
                        const char *doing, struct ff_error *e);
enum ff_rc valkey_lost(const struct valkey_store *s, const struct valkey_wire *w, const char *doing,
                       struct ff_error *e);
/* The error for a reply of an unexpected shape. */
enum ff_rc valkey_strange(const struct valkey_store *s, const char *doing, struct ff_error *e);
/* Whether the server doesn't have the command, or the user may not run it. */
bool valkey_is_blocked(const struct valkey_reply *r);
enum store_failure valkey_classify(const struct ff_error *e);

/* ---- ask.c ---- */
/* Sends a request and receives `count` replies. Fails if any of them is an error. */
enum ff_rc valkey_ask(struct valkey_store *s, struct valkey_wire *w, const struct buffer *request,
                      struct arena *arena, const struct valkey_reply **replies, uint32_t count,
                      const char *doing, struct ff_error *e) MUST_USE;
/* Sends the command in `words`, frees it, and reads an integer reply. */
enum ff_rc valkey_ask_number(struct valkey_store *s, struct valkey_wire *w,
                             struct valkey_words *words, const char *doing, int64_t *out,
                             struct ff_error *e) MUST_USE;

/* ---- info.c ---- */
/* The value of `name:` in the text of INFO. */
struct ff_str valkey_info(struct ff_str text, const char *name);
enum ff_rc valkey_read_info(struct valkey_store *s, struct valkey_wire *w, const char *section,
                            struct arena *arena, struct ff_str *out, struct ff_error *e) MUST_USE;
bool valkey_is_sentinel(struct ff_str info);
enum ff_rc valkey_reject_sentinel(const struct valkey_store *s, struct ff_error *e);
/* Replaces the error with a clearer one if the server is a Sentinel. */
void valkey_name_sentinel(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e);

/* ---- memory.c ---- */
void valkey_memory_describe(struct ff_str info, struct store_use *out);
/* Fails with store_full if the part of the reserve for this purpose is used up too. */
enum ff_rc valkey_check_reserve(struct valkey_store *s, struct valkey_wire *w,
                                enum store_purpose purpose, struct ff_error *e) MUST_USE;

/* ---- replicas.c ---- */
/* Appends the command for the URL's `wait`, or returns false if there is none. A timeout of 0 means no limit. */
bool valkey_append_wait(struct buffer *request, const struct valkey_target *t, int64_t timeout_ms);
/* Returns why writes cannot be confirmed, or NULL if the primary has the replicas for `wait`. */
const char *valkey_missing_replicas(const struct valkey_store *s, struct ff_str info);
/* Reports missing replicas, which later writes then check for, or the lack of a spare. */
void valkey_replicas_describe(struct valkey_store *s, struct ff_str info, struct store_use *out);
/* Reports that the primary rejects writes because of its own setting min-replicas-to-write. */
void valkey_replicas_check_minimum(struct valkey_store *s, struct valkey_wire *w,
                                   struct arena *arena, struct store_use *out);
/* After a new connection, makes the next write count the replicas and briefly wait for them. */
void valkey_replicas_expect(struct valkey_store *s);
/* Call before a write. Sends nothing unless replicas may be missing. */
enum ff_rc valkey_replicas_require(struct valkey_store *s, struct valkey_wire *w,
                                   struct ff_error *e) MUST_USE;
/* Fails if the server blocks the command that the URL's `wait` needs. */
enum ff_rc valkey_check_wait_command(struct valkey_store *s, struct valkey_wire *w,
                                     struct ff_error *e) MUST_USE;

/* ---- connect.c ---- */
/* Connects to the node that is believed to serve the store. A watchdog guards the connection. */
enum ff_rc valkey_connect_to(struct valkey_store *s, const struct valkey_node *node,
                             valkey_node_check_fn *is_replaced, struct valkey_wire **out,
                             struct ff_error *e) MUST_USE;
/* Connects to any node, with a timeout of its own and no watchdog. */
enum ff_rc valkey_connect_briefly(struct valkey_store *s, const struct valkey_node *node,
                                  int64_t timeout_ms, struct valkey_wire **out,
                                  struct ff_error *e) MUST_USE;

/* ---- route.c ---- */
/* The node that serves the slot, asking others when it is not known. */
enum ff_rc valkey_route_find(struct valkey_store *s, struct valkey_node *out,
                             struct ff_error *e) MUST_USE;
/* Fills in the node and the number of primaries. */
enum ff_rc valkey_route_describe(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
                                 struct store_use *out, struct ff_error *e) MUST_USE;
/* Opens an authenticated connection with its database selected. */
enum ff_rc valkey_connect(struct valkey_store *s, struct valkey_wire **out,
                          struct ff_error *e) MUST_USE;
/* Returns true if the reply is a redirect, so the request had no effect. Send it again after *pause_ms, on a new
 * connection if *reconnect is set. */
bool valkey_route_redirected(struct valkey_store *s, const struct valkey_reply *r, bool *reconnect,
                             uint32_t *pause_ms);

/* ---- script.c ---- */
/* Loads the functions that the server lacks. */
enum ff_rc valkey_library_load(struct valkey_store *s, struct valkey_wire *w,
                               struct ff_error *e) MUST_USE;
/* Appends the arguments that precede a function call's keys. */
void valkey_call(const struct valkey_store *s, enum valkey_function f, uint32_t keys,
                 struct valkey_words *w);
/* Appends the arguments of a call that reads or changes the log, up to its keys. */
void valkey_log_call(const struct valkey_store *s, enum valkey_function f, struct valkey_words *w);
/* Whether the reply reports that the function is not loaded. */
bool valkey_is_unloaded(const struct valkey_reply *r);

/* ---- build.c ---- */
/* Builds an index while the schema has that mark, or resumes the build. *again: the mark has changed. */
enum ff_rc valkey_build(struct valkey_store *s, struct valkey_wire *w,
                        const struct valkey_layouts *layouts, const char *mark, enum index_id index,
                        bool *again, struct ff_error *e) MUST_USE;
/* Deletes the builds' progress and the retired indexes. Call it once the format is raised. */
enum ff_rc valkey_build_clean_up(struct valkey_store *s, struct valkey_wire *w,
                                 struct ff_error *e) MUST_USE;

/* ---- schema.c ---- */
/* Fails if this program can't use the stored schema as it is. */
enum ff_rc valkey_schema_check(struct valkey_store *s, struct valkey_wire *w,
                               struct ff_error *e) MUST_USE;
/* The same on a new connection, for a session that has found an unknown schema mark. */
enum ff_rc valkey_schema_learn(struct valkey_store *s, struct ff_error *e) MUST_USE;
void valkey_schema_fini(struct valkey_store *s);
/* valkey_row_decode of a row just read. */
enum ff_rc valkey_row_load(struct valkey_store *s, enum record_kind, uint64_t version,
                           struct ff_str body, struct arena *arena, const void **out,
                           struct ff_error *e) MUST_USE;

/* ---- migrate.c ---- */
enum ff_rc valkey_schema_migrate(struct valkey_store *s, struct valkey_wire *w, bool *applied,
                                 struct ff_error *e) MUST_USE;
enum ff_rc valkey_raise(struct store *, int format, bool *applied, struct ff_error *e) MUST_USE;

/* ---- marks.c ---- */
void valkey_marks_init(struct valkey_store *s);
void valkey_marks_fini(struct valkey_store *s);
/* Fails if the store has moved or is part of an unfinished copy (mark.h). */
enum ff_rc valkey_check_marks(struct valkey_store *s, struct valkey_wire *w,
                              struct ff_error *e) MUST_USE;
/* The key that every write must find absent, or NULL if a move is sure to notice this engine. */
const struct buffer *valkey_move_fence(const struct valkey_store *s);

/* ---- presence.c ---- */
/* Announces this engine as a writer, for as long as the connection lasts. */
enum ff_rc valkey_enter(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) MUST_USE;
enum ff_rc valkey_others(struct store *, bool *any, struct ff_error *);
enum ff_rc valkey_programs(struct store *, void (*each)(void *user, const struct ff_program *),
                           void *user, struct ff_error *);

/* ---- durability.c ---- */
struct valkey_settings {
  struct ff_str info;        /* the output of INFO */
  struct ff_str fsync, save; /* absent if the server blocks CONFIG */
  bool has_aof;
  bool pauses_syncs; /* during snapshots and rewrites, which can take minutes */
};
/* Takes one round trip. The strings are in the arena. */
enum ff_rc valkey_read_settings(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
                                struct valkey_settings *out, struct ff_error *e) MUST_USE;
/* Fills in the traits. */
void valkey_describe_durability(struct valkey_store *s, const struct valkey_settings *set);
/* Why the server doesn't support wait=aof, or NULL if it does. */
const char *valkey_explain_missing_aof(const struct valkey_settings *set);
/* Fails with the server's address and the whole text of the problem. */
enum ff_rc valkey_reject_settings(struct valkey_store *s, enum ff_code code, const char *problem,
                                  struct ff_error *e) MUST_USE;
/* Fails, and sets is_unsafe, if the server can lose a write and the user hasn't accepted that. */
enum ff_rc valkey_require_durability(struct valkey_store *s, const struct valkey_settings *set,
                                     struct ff_error *e) MUST_USE;
/* The same for the server behind a new connection. */
enum ff_rc valkey_recheck_durability(struct valkey_store *s, struct valkey_wire *w,
                                     struct ff_error *e) MUST_USE;
enum ff_rc valkey_check_commits(struct store *, const char **reason, struct ff_error *);

/* ---- look.c ---- */
/* Checks the server and its guarantees, and fills in the traits. */
enum ff_rc valkey_look(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) MUST_USE;
enum ff_rc valkey_room(struct store *, struct store_use *, struct ff_error *);

#endif
