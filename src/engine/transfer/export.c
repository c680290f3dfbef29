/*
 * The records of one execution, or of a flow and its members, as lines of JSON: export.h has the format.
 *
 * Reads beside engines at work, a page at a time. What a commit has left to do (cascades, cancels that are owed) is
 * not looked for: it is gone a moment later.
 */
#include "engine/transfer/export.h"

#include "base/error.h"
#include "base/ids/ids.h"
#include "op/values/values.h"
#include "record/step_pack.h"
#include "store/calls.h"
#include "store/save_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define PAGE 64

struct export {
  struct store_session *reader;
  FILE *file;
  const char *path;
  struct ff_transfer_report *report;
  struct transfer_phase phase;
  struct buffer line;
  struct arena arena, pages[2]; /* of one execution; a page of records and the one before */
  char lane[65];                /* whose record was written last */
};

/* ---- lines ---- */

static enum ff_rc put_line(struct export *x, struct ff_error *e) {
  if (fwrite(x->line.ptr, 1, x->line.len, x->file) == x->line.len) return FF_OK;
  return error_set(e, errno == ENOSPC ? FF_CODE_store_full : FF_CODE_transport,
                   "cannot write %s: %s", x->path, strerror(errno));
}

static void append_field(struct buffer *out, const struct field *f, const void *record) {
  buffer_printf(out, "\"%s\":", f->name);
  if (f->type != FIELD_BYTES) {
    field_write_json(f, record, out);
    return;
  }
  buffer_append_char(out, '"');
  base64_append(out, *(const struct ff_bytes *)(const void *)((const uint8_t *)record + f->offset));
  buffer_append_char(out, '"');
}

static enum ff_rc put_record(struct export *x, enum record_kind kind, const void *record,
                             struct ff_error *e) {
  const struct record_info *info = &record_infos[kind];
  const struct record_head *head = record;
  const char *glue = "";
  buffer_clear(&x->line);
  buffer_printf(&x->line, "{\"kind\":\"%s\",\"version\":%llu,\"record\":{", info->name,
                (unsigned long long)head->version);
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    if ((f->flags & FIELD_SECRET) || field_is_default(f, record)) continue;
    buffer_append_c(&x->line, glue);
    append_field(&x->line, f, record);
    glue = ",";
  }
  buffer_append_c(&x->line, "}}\n");
  x->report->records++;
  x->report->events += kind == RECORD_KIND_event;
  TRY(put_line(x, e));
  if (transfer_progress(&x->phase, kind, 1)) return FF_OK;
  return error_set(e, FF_CODE_unavailable, "interrupted");
}

/* ---- records ---- */

/* The record of a key, in the arena; NULL when there is none. */
static enum ff_rc get(struct export *x, enum record_kind kind, const void *key, const void **out,
                      struct ff_error *e) {
  struct record_get one = {.kind = kind, .key = key};
  int64_t now;
  TRY(store_fetch(x->reader, &x->arena, &one, 1, NULL, 0, &now, e));
  if (one.unreadable && e) *e = *one.unreadable;
  *out = one.record;
  return one.unreadable ? one.unreadable->rc : FF_OK;
}

static enum ff_rc put_one(struct export *x, enum record_kind kind, const void *key,
                          struct ff_error *e) {
  const void *record;
  TRY(get(x, kind, key, &record, e));
  return record ? put_record(x, kind, record, e) : FF_OK;
}

/* A range of an index; `each`, which may be NULL, is told of every record. */
static enum ff_rc put_range(struct export *x, enum index_id index, const void *from,
                            void (*each)(void *user, const void *record), void *user,
                            struct ff_error *e) {
  struct record_scan scan = {.index = index, .from = from, .limit = PAGE};
  for (int turn = 0; !scan.complete; turn ^= 1) {
    int64_t now;
    arena_reset(&x->pages[turn]);
    TRY(store_fetch(x->reader, &x->pages[turn], NULL, 0, &scan, 1, &now, e));
    if (scan.unreadable_count) {
      if (e) *e = *scan.unreadable[0];
      return scan.unreadable[0]->rc;
    }
    for (uint32_t i = 0; i < scan.count; i++) {
      TRY(put_record(x, index_infos[index].kind, scan.records[i], e));
      if (each) each(user, scan.records[i]);
    }
    if (scan.count) scan.from = scan.records[scan.count - 1];
    scan.after = scan.count > 0;
  }
  return FF_OK;
}

