/*
 * A deployment into a file and out of it: pages of a SQLite file, or the portable format.
 */
#include "engine/transfer/transfer.h"

#include "base/error.h"
#include "engine/transfer/sharded.h"
#include "store/calls.h"
#include "store/dump.h"
#include "store/mark.h"
#include "store/save_file.h"
#include "store/sqlite/app_tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool begins(const char *text, const char *with) {
  return strncmp(text, with, strlen(with)) == 0;
}

static bool is_file(const char *url) {
  return begins(url, "sqlite:") && !begins(url, "sqlite::memory:") &&
         !begins(url, "sqlite:file::memory:");
}

/* ---- into a file ---- */

static bool pages_progress(void *user, uint64_t done, uint64_t total) {
  const struct ff_transfer_options *o = user;
  struct ff_transfer_progress now = {sizeof now, "copy", NULL, done, total};
  return !o->progress || o->progress(o->progress_user, &now);
}

/* Other errors are ignored, because the pages of a file can be copied even if its records are unreadable. */
static enum ff_rc reject_unfinished_copy(struct transfer_side *side, struct ff_error *e) {
  struct ff_error why;
  enum ff_rc rc = transfer_begin_sessions(side, false, &why);
  if (!rc) rc = transfer_check_complete(side, &why);
  transfer_end_sessions(side);
  if (!rc || why.code != FF_CODE_config) return FF_OK;
  if (e) *e = why;
  return rc;
}

static enum ff_rc save_pages(const char *url, struct save_file *file,
                             const struct ff_transfer_options *o, struct ff_error *e) {
  struct store_options options = {.dev_mode = o->dev_mode, .visitor = true};
  struct transfer_side side = {.store = NULL};
  transfer_shown(url, side.shown, sizeof side.shown);
  TRY(store_open(ff_text(url), &options, &side.store, e));
  enum ff_rc rc = reject_unfinished_copy(&side, e);
  if (!rc) rc = store_sqlite_backup(side.store, file, pages_progress, (void *)(uintptr_t)o, e);
  transfer_close(&side);
  return rc;
}

static enum ff_rc write_kind(struct copy_walk *walk, enum record_kind kind, struct dump_writer *w,
                             struct transfer_phase *phase, struct ff_error *e) {
  copy_walk_begin(walk, kind);
  for (;;) {
    TRY(copy_walk_next(walk, e));
    if (!walk->count) return FF_OK;
    for (uint32_t i = 0; i < walk->count; i++) TRY(dump_record(w, kind, walk->records[i], e));
    if (!transfer_progress(phase, kind, walk->count))
      return error_set(e, FF_CODE_unavailable, "interrupted");
  }
}

static enum ff_rc write_all(struct transfer_side *side, struct dump_writer *w,
                            struct transfer_phase *phase, struct ff_error *e) {
  struct copy_walk walk;
  enum ff_rc rc = FF_OK;
  copy_walk_init(&walk, side->reader);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT && !rc; kind++)
    rc = write_kind(&walk, (enum record_kind)kind, w, phase, e);
  copy_walk_fini(&walk);
  return rc ? rc : dump_end(w, e);
}

static enum ff_rc save_records(struct transfer_side *side, struct save_file *file,
                               const char *made_by, const struct ff_transfer_options *o,
                               struct ff_transfer_report *report, struct ff_error *e) {
  struct transfer_phase phase = {.options = o, .name = "count"};
  uint64_t counts[RECORD_KIND_COUNT], end = 0, after = 0;
  struct dump_writer w;
  TRY(transfer_alone(side, e));
  TRY(copy_count(side->reader, counts, e));
  TRY(copy_log_end(side->reader, &end, e));
  transfer_report_counts(report, counts);
  phase = (struct transfer_phase){o, "copy", 0, report->records};
  enum ff_rc rc = dump_begin(&w, file->file, file->path, made_by, side->shown, clock_wall_ms(),
                             end, e);
  if (!rc) rc = write_all(side, &w, &phase, e);
  if (!rc) rc = copy_log_end(side->reader, &after, e);
  if (!rc && (after != end || memcmp(w.counts, counts, sizeof counts) != 0))
    rc = error_set(e, FF_CODE_store_busy,
                   "%s changed during the backup; stop everything that writes to it and try again",
                   side->shown);
  dump_writer_fini(&w);
  return rc;
}

