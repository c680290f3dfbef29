/*
 * The terminal filter. It never copies an escape sequence through: it parses each one and writes
 * only the colors again, so a sequence that it misreads can show up as text but has no effect.
 */
#include "terminal.h"

#include "out.h"

#include <string.h>
#include <unistd.h>

enum { BELL = 0x07, CANCEL = 0x18, SUBSTITUTE = 0x1a, ESCAPE = 0x1b };

void cli_output_begin(struct cli_output *output, FILE *file, bool raw) {
  *output = (struct cli_output){.file = file, .filtered = !raw && isatty(fileno(file))};
}

/* A carriage return could overwrite a line, so it starts a new one. CR LF is one line break. */
static void write_text(struct cli_output *output, const char *character, size_t len) {
  bool carriage_return = *character == '\r', newline = *character == '\n';
  if (carriage_return || newline) {
    if (!output->after_carriage_return) fputc('\n', output->file);
  } else if (*character == '\t' || !cli_is_control(character, len)) {
    fwrite(character, 1, len, output->file);
  } else {
    return;
  }
  output->after_carriage_return = carriage_return;
}

static void parse_after_escape(struct cli_output *output, char byte) {
  output->parameters_len = 0;
  output->may_be_color = true;
  if (byte == '[') output->state = CLI_ESCAPE_CSI;
  else if (strchr("]PX^_", byte)) output->state = CLI_ESCAPE_STRING;
  else output->state = byte < '0' ? CLI_ESCAPE_INTERMEDIATE : CLI_ESCAPE_NONE;
}

static void parse_csi(struct cli_output *output, char byte) {
  if (byte < '@') {
    bool fits = output->parameters_len < sizeof output->parameters;
    if (fits && strchr("0123456789;:", byte)) output->parameters[output->parameters_len++] = byte;
    else output->may_be_color = false;
    return;
  }
  output->state = CLI_ESCAPE_NONE;
  if (byte != 'm' || !output->may_be_color) return;
  fprintf(output->file, "\033[%.*sm", (int)output->parameters_len, output->parameters);
  output->colored = true;
}

/* A newline also ends a string, so that an unterminated one cannot hide the rest of a log. */
static void parse_string(struct cli_output *output, char byte) {
  if (byte != BELL && byte != CANCEL && byte != SUBSTITUTE && byte != '\n') return;
  output->state = CLI_ESCAPE_NONE;
  if (byte == '\n') write_text(output, &byte, 1);
}

static void filter_character(struct cli_output *output, const char *character, size_t len) {
  unsigned char byte = (unsigned char)*character;
  if (byte == ESCAPE) {
    output->state = CLI_ESCAPE_STARTED;
  } else if (len == 2 && byte == 0xc2 && (unsigned char)character[1] < 0xa0) {
    /* A C1 control is the short form of ESC and the character 0x40 below it. */
    parse_after_escape(output, (char)((unsigned char)character[1] - 0x40));
  } else if (output->state == CLI_ESCAPE_STRING) {
    parse_string(output, *character);
  } else if (output->state == CLI_ESCAPE_NONE || byte < ' ' || byte > '~') {
    output->state = CLI_ESCAPE_NONE;
    write_text(output, character, len);
  } else if (output->state == CLI_ESCAPE_STARTED) {
    parse_after_escape(output, *character);
  } else if (output->state == CLI_ESCAPE_CSI) {
    parse_csi(output, *character);
  } else if (byte >= '0') {
    output->state = CLI_ESCAPE_NONE;
  }
}

static void flush_character(struct cli_output *output) {
  size_t len = output->character_len;
  if (!len) return;
  output->character_len = 0;
  if (cli_utf8_length(output->character, len)) filter_character(output, output->character, len);
  else filter_character(output, "?", 1);
}

static void filter_byte(struct cli_output *output, unsigned char byte) {
  bool continues = (byte & 0xc0) == 0x80;
  if (!continues) flush_character(output);
  output->character[output->character_len++] = (char)byte;
  unsigned char first = (unsigned char)output->character[0];
  size_t expected = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1;
  if (output->character_len == expected) flush_character(output);
}

void cli_output_write(struct cli_output *output, struct ff_bytes bytes) {
  const unsigned char *data = bytes.ptr;
  if (output->filtered)
    for (size_t i = 0; i < bytes.len; i++) filter_byte(output, data[i]);
  else if (bytes.len) fwrite(data, 1, bytes.len, output->file);
}

void cli_output_end(struct cli_output *output) {
  flush_character(output);
  if (output->colored) fputs("\033[0m", output->file);
  *output = (struct cli_output){.file = output->file, .filtered = output->filtered};
}

void cli_print_bytes(struct ff_bytes bytes, bool raw) {
  struct cli_output output;
  cli_output_begin(&output, stdout, raw);
  cli_output_write(&output, bytes);
  cli_output_end(&output);
}
