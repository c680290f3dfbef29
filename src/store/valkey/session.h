/*
 * What a writer depends on: an unbroken WATCH, the connection that writers share, and cached reads.
 */
#ifndef STORE_VALKEY_SESSION_H
#define STORE_VALKEY_SESSION_H

#include "store/valkey/connection.h"

/* ---- event.c: the events of the log ---- */
/* Records the last event ID that a reply has reported. */
void valkey_saw(struct valkey_store *s, uint64_t last_event);
/* Appends an event's two arguments: its index prefix and its row. `earlier` is its number in tag_events_plan, and the
 * row is empty if the event is omitted. */
void valkey_put_event(struct valkey_session *c, const struct event *event, int earlier);
/* The same in c->low and c->body. */
void valkey_event_encode(struct valkey_session *c, const struct event *event, int earlier);
enum ff_rc valkey_event_load(struct valkey_store *s, uint64_t event_id,
                             const struct valkey_reply *row, struct arena *arena,
                             struct event **out, struct ff_error *e) MUST_USE;
/* Makes event IDs continue after `end`, unless they are already past it. */
enum ff_rc valkey_log_resume(struct valkey_store *s, struct valkey_wire *w, uint64_t end,
                             struct ff_error *e) MUST_USE;

/* ---- alone.c ---- */
#define VALKEY_WATCH_REPLIES_MAX 6
/* Precedes a transaction that is sent before the previous one has replied. Breaks the WATCH unless that transaction was
 * executed and is still the latest. Returns the number of replies that this adds. */
uint32_t valkey_alone_guard(struct valkey_session *c);
/* Adds a command to that transaction that aborts it if the server has rejected the WATCH. Returns
 * the number of commands added. */
uint32_t valkey_alone_watched(struct valkey_session *c);
/* A new number for VALKEY_HEAD. */
void valkey_alone_number(struct valkey_session *c, char out[24]);
void valkey_alone_init(struct valkey_session *c);
/* Checks whether a new connection may use transactions. Fails only if the connection is lost. */
enum ff_rc valkey_alone_ask(struct valkey_session *c, struct ff_error *e) MUST_USE;
/* Starts the WATCH before a transaction's first load. Returns the number of replies that this adds. */
uint32_t valkey_watch_put(struct valkey_session *c);
/* The same at any time. */
uint32_t valkey_watch_begin(struct valkey_session *c);
void valkey_watch_read(struct valkey_session *c, const struct valkey_reply *const *replies,
                       uint32_t count);
/* Whether nothing has been committed since the WATCH, given the current value of VALKEY_APPLIES. */
bool valkey_alone_still(const struct valkey_session *c, const struct valkey_reply *applies);
/* Queues the next WATCH and a TIME after a transaction. Their replies are read once its outcome is known. */
uint32_t valkey_watch_ahead(struct valkey_session *c);
void valkey_watched_ahead(struct valkey_session *c);
/* Whether the expiring key that limits the WATCH has enough time left. */
bool valkey_alone_lasts(const struct valkey_session *c, int64_t server_ms);
/* Whether this group may be tried as a plain transaction. */
bool valkey_alone_may(struct valkey_session *c, const struct store_group *g);
/* Whether to reload the rows first, because of recent conflicts. Each call counts the backoff down. */
bool valkey_alone_rests(struct valkey_session *c);
/* Shortens the backoff after a success, and lengthens it after a conflict. */
void valkey_alone_went(struct valkey_session *c, bool well);

/* ---- line.c; all but the first four do nothing for a session that shares nothing ---- */
void valkey_line_init(struct valkey_line *line);
void valkey_line_fini(struct valkey_line *line);
void valkey_line_join(struct valkey_session *c);
void valkey_line_part(struct valkey_session *c);
/* Waits until no other session is building a transaction. Also takes the line if it is free. */
void valkey_turn_take(struct valkey_session *c);
/* Waits for the line. Returns false if the cached reads were wrong, so that the apply must report a conflict. */
bool valkey_line_take(struct valkey_session *c);
/* Takes both, for calls other than fetch and apply. */
void valkey_line_enter(struct valkey_session *c);
/* Whether the transaction may be pipelined after those in flight. */
bool valkey_line_ahead(struct valkey_session *c);
/* Releases the turn once the transaction has been sent. */
void valkey_turn_pass(struct valkey_session *c, const struct store_group *g);
/* Waits until the replies to earlier transactions have been read. */
void valkey_line_read(struct valkey_session *c);
/* At the end of every apply. */
void valkey_line_leave(struct valkey_session *c, bool well);

/* ---- session.c ---- */
/* A new session is not connected yet. */
struct valkey_session *valkey_session_new(struct valkey_store *s, bool writer);
void valkey_session_free(struct valkey_session *c);
/* Reconnects the session if necessary, with a backoff of up to a second after failures. */
enum ff_rc valkey_session_ready(struct valkey_session *c, struct ff_error *e) MUST_USE;
void valkey_session_drop(struct valkey_session *c);
/* Clears the state that is valid only while the connection lasts. */
void valkey_session_forget(struct valkey_session *c);
/* Sends c->request and receives `count` replies, which may be errors. Returns false if the connection broke. */
bool valkey_session_exchange(struct valkey_session *c, struct arena *arena,
                             const struct valkey_reply **replies, uint32_t count) MUST_USE;
/* Its two halves. */
bool valkey_session_send(struct valkey_session *c) MUST_USE;
bool valkey_session_receive(struct valkey_session *c, struct arena *arena,
                            const struct valkey_reply **replies, uint32_t count) MUST_USE;
/* Sends c->request and receives `count` replies. If a function is missing, loads it and repeats the request. If the
 * connection breaks, returns FF_OK with *lost set, and *sent shows whether the request may have arrived. */
enum ff_rc valkey_session_call(struct valkey_session *c, struct arena *arena,
                               const struct valkey_reply **replies, uint32_t count, bool *sent,
                               bool *lost, struct ff_error *e) MUST_USE;

/* ---- recall.c ---- */
/* Answers a scan of the admission tree from the cache, or returns false if it has to be loaded. */
bool valkey_recall_tree(struct valkey_session *c, struct arena *arena, struct record_scan *scan);
/* Serves a fetch from the cache, if the cache has all of it. */
bool valkey_recall(struct valkey_session *c, struct arena *arena, struct record_get *gets,
                   uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                   int64_t *now);
/* How many rows to read ahead of a scan's limit. valkey_recall_loaded then caches the loaded rows. */
uint32_t valkey_recall_ahead(struct valkey_session *c, const struct record_scan *s);
void valkey_recall_loaded(struct valkey_session *c, const struct record_get *gets,
                          uint32_t get_count, struct record_scan *scans, uint32_t scan_count);
/* Caches a group's writes while the server executes them. If they fail, valkey_recall_applied clears the cache. */
void valkey_recall_expects(struct valkey_session *c, const struct store_group *g);
/* Undoes that after a failed attempt that may be retried, because other sessions get the line first. */
void valkey_recall_undo(struct valkey_session *c);
void valkey_recall_applied(struct valkey_session *c, const struct store_group *g);
/* Verifies the cached reads of a group that writes nothing. */
enum ff_rc valkey_recall_prove(struct valkey_session *c, struct store_group *g,
                               struct ff_error *e) MUST_USE;

#endif