static enum ff_rc save_shards(struct transfer_side *side, struct save_file *file,
                              const char *made_by, const struct ff_transfer_options *o,
                              struct ff_transfer_report *report, struct ff_error *e) {
  struct dump_writer w;
  TRY(transfer_alone(side, e));
  enum ff_rc rc =
      dump_begin(&w, file->file, file->path, made_by, side->shown, clock_wall_ms(), 0, e);
  if (!rc) rc = sharded_dump(side, &w, o, e);
  transfer_report_counts(report, w.counts);
  dump_writer_fini(&w);
  return rc;
}

static enum ff_rc save_portable(const char *url, struct save_file *file, const char *made_by,
                                const struct ff_transfer_options *o,
                                struct ff_transfer_report *report, struct ff_error *e) {
  struct transfer_side side;
  TRY(transfer_open(&side, url, false, o, e));
  enum ff_rc rc = transfer_check_complete(&side, e);
  if (!rc) rc = (side.shards ? save_shards : save_records)(&side, file, made_by, o, report, e);
  transfer_close(&side);
  return rc;
}

enum ff_rc engine_backup(const char *url, const char *path, const char *made_by,
                         const struct ff_transfer_options *o, struct ff_transfer_report *report,
                         struct ff_error *e) {
  struct save_file file;
  char *source = transfer_reading(url);
  report->by_pages = is_file(url) && !o->portable;
  enum ff_rc rc = save_file_begin(&file, path, o->force, e);
  if (!rc && report->by_pages) rc = save_pages(source, &file, o, e);
  else if (!rc) rc = save_portable(source, &file, made_by, o, report, e);
  if (!rc) rc = save_file_end(&file, &report->bytes, e);
  save_file_fini(&file);
  free(source);
  return rc;
}

/* ---- in place ---- */

enum ff_rc engine_compact(const char *url, const struct ff_transfer_options *o,
                          struct ff_transfer_report *report, struct ff_error *e) {
  struct store_options options = {.dev_mode = o->dev_mode, .visitor = true};
  struct store_sizes sizes = {0};
  struct store *store;
  if (!is_file(url))
    return error_field(e, FF_CODE_config, "url",
                       "only SQLite files can be compacted; other stores reuse their free space "
                       "automatically");
  char *reading = transfer_reading(url);
  enum ff_rc rc = store_open(ff_text(reading), &options, &store, e); /* which makes no file */
  free(reading);
  if (rc) return rc;
  store_close(store);
  options.visitor = false;
  TRY(store_open(ff_text(url), &options, &store, e));
  rc = store_sqlite_compact(store, pages_progress, (void *)(uintptr_t)o, &sizes, e);
  store_close(store);
  report->by_pages = true;
  report->bytes = sizes.after;
  report->bytes_before = sizes.before;
  return rc;
}

/* ---- out of a file ---- */

static enum ff_rc fill(struct transfer_side *to, struct dump_reader *r,
                       const struct ff_transfer_options *o, struct ff_transfer_report *report,
                       struct ff_error *e) {
  struct transfer_phase phase = {.options = o, .name = "copy"};
  uint64_t counts[RECORD_KIND_COUNT];
  for (;;) {
    enum record_kind kind;
    const void **records;
    uint32_t count;
    TRY(dump_next(r, &kind, &records, &count, e));
    if (!count) break;
    TRY(copy_insert(to->writer, kind, records, count, e));
    if (!transfer_progress(&phase, kind, count))
      return error_set(e, FF_CODE_unavailable, "interrupted; empty %s and restore again",
                       to->shown);
  }
  if (!r->counts[RECORD_KIND_event] && r->log_end)
    TRY(store_restore_log(to->writer, NULL, 0, r->log_end, e));
  TRY(copy_count(to->reader, counts, e));
  transfer_report_counts(report, counts);
  if (memcmp(counts, r->counts, sizeof counts) == 0) return FF_OK;
  return error_set(e, FF_CODE_corruption,
                   "the record counts in %s do not match those in %s",
                   to->shown, r->path);
}

