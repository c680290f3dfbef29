/*
 * What `ff run` asks of the store before its workers start: submit every line, and go on from an earlier run.
 *
 * A line already submitted answers duplicate. What an earlier run left is read once, lane by lane: ended lines are
 * counted, leases of the dead runner are taken away and their lines made claimable at once, lines no longer in the
 * file are put on hold so that nobody runs them by accident.
 */
#include "flow.h"
#include "versions.h"

#include "base/os/wait.h"
#include "cli/child/child.h"
#include "cli/output/run_view.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CHUNK_ITEMS = 1000, CHUNK_BYTES = 6 * 1024 * 1024, HELPERS = 16, TIMEOUT_SLACK_MS = 15000 };

static const char hold_detail[] = "its line is no longer in the job file";

/* ---- submitting ---- */

static void write_texts(FILE *out, struct ff_strs texts) {
  for (size_t i = 0; i < texts.count; i++) {
    if (i) fputc(',', out);
    cli_json_text(out, texts.items[i].ptr, texts.items[i].len);
  }
}

/* The engine's own timer is a backstop: it must not be due before the lease of a dead runner is, or an interrupted
 * line would count as timed out. The runner itself ends a command in time. */
static void write_policy(FILE *out, const struct run *run, const struct run_job *job) {
  fprintf(out,
          "{\"retry_policy\":{\"max_retries\":%" PRId32 ",\"backoff\":{\"type\":\"exponential\","
          "\"initial_delay_ms\":1000,\"max_delay_ms\":60000,\"multiplier\":2.0}},"
          "\"dedup_window_ms\":%lld,"
          "\"stream_policy\":{\"retention_ttl_ms\":%lld,\"retention_maxlen\":%d},"
          "\"auto_reclaim_delay_ms\":0,\"max_reclaim_count\":1000000,\"max_replay_count\":1000000",
          job->retries >= 0 ? job->retries : run->retries, RUN_KEEP_MS, RUN_KEEP_MS,
          RUN_FRAMES_KEPT);
  if (job->timeout_ms)
    fprintf(out, ",\"timeout_policy\":{\"attempt_timeout_ms\":%" PRId64 "}",
            job->timeout_ms + run->lease_ms + CHILD_GRACE_MS + TIMEOUT_SLACK_MS);
  if (job->capabilities.count) {
    fputs(",\"routing_requirements\":{\"required_capabilities\":[", out);
    write_texts(out, job->capabilities);
    fputs("]}", out);
  }
  if (job->limits.count) {
    fputs(",\"limits\":[", out);
    write_texts(out, job->limits);
    fputc(']', out);
  }
  if (job->share.len) {
    fputs(",\"share\":", out);
    cli_json_text(out, job->share.ptr, job->share.len);
  }
  fputc('}', out);
}

struct ff_str run_policy(const struct run *run, const struct run_job *job,
                         struct arena *arena) {
  char *text = NULL;
  size_t size = 0;
  FILE *out = open_memstream(&text, &size);
  if (!out) return (struct ff_str){0};
  write_policy(out, run, job);
  fclose(out);
  char *copy = arena_zalloc(arena, size + 1);
  memcpy(copy, text, size);
  free(text);
  return (struct ff_str){copy, size};
}

/* Texts of one chunk; `policy` is shared by the lines that have nothing of their own. */
struct chunk {
  struct ff_create_execution_args *items;
  struct ff_pair *tags;
  size_t count, bytes, first; /* first: index of the line of items[0] */
  struct arena arena;
  struct ff_str policy;
};

