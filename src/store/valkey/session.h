/*
 * What a writer rests on: a watch that nobody else breaks, the connection that writers share, answers from memory.
 */
#ifndef STORE_VALKEY_SESSION_H
#define STORE_VALKEY_SESSION_H

#include "store/valkey/connection.h"

/* ---- event.c: events as the log has them ---- */
/* Some answer named this event as the last one. */
void valkey_saw(struct valkey_store *s, uint64_t last_event);
/* The two words of an event: what its index entry begins with, and its row. `earlier` is its number in
 * tag_events_plan, and the row is empty if the event is omitted. */
void valkey_put_event(struct valkey_session *c, const struct event *event, int earlier);
/* The same in c->low and c->body. */
void valkey_event_encode(struct valkey_session *c, const struct event *event, int earlier);
enum ff_rc valkey_event_load(struct valkey_store *s, uint64_t event_id,
                             const struct valkey_reply *row, struct arena *arena,
                             struct event **out, struct ff_error *e) MUST_USE;
/* Ids of events go on behind that one, if they are not there yet. */
enum ff_rc valkey_log_go_on(struct valkey_store *s, struct valkey_wire *w, uint64_t end,
                            struct ff_error *e) MUST_USE;

/* ---- alone.c ---- */
#define VALKEY_WATCH_REPLIES_MAX 6
/* In front of a transaction that is sent before the answer of the one before it: ends the watch unless that one was
 * carried out and was the last. Answers how many replies that adds. */
uint32_t valkey_alone_guard(struct valkey_session *c);
/* Inside that transaction: refused, and so all of it, where the watch was. Answers how many commands that adds. */
uint32_t valkey_alone_watched(struct valkey_session *c);
/* A new number for VALKEY_HEAD. */
void valkey_alone_number(struct valkey_session *c, char out[24]);
void valkey_alone_init(struct valkey_session *c);
/* Finds out whether a new connection may have transactions. Errors: those of a connection that is lost. */
enum ff_rc valkey_alone_ask(struct valkey_session *c, struct ff_error *e) MUST_USE;
/* Begins to watch, in front of the first load of a transaction; answers how many replies that adds. */
uint32_t valkey_watch_put(struct valkey_session *c);
/* The same at any time. */
uint32_t valkey_watch_begin(struct valkey_session *c);
void valkey_watch_read(struct valkey_session *c, const struct valkey_reply *const *replies,
                       uint32_t count);
/* Has nobody applied anything since, if VALKEY_APPLIES is this now? */
bool valkey_alone_still(const struct valkey_session *c, const struct valkey_reply *applies);
/* Watches behind a transaction, for the next one, with the time; read when the outcome is known. */
uint32_t valkey_watch_ahead(struct valkey_session *c);
void valkey_watched_ahead(struct valkey_session *c);
/* Does the key that bounds the watch in time last a while? */
bool valkey_alone_lasts(const struct valkey_session *c, int64_t server_ms);
/* May this group be tried as a plain transaction? */
bool valkey_alone_may(struct valkey_session *c, const struct store_group *g);
/* Is it better to look again first? Counts the applies that ask. */
bool valkey_alone_rests(struct valkey_session *c);
/* Nobody else committed, or somebody did: the next ones try or rest. */
void valkey_alone_went(struct valkey_session *c, bool well);

/* ---- line.c; all but the first four do nothing for a session that shares nothing ---- */
void valkey_line_init(struct valkey_line *line);
void valkey_line_fini(struct valkey_line *line);
void valkey_line_join(struct valkey_session *c);
void valkey_line_part(struct valkey_session *c);
/* Waits until no other session puts a transaction together. The line comes with it if it is free. */
void valkey_turn_take(struct valkey_session *c);
/* Waits for the line. False: what was recalled is wrong, the apply must be a conflict. */
bool valkey_line_take(struct valkey_session *c);
/* Both, for what is neither a fetch nor an apply. */
void valkey_line_enter(struct valkey_session *c);
/* May the transaction be sent behind those under way? */
bool valkey_line_ahead(struct valkey_session *c);
/* It is on its way. */
void valkey_turn_pass(struct valkey_session *c, const struct store_group *g);
/* Waits until the answers before its own have been read. */
void valkey_line_read(struct valkey_session *c);
/* At the end of every apply. */
void valkey_line_leave(struct valkey_session *c, bool well);

/* ---- session.c ---- */
/* A session that is not connected yet, and its end. */
struct valkey_session *valkey_session_new(struct valkey_store *s, bool writer);
void valkey_session_free(struct valkey_session *c);
/* Connects the session again when it is not; waits for its turn after failures (at most a second). */
enum ff_rc valkey_session_ready(struct valkey_session *c, struct ff_error *e) MUST_USE;
void valkey_session_drop(struct valkey_session *c);
/* What is known only as long as the connection lasts. */
void valkey_session_forget(struct valkey_session *c);
/* Sends c->request and receives so many answers, whatever they say. False: the connection broke. */
bool valkey_session_exchange(struct valkey_session *c, struct arena *arena,
                             const struct valkey_reply **replies, uint32_t count) MUST_USE;
/* Its two halves. */
bool valkey_session_send(struct valkey_session *c) MUST_USE;
bool valkey_session_receive(struct valkey_session *c, struct arena *arena,
                            const struct valkey_reply **replies, uint32_t count) MUST_USE;
/* Sends c->request and receives so many answers; when a function is not there (any more), it is
 * loaded and everything sent again. *lost: the connection broke, and *sent whether the request may
 * have arrived; that is FF_OK. */
enum ff_rc valkey_session_call(struct valkey_session *c, struct arena *arena,
                               const struct valkey_reply **replies, uint32_t count, bool *sent,
                               bool *lost, struct ff_error *e) MUST_USE;

/* ---- recall.c ---- */
/* Answers a scan of the admission tree from the cache, or returns false if it has to be loaded. */
bool valkey_recall_tree(struct valkey_session *c, struct arena *arena, struct record_scan *scan);
/* Answers a fetch from memory when it can, all of it. */
bool valkey_recall(struct valkey_session *c, struct arena *arena, struct record_get *gets,
                   uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                   int64_t *now);
/* How many rows of a range to load beyond its limit; and once they are there: what is known then. */
uint32_t valkey_recall_ahead(struct valkey_session *c, const struct record_scan *s);
void valkey_recall_loaded(struct valkey_session *c, const struct record_get *gets,
                          uint32_t get_count, struct record_scan *scans, uint32_t scan_count);
/* Remembers a group that is on its way, while the server is at work; valkey_recall_applied forgets
 * everything when that did not go well. */
void valkey_recall_expects(struct valkey_session *c, const struct store_group *g);
/* It came to nothing, and may be tried again: others have the line before that. */
void valkey_recall_undo(struct valkey_session *c);
void valkey_recall_applied(struct valkey_session *c, const struct store_group *g);
/* Nothing is written, but the answers rest on what was recalled. */
enum ff_rc valkey_recall_prove(struct valkey_session *c, struct store_group *g,
                               struct ff_error *e) MUST_USE;

#endif
