/*
 * Brings back what export.c wrote. Every value is checked before a store sees it.
 *
 * Records go in as they were, in groups of a bounded size; what others share with them (the partition count, lanes,
 * their sets of requirements) may be there already.
 */
#include "engine/transfer/export.h"
#include "engine/transfer/import_limits.h"

#include "base/error.h"
#include "base/json/json.h"
#include "engine/shards/residence.h"
#include "op/args/migrate.h"
#include "op/values/values.h"
#include "store/calls.h"
#include "store/format.h"
#include "store/mark.h"

#include <stdio.h>
#include <stdlib.h>

#define GROUP_RECORDS 256
#define GROUP_BYTES ((size_t)4 << 20)

struct import {
  struct transfer_side *store;
  struct transfer_side *to; /* the member that gets the runs; `store` until that is known */
  const char *path;
  unsigned long line; /* from 1 */
  struct ff_transfer_report *report;
  struct transfer_phase phase;
  struct arena arena; /* of the group */
  struct record_write writes[GROUP_RECORDS];
  const struct event *events[GROUP_RECORDS];
  uint32_t write_count, event_count;
  size_t bytes;
  struct arena limited_arena; /* of those executions that name limits or a share: */
  struct limited *limited;
};
struct limited {
  const struct execution *execution;
  struct limited *next;
};

static enum ff_rc damaged(const struct import *m, const char *what, struct ff_error *e) {
  return error_set(e, FF_CODE_corruption, "%s is corrupt at line %lu: %s", m->path, m->line, what);
}

static enum ff_rc unknown(const struct import *m, struct ff_str name, struct ff_error *e) {
  return error_set(e, FF_CODE_schema_too_new,
                   "%s was written by a newer version (line %lu has %.*s); upgrade FlowFabric to "
                   "import it",
                   m->path, m->line, name.len < 64 ? (int)name.len : 64, name.ptr);
}

/* ---- into the store ---- */

static enum ff_rc apply(struct import *m, struct transfer_side *to,
                        const struct record_write *writes, uint32_t write_count,
                        uint32_t event_count, bool *there, struct ff_error *e) {
  struct store_group group = {.changes.writes = writes,
                              .changes.write_count = write_count,
                              .changes.events = m->events,
                              .changes.event_count = event_count,
                              .changes.valid_until = INT64_MAX};
  TRY(store_apply(to->writer, &group, 1, e));
  *there = group.outcome == STORE_CONFLICT;
  if (group.outcome != STORE_UNKNOWN) return FF_OK;
  return error_set(e, FF_CODE_transport, "the connection to %s was lost", m->to->shown);
}

static enum ff_rc flush(struct import *m, struct ff_error *e) {
  bool there = false;
  if (m->write_count || m->event_count)
    TRY(apply(m, m->to, m->writes, m->write_count, m->event_count, &there, e));
  if (there)
    return error_set(e, FF_CODE_config,
                     "%s already contains some of the records in %s",
                     m->to->shown,
                     m->path);
  if (!transfer_progress(&m->phase, RECORD_KIND_execution, m->write_count + m->event_count))
    return error_set(e, FF_CODE_unavailable, "interrupted");
  m->write_count = m->event_count = 0;
  m->bytes = 0;
  arena_reset(&m->arena);
  return FF_OK;
}

static enum ff_rc same_setting(struct import *m, const struct setting *ours, struct ff_error *e) {
  struct record_get get = {.kind = RECORD_KIND_setting, .key = ours};
  int64_t now;
  TRY(store_fetch(m->store->reader, &m->arena, &get, 1, NULL, 0, &now, e));
  const struct setting *theirs = get.record;
  if (theirs && text_equal(theirs->value, ours->value)) return FF_OK;
  return error_set(e, FF_CODE_config,
                   "%s has a different %.*s than the store that %s was exported from",
                   m->to->shown,
                   (int)ours->name.len, ours->name.ptr, m->path);
}

/* By itself: that it is there is no conflict of the others. */
static enum ff_rc take_shared(struct import *m, const struct record_write *write,
                              struct ff_error *e) {
  uint32_t shards = m->store->shards;
  uint32_t holders = shards ? residence_holders(write->record_kind, write->record, shards) : 1;
  for (uint32_t i = shards + 1; i-- > 0;) {
    bool there = false;
    if (holders >> i & 1) TRY(apply(m, transfer_member(m->store, i), write, 1, 0, &there, e));
    if (there && write->record_kind == RECORD_KIND_setting) TRY(same_setting(m, write->record, e));
  }
  return FF_OK;
}

