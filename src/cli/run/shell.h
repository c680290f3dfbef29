/*
 * Where a command in shell language ends: the rules of quotes, here-documents and compound commands, as far as they
 * decide whether a shell reads on in the next line.
 *
 * POSIX, and what bash and others add to it where that changes the end. Runs nothing, and does not judge the rest.
 */
#ifndef CLI_RUN_SHELL_H
#define CLI_RUN_SHELL_H

#include "bashism.h"

#include <stdbool.h>
#include <stddef.h>

struct shell_problem {
  size_t at;      /* offset of what is not closed, or closes nothing */
  bool unclosed;  /* the text ended before the command did */
  char what[120]; /* "the quote \" is not closed" */
};

/* Reads the command that `text` begins with. Answers its length, with the line end behind it, if any; 0: there is a
 * problem. `text` begins neither with a blank line nor with a comment, and has LF as line ends. */
size_t shell_command(const char *text, size_t len, struct shell_problem *problem);
/* Whether `text` is whole, however many commands it has. What its end closes (a here-document, a last backslash) is
 * fine, as it is for `sh -c`. */
bool shell_text(const char *text, size_t len, struct shell_problem *problem);
/* Finds the bash syntax in `text`, up to the first problem that shell_text would report. */
void shell_find_bashisms(const char *text, size_t len, struct bashisms *found);

#endif
