/*
 * The C library as a caller, and its worker runtime executing plans (cases.py):
 *
 *   c_client URL work QUEUE…
 *   c_client URL submit TASK QUEUE KEY TAG <INPUT
 *   c_client URL signal RUN NAME <VALUE
 *   c_client URL result RUN
 */
#include <flowfabric/flowfabric.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { QUEUES_MAX = 100, CHILDREN_MAX = 2000, WORD_SIZE = 300 };

struct content {
  char *data;
  size_t len;
};

struct invocation {
  struct ff_job *job;
  char plan[32];
  struct ff_step_run *children[CHILDREN_MAX];
  size_t child_count;
};

static struct ff_runtime *runtime;

static struct content read_all(FILE *file) {
  struct content c = {NULL, 0};
  for (size_t capacity = 4096;; capacity *= 4) {
    char *grown = realloc(c.data, capacity);
    if (!grown) abort();
    c.data = grown;
    c.len += fread(c.data + c.len, 1, capacity - c.len, file);
    if (c.len < capacity) return c;
  }
}

static struct ff_bytes bytes_of(struct content c) { return (struct ff_bytes){c.data, c.len}; }

static FILE *open_in_plan(const struct invocation *in, const char *name, const char *mode) {
  char path[64];
  snprintf(path, sizeof path, "%s/%s", in->plan, name);
  FILE *file = fopen(path, mode);
  if (!file) abort();
  return file;
}

static struct content read_file(const char *path) {
  FILE *file = fopen(path, "rb");
  if (!file) abort();
  struct content c = read_all(file);
  fclose(file);
  return c;
}

/* ---- the worker ---- */

static void record(const struct invocation *in, struct ff_bytes value) {
  FILE *seen = open_in_plan(in, "seen", "ab");
  fwrite(value.ptr, 1, value.len, seen);
  fputc('\n', seen);
  fclose(seen);
}

/* False if the step has no outcome, because the invocation is over. */
static bool record_step(const struct invocation *in, const struct ff_step_run *step) {
  if (step->done) record(in, step->result);
  else if (step->failure) record(in, (struct ff_bytes){"failed", 6});
  return step->done || step->failure;
}

static bool run_step(struct invocation *in, const char *name, const char *key, const char *path) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(in->job, name, key, &step)) {
    FILE *effects = open_in_plan(in, "effects", "a");
    fprintf(effects, "%s %s\n", name, key);
    fclose(effects);
    struct content value = read_file(path);
    ff_step_save(step, bytes_of(value));
    free(value.data);
  }
  return record_step(in, step);
}

static bool start_child(struct invocation *in, const char *key, const char *path) {
  struct ff_start_child_args args = FF_ARGS(start_child);
  struct content input = read_file(path);
  args.name = ff_text("child");
  args.key = ff_text(key);
  args.lane_id = ff_text("probe");
  args.input_payload = bytes_of(input);
  if (in->child_count == CHILDREN_MAX) abort();
  bool started = ff_job_start(in->job, &args, &in->children[in->child_count++]);
  free(input.data);
  return started;
}

static bool join_children(struct invocation *in) {
  bool finished = ff_job_join(in->job, 0);
  for (size_t i = 0; finished && i < in->child_count; i++)
    finished = record_step(in, in->children[i]);
  return finished;
}

static bool receive_signal(struct invocation *in, const char *name) {
  struct ff_await_step_args args = FF_ARGS(await_step);
  struct ff_step_run *step = NULL;
  args.name = args.signal = ff_text(name);
  return ff_job_wait(in->job, &args, &step) && record_step(in, step);
}

static void append_log(struct ff_job *job, struct ff_bytes line) {
  struct ff_append_frame_args args = FF_ARGS(append_frame);
  struct ff_append_frame_result result;
  args.handle = ff_job_task(job)->handle;
  args.bytes = line;
  if (ff_append_frame(ff_job_engine(job), &args, &result, NULL) == FF_OK) ff_clear(&result);
}

/* False when the invocation is over. */
static bool execute_line(struct invocation *in, const char *line) {
  char verb[16] = "", a[WORD_SIZE] = "", b[WORD_SIZE] = "", c[WORD_SIZE] = "";
  if (sscanf(line, "%15s %299s %299s %299s", verb, a, b, c) < 1) abort();
  if (strcmp(verb, "step") == 0) return run_step(in, a, b, c);
  if (strcmp(verb, "child") == 0) return start_child(in, a, b);
  if (strcmp(verb, "join") == 0) return join_children(in);
  if (strcmp(verb, "signal") == 0) return receive_signal(in, a);
  if (strcmp(verb, "pause") == 0) return ff_job_sleep(in->job, "z", 1);
  if (strcmp(verb, "tag") == 0) {
    struct ff_str tag = ff_job_task(in->job)->tags.items[0].value;
    record(in, (struct ff_bytes){tag.ptr, tag.len});
    return true;
  }
  struct content value = read_file(a);
  if (strcmp(verb, "log") == 0) append_log(in->job, bytes_of(value));
  else ff_job_result(in->job, bytes_of(value));
  free(value.data);
  return true;
}

