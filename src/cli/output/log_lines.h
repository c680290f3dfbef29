/*
 * Turns log frames into lines for ff logs and ff tail: it adds timestamps, and holds back all but the last lines.
 */
#ifndef CLI_OUTPUT_LOG_LINES_H
#define CLI_OUTPUT_LOG_LINES_H

#include "terminal.h"

struct log_lines {
  bool timestamps;
  int64_t last; /* hold the output, and print only this many lines at the flush; -1 = print at once */
  bool in_line;
  char *held;
  size_t len;
};

void log_lines_add(struct log_lines *, struct cli_output *, const struct ff_frame *);
/* Frees the memory of lines that cannot be among the last. */
void log_lines_trim(struct log_lines *);
/* Prints the held lines. Later frames are printed at once. */
void log_lines_flush(struct log_lines *, struct cli_output *);

#endif
