/*
 * Finds the end of a shell command. It follows quotes, here-documents and compound commands far enough to decide
 * whether a shell would continue on the next line.
 *
 * It covers POSIX, and those extensions of bash and other shells that affect where a command ends. It runs nothing,
 * and doesn't validate other syntax.
 */
#ifndef CLI_RUN_SHELL_H
#define CLI_RUN_SHELL_H

#include "bashism.h"

#include <stdbool.h>
#include <stddef.h>

struct shell_problem {
  size_t at;      /* offset of the unmatched token */
  bool unclosed;  /* the text ended before the command did */
  char what[120]; /* "the quote \" is not closed" */
};

struct shell_jobs {
  size_t *ends; /* the offset after each operator; the caller provides an element for each `&` in the text */
  size_t count;
  bool ends_in_background; /* nothing but `done`, `fi` or `}` follows the last one */
};

/* Returns the length of the first command in `text`, including any final newline, or 0 if there is a problem. `text`
 * must use LF line endings, and must not start with a blank line or a comment. */
size_t shell_command(const char *text, size_t len, struct shell_problem *problem);
/* Whether all commands in `text` are complete. As with `sh -c`, the text may end inside a here-document or with a
 * backslash. */
bool shell_text(const char *text, size_t len, struct shell_problem *problem);
/* Finds the `&` operators outside parentheses. Finds none if `text` is incomplete. */
void shell_find_jobs(const char *text, size_t len, struct shell_jobs *jobs);
/* Finds the bash syntax in `text`, up to the first problem that shell_text would report. */
void shell_find_bashisms(const char *text, size_t len, struct bashisms *found);

#endif
