/*
 * Results on standard output: aligned tables, and JSON made from the library's own description of each struct.
 */
#ifndef CLI_OUTPUT_OUT_H
#define CLI_OUTPUT_OUT_H

#include "cli/cli.h"

#include <stdarg.h>

/* ---- tables: plain text, aligned columns, two spaces between them ---- */
struct cli_table {
  size_t columns, count, capacity; /* count and capacity in cells */
  char **cells;                    /* the first row is the headings */
  size_t *printed_widths;          /* of each column; NULL until rows are printed */
};
void cli_table_init(struct cli_table *table, const char *const *headings, size_t columns);
/* Adds a row; NULL cells show as "-". Control characters become spaces. */
void cli_table_add(struct cli_table *table, const char *const *cells);
/* Prints and releases. On a terminal, the table is fitted to its width (table_fit.c). */
void cli_table_print(struct cli_table *table, FILE *out);
/* Prints and releases the rows so far, so that a long list starts at once. Later rows can widen the columns. */
void cli_table_flush(struct cli_table *table, FILE *out);
/* Releases without printing. */
void cli_table_fini(struct cli_table *table);

/* Two-column output of one thing: `name  value` lines. NULL and "" are left out. */
void cli_show(FILE *out, const char *name, const char *value);

/* ---- JSON ---- */
void cli_json_text(FILE *out, const char *text, size_t len);
/* Prints a document that is JSON already. */
void cli_json_document(FILE *out, const char *json, size_t len);
void cli_json_on_one_line(FILE *out, struct ff_str json);
/* One struct as an object on one line. Absent text, ids and times are null; bytes are base64; words are text. */
void cli_json_struct(FILE *out, const struct ff_struct *description, const void *value);
/* A list as -o asks: an array for json, one object a line for jsonl. Call begin, item for each, end. */
struct cli_list {
  FILE *out;
  bool array;
  size_t count;
};
void cli_list_begin(struct cli_list *list, const struct cli *cli);
void cli_list_item(struct cli_list *list, const struct ff_struct *description, const void *value);
/* Adds the field "status", unless it is NULL. The word must need no escaping. */
void cli_list_item_with_status(struct cli_list *list, const struct ff_struct *description,
                               const void *value, const char *status);
void cli_list_end(struct cli_list *list);
/* Ends what a verb lists, as a table or as JSON, and releases the table. When there was none of `what`, a note names
 * the store; NULL = without it. Answers `code`. */
int cli_end_rows(const struct cli *cli, int code, struct cli_table *table, struct cli_list *list,
                 const char *what);
/* The description of a member of an operation's result, NULL when there is none. */
const struct ff_struct *cli_described(const char *operation, const char *member);

/* ---- texts ---- */
void cli_base64(FILE *out, const void *data, size_t size);
/* Decodes base64 (padding optional); false when it is none. Free *data. */
bool cli_base64_decode(const char *text, size_t len, unsigned char **data, size_t *size);
/* "2025-11-21 11:03:04" local time; "" for 0. */
const char *cli_time_text(int64_t ms, char out[32]);
/* A line on the steps of an execution, when it has any (steps.c). */
void cli_show_steps(const struct cli *cli, const char *execution_id);
/* What the engine says of waiting work, in which times are ms since the epoch, as a line with times for people. */
const char *cli_detail(struct ff_str detail, char *out, size_t out_size);
/* "1.5s", "2m03s", "1h05m". */
const char *cli_span_text(int64_t ms, char out[32]);
/* An ff_str as a C string cut to the buffer. */
const char *cli_str(struct ff_str text, char *out, size_t out_size);
/* Makes a text fit for a terminal, in place: what would act on it becomes a space, broken UTF-8 '?'. All that is
 * printed for people goes through here. */
char *cli_clean(char *text);
/* Such a text made anew; free it. */
char *cli_clean_copy(const char *text);
char *cli_formatted(const char *format, va_list values) __attribute__((format(printf, 1, 0)));
/* An ff_str as such a text, cut to the buffer. */
const char *cli_line(struct ff_str text, char *out, size_t out_size);
/* Who uses us, for what people approve and answer (signal.c). */
const char *cli_own_name(char out[32]);
/* Prints one line on standard output, cleaned with cli_clean. */
void cli_print_line(const char *format, ...) CLI_PRINTF(1, 2);
/* Whether a terminal would act on this UTF-8 character instead of showing it. */
bool cli_is_control(const char *character, size_t len);
/* One word of a command that people copy to a shell; as it is when no shell would touch it. A word that does not fit
 * becomes '...', because a cut one could leave its quote open. */
const char *cli_quoted(const char *text, char *out, size_t out_size);
/* Whether bytes are UTF-8 without control characters other than tab and line ends. */
bool cli_is_text(const void *data, size_t size);
/* Length of the UTF-8 sequence at text[0..len), 0 when it is none. */
size_t cli_utf8_length(const char *text, size_t len);

#endif
