/*
 * Operations by name (operation.h), using the library's descriptions of their structs.
 */
#include "cli/operation.h"

#include "cli/args.h"

#include <stdlib.h>

const struct ff_field *cli_find_field(const struct ff_struct *description, struct ff_str name) {
  for (uint32_t i = 0; i < description->field_count; i++)
    if (text_equal_c(name, description->fields[i].name)) return &description->fields[i];
  return NULL;
}

static void *field_address(const struct ff_struct *description, void *value, const char *name) {
  const struct ff_field *field = cli_find_field(description, ff_text(name));
  INVARIANT(field);
  return (char *)value + field->offset;
}

void cli_print_json(const char *operation, const void *result) {
  cli_json_struct(stdout, ff_operation_find(ff_text(operation))->result, result);
  putchar('\n');
}

void cli_print_outcome(const struct cli *cli, const char *operation, const void *result,
                       const char *subject, const char *text) {
  if (cli->format == CLI_TABLE) cli_print_line("%s  %s", subject, text);
  else cli_print_json(operation, result);
}

int cli_apply(struct cli *cli, const char *operation, const void *args, const char *subject,
              struct cli_reply reply) {
  const struct ff_operation *op = ff_operation_find(ff_text(operation));
  struct ff_error error = {0};
  void *result = cli_alloc(op->result->size);
  if (ff_call(cli->engine, op, args, result, &error) != FF_OK) {
    free(result);
    return cli_fail_about(cli, subject, &error);
  }
  if (reply.then || !reply.text) {
    uint8_t outcome = *(uint8_t *)field_address(op->result, result, "outcome");
    if (reply.then && outcome == reply.if_outcome) reply.text = reply.then;
    if (!reply.text) reply.text = ff_word(FF_WORD_outcome, outcome);
  }
  cli_print_outcome(cli, operation, result, reply.subject ? reply.subject : subject, reply.text);
  ff_clear(result);
  free(result);
  return CLI_OK;
}

/* Returns false after the last page or an error. */
static bool fetch_page(struct cli_pager *p) {
  const struct ff_operation *op = ff_operation_find(ff_text(p->operation));
  struct ff_error error = {0};
  if (p->page) {
    const struct ff_str *next = field_address(op->result, p->page, "next_cursor");
    if (!next->len) return false;
    *(struct ff_str *)field_address(op->args, p->args, "cursor") = arena_text(&p->arena, *next);
    ff_clear(p->page);
  }
  p->page = arena_zalloc(&p->arena, op->result->size);
  if (ff_call(p->cli->engine, op, p->args, p->page, &error) != FF_OK) {
    p->page = NULL;
    p->code = cli_fail(p->cli, &error);
    return false;
  }
  struct ff_bytes list; /* every list has this layout, with a count for the length */
  memcpy(&list, field_address(op->result, p->page, p->field), sizeof list);
  p->item = list.ptr;
  p->left = list.len;
  p->item_size = cli_described(p->operation, p->field)->size;
  return true;
}

const void *cli_pager_next(struct cli_pager *p) {
  while (!p->left)
    if (!fetch_page(p)) return NULL;
  p->left--;
  p->item += p->item_size;
  return p->item - p->item_size;
}

int cli_pager_end(struct cli_pager *p) {
  if (p->page) ff_clear(p->page);
  arena_fini(&p->arena);
  return p->code;
}

void cli_listing_begin(struct cli_pager *p, const char *const *headings, size_t columns) {
  if (p->cli->format == CLI_TABLE) cli_table_init(&p->table, headings, columns);
  else cli_list_begin(&p->list, p->cli);
}

const void *cli_listing_next(struct cli_pager *p) {
  if (p->cli->format == CLI_TABLE) return cli_pager_next(p);
  const struct ff_struct *description = cli_described(p->operation, p->field);
  for (const void *item; (item = cli_pager_next(p));) cli_list_item(&p->list, description, item);
  return NULL;
}

int cli_listing_end(struct cli_pager *p, const char *what) {
  return cli_end_rows(p->cli, cli_pager_end(p), &p->table, &p->list, what);
}
