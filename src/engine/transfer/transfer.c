/*
 * What backup, restore and move have in common: a side of a copy, and the copy itself.
 */
#include "engine/transfer/transfer.h"

#include "base/error.h"
#include "base/net/password.h"
#include "engine/shards/membership.h"
#include "engine/shards/union.h"
#include "engine/transfer/sharded.h"
#include "op/limit/permit.h"
#include "store/calls.h"
#include "store/file_use.h"
#include "store/format.h"
#include "store/mark.h"
#include "store/shard_layout.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS_DEFAULT = 256 }; /* a move or restore replaces it with that of its source */

/* ---- names ---- */

static bool is_shown(const char *parameter, size_t len) {
  static const char *const names[] = {"schema=", "prefix="};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (len > strlen(names[i]) && memcmp(parameter, names[i], strlen(names[i])) == 0) return true;
  return false;
}

void transfer_shown(const char *given, char *out, size_t size) {
  char url[4200];
  password_strip_url(given, url, sizeof url);
  const char *authority = strstr(url, "://"), *query = strchr(url, '?');
  size_t end = query ? (size_t)(query - url) : strlen(url);
  size_t from = authority ? (size_t)(authority - url) + 3 : 0, rest = from;
  for (size_t i = from; authority && i < end && url[i] != '/'; i++)
    if (url[i] == '@') rest = i + 1;
  int n = snprintf(out, size, "%.*s%.*s", (int)from, url, (int)(end - rest), url + rest);
  char glue = '?';
  for (const char *p = query; p && n > 0 && (size_t)n < size; p = strchr(p + 1, '&')) {
    size_t len = strcspn(p + 1, "&");
    if (!is_shown(p + 1, len)) continue;
    n += snprintf(out + n, size - (size_t)n, "%c%.*s", glue, (int)len, p + 1);
    glue = '&';
  }
}

char *transfer_reading(const char *url) {
  size_t size = strlen(url) + sizeof "&mode=ro";
  char *out = heap_alloc(size);
  snprintf(out, size, "%s%s", url,
           strncmp(url, "memory:", 7) == 0 ? ""
           : strchr(url, '?')              ? "&mode=ro"
                                           : "?mode=ro");
  return out;
}

enum ff_rc engine_check_file(const char *path, bool writes, struct ff_error *e) {
  return writes ? file_use_check_write(path, e) : file_use_check_read(path, e);
}

enum ff_rc transfer_file(const char *path, FILE **out, struct ff_error *e) {
  TRY(file_use_check_read(path, e));
  *out = fopen(path, "re");
  if (*out) return FF_OK;
  return error_field(e, FF_CODE_config, "file", "cannot open %s: %s", path, strerror(errno));
}

/* ---- sides ---- */

void transfer_end_sessions(struct transfer_side *s) {
  store_session_close(s->reader);
  store_session_close(s->writer);
  s->reader = s->writer = NULL;
}

void transfer_close(struct transfer_side *s) {
  if (s->members) s->writer = NULL;
  transfer_end_sessions(s);
  store_close(s->store);
  for (uint32_t i = 0; s->members && i <= s->shards; i++) transfer_close(&s->members[i]);
  free(s->members);
  *s = (struct transfer_side){.store = NULL};
}

/* Without this check, the first write would time out waiting for a missing replica. */
static enum ff_rc check_accepts_writes(struct transfer_side *s, struct ff_error *e) {
  struct store_use use;
  if (s->store->traits.backend != FF_backend_valkey) return FF_OK;
  TRY(store_room(s->store, &use, e));
  if (!use.refuses) return FF_OK;
  return error_set(e, FF_CODE_unavailable, "cannot write to %s: %s", s->shown, use.refuses);
}

enum ff_rc transfer_begin_sessions(struct transfer_side *s, bool writes, struct ff_error *e) {
  bool applied;
  if (writes) TRY(check_accepts_writes(s, e));
  TRY(store_migrate(s->store, &applied, e));
  if (writes) TRY(store_session_open(s->store, STORE_WRITER, &s->writer, e));
  return store_session_open(s->store, STORE_READER, &s->reader, e);
}

