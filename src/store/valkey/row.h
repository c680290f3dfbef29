/*
 * The encoding of rows, indexes and keys on the server.
 */
#ifndef STORE_VALKEY_ROW_H
#define STORE_VALKEY_ROW_H

#include "base/base.h"
#include "store/valkey/url.h"

#define VALKEY_HEADER 16u
#define VALKEY_EVENT_HEAD 10u /* the event's time, and the length of its index prefix */

/* ---- row.c ---- */
#define VALKEY_FIELDS_MAX RECORD_FIELDS_MAX
/* Each field from this number on is wrapped in a byte string with this number. The fields from before
 * VALKEY_OVERFLOW_FORMAT are numbered first. */
#define VALKEY_OVERFLOW 223
#define VALKEY_OVERFLOW_FORMAT 10
/* 0.6.0 accepts only 252 numbers for a kind. Each field from this number on has a second, inner wrapper with this
 * number, which 0.6.0 preserves as an unknown field. */
#define VALKEY_WIDE 251
enum valkey_shape { VALKEY_SHAPE_NUMBER, VALKEY_SHAPE_UUID, VALKEY_SHAPE_OCTETS };
/* Maps the field numbers of stored rows to fields. A number is assigned once and never changes. The stored schema lists
 * each kind's field names in that order. */
struct valkey_layout {
  uint16_t field_count;                 /* how many numbers are assigned */
  /* By number: the position in the field table or, for an unknown field, VALKEY_FIELDS_MAX + the
   * shape of its values. */
  uint16_t field_of[VALKEY_FIELDS_MAX];
  uint16_t number_of[VALKEY_FIELDS_MAX]; /* by position */
};
struct valkey_layouts {
  struct valkey_layout kinds[RECORD_KIND_COUNT];
};
/* This program's view of the stored schema. It is immutable, and is replaced when the schema changes. */
struct valkey_schema {
  struct valkey_layouts layouts;
  char mark[17]; /* "" = none */
  struct valkey_schema *older;
};
/* Each form includes the savings of the one before. */
enum valkey_form {
  VALKEY_ORDINARY,
  VALKEY_COMPACT, /* as formats 8 and 9 stored it */
  VALKEY_APPENDED_STEPS
};
/* Appends the fields of a record. The fields that a run's steps change come last, and the result is their offset in
 * `out`. The bytes before it don't depend on the form in a run. */
size_t valkey_row_encode(const struct valkey_layouts *, enum record_kind, const void *record,
                         enum valkey_form, struct buffer *out);
/* Decodes a record with that version into the arena. A `corruption` error names the field and the row. */
enum ff_rc valkey_row_decode(const struct valkey_layouts *, enum record_kind, uint64_t version,
                             struct ff_str body, struct arena *arena, const void **out,
                             struct ff_error *e) MUST_USE;

/* The fields of an event's row, absent when it is too short. */
struct ff_str valkey_event_body(struct ff_str row);

/* ---- key.c ---- */
enum valkey_name {
  VALKEY_SCHEMA,
  VALKEY_MARK,
  VALKEY_LAST,
  VALKEY_EVENTS,
  VALKEY_TRIMMED,
  VALKEY_GAPS,
  VALKEY_APPLIES,
  VALKEY_CLASH,
  VALKEY_HEAD,
  VALKEY_WAITS, /* a dummy write, for a connection that must wait for replicas */
  VALKEY_RESERVED, /* contention.lua */
  VALKEY_NAMES
};
#define VALKEY_KIND_INDEXES_MAX 24
struct valkey_names {
  struct ff_str fixed[VALKEY_NAMES];
  struct ff_str kinds[RECORD_KIND_COUNT]; /* the prefix of a row's key */
  struct ff_str indexes[INDEX_COUNT];     /* a kind's PRIMARY indexes share one */
  enum index_id indexes_of[RECORD_KIND_COUNT][VALKEY_KIND_INDEXES_MAX]; /* maintained for each kind */
  uint8_t index_counts[RECORD_KIND_COUNT];
  struct arena arena;
};
void valkey_names_init(struct valkey_names *, const char *prefix);
void valkey_names_fini(struct valkey_names *);
/* The key of a row, in the arena. */
struct ff_str valkey_row_key(const struct valkey_names *, enum record_kind, const void *record,
                             struct arena *);
/* Appends a record's member in an index's sorted set. For an event, it omits the ID and the tail. */
void valkey_member(enum index_id, const void *record, struct buffer *out);
/* Completes an event's index prefix to a whole member. */
void valkey_event_tail(struct buffer *member, uint64_t event_id);
/* The bounds of a range, each appended to its buffer. */
void valkey_range(const struct record_scan *, struct buffer *low, struct buffer *high);

/* ---- rows.c: the rows that a writer has seen since its last apply ---- */
struct valkey_row {
  struct valkey_row *next; /* of its bucket */
  uint64_t hash;
  struct ff_str key;
  enum record_kind kind;
  bool known;          /* `value` is what the store held */
  bool unseen;         /* it will be inserted, and was not loaded */
  struct ff_str value; /* absent if the row doesn't exist */
  const void *loaded;  /* the same as a record, if it was read already */
  /* in the current group */
  uint32_t group;
  uint64_t base;         /* the version its first write names; 0 = absent */
  bool present;          /* after the group's writes so far */
  uint64_t version;      /* after those writes */
  const void *record;    /* its new value; NULL if it is deleted */
  struct valkey_row *next_touched;
  struct valkey_row *next_assumed;
};
struct valkey_rows {
  struct arena arena;
  struct valkey_row **buckets;
  uint32_t bucket_count, count;
  struct valkey_row *assumed; /* reported as absent without a load, so the commit must check them */
};
void valkey_rows_init(struct valkey_rows *);
void valkey_rows_fini(struct valkey_rows *);
void valkey_rows_reset(struct valkey_rows *);
struct valkey_row *valkey_rows_at(struct valkey_rows *, enum record_kind, struct ff_str key);

#endif
