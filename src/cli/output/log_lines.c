/*
 * See log_lines.h.
 */
#include "log_lines.h"

#include "cli/args.h"
#include "out.h"

#include <stdlib.h>
#include <string.h>

static void append(struct log_lines *l, struct cli_output *output, const char *text, size_t len) {
  if (l->last < 0) {
    cli_output_write(output, (struct ff_bytes){text, len});
    return;
  }
  l->held = cli_grow(l->held, l->len + len);
  memcpy(l->held + l->len, text, len);
  l->len += len;
}

void log_lines_add(struct log_lines *l, struct cli_output *output, const struct ff_frame *frame) {
  const char *text = frame->payload.ptr;
  char time[32], stamp[48];
  for (size_t left = frame->payload.len; left;) {
    const char *end = l->timestamps ? memchr(text, '\n', left) : NULL;
    size_t len = end ? (size_t)(end - text) + 1 : left;
    if (l->timestamps && !l->in_line) {
      snprintf(stamp, sizeof stamp, "%s.%03d ", cli_time_text(frame->ts, time),
               (int)(frame->ts % 1000));
      append(l, output, stamp, strlen(stamp));
    }
    append(l, output, text, len);
    l->in_line = !end;
    text += len;
    left -= len;
  }
}

void log_lines_trim(struct log_lines *l) {
  size_t start = l->len;
  if (!l->len) return;
  for (int64_t lines = 0; start && lines < l->last; lines++) do
      start--;
    while (start && l->held[start - 1] != '\n');
  memmove(l->held, l->held + start, l->len - start);
  l->len -= start;
}

void log_lines_flush(struct log_lines *l, struct cli_output *output) {
  log_lines_trim(l);
  cli_output_write(output, (struct ff_bytes){l->held, l->len});
  free(l->held);
  *l = (struct log_lines){.timestamps = l->timestamps, .last = -1, .in_line = l->in_line};
}
