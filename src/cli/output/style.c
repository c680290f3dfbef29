/*
 * See style.h.
 */
#include "style.h"

#include "base/os/terminal.h"
#include "out.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { UUID_LEN = 36 };

static const struct cli *current;

void cli_style_begin(const struct cli *cli) { current = cli; }

int64_t cli_default_limit(const struct cli *cli) {
  return cli->watch || isatty(STDOUT_FILENO) ? CLI_LIMIT : INT64_MAX;
}

size_t cli_table_width(FILE *out) {
  int fd = fileno(out);
  if ((current && current->wide) || fd < 0) return 0;
  return os_terminal_size(fd).columns;
}

char *cli_plain_ids(char *text) {
  for (char *at = text; (at = strstr(at, "{fp:")); at++) {
    size_t digits = strspn(at + 4, "0123456789");
    char *uuid = at + 4 + digits;
    if (!digits || strncmp(uuid, "}:", 2) != 0 || strspn(uuid + 2, "0123456789abcdef-") < UUID_LEN)
      continue;
    if (at > text && at[-1] == ':') continue; /* part of a cursor */
    memmove(at, at + 4, digits);
    at[digits] = '.';
    memmove(at + digits + 1, uuid + 2, strlen(uuid + 2) + 1);
  }
  return text;
}

const char *cli_id(const char *id, char out[FF_ID_MAX]) {
  snprintf(out, FF_ID_MAX, "%s", id);
  return cli_plain_ids(out);
}

const char *cli_first_line(struct ff_str text, char *out, size_t out_size) {
  const char *end = text.len ? memchr(text.ptr, '\n', text.len) : NULL;
  if (end) text.len = (size_t)(end - text.ptr);
  return cli_line(text, out, out_size);
}

static bool has_colors(FILE *out) {
  const char *off = getenv("NO_COLOR"), *terminal = getenv("TERM");
  return !(off && *off) && !(terminal && strcmp(terminal, "dumb") == 0) && isatty(fileno(out));
}

const char *cli_heading_color(FILE *out) { return has_colors(out) ? "\033[1m" : NULL; }

const char *cli_status_color(FILE *out, const char *status) {
  static const char *const colors[][2] = {
      {"\033[32m", " completed "},
      {"\033[31m", " failed timed_out blocked "},
      {"\033[33m", " retrying interrupted throttled paused awaiting_approval draining disabled "},
      {"\033[36m", " running "},
      {"\033[2m", " cancelled skipped withdrawn "}};
  char word[32];
  if (snprintf(word, sizeof word, " %s ", status) >= (int)sizeof word) return NULL;
  for (size_t i = 0; i < CLI_COUNT(colors); i++)
    if (strstr(colors[i][1], word)) return has_colors(out) ? colors[i][0] : NULL;
  return NULL;
}