/* An export holds one run or one flow, so its records belong to one shard. */
static enum ff_rc choose_shard(struct import *m, enum record_kind kind, const void *record,
                               struct ff_error *e) {
  if (!m->store->shards || record_infos[kind].tag == RECORD_TAG_G) return FF_OK;
  struct transfer_side *shard = &m->store->members[residence_shard(kind, record, m->store->shards)];
  if (m->to != m->store && m->to != shard) return damaged(m, "partition", e);
  m->to = shard;
  return FF_OK;
}

/* Its places are taken when all is there: a file that is refused must leave none. */
static enum ff_rc note_limits(struct import *m, const struct execution *x, struct ff_error *e) {
  if (!x->place.len && !x->step_slots.len && uuid_is_nil(x->queue_id)) return FF_OK;
  struct limited *one = ARENA_NEW(&m->limited_arena, struct limited);
  struct execution *copy = arena_copy(&m->limited_arena, x, sizeof *x);
  copy->place = arena_text(&m->limited_arena, x->place);
  copy->step_slots = arena_text(&m->limited_arena, x->step_slots);
  *one = (struct limited){copy, m->limited};
  m->limited = one;
  return import_queues(m->to, &m->arena, x, e);
}

static enum ff_rc take_places(struct import *m, struct ff_error *e) {
  for (const struct limited *l = m->limited; l; l = l->next) {
    TRY(import_places(m->to, &m->arena, l->execution, e));
    arena_reset(&m->arena);
  }
  return FF_OK;
}

/* The task that held the run back in the other store may not do so here, so the engine has to look at it again. */
static enum ff_rc recheck_parked(struct import *m, const struct execution *x, struct ff_error *e) {
  if (x->task_hold != FF_task_hold_parked) return FF_OK;
  struct task_backlog *backlog = ARENA_NEW(&m->arena, struct task_backlog);
  *backlog = (struct task_backlog){.head.version = 1, .name = x->execution_kind, .check_at = 1};
  struct record_write write = {RECORD_INSERT, RECORD_KIND_task_backlog, backlog, 0, false};
  return take_shared(m, &write, e);
}

static enum ff_rc take_record(struct import *m, enum record_kind kind, const void *record,
                              struct ff_error *e) {
  struct record_write write = {RECORD_INSERT, kind, record, 0, false};
  m->report->records++;
  TRY(choose_shard(m, kind, record, e));
  if (kind == RECORD_KIND_execution) TRY(note_limits(m, record, e));
  if (kind == RECORD_KIND_execution) TRY(recheck_parked(m, record, e));
  if (kind == RECORD_KIND_step) TRY(import_throttled_step(m->to, &m->arena, record, e));
  if (kind == RECORD_KIND_event) {
    m->report->events++;
    m->events[m->event_count++] = record;
  } else if (record_infos[kind].tag == RECORD_TAG_G) {
    return take_shared(m, &write, e);
  } else {
    m->writes[m->write_count++] = write;
  }
  bool full = m->write_count == GROUP_RECORDS || m->event_count == GROUP_RECORDS;
  return full || m->bytes > GROUP_BYTES ? flush(m, e) : FF_OK;
}

/* ---- out of lines ---- */

static bool read_field(const struct field *f, const struct json *value, void *record,
                       struct arena *arena) {
  void *at = (uint8_t *)record + f->offset;
  if (f->type == FIELD_BYTES)
    return value->type == JSON_STRING && base64_decode(value->text, arena, at);
  if (!field_read_json(f, value, record, arena)) return false;
  return f->type != FIELD_U64 || *(const uint64_t *)at <= INT64_MAX; /* what SQL stores hold */
}

static enum ff_rc read_record(struct import *m, enum record_kind kind, const struct json *fields,
                              void *record, struct ff_error *e) {
  const struct field *f = NULL;
  for (const struct json *v = fields->first; v; v = v->next) {
    f = record_field_behind(kind, v->key, f);
    if (!f) return unknown(m, v->key, e);
    if ((f->flags & FIELD_SECRET) || !read_field(f, v, record, &m->arena))
      return damaged(m, f->name, e);
  }
  return FF_OK;
}

