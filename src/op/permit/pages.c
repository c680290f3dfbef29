/*
 * Finds the limits and notices that an exchange of permits has to cover: see pages.h.
 */
#include "op/permit/pages.h"

#include "op/op.h"
#include "op/permit/notices.h"

enum { EXPECTED_DUE = 8 };

static const struct named_limit first_limit;
static const struct shard_notice first_notice;

/* A scan of limits or notices, with its current row. `name` is absent after the last row. */
struct item_scan {
  struct tx_scan scan;
  bool has_notices;
  struct ff_str name;
  int64_t due_at;
};

static enum ff_rc advance_scan(struct item_scan *s) {
  const void *record = NULL;
  TRY(tx_scan_next(&s->scan, &record));
  const struct named_limit *limit = record;
  const struct shard_notice *notice = record;
  s->name = (struct ff_str){NULL, 0};
  s->due_at = INT64_MAX;
  if (!record) return FF_OK;
  s->name = s->has_notices ? notice->name : limit->name;
  s->due_at = s->has_notices ? notice->next_due_at : limit->next_due_at;
  return FF_OK;
}

static enum ff_rc start_scan(struct tx *tx, enum index_id index, const void *after, uint32_t expect,
                             struct item_scan *s) {
  *s = (struct item_scan){.has_notices = index_infos[index].kind == RECORD_KIND_shard_notice};
  const void *first = s->has_notices ? (const void *)&first_notice : &first_limit;
  TRY(tx_scan_open(tx, index, after ? after : first, after != NULL, expect, &s->scan));
  return advance_scan(s);
}

void permit_declare_item(struct declare *d, struct ff_str name) {
  if (is_notice_name(name))
    declare_get(d, RECORD_KIND_shard_notice, &(struct shard_notice){.name = name});
  else declare_get(d, RECORD_KIND_named_limit, &(struct named_limit){.name = name});
}

static void declare_due(struct declare *d, uint32_t expect) {
  declare_scan(d, INDEX_limit_due, &first_limit, false, expect);
  declare_scan(d, INDEX_notice_due, &first_notice, false, expect);
}

void permit_declare_due(struct declare *d) { declare_due(d, EXPECTED_DUE); }

bool permit_page_has(const struct permit_page *page, struct ff_str name) {
  for (uint32_t i = 0; i < page->count; i++)
    if (text_equal(page->names[i], name)) return true;
  return false;
}

static void add_name(struct permit_page *page, struct ff_str name) {
  if (!permit_page_has(page, name)) page->names[page->count++] = name;
}

static enum ff_rc add_due(struct tx *tx, enum index_id index, struct permit_page *page,
                          int64_t *next_due_at) {
  struct item_scan s;
  TRY(start_scan(tx, index, NULL, EXPECTED_DUE, &s));
  for (uint32_t added = 0; added < PERMIT_PAGE && s.due_at <= tx_now(tx); added++) {
    add_name(page, s.name);
    enum ff_rc rc = advance_scan(&s);
    if (rc == FF_MISS) tx_scan_want(&s.scan, PERMIT_PAGE);
    TRY(rc);
  }
  if (s.due_at < *next_due_at) *next_due_at = s.due_at;
  return FF_OK;
}

enum ff_rc permit_page_add_due(struct tx *tx, struct permit_page *page, int64_t *next_due_at) {
  *next_due_at = INT64_MAX;
  enum ff_rc worst = add_due(tx, INDEX_notice_due, page, next_due_at);
  tx_note(add_due(tx, INDEX_limit_due, page, next_due_at), &worst);
  return worst;
}

enum ff_rc permit_page_add_next(struct tx *tx, struct permit_page *page, struct ff_str *cursor) {
  struct named_limit limit = {.name = cursor->len ? *cursor : TEXT_LIT("")};
  struct shard_notice notice = {.name = limit.name};
  struct item_scan limits, notices;
  enum ff_rc worst = start_scan(tx, INDEX_limit_by_name, &limit, PERMIT_PAGE, &limits);
  tx_note(start_scan(tx, INDEX_walk_shard_notice, &notice, PERMIT_PAGE, &notices), &worst);
  TRY(worst);
  for (uint32_t added = 1;; added++) {
    bool is_notice_next =
        notices.name.len && (!limits.name.len || text_compare(notices.name, limits.name) < 0);
    struct item_scan *next = is_notice_next ? &notices : &limits;
    *cursor = next->name;
    if (!cursor->len) return FF_OK;
    add_name(page, *cursor);
    if (added == PERMIT_PAGE) return FF_OK;
    TRY(advance_scan(next));
  }
}

/* ---- find_exchange_due ---- */

static void find_declare(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  declare_due(d, 1);
}

static enum ff_rc find_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct find_exchange_due_result *r = result;
  struct item_scan limits, notices;
  (void)args, (void)prep, (void)e;
  TRY(start_scan(tx, INDEX_limit_due, NULL, 1, &limits));
  TRY(start_scan(tx, INDEX_notice_due, NULL, 1, &notices));
  r->next_due_at = limits.due_at < notices.due_at ? limits.due_at : notices.due_at;
  r->count = r->next_due_at <= tx_now(tx);
  return FF_OK;
}

const struct op_code op_code_find_exchange_due = {0, NULL, find_declare, find_run};
