/*
 * Counts of requests and their durations by method, route and status, the same of operations, and the answer of
 * /metrics: these and all that this process has counted (M-1, M-2; base/metrics.h).
 *
 * Tables for all loops, of a fixed size: routes, methods, statuses and operations are few. A slot is taken
 * once by a compare-and-swap of its key and counted without a lock afterwards.
 */
#include "server/impl.h"

#include "base/metrics.h"
#include "op/op.h"

#include <stdlib.h>

#define SLOTS 1024 /* label sets; more are not counted */
#define ERRORS 1024 /* the same of operations that failed */

static const char *const methods[] = {"OTHER", "GET",    "HEAD",    "POST",    "PUT",
                                      "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"};

struct slot {
  _Atomic uint64_t key; /* 0: free */
  struct metric_times times;
};

struct metrics {
  struct slot slots[SLOTS];
  struct metric_times operations[OP_COUNT][2]; /* the second: calls that may wait */
  struct {
    _Atomic uint64_t key, count;
  } errors[ERRORS];
};

struct metrics *metrics_new(void) { return heap_zalloc(sizeof(struct metrics)); }
void metrics_free(struct metrics *m) { free(m); }

/* Paths are texts of the program: their address is their name. 47 bits, 4 of the method, 10 of the
 * status. */
static uint64_t key_of(const char *path, size_t method, int status) {
  return (uint64_t)(uintptr_t)path << 14 | (uint64_t)method << 10 | (unsigned)status;
}

static const char *path_of(uint64_t key) { return (const char *)(uintptr_t)(key >> 14); }

static struct slot *slot_of(struct metrics *m, uint64_t key) {
  size_t at = hash_mix64(key) % SLOTS;
  for (size_t i = 0; i < SLOTS; i++, at = (at + 1) % SLOTS) {
    uint64_t found = atomic_load(&m->slots[at].key), nobody = 0;
    if (found == key) return &m->slots[at];
    if (found) continue;
    if (atomic_compare_exchange_strong(&m->slots[at].key, &nobody, key) || nobody == key)
      return &m->slots[at];
  }
  return NULL;
}

static size_t method_index(const char *method) {
  for (size_t i = 1; i < ARRAY_LEN(methods); i++)
    if (strcmp(methods[i], method) == 0) return i;
  return 0;
}

const char *metrics_method(const char *method) { return methods[method_index(method)]; }

void metrics_count(struct metrics *m, const char *method, const char *path, int status,
                   uint64_t us) {
  struct slot *s = slot_of(m, key_of(path, method_index(method), status));
  if (!s) return;
  metric_times_add(&s->times, us);
}

/* 10 bits of the status, 10 of the code, the operation. */
static void count_error(struct metrics *m, uint64_t op, enum ff_code code, int status) {
  uint64_t key = op << 20 | (uint64_t)code << 10 | (unsigned)status;
  size_t at = hash_mix64(key) % ERRORS;
  for (size_t i = 0; i < ERRORS; i++, at = (at + 1) % ERRORS) {
    uint64_t found = atomic_load(&m->errors[at].key);
    if (!found && atomic_compare_exchange_strong(&m->errors[at].key, &found, key)) found = key;
    if (found != key) continue;
    m->errors[at].count++;
    return;
  }
}

void metrics_count_operation(struct metrics *m, const struct ff_operation *op, bool waits,
                             enum ff_code code, int status, uint64_t us) {
  size_t count, index = (size_t)(op - ff_operations(&count));
  metric_times_add(&m->operations[index][waits], us);
  if (code) count_error(m, index, code, status);
}

static void labels(uint64_t key, struct buffer *out) {
  buffer_printf(out, "method=\"%s\",path=\"%s\",status=\"%d\"", methods[key >> 10 & 15],
                path_of(key), (int)(key & 1023));
}

static void write_counts(const struct metrics *m, struct buffer *out) {
  buffer_append_c(out, "# HELP ff_http_requests_total HTTP requests served.\n"
                       "# TYPE ff_http_requests_total counter\n");
  for (size_t i = 0; i < SLOTS; i++) {
    uint64_t key = atomic_load(&m->slots[i].key);
    if (!key) continue;
    buffer_append_c(out, "ff_http_requests_total{");
    labels(key, out);
    buffer_printf(out, "} %llu\n", (unsigned long long)metric_times_count(&m->slots[i].times));
  }
}

static void write_durations(const struct metrics *m, struct buffer *out) {
  static const char name[] = "ff_http_request_duration_seconds";
  struct buffer shown;
  buffer_init(&shown);
  buffer_printf(out, "# HELP %s Duration of HTTP requests.\n# TYPE %s histogram\n", name, name);
  for (size_t i = 0; i < SLOTS; i++) {
    if (!m->slots[i].key) continue;
    buffer_clear(&shown);
    labels(m->slots[i].key, &shown);
    metric_times_render(&m->slots[i].times, name, buffer_text(&shown), out);
  }
  buffer_fini(&shown);
}

static void write_operations(const struct metrics *m, struct buffer *out) {
  static const char name[] = "ff_operation_duration_seconds";
  char shown[100];
  buffer_printf(out,
                "# HELP %s Duration of operations. Long polls have the label wait=yes.\n"
                "# TYPE %s histogram\n",
                name, name);
  for (size_t op = 0; op < OP_COUNT; op++)
    for (int waits = 0; waits < 2; waits++) {
      const struct metric_times *t = &m->operations[op][waits];
      if (!metric_times_count(t)) continue;
      snprintf(shown, sizeof shown, "operation=\"%s\",wait=\"%s\"", op_infos[op].name,
               waits ? "yes" : "no");
      metric_times_render(t, name, ff_text(shown), out);
    }
}

static void write_errors(const struct metrics *m, struct buffer *out) {
  buffer_append_c(out, "# HELP ff_operation_errors_total Operations that failed.\n"
                       "# TYPE ff_operation_errors_total counter\n");
  for (size_t i = 0; i < ERRORS; i++) {
    uint64_t key = m->errors[i].key;
    if (!key) continue;
    buffer_printf(out,
                  "ff_operation_errors_total{operation=\"%s\",code=\"%s\",status=\"%d\"} %llu\n",
                  op_infos[key >> 20].name, ff_code_name((enum ff_code)(key >> 10 & 1023)),
                  (int)(key & 1023), (unsigned long long)m->errors[i].count);
  }
}

void metrics_write(const struct server *s, struct buffer *out) {
  const char *commit = s->options.commit && s->options.commit[0] ? s->options.commit : NULL;
  buffer_printf(out,
                "# HELP ff_build_info Version and store type of this server.\n"
                "# TYPE ff_build_info gauge\n"
                "ff_build_info{version=\"%s\",backend=\"%s\"%s%s%s} 1\n"
                "# HELP ff_http_connections Open HTTP connections.\n"
                "# TYPE ff_http_connections gauge\n"
                "ff_http_connections %u\n"
                "# HELP ff_event_streams Open event streams.\n"
                "# TYPE ff_event_streams gauge\n"
                "ff_event_streams %u\n",
                ff_version(), s->options.label, commit ? ",commit=\"" : "", commit ? commit : "",
                commit ? "\"" : "", s->connections, s->pools[POOL_EVENT_STREAMS].used);
  write_counts(s->metrics, out);
  write_durations(s->metrics, out);
  write_operations(s->metrics, out);
  write_errors(s->metrics, out);
  metrics_render(out);
}
