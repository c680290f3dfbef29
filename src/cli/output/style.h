/*
 * How text output looks. A pipe gets the same words and IDs as a terminal. Only color and width differ.
 */
#ifndef CLI_OUTPUT_STYLE_H
#define CLI_OUTPUT_STYLE_H

#include "cli/cli.h"

/* The options of this invocation, which may still change. */
void cli_style_begin(const struct cli *);
/* The columns that a table may use; 0 = any number. */
size_t cli_table_width(FILE *out);
/* The rows of a list without --limit or --all. A pipe gets all, because a script would miss the note about more. */
int64_t cli_default_limit(const struct cli *);

/* Rewrites each `{fp:7}:UUID` in the text to `7.UUID`. */
char *cli_plain_ids(char *text);
/* A copy of the run ID in that form. */
const char *cli_id(const char *id, char out[FF_ID_MAX]);
/* The first line of a text, cleaned and cut to the buffer. */
const char *cli_first_line(struct ff_str text, char *out, size_t out_size);

/* The escape sequences for headings and for a status, or NULL if it has no color or colors are off. */
const char *cli_heading_color(FILE *out);
const char *cli_status_color(FILE *out, const char *status);
#define CLI_COLOR_END "\033[0m"

#endif