static int execute_plan(struct ff_job *job, void *user) {
  struct invocation in = {.job = job};
  struct ff_bytes input = ff_job_task(job)->input_payload;
  char head[32] = "", line[1024];
  (void)user;
  memcpy(head, input.ptr, sizeof head - 1);
  if (sscanf(head, "{\"plan\":\"%31[^\"]", in.plan) != 1) abort();
  record(&in, input);
  FILE *plan = open_in_plan(&in, "plan", "r");
  while (fgets(line, sizeof line, plan) && execute_line(&in, line)) continue;
  fclose(plan);
  return 0;
}

static void stop_runtime(int number) {
  (void)number;
  /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): it is async-signal-safe */
  ff_runtime_stop(runtime, 10000);
}

static enum ff_rc work(struct ff_engine *engine, char **names, struct ff_error *error) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str queues[QUEUES_MAX];
  size_t count = 0;
  for (; names[count] && count < QUEUES_MAX; count++) queues[count] = ff_text(names[count]);
  options.lane_ids = (struct ff_strs){queues, count};
  enum ff_rc rc = ff_runtime_new(engine, &options, &runtime, error);
  if (rc != FF_OK) return rc;
  ff_runtime_on(runtime, NULL, execute_plan, NULL);
  signal(SIGTERM, stop_runtime);
  puts("ready");
  fflush(stdout);
  rc = ff_runtime_run(runtime, error);
  ff_runtime_free(runtime);
  return rc;
}

/* ---- the caller ---- */

static enum ff_rc submit(struct ff_engine *engine, char **words, struct ff_error *error) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_pair tag = {ff_text("t"), ff_text(words[3])};
  struct content input = read_all(stdin);
  args.execution_kind = ff_text(words[0]);
  args.lane_id = ff_text(words[1]);
  args.idempotency_key = ff_text(words[2]);
  args.tags = (struct ff_pairs){&tag, 1};
  args.input_payload = bytes_of(input);
  enum ff_rc rc = ff_submit(engine, &args, &result, error);
  free(input.data);
  if (rc != FF_OK) return rc;
  fputs(result.execution_id.text, stdout);
  ff_clear(&result);
  return FF_OK;
}

static enum ff_rc send_signal(struct ff_engine *engine, char **words, struct ff_error *error) {
  struct ff_send_signal_args args = FF_ARGS(send_signal);
  struct ff_send_signal_result result;
  struct content value = read_all(stdin);
  args.execution_id = ff_text(words[0]);
  args.name = ff_text(words[1]);
  args.payload = bytes_of(value);
  enum ff_rc rc = ff_send_signal(engine, &args, &result, error);
  free(value.data);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc print_result(struct ff_engine *engine, char **words, struct ff_error *error) {
  struct ff_wait_execution_args wait = FF_ARGS(wait_execution);
  struct ff_wait_execution_result ended;
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  wait.execution_id = args.execution_id = ff_text(words[0]);
  wait.timeout_ms = 3600000;
  enum ff_rc rc = ff_wait_execution(engine, &wait, &ended, error);
  if (rc != FF_OK) return rc;
  bool failed = ended.execution.public_state != FF_public_state_completed;
  struct ff_str reason = ended.execution.failure_reason;
  if (reason.len) fwrite(reason.ptr, 1, reason.len, stderr);
  ff_clear(&ended);
  rc = failed ? FF_VALIDATION : ff_get_execution_result(engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  fwrite(result.payload.ptr, 1, result.payload.len, stdout);
  ff_clear(&result);
  return FF_OK;
}

int main(int argc, char **argv) {
  struct ff_engine *engine = NULL;
  struct ff_error error = {0};
  char message[512];
  if (argc < 4) return 2;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.share = strcmp(argv[2], "work") == 0; /* a worker on a file serves the callers */
  enum ff_rc rc = ff_open(argv[1], &options, &engine, &error);
  if (rc == FF_OK) {
    if (strcmp(argv[2], "work") == 0) rc = work(engine, argv + 3, &error);
    else if (strcmp(argv[2], "submit") == 0) rc = submit(engine, argv + 3, &error);
    else if (strcmp(argv[2], "signal") == 0) rc = send_signal(engine, argv + 3, &error);
    else rc = print_result(engine, argv + 3, &error);
    ff_close(engine);
  }
  if (rc == FF_OK) return 0;
  ff_error_format(&error, message, sizeof message);
  fprintf(stderr, "\n%s\n", message);
  return 1;
}
