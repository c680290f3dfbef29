/*
 * Finds the limits and notices that an exchange of permits has to cover.
 */
#ifndef OP_PERMIT_PAGES_H
#define OP_PERMIT_PAGES_H

#include "op/limit/permit.h"

/* The names of some limits and notices, without duplicates. */
struct permit_page {
  struct ff_str names[3 * PERMIT_PAGE];
  uint32_t count;
};

void permit_declare_item(struct declare *, struct ff_str name);
void permit_declare_due(struct declare *);

bool permit_page_has(const struct permit_page *, struct ff_str name);
/* Adds up to PERMIT_PAGE due limits and as many due notices. *next_due_at is the earliest time of
 * the others, or INT64_MAX. */
enum ff_rc permit_page_add_due(struct tx *, struct permit_page *, int64_t *next_due_at) MUST_USE;
/* Adds up to PERMIT_PAGE names after *cursor, and advances the cursor. It is absent at the end. */
enum ff_rc permit_page_add_next(struct tx *, struct permit_page *, struct ff_str *cursor) MUST_USE;

#endif
