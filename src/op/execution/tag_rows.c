/*
 * The rows by which executions are found by a tag: see tag_rows.h.
 */
#include "op/execution/tag_rows.h"

uint64_t tag_mark(struct ff_str key, struct ff_str value) {
  uint64_t mark = hash_fnv1a64(key.ptr, key.len);
  if (text_present(value)) mark = hash_mix64(mark) ^ hash_fnv1a64(value.ptr, value.len);
  return mark >> 1;
}

static struct tag_row row_of(const struct execution *x, uint32_t position) {
  return (struct tag_row){.partition = x->partition, .execution_id = x->id, .position = position};
}

static void set_marks(struct tag_row *row, struct ff_pair tag) {
  row->key_mark = tag_mark(tag.key, (struct ff_str){0});
  row->pair_mark = tag_mark(tag.key, text_present(tag.value) ? tag.value : TEXT_LIT(""));
}

void tag_rows_add(struct tx *tx, struct execution *x, struct ff_pairs tags) {
  for (; x->tag_rows < tags.count; x->tag_rows++) {
    struct tag_row key = row_of(x, x->tag_rows);
    struct tag_row *row = tx_insert_new_tag_row(tx, &key);
    row->created_at = x->created_at;
    set_marks(row, tags.items[x->tag_rows]);
  }
}

enum ff_rc tag_rows_open(struct tx *tx, const struct execution *x, struct tx_scan *scan) {
  struct tag_row from = row_of(x, 0);
  return tx_scan_open(tx, INDEX_tag_row_by_execution, &from, false, x->tag_rows + 1, scan);
}

enum ff_rc tag_rows_renew(struct tx *tx, const struct execution *x, struct ff_pairs tags) {
  struct tx_scan scan;
  if (!x->tag_rows) return FF_OK;
  TRY(tag_rows_open(tx, x, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct tag_row *row = record;
    if (!row || row->position >= tags.count) return FF_OK;
    struct tag_row wanted;
    set_marks(&wanted, tags.items[row->position]);
    if (wanted.pair_mark != row->pair_mark)
      set_marks(tx_edit_tag_row(tx, row), tags.items[row->position]);
  }
}