static enum ff_rc read_line(struct import *m, const struct json *line, struct ff_error *e) {
  const struct json *name = json_member(line, "kind"), *fields = json_member(line, "record");
  const struct json *version = json_member(line, "version");
  unsigned kind = 0;
  if (!name || name->type != JSON_STRING || !fields || fields->type != JSON_OBJECT || !version)
    return damaged(m, "the line is not a record", e);
  while (kind < RECORD_KIND_COUNT && !text_equal_c(name->text, record_infos[kind].name)) kind++;
  if (kind == RECORD_KIND_COUNT) return unknown(m, name->text, e);
  struct record_head *record = arena_alloc(&m->arena, record_infos[kind].size);
  record_init((enum record_kind)kind, record);
  TRY(read_record(m, (enum record_kind)kind, fields, record, e));
  bool log = record_infos[kind].tag == RECORD_TAG_LOG;
  if (!json_u64(version, &record->version) || record->version > INT64_MAX ||
      (!log && !record->version))
    return damaged(m, "version", e);
  return take_record(m, (enum record_kind)kind, record, e);
}

static enum ff_rc read_head(struct import *m, const struct json *line, struct ff_error *e) {
  const struct json *format = line ? json_member(line, "export") : NULL;
  uint64_t number;
  if (!format || !json_u64(format, &number))
    return error_field(e, FF_CODE_config, "file", "%s was not written by `ff export`", m->path);
  return number == EXPORT_FORMAT ? FF_OK : unknown(m, TEXT_LIT("an unknown format"), e);
}

static enum ff_rc read_lines(struct import *m, FILE *file, char **text, struct ff_error *e) {
  size_t room = 0;
  for (ssize_t len; (len = getline(text, &room, file)) > 0;) {
    const struct json *line = NULL, *end;
    struct json_error wrong;
    uint64_t records;
    m->line++;
    m->bytes += (size_t)len;
    m->report->bytes += (uint64_t)len;
    bool json = json_parse(text_of(*text, (size_t)len), &m->arena, &line, &wrong);
    if (m->line == 1) {
      TRY(read_head(m, json ? line : NULL, e));
    } else if (!json) {
      return damaged(m, wrong.message, e);
    } else if ((end = json_member(line, "records"))) {
      if (!json_u64(end, &records) || records != m->report->records)
        return damaged(m, "the record count does not match the records", e);
      TRY(flush(m, e));
      return take_places(m, e);
    } else {
      TRY(read_line(m, line, e));
    }
  }
  return m->line ? damaged(m, "the file is truncated", e) : read_head(m, NULL, e);
}

static enum ff_rc read_file(struct transfer_side *to, FILE *file, const char *path,
                            const struct ff_transfer_options *o, struct ff_transfer_report *report,
                            struct ff_error *e) {
  struct import *m = heap_zalloc(sizeof *m);
  char *text = NULL;
  m->store = m->to = to;
  m->path = path;
  m->report = report;
  m->phase = (struct transfer_phase){.options = o, .name = "copy"};
  arena_init(&m->arena);
  arena_init(&m->limited_arena);
  enum ff_rc rc = read_lines(m, file, &text, e);
  arena_fini(&m->arena);
  arena_fini(&m->limited_arena);
  free(text);
  free(m);
  return rc;
}

/* The export may be of any release. Older engines must not see its run, and the next engine must convert its rows. */
static enum ff_rc prepare_target(struct transfer_side *to, struct ff_error *e) {
  for (uint32_t i = 0; i <= to->shards; i++) {
    struct store *store = transfer_member(to, i)->store;
    if (store_needs_migration(store)) TRY(store_raise(store, RECORD_OLDEST, &(bool){false}, e));
  }
  return copy_remove_setting(transfer_member(to, to->shards)->writer,
                             TEXT_LIT(ROWS_CONVERTED_SETTING), e);
}

enum ff_rc engine_import(const char *path, const char *url, const struct ff_transfer_options *o,
                         struct ff_transfer_report *report, struct ff_error *e) {
  struct transfer_side to;
  FILE *file;
  TRY(transfer_file(path, &file, e));
  enum ff_rc rc = transfer_open(&to, url, true, o, e);
  if (!rc) {
    rc = transfer_alone(&to, e);
    if (!rc) rc = mark_check(to.reader, e);
    if (!rc) rc = transfer_check_complete(&to, e);
    if (!rc) rc = prepare_target(&to, e);
    if (!rc) rc = read_file(&to, file, path, o, report, e);
    transfer_close(&to);
  }
  fclose(file);
  return rc;
}
