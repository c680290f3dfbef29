/*
 * Finds the fields in which two records differ, without visiting every field. A run has hundreds of
 * fields, and few of them are set or changed.
 */
#ifndef RECORD_DIFFERENCE_H
#define RECORD_DIFFERENCE_H

#include "record/record.h"

/* Positions in the kind's table of fields, in ascending order. */
struct field_list {
  unsigned count;
  uint16_t positions[RECORD_FIELDS_MAX];
};

enum field_scope { ALL_FIELDS, COLD_FIELDS };

/* Agrees with field_equal. */
void record_list_differences(enum record_kind, enum field_scope, const void *a, const void *b,
                             struct field_list *out);
/* Lists the fields that are not at their defaults. */
void record_list_set_fields(enum record_kind, enum field_scope, const void *record,
                            struct field_list *out);

#endif