/* ---- an execution ---- */

/* What its lane's work has in common: without it the execution could not be claimed where it is brought to. */
static enum ff_rc put_lane(struct export *x, const struct execution *of, struct ff_error *e) {
  struct lane lane = {.lane_id = of->lane_id};
  struct requirement_set set = {.lane_id = of->lane_id,
                                .required_capabilities = of->required_capabilities};
  const void *stored = NULL;
  if (!text_equal_c(of->lane_id, x->lane)) TRY(get(x, RECORD_KIND_lane, &lane, &stored, e));
  if (stored) {
    lane = *(const struct lane *)stored;
    lane.task_bits = 0; /* it describes this store's tree, and older releases would reject it */
    lane.paused_at = 0; /* they would reject this field too */
    TRY(put_record(x, RECORD_KIND_lane, &lane, e));
  }
  snprintf(x->lane, sizeof x->lane, "%.*s", (int)of->lane_id.len, of->lane_id.ptr);
  return text_nonempty(of->required_capabilities) ? put_one(x, RECORD_KIND_requirement_set, &set, e)
                                                  : FF_OK;
}

#define PART(record) \
  &(struct record) { .partition = id.partition, .execution_id = id.uuid }

/* Its ID may belong to another policy in the store that imports the run, so the run gets its own copy. */
static enum ff_rc put_policy(struct export *x, struct exec_id id, const struct execution *of,
                             struct ff_error *e) {
  struct policy *own = PART(policy);
  const void *shared;
  if (!of->shared_policy) return put_one(x, RECORD_KIND_policy, own, e);
  struct shared_policy key = {.id = of->shared_policy};
  TRY(get(x, RECORD_KIND_shared_policy, &key, &shared, e));
  if (!shared) return error_field(e, FF_CODE_corruption, "json", "policy: json: missing");
  own->head.version = 1;
  own->json = ((const struct shared_policy *)shared)->json;
  return put_record(x, RECORD_KIND_policy, own, e);
}

/* Packed steps are exported as rows, which a store of any format can import. */
static enum ff_rc put_steps(struct export *x, struct exec_id id, const struct execution *of,
                            struct ff_error *e) {
  struct step_pack pack;
  TRY(step_pack_decode(of, &x->arena, &pack, e));
  if (!pack.count) return put_range(x, INDEX_step_by_execution, PART(step), NULL, NULL, e);
  step_pack_sort(&pack);
  for (uint32_t i = 0; i < pack.count; i++) TRY(put_record(x, RECORD_KIND_step, pack.steps[i], e));
  return FF_OK;
}

