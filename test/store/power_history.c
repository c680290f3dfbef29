/*
 * Boots the store of a history, and compares the files that each cut leaves with the model.
 */
#include "test/store/power_history.h"

#include "base/hash/crc.h"
#include "store/calls.h"
#include "store/copy.h"
#include "store/mark.h"
#include "store/sqlite/recent.h"

struct power_totals power_totals;

void power_history_init(struct power_history *h, uint64_t seed) {
  *h = (struct power_history){.seed = seed,
                              .random = hash_mix64(seed),
                              .without_wal = seed % 4 == 2,
                              .flushes_in_background = seed % 3 == 0};
  fixture_init(&h->disk);
}

void power_url(const struct power_history *h, char url[256]) {
  snprintf(url, 256, "sqlite:%s%s", h->disk.path, h->without_wal ? "?wal=0" : "");
}

static uint64_t hash_record(enum record_kind kind, const void *record, struct buffer *text) {
  uint64_t hash = kind == RECORD_KIND_event ? 0 : ((const struct record_head *)record)->version;
  struct payload key;
  if (kind == RECORD_KIND_payload) { /* printing its bytes would take most of the test's time */
    key = *(const struct payload *)record;
    hash = block_sum(hash, key.data.ptr, key.data.len);
    key.data.len = 0;
    record = &key;
  }
  buffer_clear(text);
  record_dump(kind, record, text);
  return block_sum(hash, text->ptr, text->len);
}

uint64_t power_digest(struct power_history *h, struct store_session *reader) {
  uint64_t digest = 0;
  struct copy_walk walk;
  struct buffer text;
  buffer_init(&text);
  copy_walk_init(&walk, reader);
  for (enum record_kind kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    copy_walk_begin(&walk, kind);
    do {
      POWER_MUST(h, copy_walk_next(&walk, &h->error));
      for (uint32_t i = 0; i < walk.count; i++) digest += hash_record(kind, walk.records[i], &text);
    } while (walk.count);
  }
  copy_walk_fini(&walk);
  buffer_fini(&text);
  return digest;
}

/* ---- recording ---- */

void power_start_recording(struct power_history *h) {
  vfs_power_record_from(h->disk.path);
  h->booted_at = vfs_power_now();
  h->restored_at = h->commit_count = h->cut_count = 0;
}

void power_open_store(struct power_history *h) {
  if (fixture_open(&h->disk, h->without_wal ? "?wal=0" : ""))
    fail_msg("FF_SEED=%llu: %s", (unsigned long long)h->seed, h->disk.error.detail);
  struct sqlite_store *s = sqlite_store_of(h->disk.store);
  s->flush_ms = h->flushes_in_background ? 0 : 3600000;
  if (power_draw(&h->random, 2)) s->hard_frames = 60;
  if (power_draw(&h->random, 3)) s->recent->keep_bytes = 4000;
}

void power_boot(struct power_history *h) {
  power_open_store(h);
  power_plan_cuts(h, h->booted_at, 3);
  POWER_MUST(h, store_memory_open(TEXT_LIT(""), &(struct store_options){0}, &h->model, &h->error));
  POWER_MUST(h, store_session_open(h->model, STORE_WRITER, &h->model_writer, &h->error));
  POWER_MUST(h, store_session_open(h->model, STORE_READER, &h->model_reader, &h->error));
  struct copy_job copy = {h->disk.reader, h->model_reader, h->model_writer, "the model"};
  POWER_MUST(h, copy_run(&copy, &h->error));
  power_note_commit(h, 0);
}

void power_note_commit(struct power_history *h, uint64_t started) {
  assert_true(h->commit_count < POWER_COMMITS_MAX);
  struct power_commit *commit = &h->commits[h->commit_count++];
  commit->started = started;
  commit->acknowledged = vfs_power_now();
  commit->digest = power_digest(h, h->model_reader);
}

void power_plan_cuts(struct power_history *h, uint64_t from, uint32_t count) {
  uint64_t now = vfs_power_now();
  assert_true(h->cut_count + count < POWER_CUTS_MAX);
  h->cuts[h->cut_count++] = now;
  while (count--) h->cuts[h->cut_count++] = from + power_draw(&h->random, now - from + 1);
}

/* ---- checking ---- */

void power_recover_image(struct fixture *image, bool without_wal, const char *label) {
  sqlite3_stmt *check;
  if (fixture_open(image, without_wal ? "?synchronous=off&wal=0" : "?synchronous=off"))
    fail_msg("%s: recovery failed: %s", label, image->error.detail);
  sqlite3 *db = sqlite_session_of(image->reader)->db;
  assert_int_equal(sqlite3_prepare_v2(db, "PRAGMA integrity_check", -1, &check, NULL), SQLITE_OK);
  assert_int_equal(sqlite3_step(check), SQLITE_ROW);
  const char *integrity = (const char *)sqlite3_column_text(check, 0);
  if (strcmp(integrity, "ok") != 0) fail_msg("%s: %s", label, integrity);
  sqlite3_finalize(check);
  power_totals.cuts++;
}

/* The store has every acknowledged commit, and all or nothing of the commit in progress. */
static void check_contents(struct power_history *h, struct store_session *reader, uint64_t cut,
                           const char *label) {
  uint64_t digest = power_digest(h, reader);
  bool is_rejected = mark_check(reader, &h->error) != FF_OK;
  if (cut < h->restored_at && (is_rejected || !digest)) return;
  if (is_rejected) fail_msg("%s: %s", label, h->error.detail);
  const struct power_commit *next = h->commits + 1, *end = h->commits + h->commit_count;
  while (next < end && next->acknowledged <= cut) next++;
  if (digest == next[-1].digest) return;
  if (next < end && next->started < cut && digest == next->digest) return;
  fail_msg("%s: the store differs from the model after %td commits", label, next - h->commits - 1);
}

static void check_cut(struct power_history *h, uint64_t cut, enum vfs_loss loss) {
  struct fixture image;
  char label[96];
  snprintf(label, sizeof label, "FF_SEED=%llu, cut %llu, loss %d", (unsigned long long)h->seed,
           (unsigned long long)cut, (int)loss);
  fixture_init(&image);
  vfs_power_image(cut, loss, h->random, image.directory);
  vfs_fault_bypass(true);
  power_recover_image(&image, h->without_wal, label);
  check_contents(h, image.reader, cut, label);
  fixture_fini(&image);
  vfs_fault_bypass(false);
}

static enum vfs_loss draw_loss(struct power_history *h) {
  return power_draw(&h->random, 4) ? power_draw(&h->random, VFS_LOSS_COUNT) : VFS_LOSS_ALL;
}

void power_check_cuts(struct power_history *h) {
  uint64_t closing_at = vfs_power_now();
  fixture_close(&h->disk);
  power_plan_cuts(h, closing_at, 1);
  store_session_close(h->model_reader);
  store_session_close(h->model_writer);
  store_close(h->model);
  if (h->restored_at) check_cut(h, h->restored_at, VFS_LOSS_ALL);
  for (uint32_t i = 0; i < h->cut_count; i++) check_cut(h, h->cuts[i], draw_loss(h));

  uint64_t cut = h->cuts[power_draw(&h->random, h->cut_count)];
  enum vfs_loss loss = draw_loss(h);
  check_cut(h, cut, loss);
  fixture_fini(&h->disk);
  fixture_init(&h->disk);
  vfs_power_image(cut, loss, h->random, h->disk.directory);
}
