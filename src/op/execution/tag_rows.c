/*
 * The rows that index executions by tag: see tag_rows.h.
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

enum ff_rc tag_rows_renew(struct tx *tx, const struct execution *x, struct ff_pairs tags) {
  enum ff_rc worst = FF_OK;
  for (uint32_t position = 0; position < x->tag_rows; position++) {
    struct tag_row wanted = row_of(x, position);
    const struct tag_row *row = NULL;
    tx_note(tx_get_tag_row(tx, &wanted, &row), &worst);
    if (row && position >= tags.count) tx_delete_tag_row(tx, row);
    if (!row || position >= tags.count) continue;
    set_marks(&wanted, tags.items[position]);
    if (wanted.pair_mark != row->pair_mark)
      set_marks(tx_edit_tag_row(tx, row), tags.items[position]);
  }
  return worst;
}
