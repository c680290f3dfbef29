/*
 * Calls operations by name and prints their results, for commands that would otherwise repeat this.
 */
#ifndef CLI_OPERATION_H
#define CLI_OPERATION_H

#include "cli/output/out.h"

/* NULL if the struct has no such field. */
const struct ff_field *cli_find_field(const struct ff_struct *, struct ff_str name);
/* Prints the result as one line of JSON. */
void cli_print_json(const char *operation, const void *result);
/* Prints "SUBJECT  TEXT" for people, or else the result as JSON. */
void cli_print_outcome(const struct cli *, const char *operation, const void *result,
                       const char *subject, const char *text);

/* What cli_apply prints for people. */
struct cli_reply {
  const char *text; /* NULL means the name of the outcome */
  uint8_t if_outcome;
  const char *then;    /* replaces `text` if the result has that outcome */
  const char *subject; /* replaces the subject of cli_apply, except in errors */
};
/* Deleting a limit, budget or quota also releases the runs that wait for its definition. */
#define CLI_DELETED                                                                         \
  ((struct cli_reply){"had no definition; runs no longer wait for one", FF_outcome_deleted, \
                      "deleted"})
/* Calls the operation, prints its outcome or error, and returns the exit code. */
int cli_apply(struct cli *, const char *operation, const void *args, const char *subject,
              struct cli_reply);

/* Iterates over every page of an operation that takes `cursor` and returns `next_cursor`.
 * Set the first four fields and zero the others. */
struct cli_pager {
  struct cli *cli;
  const char *operation, *field; /* `field` is the list in the result */
  void *args;
  struct arena arena;
  void *page;
  const unsigned char *item;
  size_t left, item_size;
  int code;
  struct cli_table table; /* these two are for cli_listing_begin */
  struct cli_list list;
};
/* The next item, valid until the next call. NULL at the end, or after printing an error. */
const void *cli_pager_next(struct cli_pager *);
/* Frees the pager and returns the exit code. */
int cli_pager_end(struct cli_pager *);

/* A pager that prints the items. For a table, cli_listing_next returns each item for the caller to
 * add to `table`. For JSON, it prints all of them and returns NULL. */
void cli_listing_begin(struct cli_pager *, const char *const *headings, size_t columns);
const void *cli_listing_next(struct cli_pager *);
/* `what` names the items in the note about an empty list. */
int cli_listing_end(struct cli_pager *, const char *what);

#endif