static enum ff_rc put_parts(struct export *x, struct exec_id id, const struct execution *of,
                            struct ff_error *e) {
  struct event events = {
      .execution_created_at = of->created_at, .partition = id.partition, .execution_id = id.uuid};
  TRY(put_one(x, RECORD_KIND_payload, PART(payload), e));
  TRY(put_policy(x, id, of, e));
  TRY(put_one(x, RECORD_KIND_result, PART(result), e));
  TRY(put_one(x, RECORD_KIND_grant, PART(grant), e));
  TRY(put_one(x, RECORD_KIND_suspension, PART(suspension), e));
  TRY(put_range(x, INDEX_attempt_by_execution, PART(attempt), NULL, NULL, e));
  TRY(put_steps(x, id, of, e));
  TRY(put_range(x, INDEX_step_result_by_execution, PART(step_result), NULL, NULL, e));
  TRY(put_range(x, INDEX_mail_by_execution, PART(mail), NULL, NULL, e));
  if (of->undo_alarm) TRY(put_one(x, RECORD_KIND_incomplete_undo, PART(incomplete_undo), e));
  if (of->undone_count)
    TRY(put_range(x, INDEX_undone_step_by_execution, PART(undone_step), NULL, NULL, e));
  TRY(put_range(x, INDEX_exposed_value_by_execution, PART(exposed_value), NULL, NULL, e));
  TRY(put_range(x, INDEX_inbound_request_by_execution, PART(inbound_request), NULL, NULL, e));
  TRY(put_range(x, INDEX_sent_key_by_execution, PART(sent_key), NULL, NULL, e));
  TRY(put_one(x, RECORD_KIND_restart, PART(restart), e));
  TRY(put_range(x, INDEX_tag_row_by_execution, PART(tag_row), NULL, NULL, e));
  if (of->has_subject_run) TRY(put_one(x, RECORD_KIND_subject_run, PART(subject_run), e));
  if (of->has_listened)
    TRY(put_range(x, INDEX_listener_by_execution, PART(event_listener), NULL, NULL, e));
  TRY(put_range(x, INDEX_waitpoint_by_execution, PART(waitpoint), NULL, NULL, e));
  TRY(put_range(x, INDEX_signal_by_execution, PART(signal), NULL, NULL, e));
  TRY(put_range(x, INDEX_signal_dedup_by_execution, PART(signal_dedup), NULL, NULL, e));
  TRY(put_range(x, INDEX_stream_by_execution, PART(stream), NULL, NULL, e));
  TRY(put_range(x, INDEX_summary_by_execution, PART(summary), NULL, NULL, e));
  TRY(put_range(x, INDEX_frame_by_execution, PART(frame), NULL, NULL, e));
  TRY(put_range(x, INDEX_step_output_by_execution, PART(step_output), NULL, NULL, e));
  TRY(put_range(x, INDEX_step_log_by_execution, PART(step_log), NULL, NULL, e));
  return put_range(x, INDEX_event_by_execution, &events, NULL, NULL, e);
}

static enum ff_rc put_execution(struct export *x, struct exec_id id, bool *found,
                                struct ff_error *e) {
  const void *record;
  arena_reset(&x->arena);
  TRY(get(x, RECORD_KIND_execution, &(struct execution){.partition = id.partition, .id = id.uuid},
          &record, e));
  *found = record && !((const struct execution *)record)->erasing;
  if (!*found) return FF_OK;
  TRY(put_lane(x, record, e));
  struct execution expanded = *(const struct execution *)record;
  expanded.shared_policy = 0;
  expanded.packed_steps = (struct ff_str){0};
  TRY(put_record(x, RECORD_KIND_execution, &expanded, e));
  return put_parts(x, id, record, e);
}

/* ---- a flow ---- */

struct members {
  struct exec_id *ids;
  size_t count, room;
};

static void note_member(void *user, const void *record) {
  struct members *m = user;
  const struct flow_member *member = record;
  if (m->count == m->room) {
    m->room = m->room ? 2 * m->room : 64;
    m->ids = heap_realloc(m->ids, m->room * sizeof *m->ids);
  }
  m->ids[m->count++] = (struct exec_id){member->partition, member->execution_id};
}

static enum ff_rc put_members(struct export *x, const struct flow *flow, struct members *m,
                              struct ff_error *e) {
  struct flow_member member = {.partition = flow->partition, .flow_id = flow->flow_id};
  struct edge edge = {.partition = flow->partition, .flow_id = flow->flow_id};
  struct edge_group group = {.partition = flow->partition, .flow_id = flow->flow_id};
  bool found; /* or purged */
  TRY(put_range(x, INDEX_flow_member_by_flow, &member, note_member, m, e));
  TRY(put_range(x, INDEX_edge_by_flow, &edge, NULL, NULL, e));
  TRY(put_range(x, INDEX_edge_group_by_flow, &group, NULL, NULL, e));
  for (size_t i = 0; i < m->count; i++) TRY(put_execution(x, m->ids[i], &found, e));
  return FF_OK;
}

