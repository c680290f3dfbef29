/*
 * get_schedule and list_schedules: read schedules and their skipped times.
 */
#include "op/access/access.h"
#include "op/limit/run_status.h"
#include "op/schedule/schedule.h"

#include "base/json/json.h"
#include "base/lines.h"
#include "base/substring.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000 };

/* Omits the payload and the policy, which are too large for a listing. */
static struct ff_schedule view(struct tx *tx, const struct schedule *s) {
  struct ff_schedule out = {.namespace_ = s->namespace_,
                            .name = s->name,
                            .expression = s->expression,
                            .zone = s->zone,
                            .lane_id = s->lane_id,
                            .execution_kind = s->execution_kind,
                            .payload_encoding = s->payload_encoding,
                            .priority = s->priority,
                            .creator_identity = s->creator_identity,
                            .tags = tags_decode(tx_arena(tx), s->tags),
                            .missed = s->missed,
                            .overlap = s->overlap,
                            .jitter_ms = s->jitter_ms,
                            .source = s->source,
                            .created_at = tx_from_clock(tx, s->created_at),
                            .updated_at = tx_from_clock(tx, s->updated_at),
                            .next_at = schedule_shown_start(tx, s, s->next_at),
                            .paused_at = schedule_shown(tx, s->paused_at),
                            .note = s->note,
                            .run_at = schedule_shown(tx, s->run_at),
                            .waiting = waiting_count(s->waiting),
                            .run_count = s->run_count,
                            .missed_count = s->missed_count,
                            .overlap_count = s->overlap_count,
                            .paused_count = s->paused_count,
                            .refused_count = s->refused_count};
  struct exec_id run = {s->partition, s->run_id};
  if (!uuid_is_nil(s->run_id)) exec_id_format(run, &out.execution_id);
  return out;
}

/* ---- get_schedule ---- */

static int64_t number_in(const struct json *details, const char *name) {
  int64_t n = 0;
  const struct json *value = json_member(details, name);
  return value && json_i64(value, &n) ? n : 0;
}

static struct ff_schedule_skip view_skip(struct tx *tx, const struct event *event) {
  struct ff_schedule_skip out = {.at = event->at, .reason = event->reason};
  const struct json *details;
  struct json_error problem;
  if (!json_parse(event->details, tx_arena(tx), &details, &problem) || details->type != JSON_OBJECT)
    return out;
  out.from = tx_from_clock(tx, number_in(details, "from"));
  out.until = tx_from_clock(tx, number_in(details, "until"));
  out.count = (uint32_t)number_in(details, "count");
  return out;
}

/* Appends the events of one group to `items`. */
static enum ff_rc read_some(struct tx *tx, const struct schedule *s, uint64_t group,
                            struct ff_schedule_skip *items, size_t *count) {
  struct event from = {.execution_created_at = (int64_t)group + 1,
                       .partition = s->partition,
                       .execution_id = s->schedule_id};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_event_by_execution, &from, false, SCHEDULE_EVENTS + 1, &scan));
  for (int i = 0; i < SCHEDULE_EVENTS; i++) {
    const void *event = NULL;
    TRY(tx_scan_next(&scan, &event));
    if (!event) break;
    items[(*count)++] = view_skip(tx, event);
  }
  return FF_OK;
}

static enum ff_rc read_skips(struct tx *tx, const struct schedule *s,
                             struct ff_schedule_skips *out) {
  struct ff_schedule_skip *found =
      ARENA_ARRAY(tx_arena(tx), struct ff_schedule_skip, 2 * SCHEDULE_EVENTS);
  struct ff_schedule_skip *shown =
      ARENA_ARRAY(tx_arena(tx), struct ff_schedule_skip, SCHEDULE_EVENTS);
  uint64_t last = s->event_count ? (s->event_count - 1) / SCHEDULE_EVENTS : 0;
  size_t count = 0, n = 0;
  if (!s->event_count) return FF_OK;
  enum ff_rc before = last ? read_some(tx, s, last - 1, found, &count) : FF_OK;
  TRY(read_some(tx, s, last, found, &count));
  TRY(before);
  while (n < SCHEDULE_EVENTS && n < count) {
    shown[n] = found[count - 1 - n];
    n++;
  }
  *out = (struct ff_schedule_skips){shown, n};
  return FF_OK;
}

static enum ff_rc get_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  struct ff_get_schedule_result *r = result;
  const struct schedule *s = NULL;
  (void)args;
  TRY(schedule_load(tx, prep, &s, e));
  TRY(read_skips(tx, s, &r->skips));
  r->schedule = view(tx, s);
  r->schedule.input_payload = s->payload;
  r->schedule.policy = s->policy;
  r->extra_limits = lines_split(tx_arena(tx), s->extra_limits);
  r->dynamic = s->is_dynamic;
  r->start_at = schedule_shown(tx, s->start_at);
  r->end_at = schedule_shown(tx, s->end_at);
  r->requested_jitter_ms = s->requested_jitter_ms;
  r->revision = s->revision;
  return FF_OK;
}

const struct op_code op_code_get_schedule = {sizeof(struct schedule), schedule_prepare,
                                             schedule_declare, get_run};

/* ---- list_schedules: a cursor is the last schedule's namespace and name, separated by a newline ---- */