/* A URL with a number of shards creates the layout of a new store. */
static enum ff_rc settle_layout(struct transfer_side *s, const char *url, uint32_t *shards,
                                struct ff_error *e) {
  const struct store_traits *traits = &s->store->traits;
  if (traits->backend != FF_backend_valkey && traits->backend != FF_backend_memory) return FF_OK;
  TRY(shard_layout_read(s->reader, shards, e));
  if (!*shards) TRY(membership_check_home(s->store, ff_text(url), e));
  if (!*shards && traits->wanted_shards && s->writer && transfer_check_empty(s, NULL) == FF_OK) {
    TRY(shard_layout_create(s->writer, traits->wanted_shards, PARTITIONS_DEFAULT, e));
    TRY(shard_layout_read(s->reader, shards, e));
  }
  return shard_layout_check(s->store, *shards, e);
}

/* Turns the side, which has opened home, into the union of all members. */
static enum ff_rc open_shards(struct transfer_side *s, const char *url,
                              struct store_options options, struct ff_error *e) {
  struct union_options all = {.shards = options.shard_count};
  struct transfer_side *members = heap_zalloc((all.shards + 1) * sizeof *members);
  members[all.shards] = *s;
  all.members[all.shards] = s->store;
  s->shards = all.shards;
  s->members = members;
  s->store = NULL;
  s->reader = NULL;
  for (uint32_t i = 0; i < all.shards; i++) {
    options.shard_index = i;
    memcpy(members[i].shown, s->shown, sizeof s->shown);
    TRY(store_open(ff_text(url), &options, &members[i].store, e));
    TRY(transfer_begin_sessions(&members[i], s->writer != NULL, e));
    all.members[i] = members[i].store;
  }
  s->store = union_open(&all);
  return store_session_open(s->store, STORE_READER, &s->reader, e);
}

enum ff_rc transfer_open(struct transfer_side *s, const char *url, bool writes,
                         const struct ff_transfer_options *o, struct ff_error *e) {
  struct store_options options = {.dev_mode = o->dev_mode, .visitor = true};
  *s = (struct transfer_side){.store = NULL};
  transfer_shown(url, s->shown, sizeof s->shown);
  TRY(store_open(ff_text(url), &options, &s->store, e));
  enum ff_rc rc = transfer_begin_sessions(s, writes, e);
  if (!rc) rc = settle_layout(s, url, &options.shard_count, e);
  if (!rc && options.shard_count) rc = open_shards(s, url, options, e);
  if (rc) transfer_close(s);
  return rc;
}

enum ff_rc transfer_alone(struct transfer_side *s, struct ff_error *e) {
  bool any;
  TRY(store_others(s->store, &any, e));
  if (!any) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "a server or worker is using %s; stop it first", s->shown);
}

enum ff_rc transfer_check_complete(struct transfer_side *s, struct ff_error *e) {
  struct mark mark;
  TRY(mark_read(s->reader, MARK_TARGET, &mark, e));
  if (mark.state != MARK_NONE)
    return error_set(e, FF_CODE_config,
                     "%s is incomplete, because it is the target of an unfinished copy from %s",
                     s->shown, mark.other);
  for (uint32_t i = 0; i < s->shards; i++)
    TRY(membership_check_shard(s->members[s->shards].reader, s->members[i].reader, i, e));
  return FF_OK;
}

enum ff_rc transfer_mark_members(struct transfer_side *source, const struct mark *mark,
                                 struct ff_error *e) {
  for (uint32_t i = 0; i < source->shards; i++)
    TRY(mark_write(source->members[i].writer, MARK_SOURCE, mark, e));
  return FF_OK;
}

/* What an engine makes by itself in a store that is new. Without work a secret has signed nothing. */
static const enum record_kind opening[] = {RECORD_KIND_setting, RECORD_KIND_token_key,
                                           RECORD_KIND_lane, RECORD_KIND_named_limit,
                                           RECORD_KIND_shard_notice};