static void add_item(struct run *run, struct chunk *chunk, const struct run_job *job) {
  struct ff_create_execution_args *item = &chunk->items[chunk->count];
  char *key = arena_zalloc(&chunk->arena, 257), *number = arena_zalloc(&chunk->arena, 16);
  bool plain = job->retries < 0 && !job->timeout_ms && !job->capabilities.count &&
               !job->limits.count && !job->share.len;
  if (!chunk->policy.ptr)
    chunk->policy = run_policy(run, &(struct run_job){.retries = -1}, &chunk->arena);
  run_file_key(&run->file, job, key);
  snprintf(number, 16, "%" PRIu32, job->line);
  chunk->tags[chunk->count] = (struct ff_pair){ff_text("run.line"), ff_text(number)};
  *item = (struct ff_create_execution_args)FF_ARGS(create_execution);
  item->namespace_ = ff_text(run->cli->namespace_);
  item->lane_id = ff_text(run->file.lanes[job->lane]);
  item->execution_kind = ff_text("ff-run");
  item->input_payload = (struct ff_bytes){job->command.ptr, job->command.len};
  item->payload_encoding = ff_text("shell");
  item->priority = job->priority;
  item->creator_identity = ff_text("ff-run");
  item->idempotency_key = ff_text(key);
  item->tags = (struct ff_pairs){&chunk->tags[chunk->count], 1};
  item->policy = plain ? chunk->policy : run_policy(run, job, &chunk->arena);
  chunk->bytes += job->command.len + item->policy.len + 512;
  chunk->count++;
}

void run_remember(struct run *run, uint32_t index) {
  const char *id = run->lines[index].id.text;
  size_t at = run_hash(id, strlen(id)) & (run->ids_size - 1);
  while (run->ids[at]) at = (at + 1) & (run->ids_size - 1);
  run->ids[at] = index + 1;
}

struct run_line *run_find(struct run *run, const char *execution_id) {
  size_t at = run_hash(execution_id, strlen(execution_id)) & (run->ids_size - 1);
  for (; run->ids[at]; at = (at + 1) & (run->ids_size - 1)) {
    struct run_line *line = &run->lines[run->ids[at] - 1];
    if (strcmp(line->id.text, execution_id) == 0) return line;
  }
  return NULL;
}

static int take_slots(struct run *run, const struct chunk *chunk,
                      const struct ff_create_slots *slots) {
  for (size_t i = 0; i < chunk->count && i < slots->count; i++) {
    const struct ff_create_slot *slot = &slots->items[i];
    struct run_line *line = &run->lines[chunk->first + i];
    if (slot->error.rc != FF_OK) {
      char where[PATH_MAX + 32];
      snprintf(where, sizeof(where), "%s:%" PRIu32, run->file.name, line->job->line);
      return cli_fail_about(run->cli, where, &slot->error);
    }
    line->id = slot->execution_id;
    line->duplicate = slot->outcome == FF_outcome_duplicate;
    run_remember(run, (uint32_t)(chunk->first + i));
  }
  return CLI_OK;
}

static int submit_chunk(struct run *run, struct chunk *chunk) {
  struct ff_create_executions_args args = FF_ARGS(create_executions);
  struct ff_create_executions_result result;
  struct ff_error error = {0};
  args.items = (struct ff_create_list){chunk->items, chunk->count};
  if (ff_create_executions(run->cli->engine, &args, &result, &error) != FF_OK)
    return cli_fail(run->cli, &error);
  int code = take_slots(run, chunk, &result.slots);
  ff_clear(&result);
  arena_fini(&chunk->arena);
  chunk->policy = (struct ff_str){0};
  chunk->first += chunk->count;
  chunk->count = chunk->bytes = 0;
  return code;
}

/* The store's clock before the first line is submitted: what is older belongs to an earlier run. */
int run_read_clock(struct run *run) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  struct ff_error error = {0};
  if (ff_server_time_ms(run->cli->engine, &args, &result, &error) != FF_OK)
    return cli_fail(run->cli, &error);
  run->since_ms = result.now_ms;
  ff_clear(&result);
  return CLI_OK;
}

int run_submit(struct run *run) {
  struct chunk chunk = {0};
  int code = run_match_lines(run);
  chunk.items = cli_alloc(CHUNK_ITEMS * sizeof(*chunk.items));
  chunk.tags = cli_alloc(CHUNK_ITEMS * sizeof(*chunk.tags));
  for (size_t i = 0; i < run->file.job_count && code == CLI_OK && !atomic_load(&run->runner.ending);
       i++) {
    const struct run_job *job = &run->file.jobs[i];
    bool full = chunk.count == CHUNK_ITEMS || chunk.bytes + job->command.len > CHUNK_BYTES;
    bool has_run = run->lines[i].duplicate;
    if ((full || has_run) && chunk.count) {
      code = submit_chunk(run, &chunk);
      run_poll_signals(run);
    }
    if (has_run) chunk.first++;
    else if (code == CLI_OK) add_item(run, &chunk, job);
  }
  if (code == CLI_OK && chunk.count) code = submit_chunk(run, &chunk);
  arena_fini(&chunk.arena);
  free(chunk.items);
  free(chunk.tags);
  return code;
}