struct list_prep {
  struct schedule from;
  uint32_t limit, examined_max;
};

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_schedules_args *a = args;
  struct list_prep *p = prep;
  p->limit = a->limit == 0 ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
  p->from.namespace_ = text_present(a->namespace_) ? a->namespace_ : TEXT_LIT("");
  p->from.name = TEXT_LIT("");
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, e));
  TRY(text_check(a->task, "task", NAME_MAX_BYTES, e));
  if (a->omit.len && !text_equal_c(a->omit, "dynamic"))
    return error_field(e, FF_CODE_invalid_input, "omit", "must be `dynamic` or absent");
  TRY(text_check(a->contains, "contains", NAME_MAX_BYTES, e));
  if (a->only.len && !text_equal_c(a->only, "failing"))
    return error_field(e, FF_CODE_invalid_input, "only", "must be `failing` or absent");
  p->examined_max = a->contains.len || a->only.len ? PAGE_MAX : p->limit;
  if (!text_nonempty(a->cursor)) return FF_OK;
  size_t len = a->cursor.len;
  while (len && a->cursor.ptr[len - 1] != '\n') len--;
  if (!len)
    return error_field(e, FF_CODE_invalid_input, "cursor",
                       "not a cursor returned by list_schedules");
  struct ff_str namespace_ = text_of(a->cursor.ptr, len - 1);
  struct ff_str name = text_of(a->cursor.ptr + len, a->cursor.len - len);
  TRY(schedule_check_name(namespace_, name, e));
  p->from = schedule_key(arena, config->flow_partitions, namespace_, name);
  p->from.namespace_ = namespace_;
  p->from.name = name;
  return FF_OK;
}

/* The exclusive start skips nothing on the first page, because names are never empty. */
static void list_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_prep *p = prep;
  const struct ff_list_schedules_args *a = args;
  if (!a->task.len && !a->omit.len)
    declare_scan(d, INDEX_schedule_by_name, &p->from, true, p->examined_max + 1);
}

static enum ff_rc open_list(struct tx *tx, const struct ff_list_schedules_args *a,
                            const struct list_prep *p, struct tx_scan *scan) {
  struct schedule from = p->from;
  enum index_id index = a->omit.len ? INDEX_schedule_by_origin : INDEX_schedule_by_name;
  if (a->task.len) index = INDEX_schedule_by_task;
  from.execution_kind = a->task;
  return tx_scan_open(tx, index, &from, true, p->examined_max + 1, scan);
}

static bool is_selected(const struct ff_list_schedules_args *a, const struct schedule *s) {
  if (a->task.len && !text_equal(s->execution_kind, a->task)) return false;
  if (s->withdrawn_at || (a->omit.len && s->is_dynamic)) return false;
  return !a->contains.len || text_contains(s->name, a->contains) ||
         text_contains(s->execution_kind, a->contains);
}

/* An unreadable run must not hide its schedule. */
static enum ff_rc read_last_status(struct tx *tx, const struct schedule *s, struct ff_str *status) {
  struct execution key = {.partition = s->partition, .id = s->run_id};
  const struct execution *run = NULL;
  enum ff_rc rc = uuid_is_nil(key.id) ? FF_OK : tx_get_execution(tx, &key, &run);
  tx_note(run_status_word(tx, run, status), &rc);
  return rc == FF_MISS ? rc : FF_OK;
}

static bool is_failing(const struct schedule *s, struct ff_str last_status) {
  return s->orphaned || text_equal_c(last_status, "failed") ||
         text_equal_c(last_status, "timed_out");
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_schedules_args *a = args;
  const struct list_prep *p = prep;
  struct ff_list_schedules_result *r = result;
  struct ff_schedule *items = ARENA_ARRAY(tx_arena(tx), struct ff_schedule, p->limit);
  struct ff_str *orphaned = ARENA_ARRAY(tx_arena(tx), struct ff_str, p->limit);
  struct ff_str *statuses = ARENA_ARRAY(tx_arena(tx), struct ff_str, p->limit);
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  size_t count = 0;
  (void)e;
  TRY(open_list(tx, a, p, &scan));
  const struct schedule *last = &p->from;
  for (uint32_t examined = 0;; examined++) {
    const void *record = NULL;
    TRY(access_scan_next(&scan, &record));
    const struct schedule *s = record;
    if (!s || (text_present(a->namespace_) && !text_equal(s->namespace_, a->namespace_))) break;
    if (examined == p->examined_max || count == p->limit) {
      r->next_cursor = arena_printf(tx_arena(tx), TEXT_FMT "\n" TEXT_FMT,
                                    TEXT_ARG(last->namespace_), TEXT_ARG(last->name));
      break;
    }
    last = s;
    if (!is_selected(a, s)) continue;
    if (a->with_last_runs || a->only.len)
      tx_note(read_last_status(tx, s, &statuses[count]), &worst);
    if (a->only.len && !is_failing(s, statuses[count])) continue;
    items[count++] = view(tx, s);
    if (s->orphaned) orphaned[r->orphaned.count++] = s->name;
  }
  r->orphaned.items = orphaned;
  r->schedules = (struct ff_schedules){items, count};
  if (a->with_last_runs) r->last_statuses = (struct ff_strs){statuses, count};
  return worst;
}

const struct op_code op_code_list_schedules = {sizeof(struct list_prep), list_prepare, list_declare,
                                               list_run};