static bool is_of_opening(enum record_kind kind, const void *record) {
  if (kind == RECORD_KIND_lane)
    return ((const struct lane *)record)->lane_state == FF_lane_state_active;
  if (kind == RECORD_KIND_named_limit)
    return limit_is_internal(((const struct named_limit *)record)->name);
  return kind == RECORD_KIND_setting || kind == RECORD_KIND_token_key ||
         kind == RECORD_KIND_shard_notice;
}

static enum ff_rc check_member_empty(struct transfer_side *s, struct ff_error *e) {
  unsigned kind;
  uint64_t end = 0;
  TRY(copy_any(s->reader, is_of_opening, &kind, e));
  if (kind == RECORD_KIND_COUNT) TRY(copy_log_end(s->reader, &end, e));
  if (kind != RECORD_KIND_COUNT || end)
    return error_set(e, FF_CODE_config,
                     "%s is not empty (it contains %s records); empty it, or choose another file, "
                     "database, schema or prefix",
                     s->shown, kind == RECORD_KIND_COUNT ? "event" : record_infos[kind].name);
  if (store_is_raised(s->store)) return FF_OK;
  return error_set(e, FF_CODE_schema_upgrade_required,
                   "%s still accepts older engines, which would misread the copied records; run "
                   "`ff schema upgrade` on it first",
                   s->shown);
}

enum ff_rc transfer_check_empty(struct transfer_side *s, struct ff_error *e) {
  for (uint32_t i = 0; i <= s->shards; i++) TRY(check_member_empty(transfer_member(s, i), e));
  return FF_OK;
}

enum ff_rc transfer_empty(struct transfer_side *s, struct ff_error *e) {
  TRY(transfer_check_empty(s, e));
  for (uint32_t index = 0; index <= s->shards; index++) {
    struct transfer_side *member = transfer_member(s, index);
    for (size_t i = 0; i < ARRAY_LEN(opening); i++)
      TRY(copy_remove(member->reader, member->writer, opening[i], e));
  }
  return FF_OK;
}

/* ---- copying ---- */

bool transfer_progress(void *user, enum record_kind kind, uint64_t more) {
  struct transfer_phase *p = user;
  p->done += more;
  struct ff_transfer_progress now = {sizeof now, p->name, record_infos[kind].name, p->done,
                                     p->total};
  return !p->options->progress || p->options->progress(p->options->progress_user, &now);
}

void transfer_report_counts(struct ff_transfer_report *report,
                            const uint64_t counts[RECORD_KIND_COUNT]) {
  report->records = 0;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) report->records += counts[kind];
  report->events = counts[RECORD_KIND_event];
}

enum ff_rc transfer_count(struct transfer_side *from, const struct ff_transfer_options *o,
                          uint64_t counts[RECORD_KIND_COUNT], struct ff_transfer_report *report,
                          struct ff_error *e) {
  struct transfer_phase phase = {.options = o, .name = "count"};
  if (!transfer_progress(&phase, (enum record_kind)0, 0))
    return error_set(e, FF_CODE_unavailable, "interrupted; run the same command again to resume");
  TRY(copy_count(from->reader, counts, e));
  transfer_report_counts(report, counts);
  return FF_OK;
}

enum ff_rc transfer_copy(struct transfer_side *from, struct transfer_side *to,
                         const uint64_t counts[RECORD_KIND_COUNT],
                         const struct ff_transfer_options *o,
                         const struct ff_transfer_report *report, struct ff_error *e) {
  uint64_t copied[RECORD_KIND_COUNT];
  if (from->shards || to->shards)
    return sharded_copy((struct record_source){.side = from}, to, o, copied, e);
  for (int verify = 0; verify < 2; verify++) {
    struct transfer_phase phase = {o, verify ? "verify" : "copy", 0, report->records};
    struct copy_job job = {.source = from->reader,
                           .target = to->reader,
                           .writer = verify ? NULL : to->writer,
                           .target_name = to->shown,
                           .progress = transfer_progress,
                           .user = &phase};
    TRY(copy_run(&job, e));
    if (memcmp(job.counts, counts, sizeof job.counts) != 0)
      return error_set(e, FF_CODE_store_busy,
                       "%s changed during the copy; stop everything that writes to it and try "
                       "again",
                       from->shown);
  }
  return FF_OK;
}
