/*
 * Requests, replies, and the transport under them.
 */
#ifndef STORE_VALKEY_WIRE_H
#define STORE_VALKEY_WIRE_H

#include "base/base.h"
#include "store/valkey/url.h"

/* ---- reply.c: replies ---- */
enum valkey_reply_type {
  VALKEY_STRING,
  VALKEY_STATUS,
  VALKEY_ERROR,
  VALKEY_INTEGER,
  VALKEY_NIL,
  VALKEY_ARRAY
};
struct valkey_reply {
  enum valkey_reply_type type;
  int64_t integer;
  struct ff_str text; /* of strings, statuses and errors */
  const struct valkey_reply **items;
  uint32_t count;
  uint32_t room; /* the capacity of `items`, while they arrive */
};
struct valkey_reader;
struct valkey_reader *valkey_reader_new(void);
void valkey_reader_free(struct valkey_reader *);
/* Returns false on a protocol error. */
bool valkey_reader_feed(struct valkey_reader *, const void *ptr, size_t len) MUST_USE;
/* Parses the next complete reply into the arena, or sets *out to NULL if it needs more data. Returns false on a
 * protocol error. While a reply is incomplete, pass the same arena and leave it untouched. */
bool valkey_reader_next(struct valkey_reader *, struct arena *,
                        const struct valkey_reply **out) MUST_USE;
bool valkey_is(const struct valkey_reply *r, enum valkey_reply_type type, uint32_t count);
/* Whether the reply is an error with this prefix. */
bool valkey_error_is(const struct valkey_reply *r, const char *begin);
/* The content of a string reply. Absent for other types. */
struct ff_str valkey_text(const struct valkey_reply *r);
/* NULL when there is no such item. */
const struct valkey_reply *valkey_item(const struct valkey_reply *r, uint32_t i);
/* Parses the time from the reply to TIME or to a function. */
bool valkey_time(const struct valkey_reply *r, int64_t *ms);

/* ---- reply.c: requests ---- */
/* Collects the arguments of a command until their number is known. */
struct valkey_words {
  struct buffer text;
  uint32_t count;
};
void valkey_word(struct valkey_words *w, const void *ptr, size_t len);
void valkey_word_c(struct valkey_words *w, const char *text);
void valkey_word_number(struct valkey_words *w, int64_t n);
void valkey_word_id(struct valkey_words *w, uint64_t event_id);
/* 0: not an id. */
uint64_t valkey_event_id(const struct valkey_reply *r);
/* Appends the command to a request and empties the words. */
void valkey_words_flush(struct valkey_words *w, struct buffer *request);
/* The same for a command with `more` further arguments, which the caller appends. */
void valkey_words_begin(struct valkey_words *w, uint32_t more, struct buffer *request);
/* Appends a command from a NULL-terminated list of C strings. */
void valkey_command(struct buffer *request, ...) __attribute__((sentinel));

/* ---- wire.c ---- */
struct valkey_wire;
typedef bool valkey_node_check_fn(void *user, const struct valkey_node *node);
/* Ends the wait for a quiet server before the timeout. Either function may be NULL. */
struct valkey_watchdog {
  /* Called every second while the server is quiet. True ends the connection. */
  valkey_node_check_fn *is_replaced;
  /* Called every few seconds while a reply other than the first is overdue. If it finds the server
   * responsive and the reply still doesn't come, the connection ends and *retirements grows. */
  valkey_node_check_fn *probe;
  void *user;
  _Atomic uint32_t *retirements;
};
/* Opens the TCP or TLS connection, and sends no command. */
enum ff_rc valkey_wire_open(const struct valkey_target *t, const struct valkey_node *node,
                            const struct valkey_watchdog *watchdog, struct valkey_wire **out,
                            struct ff_error *e) MUST_USE;
void valkey_wire_close(struct valkey_wire *w); /* NULL is fine */
/* Returns false if the connection is lost. valkey_wire_problem has the reason. */
bool valkey_wire_send(struct valkey_wire *w, const void *ptr, size_t len) MUST_USE;
/* Returns NULL if the connection is lost. */
const struct valkey_reply *valkey_wire_receive(struct valkey_wire *w, struct arena *arena) MUST_USE;
/* Gets the next reply if it has arrived, without blocking. Returns false if the connection is lost. Pass the same arena
 * until a reply is complete. */
bool valkey_wire_poll(struct valkey_wire *w, struct arena *arena,
                      const struct valkey_reply **out) MUST_USE;
/* Whether an idle connection appears to be open. Sends nothing. */
bool valkey_wire_alive(const struct valkey_wire *w);
int valkey_wire_socket(const struct valkey_wire *w);
/* Marks the connection as lost, also for another thread that is sending or receiving. */
void valkey_wire_break(struct valkey_wire *w, const char *why);
const char *valkey_wire_problem(const struct valkey_wire *w);

#endif
