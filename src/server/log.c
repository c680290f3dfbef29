/*
 * Structured log lines on one stream: text for people, JSON for machines. In systemd's journal a
 * line begins with its level (sd-daemon(3)), so that `journalctl -p warning` finds it.
 */
#include "base/json/json.h"
#include "server/server.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

static const char *const level_names[] = {
    [FF_LOG_ERROR] = "error",
    [FF_LOG_WARN] = "warn",
    [FF_LOG_INFO] = "info",
    [FF_LOG_DEBUG] = "debug"};

const char *const log_targets[LOG_TARGETS] = {
    [LOG_SERVER] = "server", [LOG_ENGINE] = "engine", [LOG_HTTP] = "http"};

static const int journal_levels[] = {
    [FF_LOG_ERROR] = 3,
    [FF_LOG_WARN] = 4,
    [FF_LOG_INFO] = 6,
    [FF_LOG_DEBUG] = 7};

/* The variable names the stream systemd made; who has redirected it since writes elsewhere. */
bool log_is_journal(int fd) {
  const char *stream = getenv("JOURNAL_STREAM");
  struct stat st;
  char ours[48];
  if (!stream || fstat(fd, &st) != 0) return false;
  snprintf(ours, sizeof ours, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
  return strcmp(stream, ours) == 0;
}

static void timestamp(char *out, size_t size) {
  struct timespec now;
  struct tm utc;
  char seconds[32];
  clock_gettime(CLOCK_REALTIME, &now);
  gmtime_r(&now.tv_sec, &utc);
  strftime(seconds, sizeof seconds, "%Y-%m-%dT%H:%M:%S", &utc);
  snprintf(out, size, "%s.%03ldZ", seconds, now.tv_nsec / 1000000);
}

/* U+0080 to U+009F. Some terminals read them as the start of an escape sequence. */
static bool is_c1_control(struct ff_str t, size_t at) {
  return (unsigned char)t.ptr[at] == 0xc2 && at + 1 < t.len &&
         ((unsigned char)t.ptr[at + 1] & 0xe0) == 0x80;
}

static void escape_c1_controls(struct buffer *line) {
  struct ff_str text = buffer_text(line);
  struct buffer escaped;
  if (!memchr(text.ptr, 0xc2, text.len)) return;
  buffer_init(&escaped);
  for (size_t i = 0; i < text.len; i++) {
    if (is_c1_control(text, i)) buffer_printf(&escaped, "\\u%04x", (unsigned char)text.ptr[++i]);
    else buffer_append_char(&escaped, text.ptr[i]);
  }
  buffer_fini(line);
  *line = escaped;
}

static bool is_bare(struct ff_str t) {
  for (size_t i = 0; i < t.len; i++)
    if ((unsigned char)t.ptr[i] <= ' ' || strchr("\"=\\\x7f", t.ptr[i]) || is_c1_control(t, i))
      return false;
  return t.len > 0;
}

/* M-40: who did what is told at any level. */
static bool is_wanted(const struct log *log, enum ff_log_level level, const char *target) {
  for (int i = 0; i < LOG_TARGETS; i++)
    if (strcmp(target, log_targets[i]) == 0) return level <= log->levels[i];
  return true;
}

void log_write(const struct log *log, enum ff_log_level level, const char *target,
               const char *message, const struct log_field *fields, size_t count) {
  char at[64];
  struct buffer line;
  if (!log->out || !is_wanted(log, level, target)) return;
  timestamp(at, sizeof at);
  buffer_init(&line);
  if (log->journal) buffer_printf(&line, "<%d>", journal_levels[level]);
  else if (!log->json) buffer_printf(&line, "%s ", at);
  if (log->json)
    buffer_printf(&line, "{\"time\":\"%s\",\"level\":\"%s\",\"target\":\"%s\",\"message\":", at,
                  level_names[level], target);
  else
    buffer_printf(&line, "%-5s %s ", level_names[level], target);
  if (log->json)
    json_write_text(&line, ff_text(message));
  else
    buffer_append_c(&line, message);
  for (size_t i = 0; i < count; i++) {
    buffer_printf(&line, log->json ? ",\"%s\":" : " %s=", fields[i].name);
    if (log->json || !is_bare(fields[i].value))
      json_write_text(&line, fields[i].value);
    else
      buffer_append_text(&line, fields[i].value);
  }
  buffer_append_c(&line, log->json ? "}\n" : "\n");
  escape_c1_controls(&line);
  fwrite(line.ptr, 1, line.len, log->out);
  fflush(log->out);
  buffer_fini(&line);
}
