/*
 * Output for people: a terminal, or `-o wide`. It uses statuses, plain run IDs and colors. Pipes get the released
 * columns, states and IDs, which scripts parse.
 */
#ifndef CLI_OUTPUT_STYLE_H
#define CLI_OUTPUT_STYLE_H

#include "cli/cli.h"

/* The options of this invocation, which may still change. */
void cli_style_begin(const struct cli *);
bool cli_for_people(void);
/* The same for standard error, which can be a terminal while standard output is redirected. */
bool cli_messages_for_people(void);
/* The columns that a table may use; 0 = any number. */
size_t cli_table_width(FILE *out);

/* Rewrites each `{fp:7}:UUID` in the text to `7.UUID`. */
char *cli_plain_ids(char *text);
/* A run ID in the form for standard output. */
const char *cli_id(const char *id, char out[FF_ID_MAX]);
/* Rewrites the run IDs in a message to the form for standard error. */
char *cli_message_ids(char *text);
/* The first line of a text, cleaned and cut to the buffer. */
const char *cli_first_line(struct ff_str text, char *out, size_t out_size);

/* The escape sequences for headings and for a status, or NULL if it has no color or colors are off. */
const char *cli_heading_color(FILE *out);
const char *cli_status_color(FILE *out, const char *status);
#define CLI_COLOR_END "\033[0m"

#endif
