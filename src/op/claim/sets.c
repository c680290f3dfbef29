/*
 * Searches a large registry of requirement sets: see sets.h.
 *
 * A set is stored as sorted CSV, so the registry in string order forms a prefix tree of capabilities. A search reads
 * one page of a branch. Beyond that page, it reads only the branches that match the worker's capabilities, all in one
 * round.
 */
#include "op/claim/sets.h"

enum {
  FIRST_PAGE = 256, /* enough for most lanes */
  BRANCH_PAGE = 8,  /* doubles at each level, to limit the number of rounds */
  LISTED_MAX =
      4096, /* sets that a listing reads from the registry, and runs that it reads for the remaining sets */
  LISTED_PAGE = 128, /* runs of one set that it reads before it seeks to the next set */
  LEAPS_MAX = 8      /* the number of such seeks, each of which costs rounds */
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

/* *last is the last set of the page, or absent if the branch has no more sets. */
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
  return set || rc == FF_UNREADABLE ? s->to.visit(s->to.user, required)
                                    : rc; /* only the key is needed */
}

/* Searches the part of a branch after `last`. `page` is the page size for its sub-branches. */
static enum ff_rc search_after(const struct search *s, struct branch b, struct ff_str last,
                               uint32_t page) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str one; capabilities_next(&b.rest, &one);) {
    struct branch in = {.stem = arena_printf(tx_arena(s->tx), TEXT_FMT TEXT_FMT ",",
                                             TEXT_ARG(b.stem), TEXT_ARG(one)),
                        .rest = b.rest};
    struct ff_str set = text_of(in.stem.ptr, in.stem.len - 1), end = {0};
    if (text_compare(set, last) > 0) tx_note(look_up(s, set), &worst);
    if (!in.rest.len) break;
    if (starts_with(last, in.stem)) tx_note(search_after(s, in, last, page), &worst);
    else if (text_compare(in.stem, last) > 0) tx_note(read_page(s, in.stem, page, &end), &worst);
    if (text_present(end)) tx_note(search_after(s, in, end, 2 * page), &worst);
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
  return text_present(last) ? search_after(&s, all, last, BRANCH_PAGE) : FF_OK;
}

/* ---- for a listing ---- */

/* Scans the eligible runs of the sets after `required`. The scan continues into other lanes. */
static enum ff_rc open_after(const struct search *s, struct ff_str required, struct tx_scan *scan) {
  struct execution from = {.lane_id = s->lane_id,
                           .required_capabilities = required,
                           .priority = INT32_MIN,
                           .created_at = INT64_MAX};
  return tx_scan_open(s->tx, INDEX_execution_eligible_all, &from, true, LISTED_PAGE, scan);
}

/* Finds the remaining sets by scanning the eligible runs. */
static enum ff_rc list_after(const struct search *s, struct ff_str last) {
  struct tx_scan scan;
  TRY(open_after(s, last, &scan));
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
      TRY(open_after(s, last, &scan));
    }
  }
  return FF_OK;
}

enum ff_rc sets_listed(struct tx *tx, struct ff_str lane_id, struct sets_visitor to) {
  struct search s = {tx, lane_id, NULL, to};
  struct ff_str last;
  TRY(read_page(&s, TEXT_LIT(""), LISTED_MAX, &last));
  enum ff_rc rc = text_present(last) ? list_after(&s, last) : FF_OK;
  return rc == FF_UNREADABLE ? FF_OK : rc; /* one unreadable run must not fail the whole listing */
}
