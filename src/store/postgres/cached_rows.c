/*
 * Serves the steps, messages and stream of a run from the cache (recall_rows.h), and checks them in the guard.
 *
 * The guard compares the version of every row that was served, and the number of rows in every range. Together these
 * prove that a load would have returned the same rows, whatever other engines have written.
 */
#include "record/key_hash.h"
#include "store/postgres/transaction.h"

#include <stdlib.h>

/* A row with its version, which is 0 if it is absent, or the prefix of a range with its number of rows. */
struct served {
  unsigned check;
  struct postgres_named named;
};

static void note_served(struct postgres_session *c, unsigned check, const void *record,
                        uint64_t expected) {
  struct served served = {check, {record, expected}};
  buffer_append(&c->served_rows, &served, sizeof served);
}

static void note_row(struct postgres_session *c, enum record_kind kind, const void *key,
                     const struct record_head *row) {
  note_served(c, POSTGRES_ST_KIND(kind, POSTGRES_PROVE_CURRENT), key, row ? row->version : 0);
}

/* The batch must have the run, whose version rules out that a row was deleted and created again. */
static const struct execution *find_owner(struct postgres_session *c, enum record_kind kind,
                                          const void *row) {
  struct execution key;
  if (c->is_contended || !recall_rows_owner(kind, row, &key)) return NULL;
  return postgres_seen_run(c, &key);
}

bool postgres_serve_row(struct postgres_session *c, struct arena *arena, struct record_get *get) {
  const struct execution *run = find_owner(c, get->kind, get->key);
  if (!run || !recall_run_row(c->store->recall, run, get, arena)) return false;
  note_row(c, get->kind, get->key, get->record);
  return true;
}

bool postgres_serve_range(struct postgres_session *c, struct arena *arena,
                          struct record_scan *scan) {
  enum record_kind kind = index_infos[scan->index].kind;
  const struct execution *run = find_owner(c, kind, scan->from);
  struct recalled_range range;
  if (!run || !recall_run_scan(c->store->recall, run, scan, arena, &range)) return false;
  for (uint32_t i = 0; i < range.count; i++) note_row(c, kind, range.records[i], range.records[i]);
  note_served(c, POSTGRES_ST_SCAN(scan->index, POSTGRES_SCAN_PROVE_COUNT), scan->from, range.count);
  return true;
}

/* ---- checking ---- */

struct hashed_write {
  uint64_t hash;
  const struct record_write *write;
};

static int compare_hashes(const void *a, const void *b) {
  uint64_t x = ((const struct hashed_write *)a)->hash, y = ((const struct hashed_write *)b)->hash;
  return (x > y) - (x < y);
}

/* An update or a deletion checks the version itself. */
static bool is_checked_by_write(const struct hashed_write *writes, uint32_t count,
                                const struct served *row) {
  if (row->check >= POSTGRES_ST_SCANS) return false;
  enum record_kind kind = postgres_check_kind(row->check);
  struct hashed_write wanted = {record_key_hash(kind, row->named.record), NULL};
  const struct hashed_write *found = bsearch(&wanted, writes, count, sizeof wanted, compare_hashes);
  return found && found->write->record_kind == kind &&
         found->write->base_version == row->named.version &&
         record_key_equal(kind, found->write->record, row->named.record);
}

static int compare_checks(const void *a, const void *b) {
  return (int)((const struct served *)a)->check - (int)((const struct served *)b)->check;
}

void postgres_served_add_checks(struct postgres_session *c, const struct record_changes *changes,
                                struct postgres_guard *guard) {
  struct served *all = (void *)c->served_rows.ptr;
  size_t total = c->served_rows.len / sizeof *all;
  if (!total) return;
  struct hashed_write *writes =
      ARENA_ARRAY(&c->scratch, struct hashed_write, changes->write_count + 1);
  struct postgres_named *named = ARENA_ARRAY(&c->scratch, struct postgres_named, total);
  uint32_t write_count = 0, count = 0;
  for (const struct record_write *w = changes->writes; w < changes->writes + changes->write_count;
       w++)
    if (w->kind != RECORD_INSERT)
      writes[write_count++] = (struct hashed_write){record_key_hash(w->record_kind, w->record), w};
  qsort(writes, write_count, sizeof *writes, compare_hashes);
  qsort(all, total, sizeof *all, compare_checks);
  for (size_t i = 0; i < total; i++) {
    if (!is_checked_by_write(writes, write_count, &all[i])) named[count++] = all[i].named;
    if (i + 1 < total && all[i + 1].check == all[i].check) continue;
    postgres_guard_add_expected(c, guard, all[i].check, named, count);
    count = 0;
  }
}

void postgres_served_end(struct postgres_session *c, bool applied) {
  const struct served *all = (const void *)c->served_rows.ptr;
  for (size_t i = 0; !applied && i < c->served_rows.len / sizeof *all; i++) {
    struct execution run;
    if (recall_rows_owner(postgres_check_kind(all[i].check), all[i].named.record, &run))
      recall_forget_execution(c->store->recall, &run);
  }
  buffer_clear(&c->served_rows);
}
