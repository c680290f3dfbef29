/*
 * Escapes user data for display in a terminal, or as a shell word.
 *
 * Payloads, file names and command lines are untrusted, so nothing in them may control the terminal.
 */
#include "cli/args.h"
#include "base/net/password.h"
#include "base/utf8.h"
#include "out.h"

#include <stdlib.h>
#include <string.h>

size_t cli_utf8_length(const char *text, size_t len) {
  uint32_t point;
  return utf8_step(text, len, &point);
}

/* Whether a terminal would interpret the character: 7-bit and 8-bit controls, line and paragraph separators,
 * bidirectional controls and annotation marks. */
bool cli_is_control(const char *character, size_t len) {
  static const uint32_t ranges[][2] = {{0, 0x1f},        {0x7f, 0x9f},     {0x61c, 0x61c},
                                       {0x200e, 0x200f}, {0x2028, 0x202e}, {0x2066, 0x206f},
                                       {0xfff9, 0xfffb}};
  uint32_t point = 0;
  (void)utf8_step(character, len, &point);
  for (size_t i = 0; i < CLI_COUNT(ranges); i++)
    if (point >= ranges[i][0] && point <= ranges[i][1]) return true;
  return false;
}

char *cli_clean(char *text) {
  size_t len = strlen(text), out = 0;
  for (size_t at = 0; at < len;) {
    size_t step = cli_utf8_length(text + at, len - at);
    if (!step) text[out++] = '?';
    else if (cli_is_control(text + at, step)) text[out++] = ' ';
    else {
      memmove(text + out, text + at, step);
      out += step;
    }
    at += step ? step : 1;
  }
  text[out] = '\0';
  return text;
}

char *cli_clean_copy(const char *text) { return cli_clean(cli_copy(text, strlen(text))); }

char *cli_formatted(const char *format, va_list values) {
  va_list again;
  va_copy(again, values);
  int len = vsnprintf(NULL, 0, format, again);
  va_end(again);
  if (len < 0) return cli_copy("", 0);
  char *text = cli_alloc((size_t)len + 1);
  vsnprintf(text, (size_t)len + 1, format, values);
  password_strip_message(text);
  return cli_clean(text);
}

void cli_print_line(const char *format, ...) {
  va_list values;
  va_start(values, format);
  char *line = cli_formatted(format, values);
  va_end(values);
  puts(line);
  free(line);
}

const char *cli_str(struct ff_str text, char *out, size_t out_size) {
  size_t len = text.len < out_size ? text.len : out_size - 1;
  if (len) memcpy(out, text.ptr, len);
  out[len] = '\0';
  return out;
}

const char *cli_line(struct ff_str text, char *out, size_t out_size) {
  size_t len = text.len < out_size ? text.len : out_size - 1, whole = len;
  while (whole < text.len && whole && ((unsigned char)text.ptr[whole] & 0xc0) == 0x80) whole--;
  cli_str((struct ff_str){text.ptr, whole}, out, out_size);
  for (char *at = out; at < out + whole; at++)
    if (!*at) *at = ' ';
  return cli_clean(out);
}

bool cli_is_text(const void *data, size_t size) {
  const char *text = data;
  for (size_t at = 0; at < size;) {
    unsigned char byte = (unsigned char)text[at];
    size_t len = cli_utf8_length(text + at, size - at);
    if (!len || (byte < 0x20 && byte != '\n' && byte != '\t' && byte != '\r') || byte == 0x7f)
      return false;
    at += len;
  }
  return true;
}

/* ---- for a shell ---- */

static const char plain[] =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=@%+,";

/* Uses $'…', the only quoting that can escape control characters. */
static void quote_controls(FILE *out, const char *text) {
  size_t len = strlen(text);
  fputs("$'", out);
  for (size_t at = 0; at < len;) {
    size_t step = cli_utf8_length(text + at, len - at), size = step ? step : 1;
    if (!step || cli_is_control(text + at, step))
      for (size_t i = 0; i < size; i++) fprintf(out, "\\%03o", (unsigned char)text[at + i]);
    else if (text[at] == '\'' || text[at] == '\\') fprintf(out, "\\%c", text[at]);
    else fwrite(text + at, 1, size, out);
    at += size;
  }
  fputc('\'', out);
}

static void quote(FILE *out, const char *text) {
  fputc('\'', out);
  for (; *text; text++)
    if (*text == '\'') fputs("'\\''", out);
    else fputc(*text, out);
  fputc('\'', out);
}

const char *cli_quoted(const char *text, char *out, size_t out_size) {
  char *clean = cli_clean_copy(text);
  bool shown = strcmp(clean, text) == 0;
  free(clean);
  char *word = NULL;
  size_t len = 0;
  FILE *file = open_memstream(&word, &len);
  if (file) {
    /* zsh expands a leading '=' */
    if (shown && *text && *text != '=' && !text[strspn(text, plain)]) fputs(text, file);
    else (shown ? quote : quote_controls)(file, text);
  }
  bool fits = file && fclose(file) == 0 && len < out_size;
  snprintf(out, out_size, "%s", fits ? word : "'...'");
  free(word);
  return out;
}