static enum ff_rc fill_shards(struct transfer_side *to, struct dump_reader *r,
                              const struct ff_transfer_options *o,
                              struct ff_transfer_report *report, struct ff_error *e) {
  uint64_t counts[RECORD_KIND_COUNT];
  TRY(sharded_copy((struct record_source){.file = r->file, .path = r->path}, to, o, counts, e));
  transfer_report_counts(report, counts);
  return FF_OK;
}

/* A file of records, or a SQLite database. */
struct source {
  const char *path;
  FILE *file;                /* NULL: a database, */
  struct transfer_side side; /* this one, */
  uint64_t counts[RECORD_KIND_COUNT];
  bool pages; /* which is copied as it is */
};

static enum ff_rc restore_portable(struct transfer_side *to, const struct source *from,
                                   const struct ff_transfer_options *o,
                                   struct ff_transfer_report *report, struct ff_error *e) {
  struct dump_reader r;
  enum ff_rc rc = dump_open(&r, from->file, from->path, e);
  if (!rc) rc = (to->shards ? fill_shards : fill)(to, &r, o, report, e);
  report->bytes = r.size;
  dump_reader_fini(&r);
  return rc;
}

static enum ff_rc copy_pages(struct transfer_side *to, struct source *from,
                             const struct ff_transfer_options *o, struct ff_error *e) {
  transfer_end_sessions(to);
  TRY(store_sqlite_restore(to->store, from->side.store, pages_progress, (void *)(uintptr_t)o, e));
  return transfer_begin_sessions(to, true, e);
}

static bool check_progress(void *user, uint64_t done, uint64_t total) {
  struct transfer_phase phase = {.options = user, .name = "verify"};
  (void)done, (void)total;
  return transfer_progress(&phase, (enum record_kind)0, 0);
}

/* Copying pages drops the application's tables in the target, and copying records omits those in the source. */
static enum ff_rc protect_app_tables(const struct transfer_side *from,
                                     const struct transfer_side *to, bool *copies_pages,
                                     struct ff_error *e) {
  char dropped[APP_TABLE_NAME_MAX], omitted[APP_TABLE_NAME_MAX];
  TRY(store_sqlite_find_lost_table(to->store, from->store, dropped, e));
  if (!dropped[0]) return FF_OK;
  *copies_pages = false;
  TRY(store_sqlite_find_lost_table(from->store, to->store, omitted, e));
  if (!omitted[0]) return FF_OK;
  return error_set(e, FF_CODE_config,
                   "cannot restore the backup's table %s without deleting the table %s in %s; "
                   "restore into a new file",
                   omitted, dropped, to->shown);
}

/* A mark in the source would come along, and so would a damaged index. */
static enum ff_rc can_copy_pages(const struct transfer_side *from, const struct transfer_side *to,
                                 const struct ff_transfer_options *o, bool *can,
                                 struct ff_error *e) {
  struct mark source;
  TRY(mark_read(from->reader, MARK_SOURCE, &source, e));
  *can = store_is_sqlite_file(to->store) && !source.state &&
         store_sqlite_sound(from->store, check_progress, (void *)(uintptr_t)o);
  return *can ? protect_app_tables(from, to, can, e) : FF_OK;
}

static enum ff_rc open_database(struct source *from, const struct ff_transfer_options *o,
                                struct ff_error *e) {
  size_t size = strlen(from->path) + sizeof "sqlite:?mode=ro";
  char *url = heap_alloc(size);
  snprintf(url, size, "sqlite:%s?mode=ro", from->path);
  enum ff_rc rc = transfer_open(&from->side, url, false, o, e);
  free(url);
  if (!rc) rc = transfer_check_complete(&from->side, e);
  return rc ? rc : transfer_alone(&from->side, e);
}

