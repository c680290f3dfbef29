/*
 * Requirement sets among many: see sets.h.
 *
 * A set is sorted CSV, so the registry is a tree of capabilities in the order of its texts. A search reads a page of a
 * branch, and of what lies behind that page only the branches that the worker's capabilities name, all in one round.
 */
#include "op/claim/sets.h"

enum {
  FIRST_PAGE = 256, /* most lanes have no more */
  BRANCH_PAGE = 8,  /* doubles with each branch in a branch, so that the rounds stay few */
  LISTED_MAX =
      4096, /* sets that a listing takes from the registry, and executions of those behind */
  LISTED_PAGE = 128, /* executions of one set; then it leaps over the rest, */
  LEAPS_MAX = 8      /* so many times: each costs rounds */
};

struct search {
  struct tx *tx;
  struct ff_str lane_id;
  const struct ff_str *capabilities; /* NULL = every set */
  struct sets_visitor to;
};

/* The sets that begin with `stem`, which is empty or ends with a comma. */
struct branch {
  struct ff_str stem;
  struct ff_str rest; /* the worker's capabilities that may follow it */
};

void sets_declare(struct declare *d, struct ff_str lane_id) {
  declare_scan(d, INDEX_requirement_set_by_lane, &(struct requirement_set){.lane_id = lane_id},
               false, FIRST_PAGE + 1);
}

static bool starts_with(struct ff_str text, struct ff_str first) {
  return text.len >= first.len && text_equal(text_of(text.ptr, first.len), first);
}

/* *last: where the page ends; absent when the branch has no more. */
static enum ff_rc read_page(const struct search *s, struct ff_str stem, uint32_t page,
                            struct ff_str *last) {
  struct requirement_set from = {.lane_id = s->lane_id, .required_capabilities = stem};
  struct ff_str required = {0};
  struct tx_scan scan;
  *last = required;
  TRY(tx_scan_open(s->tx, INDEX_requirement_set_by_lane, &from, stem.len > 0,
                   (page < FIRST_PAGE ? page : FIRST_PAGE) + 1, &scan));
  for (uint32_t seen = 0;; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct requirement_set *set = record;
    if (!set || !starts_with(set->required_capabilities, stem)) return FF_OK;
    if (seen == page) break;
    required = set->required_capabilities;
    if (!s->capabilities || capabilities_cover(*s->capabilities, required))
      TRY(s->to.visit(s->to.user, required));
  }
  *last = required;
  return FF_OK;
}

/* ---- for a worker ---- */

static enum ff_rc look_up(const struct search *s, struct ff_str required) {
  struct requirement_set key = {.lane_id = s->lane_id, .required_capabilities = required};
  const struct requirement_set *set = NULL;
  enum ff_rc rc = tx_get_requirement_set(s->tx, &key, &set);
  return set || rc == FF_UNREADABLE ? s->to.visit(s->to.user, required) : rc; /* the key is all */
}

/* What a branch has behind `last`. page: of the branches in it. */
static enum ff_rc search_behind(const struct search *s, struct branch b, struct ff_str last,
                                uint32_t page) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str one; capabilities_next(&b.rest, &one);) {
    struct branch in = {.stem = arena_printf(tx_arena(s->tx), TEXT_FMT TEXT_FMT ",",
                                             TEXT_ARG(b.stem), TEXT_ARG(one)),
                        .rest = b.rest};
    struct ff_str set = text_of(in.stem.ptr, in.stem.len - 1), end = {0};
    if (text_compare(set, last) > 0) tx_note(look_up(s, set), &worst);
    if (!in.rest.len) break;
    if (starts_with(last, in.stem)) tx_note(search_behind(s, in, last, page), &worst);
    else if (text_compare(in.stem, last) > 0) tx_note(read_page(s, in.stem, page, &end), &worst);
    if (text_present(end)) tx_note(search_behind(s, in, end, 2 * page), &worst);
  }
  return worst;
}

enum ff_rc sets_covered(struct tx *tx, struct ff_str lane_id, struct ff_str capabilities,
                        struct sets_visitor to) {
  struct search s = {tx, lane_id, &capabilities, to};
  struct branch all = {TEXT_LIT(""), capabilities};
  struct ff_str last;
  if (!text_nonempty(capabilities)) return FF_OK;
  TRY(read_page(&s, all.stem, FIRST_PAGE, &last));
  return text_present(last) ? search_behind(&s, all, last, BRANCH_PAGE) : FF_OK;
}

/* ---- for a listing ---- */

/* The eligible work of the sets behind that one, and then of other lanes. */
static enum ff_rc open_behind(const struct search *s, struct ff_str required,
                              struct tx_scan *scan) {
  struct execution from = {.lane_id = s->lane_id,
                           .required_capabilities = required,
                           .priority = INT32_MIN,
                           .created_at = INT64_MAX};
  return tx_scan_open(s->tx, INDEX_execution_eligible_all, &from, true, LISTED_PAGE, scan);
}

/* The work itself says which sets have any. */
static enum ff_rc list_behind(const struct search *s, struct ff_str last) {
  struct tx_scan scan;
  TRY(open_behind(s, last, &scan));
  for (uint32_t seen = 0, leaps = 0, same = 0; seen < LISTED_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || !text_equal(x->lane_id, s->lane_id)) break;
    if (!text_equal(x->required_capabilities, last)) {
      last = x->required_capabilities;
      TRY(s->to.visit(s->to.user, last));
      same = 0;
    } else if (++same == LISTED_PAGE && leaps++ < LEAPS_MAX) {
      TRY(open_behind(s, last, &scan));
    }
  }
  return FF_OK;
}

enum ff_rc sets_listed(struct tx *tx, struct ff_str lane_id, struct sets_visitor to) {
  struct search s = {tx, lane_id, NULL, to};
  struct ff_str last;
  TRY(read_page(&s, TEXT_LIT(""), LISTED_MAX, &last));
  enum ff_rc rc = text_present(last) ? list_behind(&s, last) : FF_OK;
  return rc == FF_UNREADABLE ? FF_OK : rc; /* one execution must not fail the list of the others */
}
