/*
 * Saving, restoring and moving whole deployments (flowfabric/transfer.h), on stores alone: no engine
 * is opened.
 */
#ifndef ENGINE_TRANSFER_TRANSFER_H
#define ENGINE_TRANSFER_TRANSFER_H

#include "flowfabric/transfer.h"
#include "store/copy.h"
#include "store/mark.h"
#include "store/store.h"

#include <stdio.h>

/* A store that is being copied, with its sessions. */
struct transfer_side {
  struct store *store;
  struct store_session *reader, *writer; /* writer: NULL when it is only read */
  char shown[300];                       /* its URL without credentials */
  /* If it is sharded, `store` and `reader` are the union of its members, and `writer` is home's. */
  uint32_t shards;
  struct transfer_side *members; /* the shards, and then home */
};
/* For an index from 0 to `shards`. An ordinary store is its own only member. */
static inline struct transfer_side *transfer_member(struct transfer_side *s, uint32_t index) {
  return s->shards ? &s->members[index] : s;
}
/* Opens, brings the schema up to date, opens sessions. On errors nothing is left open. */
enum ff_rc transfer_open(struct transfer_side *, const char *url, bool writes,
                         const struct ff_transfer_options *, struct ff_error *) MUST_USE;
void transfer_close(struct transfer_side *);
/* Around work that needs the store without our sessions; the second one brings the schema up to date again. */
void transfer_end_sessions(struct transfer_side *);
enum ff_rc transfer_begin_sessions(struct transfer_side *, bool writes, struct ff_error *) MUST_USE;
/* store_busy when an engine is at work there. */
enum ff_rc transfer_alone(struct transfer_side *, struct ff_error *) MUST_USE;
/* Fails if a copy into the store is unfinished, or if a shard has lost its data. */
enum ff_rc transfer_check_complete(struct transfer_side *, struct ff_error *) MUST_USE;
/* A running engine uses its shards even without home, so each shard needs the mark too. Home's mark
 * decides whether a move can be resumed or cancelled, so it is created first and changed last. */
enum ff_rc transfer_mark_members(struct transfer_side *source, const struct mark *,
                                 struct ff_error *) MUST_USE;
/* config when anything is stored there, but for what an engine writes when it opens: a look at the target,
 * with `ff doctor` say, does not spoil it. */
enum ff_rc transfer_check_empty(struct transfer_side *, struct ff_error *) MUST_USE;
/* The same; then that is taken away, too. */
enum ff_rc transfer_empty(struct transfer_side *, struct ff_error *) MUST_USE;
/* The URL without user, password and parameters that may be secret. */
void transfer_shown(const char *url, char *out, size_t size);
/* The URL of the same store for reading only; to be freed. */
char *transfer_reading(const char *url);

/* Opens a file to read from; config when there is none, or when this process has it open as a store. */
enum ff_rc transfer_file(const char *path, FILE **out, struct ff_error *) MUST_USE;

/* How far a phase has come, for its caller. */
struct transfer_phase {
  const struct ff_transfer_options *options;
  const char *name;
  uint64_t done, total;
};
bool transfer_progress(void *phase, enum record_kind kind, uint64_t more);
void transfer_report_counts(struct ff_transfer_report *, const uint64_t counts[RECORD_KIND_COUNT]);
/* Reads every record once: what does not parse is refused. */
enum ff_rc transfer_count(struct transfer_side *from, const struct ff_transfer_options *,
                          uint64_t counts[RECORD_KIND_COUNT], struct ff_transfer_report *,
                          struct ff_error *) MUST_USE;
/* Copies everything that was counted from one side to the other, then compares it all. */
enum ff_rc transfer_copy(struct transfer_side *from, struct transfer_side *to,
                         const uint64_t counts[RECORD_KIND_COUNT],
                         const struct ff_transfer_options *, const struct ff_transfer_report *,
                         struct ff_error *) MUST_USE;

enum ff_rc engine_compact(const char *url, const struct ff_transfer_options *,
                          struct ff_transfer_report *, struct ff_error *) MUST_USE;
enum ff_rc engine_check_file(const char *path, bool writes, struct ff_error *) MUST_USE;
enum ff_rc engine_programs(const char *url, void (*each)(void *user, const struct ff_program *),
                           void *user, struct ff_error *) MUST_USE;
enum ff_rc engine_move(const char *from, const char *to, const struct ff_transfer_options *,
                       struct ff_transfer_report *, struct ff_error *) MUST_USE;
/* made_by: the program's version, for the header of a portable file. */
enum ff_rc engine_backup(const char *url, const char *file, const char *made_by,
                         const struct ff_transfer_options *, struct ff_transfer_report *,
                         struct ff_error *) MUST_USE;
enum ff_rc engine_restore(const char *file, const char *url, const struct ff_transfer_options *,
                          struct ff_transfer_report *, struct ff_error *) MUST_USE;
enum ff_rc engine_export(const char *url, const char *id, const char *file, const char *made_by,
                         const struct ff_transfer_options *, struct ff_transfer_report *,
                         struct ff_error *) MUST_USE;
enum ff_rc engine_import(const char *file, const char *url, const struct ff_transfer_options *,
                         struct ff_transfer_report *, struct ff_error *) MUST_USE;

#endif
