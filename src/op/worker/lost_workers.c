/*
 * See lost_workers.h. The newest worker is on the first line, with tabs between its fields.
 */
#include "op/worker/lost_workers.h"

#include "base/lines.h"
#include "op/worker/deploy.h"

#include <stdlib.h>

enum { WORKERS_LISTED_MAX = 20, LISTED_FOR_MS = 86400000 };

static const struct setting setting_key = {.name = {"lost_workers", 12}};

static const char *without_separators(struct arena *arena, struct ff_str text) {
  char *copy = arena_zalloc(arena, text.len + 1);
  for (size_t i = 0; i < text.len; i++) {
    copy[i] = text.ptr[i];
    if ((unsigned char)copy[i] < ' ') copy[i] = ' ';
  }
  return copy;
}

enum ff_rc lost_workers_add(struct tx *tx, const struct worker *w, struct ff_str reason) {
  struct arena *arena = tx_arena(tx);
  const struct setting *stored = NULL;
  if (!w->tasks.len || !lines_contain(TEXT_LIT("crashed\nfrozen\nexpired"), reason)) return FF_OK;
  TRY(tx_get_setting(tx, &setting_key, &stored));
  struct setting *row = stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &setting_key);
  int64_t lost_at = worker_is_live(w, tx_now(tx)) ? tx_now(tx) : w->expires_at;
  struct ff_str line =
      arena_printf(arena, "%lld\t" TEXT_FMT "\t" TEXT_FMT "\t%s\t%s\t%s\t%s\t%u",
                   (long long)lost_at, TEXT_ARG(reason), TEXT_ARG(w->worker_instance_id),
                   worker_version(arena, w).ptr, without_separators(arena, w->host),
                   without_separators(arena, w->sdk), without_separators(arena, w->app), w->pid);
  struct ff_strs lines = lines_split(arena, lines_prepend(arena, row->value, line));
  if (lines.count > WORKERS_LISTED_MAX) lines.count = WORKERS_LISTED_MAX;
  row->value = lines_join(arena, lines);
  return FF_OK;
}

static struct ff_str next_field(struct ff_str *rest) {
  if (!rest->len) return (struct ff_str){0};
  struct ff_pair parts = line_pair(*rest);
  *rest = parts.value;
  return parts.key.len ? parts.key : (struct ff_str){0};
}

static struct ff_lost_worker parse_line(struct arena *arena, struct ff_str line) {
  struct ff_lost_worker w = {0};
  w.lost_at = strtoll(without_separators(arena, next_field(&line)), NULL, 10);
  w.reason = next_field(&line);
  w.worker_instance_id = next_field(&line);
  w.version = next_field(&line);
  w.host = next_field(&line);
  w.sdk = next_field(&line);
  w.app = next_field(&line);
  w.pid = (uint32_t)strtoul(without_separators(arena, line), NULL, 10);
  return w;
}

void lost_workers_declare(struct declare *d) { declare_get(d, RECORD_KIND_setting, &setting_key); }

enum ff_rc lost_workers_list(struct tx *tx, struct ff_lost_workers *out) {
  const struct setting *stored = NULL;
  TRY(tx_get_setting(tx, &setting_key, &stored));
  if (!stored || caller_is_limited(tx_caller(tx))) return FF_OK;
  struct ff_strs lines = lines_split(tx_arena(tx), stored->value);
  struct ff_lost_worker *items = ARENA_ARRAY(tx_arena(tx), struct ff_lost_worker, lines.count + 1);
  *out = (struct ff_lost_workers){items, 0};
  for (size_t i = 0; i < lines.count; i++) {
    struct ff_lost_worker w = parse_line(tx_arena(tx), lines.items[i]);
    if (w.lost_at > tx_now(tx) - LISTED_FOR_MS) items[out->count++] = w;
  }
  return FF_OK;
}
