/*
 * The requests with which operations read and change the records in a store.
 */
#ifndef RECORD_ACCESS_H
#define RECORD_ACCESS_H

#include "flowfabric/error.h"
#include "record/record.h"

/* One load by key. `key` is a record with its KEY fields set. The result is a record in the arena, or NULL if it is
 * absent or unreadable. */
struct record_get {
  enum record_kind kind;
  const void *key;
  const void *record;                /* out */
  const struct ff_error *unreadable; /* out: why the row can't be read; NULL = readable or absent */
  bool likely_absent; /* a store that recalls may assume so, and check it in the commit */
  bool only_for_deletion; /* a store may leave the `data` of an input or a result empty */
  uint64_t omitted_bytes; /* out: the size of that data, if it was left empty */
};

/* One range of an index, ascending in index order, at most `limit` records. `from` is a record
 * whose prefix fields are set; with after = true its order fields are set too and the range starts
 * strictly after it. Readers may go backwards, from the end or strictly before `from`, but not over
 * events. */
struct record_scan {
  enum index_id index;
  const void *from;
  bool after, backwards;
  bool keys_only; /* see eligible_key.h */
  bool may_skip_unfinished; /* see finished_scan.h */
  int64_t until; /* of a range that is ordered by time: if it isn't 0, a store may omit later records */
  uint32_t limit;
  const void **records; /* out, in the arena */
  uint32_t count;       /* out */
  bool complete;        /* out: the range has no more records */
  const struct ff_error **unreadable; /* out: skipped rows, not counted above */
  uint32_t unreadable_count;
  /* If one of these is set, the store answers that request (admission.h), and the range is empty. */
  struct record_subtrees *subtrees;
  struct record_reservation *reservation;
  struct ready_listing *listing; /* ready.h */
};

enum record_write_kind { RECORD_INSERT, RECORD_UPDATE, RECORD_DELETE };

/* One row's change. INSERT requires that the key is absent, UPDATE and DELETE that the stored
 * version is base_version; anything else makes the whole commit conflict. record carries the new
 * version in its head (for DELETE only the key matters) and store_row as it was loaded. */
struct record_write {
  enum record_write_kind kind;
  enum record_kind record_kind;
  const void *record;
  uint64_t base_version;
  /* An INSERT whose key is newly generated, or must be absent given the other writes. A store with one owner can
   * skip the check. */
  bool surely_new;
};

/* Writes and log appends that take effect together or not at all. */
struct record_changes {
  const struct record_write *writes;
  uint32_t write_count;
  const struct event *const *events; /* appended in this order; the store gives each its event_id */
  uint32_t event_count;
  /* The changes conflict from this time on; INT64_MAX = no bound. A store receives this as clock time, and its
   * callers give it in store time. */
  int64_t valid_until;
  const struct record_merge *merges; /* admission.h */
  uint32_t merge_count;
  int64_t merged_at; /* the due time of a limit that the merge leaves to background work */
};

#endif