static enum ff_rc put_flow(struct export *x, struct uuid id, uint32_t partitions, bool *found,
                           struct ff_error *e) {
  struct flow key = {.partition = partition_of_uuid(id, partitions), .flow_id = id};
  struct members members = {NULL, 0, 0};
  const void *record;
  TRY(get(x, RECORD_KIND_flow, &key, &record, e));
  *found = record != NULL;
  if (!record) return FF_OK;
  TRY(put_record(x, RECORD_KIND_flow, record, e));
  enum ff_rc rc = put_members(x, &key, &members, e);
  free(members.ids);
  return rc;
}

/* ---- the file ---- */

static enum ff_rc put_all(struct export *x, const char *id, const char *made_by,
                          struct ff_error *e) {
  struct setting key = {.name = EXPORT_PARTITIONS};
  const void *setting;
  uint64_t partitions = 0;
  struct exec_id execution;
  struct uuid flow;
  bool of_flow = id[0] != '{' && !strchr(id, '.'), found = false;
  TRY(get(x, RECORD_KIND_setting, &key, &setting, e));
  if (setting && !parse_u64(((const struct setting *)setting)->value, &partitions)) partitions = 0;
  TRY(of_flow ? uuid_parse_field(ff_text(id), "id", &flow, e)
              : exec_id_parse(ff_text(id), "id", partitions ? (uint32_t)partitions : UINT16_MAX,
                              &execution, e));
  buffer_printf(&x->line, "{\"export\":%d,\"made_by\":\"%s\"}\n", EXPORT_FORMAT, made_by);
  TRY(put_line(x, e));
  if (partitions) {
    TRY(put_record(x, RECORD_KIND_setting, setting, e));
    TRY(of_flow ? put_flow(x, flow, (uint32_t)partitions, &found, e)
                : put_execution(x, execution, &found, e));
  }
  if (!found)
    return error_set(e, of_flow ? FF_CODE_flow_not_found : FF_CODE_execution_not_found, "%s", id);
  buffer_clear(&x->line);
  buffer_printf(&x->line, "{\"records\":%llu}\n", (unsigned long long)x->report->records);
  return put_line(x, e);
}

static enum ff_rc write_file(struct transfer_side *from, struct save_file *file, const char *id,
                             const char *made_by, const struct ff_transfer_options *o,
                             struct ff_transfer_report *report, struct ff_error *e) {
  struct export x = {.reader = from->reader,
                     .file = file->file,
                     .path = file->path,
                     .report = report,
                     .phase = {.options = o, .name = "copy"}};
  buffer_init(&x.line);
  arena_init(&x.arena);
  arena_init(&x.pages[0]);
  arena_init(&x.pages[1]);
  enum ff_rc rc = put_all(&x, id, made_by, e);
  buffer_fini(&x.line);
  arena_fini(&x.arena);
  arena_fini(&x.pages[0]);
  arena_fini(&x.pages[1]);
  return rc;
}

enum ff_rc engine_export(const char *url, const char *id, const char *path, const char *made_by,
                         const struct ff_transfer_options *o, struct ff_transfer_report *report,
                         struct ff_error *e) {
  struct transfer_side from;
  struct save_file file;
  char *source = transfer_reading(url);
  enum ff_rc rc = transfer_open(&from, source, false, o, e);
  free(source);
  if (rc) return rc;
  rc = save_file_begin(&file, path, o->force, e);
  if (!rc) rc = write_file(&from, &file, id, made_by, o, report, e);
  if (!rc) rc = save_file_end(&file, &report->bytes, e);
  save_file_fini(&file);
  transfer_close(&from);
  return rc;
}