/* ---- going on ---- */

enum action { REVOKE, RECLAIM, RELEASE, REPLAY, HOLD, RENUMBER };
struct todo {
  struct ff_id id;
  enum action action;
};
struct todos {
  struct run *run;
  struct todo *items;
  size_t count, capacity, moved;
  atomic_size_t next;
};

static void add_todo(struct todos *todos, const struct ff_id *id, enum action action) {
  if (todos->count == todos->capacity) {
    todos->capacity = todos->capacity ? todos->capacity * 2 : 64;
    todos->items = cli_grow(todos->items, todos->capacity * sizeof(*todos->items));
  }
  todos->items[todos->count++] = (struct todo){*id, action};
}

static enum ff_rc do_revoke(struct ff_engine *engine, struct ff_str id, struct ff_error *error) {
  struct ff_revoke_lease_args args = FF_ARGS(revoke_lease);
  struct ff_revoke_lease_result result;
  args.execution_id = id;
  args.reason = ff_text("the ff run process that held the lease has exited");
  enum ff_rc rc = ff_revoke_lease(engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc do_reclaim(struct ff_engine *engine, struct ff_str id, struct ff_error *error) {
  struct ff_auto_reclaim_args args = FF_ARGS(auto_reclaim);
  struct ff_auto_reclaim_result result;
  args.execution_id = id;
  enum ff_rc rc = ff_auto_reclaim(engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc do_release(struct ff_engine *engine, struct ff_str id, struct ff_error *error) {
  struct ff_release_hold_args args = FF_ARGS(release_hold);
  struct ff_release_hold_result result;
  args.execution_id = id;
  enum ff_rc rc = ff_release_hold(engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc do_replay(struct ff_engine *engine, struct ff_str id, struct ff_error *error) {
  struct ff_replay_execution_args args = FF_ARGS(replay_execution);
  struct ff_replay_execution_result result;
  args.execution_id = id;
  args.reject_completed = args.reject_unwanted = true;
  enum ff_rc rc = ff_replay_execution(engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_print_warnings(result.warnings);
  ff_clear(&result);
  return FF_OK;
}

static enum ff_rc do_hold(struct ff_engine *engine, struct ff_str id, struct ff_error *error) {
  struct ff_place_hold_args args = FF_ARGS(place_hold);
  struct ff_place_hold_result result;
  args.execution_id = id;
  args.reason_detail = ff_text(hold_detail);
  enum ff_rc rc = ff_place_hold(engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc do_renumber(struct ff_engine *engine, const struct run_line *line,
                              struct ff_error *error) {
  struct ff_set_execution_tag_args args = FF_ARGS(set_execution_tag);
  struct ff_set_execution_tag_result result;
  char number[16];
  snprintf(number, sizeof(number), "%" PRIu32, line->job->line);
  args.execution_id = ff_text(line->id.text);
  args.key = ff_text("run.line");
  args.value = ff_text(number);
  enum ff_rc rc = ff_set_execution_tag(engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc do_todo(struct run *run, const struct todo *todo, struct ff_error *error) {
  struct ff_engine *engine = run->cli->engine;
  struct ff_str id = ff_text(todo->id.text);
  enum ff_rc rc;
  switch (todo->action) {
  case REVOKE:
    rc = do_revoke(engine, id, error);
    return rc == FF_OK ? do_reclaim(engine, id, error) : rc;
  case RECLAIM: return do_reclaim(engine, id, error);
  case RELEASE: return do_release(engine, id, error);
  case REPLAY: return do_replay(engine, id, error);
  case HOLD: return do_hold(engine, id, error);
  case RENUMBER: return do_renumber(engine, run_find(run, todo->id.text), error);
  }
  return FF_OK;
}

/* The user asked for the retry, so its error matters unless another client has already retried the run. */
static bool is_rejected_retry(const struct todo *todo, const struct ff_error *error) {
  const char *reason = ff_error_context_get(error, "reason");
  return todo->action == REPLAY && error->code != FF_CODE_execution_not_terminal &&
         !(reason && strcmp(reason, "completed") == 0);
}

static void report_error(struct run *run, const struct todo *todo, const struct ff_error *error) {
  bool has_advice = !run->cli->quiet && run->cli->format == CLI_TABLE; /* in the summary */
  if (has_advice && strcmp(error->field, "from_step") == 0)
    run_show_event(run, run_find(run, todo->id.text),
                   "not retried, because steps ran after a failure; see the choices below");
  else cli_fail_about(run->cli, todo->id.text, error);
}

/* Several threads, because the engine commits what waits together. */
static void *do_todos(void *user) {
  struct todos *todos = user;
  for (;;) {
    size_t at = atomic_fetch_add(&todos->next, 1);
    if (at >= todos->count || atomic_load(&todos->run->runner.ending)) return NULL;
    struct ff_error error = {0};
    enum ff_rc rc = do_todo(todos->run, &todos->items[at], &error);
    /* Somebody else moved it meanwhile (a scanner): fine. A store that fails is not. */
    if (rc == FF_TRANSPORT || rc == FF_UNAVAILABLE || rc == FF_BUG) run_fatal(todos->run, &error);
    else if (rc != FF_OK &&
             (todos->run->cli->verbose || is_rejected_retry(&todos->items[at], &error)))
      report_error(todos->run, &todos->items[at], &error);
  }
}

static void do_all(struct todos *todos) {
  pthread_t threads[HELPERS];
  size_t started = 0, wanted = todos->count < HELPERS ? todos->count : HELPERS;
  while (started < wanted && os_thread_create(&threads[started], NULL, do_todos, todos) == 0)
    started++;
  if (wanted && !started) do_todos(todos);
  for (size_t i = 0; i < started; i++) pthread_join(threads[i], NULL);
}

/* Whether the worker instance "host:pid" can still hold anything. One process owns a SQLite file, and that is us;
 * behind a server others may be at work, whatever its store. */
bool run_worker_is_dead(const struct run *run, struct ff_str instance) {
  char text[PATH_MAX];
  if (cli_store_path(run->cli, text, sizeof(text))) return true;
  cli_str(instance, text, sizeof(text));
  const char *own = strrchr(run->instance, ':'), *pid = strrchr(text, ':');
  int64_t number;
  if (!own || !pid || pid - text != own - run->instance ||
      memcmp(text, run->instance, (size_t)(pid - text)) != 0)
    return false;
  return cli_parse_number(pid + 1, 2, INT32_MAX, &number) && kill((pid_t)number, 0) != 0 &&
         errno == ESRCH;
}

bool run_is_held_as_removed(const struct ff_execution *e) {
  return e->eligibility_state == FF_eligibility_state_blocked_by_operator &&
         e->blocking_detail.len == sizeof(hold_detail) - 1 &&
         memcmp(e->blocking_detail.ptr, hold_detail, sizeof(hold_detail) - 1) == 0;
}

/* An execution of one of our lanes whose line is not in the file. */
static void leave_alone(struct todos *todos, const struct ff_execution *e) {
  if (e->lifecycle_phase == FF_lifecycle_phase_terminal) return;
  todos->run->leftovers++;
  bool ready = e->eligibility_state == FF_eligibility_state_eligible_now ||
               e->eligibility_state == FF_eligibility_state_eligible_in_turn;
  if (e->lifecycle_phase == FF_lifecycle_phase_runnable && ready)
    add_todo(todos, &e->execution_id, HOLD);
}

static bool has_moved(const struct run_line *line, const struct ff_execution *e) {
  int64_t number = 0;
  return parse_i64(run_tag(e->tags, "run.line"), &number) && number != line->job->line;
}

static void go_on_with(struct todos *todos, struct run_line *line, const struct ff_execution *e) {
  struct run *run = todos->run;
  line->duplicate = false; /* found */
  if (has_moved(line, e)) {
    add_todo(todos, &e->execution_id, RENUMBER);
    todos->moved++;
  }
  line->is_kept = !e->replay_count && run_tag(e->tags, TAG_KEPT).len;
  if (e->lifecycle_phase == FF_lifecycle_phase_terminal) {
    line->before = true;
    pthread_mutex_lock(&run->lock);
    run_settle_as(run, line, e);
    pthread_mutex_unlock(&run->lock);
  } else if (e->lifecycle_phase == FF_lifecycle_phase_active) {
    if (!e->leased) add_todo(todos, &e->execution_id, RECLAIM);
    else if (run_worker_is_dead(run, e->worker_instance_id))
      add_todo(todos, &e->execution_id, REVOKE);
  } else if (run_is_held_as_removed(e)) {
    add_todo(todos, &e->execution_id, RELEASE);
  } else if (e->lifecycle_phase == FF_lifecycle_phase_suspended && !line->asks) {
    line->asks = true;
    run->counts.asking++;
  }
}

static void each_found(void *user, const struct ff_execution *e, struct ff_str key) {
  struct todos *todos = user;
  (void)key;
  struct run_line *line = run_find(todos->run, e->execution_id.text);
  if (!line) leave_alone(todos, e);
  else if (line->duplicate) go_on_with(todos, line, e);
}

/* The engine revives the steps that were skipped because of these. */
static void retry_failed_lines(struct todos *todos) {
  struct run *run = todos->run;
  size_t first = todos->count;
  for (size_t i = 0; i < run->file.job_count; i++)
    if (run->lines[i].state == RUN_FAILED || run_flow_is_stranded(run, &run->lines[i]))
      add_todo(todos, &run->lines[i].id, REPLAY);
  for (size_t i = first; i < todos->count; i++)
    run_reopen(run, run_find(run, todos->items[i].id.text));
}

int run_resume(struct run *run) {
  struct todos todos = {.run = run};
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  args.created_to = run->since_ms + 1; /* the very ms before counts: those of this run are known by their ids */
  /* A concurrent `ff run` may have created a duplicate's run after that time. */
  for (size_t i = 0; i < run->file.job_count; i++)
    if (run->lines[i].duplicate) args.created_to = 0;
  int code = run_walk(run, &args, each_found, &todos);
  pthread_mutex_lock(&run->lock);
  for (size_t i = 0; i < run->file.job_count && code == CLI_OK; i++) {
    struct run_line *line = &run->lines[i];
    if (line->duplicate && line->state == RUN_WAITING)
      run_settle(run, line, RUN_FORGOTTEN, NULL, NULL);
  }
  if (run->retry_failed) retry_failed_lines(&todos);
  pthread_mutex_unlock(&run->lock);
  if (todos.moved)
    cli_note(run->cli, "ff: note: matched %zu moved line%s with earlier runs", todos.moved,
             todos.moved == 1 ? "" : "s");
  if (code == CLI_OK) do_all(&todos);
  free(todos.items);
  return code != CLI_OK ? code : run->code;
}

static void each_ended(void *user, const struct ff_execution *e, struct ff_str key) {
  struct todos *todos = user;
  (void)key;
  struct run_line *line = run_find(todos->run, e->execution_id.text);
  if (!line) return;
  pthread_mutex_lock(&todos->run->lock);
  if (line->state == RUN_WAITING) run_settle_as(todos->run, line, e);
  pthread_mutex_unlock(&todos->run->lock);
}

static bool is_deleted(const struct run *run, const struct run_line *line) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(line->id.text);
  enum ff_rc rc = ff_describe_execution(run->cli->engine, &args, &found, NULL);
  if (rc != FF_OK) return rc == FF_NOT_FOUND;
  bool is_missing = found.outcome == FF_outcome_none;
  ff_clear(&found);
  return is_missing;
}

/* No list has an erased run. The first run that still exists ends the search, because we must wait for it anyway. */
static void fail_deleted_lines(struct run *run) {
  bool was_deleted = true;
  pthread_mutex_lock(&run->lock);
  for (size_t i = 0; i < run->file.job_count && was_deleted; i++) {
    struct run_line *line = &run->lines[i];
    if (line->state != RUN_WAITING || line->unmatched) continue;
    pthread_mutex_unlock(&run->lock);
    was_deleted = is_deleted(run, line);
    pthread_mutex_lock(&run->lock);
    if (was_deleted && line->state == RUN_WAITING)
      run_settle(run, line, RUN_FAILED, "its run was deleted", "");
  }
  pthread_mutex_unlock(&run->lock);
}

void run_reconcile(struct run *run) {
  struct todos todos = {.run = run};
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  args.public_state = ff_text("completed,failed,cancelled,expired,skipped");
  run_walk(run, &args, each_ended, &todos);
  if (!run->plan) fail_deleted_lines(run);
}