static enum ff_rc open_records(struct source *from, struct ff_error *e) {
  struct dump_reader probe;
  enum ff_rc rc = dump_open(&probe, from->file, from->path, e);
  dump_reader_fini(&probe);
  rewind(from->file);
  return rc;
}

/* What is damaged or cut off is found before the target is touched. */
static enum ff_rc verify_records(const struct source *from, const struct ff_transfer_options *o,
                                 struct ff_error *e) {
  struct transfer_phase phase = {.options = o, .name = "verify"};
  struct dump_reader r;
  uint32_t count = 1;
  enum ff_rc rc = dump_open(&r, from->file, from->path, e);
  while (!rc && count) {
    enum record_kind kind;
    const void **records;
    rc = dump_next(&r, &kind, &records, &count, e);
    if (!rc && count && !transfer_progress(&phase, kind, count))
      rc = error_set(e, FF_CODE_unavailable, "interrupted");
  }
  dump_reader_fini(&r);
  rewind(from->file);
  return rc;
}

/* The same of a database, and how it is copied. */
static enum ff_rc verify_database(struct source *from, const struct transfer_side *to,
                                  const struct ff_transfer_options *o,
                                  struct ff_transfer_report *report, struct ff_error *e) {
  report->by_pages = true;
  TRY(can_copy_pages(&from->side, to, o, &from->pages, e));
  return transfer_count(&from->side, o, from->counts, report, e);
}

static enum ff_rc check_target(struct transfer_side *to, struct ff_error *e) {
  TRY(transfer_alone(to, e));
  TRY(mark_check(to->reader, e));
  return transfer_check_empty(to, e);
}

/* Nothing is changed before all of the source was read, which takes a while. What is cut off later leaves
 * the mark, and engines refuse the store. */
static enum ff_rc restore_into(struct transfer_side *to, struct source *from,
                               const struct ff_transfer_options *o,
                               struct ff_transfer_report *report, struct ff_error *e) {
  struct mark mark = {.state = MARK_RESTORING, .id = "-"};
  TRY(check_target(to, e));
  TRY(from->file ? verify_records(from, o, e) : verify_database(from, to, o, report, e));
  TRY(check_target(to, e));
  TRY(transfer_empty(to, e));
  snprintf(mark.other, sizeof mark.other, "%s", from->path);
  TRY(mark_write(to->writer, MARK_TARGET, &mark, e));
  if (from->file) TRY(restore_portable(to, from, o, report, e));
  else if (from->pages) TRY(copy_pages(to, from, o, e));
  else TRY(transfer_copy(&from->side, to, from->counts, o, report, e));
  mark.state = MARK_NONE;
  return mark_write(to->writer, MARK_TARGET, &mark, e);
}

static bool is_database(FILE *file) {
  char head[16] = "";
  bool pages = fread(head, 1, sizeof head, file) == sizeof head &&
               memcmp(head, "SQLite format 3", sizeof head) == 0;
  rewind(file);
  return pages;
}

enum ff_rc engine_restore(const char *path, const char *url, const struct ff_transfer_options *o,
                          struct ff_transfer_report *report, struct ff_error *e) {
  struct transfer_side to;
  struct source from = {.path = path};
  TRY(transfer_file(path, &from.file, e));
  if (is_database(from.file)) {
    fclose(from.file); /* at once: an engine that opened it meanwhile would lose its locks */
    from.file = NULL;
  }
  enum ff_rc rc = from.file ? open_records(&from, e) : open_database(&from, o, e);
  if (!rc) rc = transfer_open(&to, url, true, o, e);
  if (!rc) {
    rc = restore_into(&to, &from, o, report, e);
    transfer_close(&to);
  }
  transfer_close(&from.side);
  if (from.file) fclose(from.file);
  return rc;
}
