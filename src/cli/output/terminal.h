/*
 * Writes a run's bytes (logs, input, result) so that they cannot control a terminal.
 *
 * A pipe or a file gets the bytes unchanged. A terminal gets text, tabs, newlines and colors (SGR
 * sequences) only. The state carries over between writes, because a frame can end in the middle of
 * an escape sequence or a UTF-8 character.
 */
#ifndef CLI_OUTPUT_TERMINAL_H
#define CLI_OUTPUT_TERMINAL_H

#include "cli/cli.h"

enum cli_escape_state {
  CLI_ESCAPE_NONE,
  CLI_ESCAPE_STARTED,      /* after ESC */
  CLI_ESCAPE_INTERMEDIATE, /* in a sequence such as ESC ( B */
  CLI_ESCAPE_CSI,          /* after ESC [ */
  CLI_ESCAPE_STRING        /* in an OSC, DCS, SOS, PM or APC string */
};

struct cli_output {
  FILE *file;
  bool filtered;
  enum cli_escape_state state;
  char character[4]; /* the incomplete UTF-8 character so far */
  size_t character_len;
  char parameters[128]; /* of the current CSI sequence */
  size_t parameters_len;
  bool may_be_color; /* the current CSI sequence has had only SGR parameters */
  bool colored;      /* a color was written, so the end must reset it */
  bool after_carriage_return;
};

/* `raw` turns the filter off. */
void cli_output_begin(struct cli_output *output, FILE *file, bool raw);
void cli_output_write(struct cli_output *output, struct ff_bytes bytes);
/* Drops an unfinished sequence and resets the colors. The output can then take another stream. */
void cli_output_end(struct cli_output *output);

/* Writes one complete value to standard output. */
void cli_print_bytes(struct ff_bytes bytes, bool raw);

#define CLI_RAW_OPTION {"raw", 0, NULL, "don't filter escape sequences on a terminal"}

#endif
