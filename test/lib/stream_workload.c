/*
 * See stream_workload.h.
 *
 * In each generation, the task emits one event before each of its steps. A call of a step's function
 * has a unique number N. It emits N0, N1 and so on, and returns the number that would come next.
 */
#include "test/lib/stream_workload.h"

#include <stdio.h>
#include <stdlib.h>

enum { GENERATIONS = 2, STEPS = 3, KILLS_MAX = 6, CALLS_MAX = 1000, EVENTS_MAX = 4 * CALLS_MAX };
enum { FIRST_CALL = 10 }; /* events outside steps are below ten times this */

static const struct ff_str queue = {"streaming", 9};
static const char *const step_keys[STEPS] = {"0", "1", "2"};

struct streamer {
  struct ff_handle handle; /* len 0 = it holds no run */
  uint32_t generation, step, attempt;
  uint32_t call, emitted; /* call 0 = outside a step */
  bool must_replay;       /* every step is saved, but the events between them are unconfirmed */
};

struct shown {
  uint64_t id, value;
  char key;
};

struct stream_workload {
  uint64_t dice;
  struct arena arena;
  struct ff_id run;
  struct streamer worker, zombie; /* the zombie was killed, but its requests still arrive */
  bool from_zombie, ended;
  uint32_t calls, last_call, kills;
  uint64_t saved[GENERATIONS][STEPS];
  struct shown shown[EVENTS_MAX];
  size_t shown_count;
  uint64_t cursor;
  enum op_id op;
  struct ff_command command;
  char violation[200];
};

#define EXPECT(w, condition, ...)                                  \
  do {                                                             \
    if (!(condition) && !(w)->violation[0])                        \
      snprintf((w)->violation, sizeof(w)->violation, __VA_ARGS__); \
  } while (0)

struct stream_workload *stream_workload_new(uint64_t seed) {
  struct stream_workload *w = heap_zalloc(sizeof *w);
  w->dice = seed;
  w->last_call = FIRST_CALL;
  arena_init(&w->arena);
  return w;
}

void stream_workload_free(struct stream_workload *w) {
  arena_fini(&w->arena);
  free(w);
}

const char *stream_workload_violation(const struct stream_workload *w) {
  return w->violation[0] ? w->violation : NULL;
}

static uint32_t roll(struct stream_workload *w, uint32_t sides) {
  w->dice = hash_mix64(w->dice);
  return (uint32_t)(w->dice % sides);
}

static struct ff_bytes number_bytes(struct stream_workload *w, uint32_t number) {
  struct ff_str text = arena_printf(&w->arena, "%u", number);
  return (struct ff_bytes){text.ptr, text.len};
}

static uint64_t number_in(const void *digits, size_t len) {
  uint64_t number = 0;
  return len && parse_u64(text_of(digits, len), &number) ? number : 0;
}

/* ---- the worker ---- */

/* Sends all events of the call again from a random position, as after a lost response. */
static void fill_emit(struct stream_workload *w, struct streamer *from) {
  uint32_t base = from->call ? 10 * from->call : 10 * from->generation;
  uint32_t outside = from->step < STEPS ? from->step + 1 : STEPS;
  uint32_t count = from->call ? ++from->emitted : outside, first = roll(w, count);
  struct ff_str *values = ARENA_ARRAY(&w->arena, struct ff_str, count);
  for (uint32_t i = first; i < count; i++) values[i] = arena_printf(&w->arena, "%u", base + i);
  w->command.type = FF_command_type_emit;
  w->command.position = first;
  w->command.values = (struct ff_strs){values + first, count - first};
}

static void fill_command(struct stream_workload *w, struct streamer *from) {
  struct ff_command *c = &w->command;
  uint32_t choice = roll(w, 10);
  *c = (struct ff_command){.handle = from->handle, .attempt = from->attempt};
  if (from->call) c->name = TEXT_LIT("say"), c->key = ff_text(step_keys[from->step]);
  if (from->step == STEPS && !from->must_replay) {
    bool again = from->generation + 1 < GENERATIONS;
    c->type = again ? FF_command_type_continue_as_new : FF_command_type_finish;
    if (again) c->value = number_bytes(w, from->generation + 1);
  } else if (!from->call || (choice < 6 && from->emitted < 4)) {
    fill_emit(w, from);
  } else if (choice < 8 && from->attempt < 3) {
    c->type = FF_command_type_fail_step;
    c->has_retries = c->has_retry_after_ms = true;
    c->retries = 100;
  } else {
    c->type = FF_command_type_save_step;
    c->value = number_bytes(w, 10 * from->call + from->emitted);
  }
}

static struct ff_str worker_name(struct stream_workload *w) {
  return arena_printf(&w->arena, "streamer-%u", w->kills);
}

/* The first kill is a crash. The others release the run, because further crashes would delay it. */
static const void *kill_worker(struct stream_workload *w, struct ff_apply_commands_args *apply) {
  struct ff_retire_worker_args *retire = ARENA_NEW(&w->arena, struct ff_retire_worker_args);
  *retire = (struct ff_retire_worker_args){sizeof *retire, worker_name(w), true};
  w->zombie = w->worker;
  w->worker.handle.len = 0;
  w->command = (struct ff_command){.type = FF_command_type_release, .handle = w->zombie.handle};
  if (w->kills++) return apply;
  w->op = OP_retire_worker;
  return retire;
}

static const void *work(struct stream_workload *w) {
  struct ff_apply_commands_args *apply = ARENA_NEW(&w->arena, struct ff_apply_commands_args);
  *apply = (struct ff_apply_commands_args){.size = sizeof *apply, .commands = {&w->command, 1}};
  w->op = OP_apply_commands;
  w->from_zombie = w->zombie.handle.len && roll(w, 8) == 0;
  if (w->from_zombie || w->worker.handle.len) {
    if (!w->from_zombie && w->kills < KILLS_MAX && roll(w, 8) == 0) return kill_worker(w, apply);
    fill_command(w, w->from_zombie ? &w->zombie : &w->worker);
    return apply;
  }
  apply->commands.count = 0;
  apply->max = 1;
  apply->apart = true;
  apply->lane_ids = (struct ff_strs){&queue, 1};
  apply->worker_id = apply->worker_instance_id = worker_name(w);
  apply->lease_ttl_ms = 3600000;
  apply->request_id = arena_printf(&w->arena, "stream-%u", w->calls);
  return apply;
}

static void resume(struct stream_workload *w, const struct ff_invocation *run) {
  struct ff_bytes input = run->task.input_payload;
  w->worker = (struct streamer){run->task.handle, (uint32_t)number_in(input.ptr, input.len)};
  for (size_t i = 0; i < run->history.steps.count; i++) {
    if (run->history.steps.items[i].seq) w->worker.step++;
    else w->worker.attempt = run->history.steps.items[i].attempts;
  }
  w->worker.must_replay = w->worker.step == STEPS && run->emitted < STEPS;
}

static void command_applied(struct stream_workload *w, const struct ff_command_slot *r) {
  struct streamer *worker = &w->worker;
  uint8_t type = w->command.type;
  bool ends = type == FF_command_type_release || (worker->step == STEPS && !worker->must_replay);
  if (w->from_zombie) {
    EXPECT(w, r->lease_lost, "a command of a killed worker was accepted");
    return;
  }
  EXPECT(w, r->error.rc == FF_OK || (ends && r->lease_lost), "a command failed: %s: %.150s",
         ff_code_name(r->error.code), r->error.detail);
  if (ends) {
    worker->handle.len = 0;
  } else if (worker->must_replay) {
    worker->must_replay = false;
  } else if (type == FF_command_type_save_step) {
    w->saved[worker->generation][worker->step++] = 10 * worker->call + worker->emitted;
    worker->call = worker->attempt = 0;
  } else if (type == FF_command_type_fail_step || !worker->call) {
    worker->attempt += type == FF_command_type_fail_step;
    worker->call = ++w->last_call;
    worker->emitted = 0;
  }
}

/* ---- the reader ---- */

static const void *read_on(struct stream_workload *w) {
  struct ff_read_run_stream_args *read = ARENA_NEW(&w->arena, struct ff_read_run_stream_args);
  if (w->calls < CALLS_MAX / 10 && roll(w, 15) == 0) w->cursor = w->shown_count = 0; /* killed */
  *read = (struct ff_read_run_stream_args){sizeof *read, ff_text(w->run.text), w->cursor,
                                           1 + roll(w, 8)};
  w->op = OP_read_run_stream;
  return read;
}

static void show(struct stream_workload *w, const struct ff_stream_event *event) {
  char key = event->key.len ? event->key.ptr[0] : '\0';
  size_t kept = 0;
  EXPECT(w, event->id == w->cursor + 1, "event IDs are not consecutive");
  w->cursor = event->id;
  if (!event->discard_from) {
    INVARIANT(w->shown_count < EVENTS_MAX);
    w->shown[w->shown_count++] =
        (struct shown){event->id, number_in(event->value.ptr, event->value.len), key};
    return;
  }
  for (size_t i = 0; i < w->shown_count; i++)
    if (w->shown[i].key != key || w->shown[i].id < event->discard_from)
      w->shown[kept++] = w->shown[i];
  EXPECT(w, kept < w->shown_count, "a reset discarded nothing");
  w->shown_count = kept;
}

static void expect_shown(struct stream_workload *w, size_t at, uint64_t value) {
  EXPECT(w, at < w->shown_count && w->shown[at].value == value,
         "the reader does not show %llu as item %zu", (unsigned long long)value, at);
}

static void check_output(struct stream_workload *w) {
  size_t at = 0;
  for (uint32_t generation = 0; generation < GENERATIONS; generation++)
    for (uint32_t step = 0; step < STEPS; step++) {
      uint64_t end = w->saved[generation][step];
      EXPECT(w, end, "the stream ended before step %u was saved", step);
      expect_shown(w, at++, 10 * generation + step);
      for (uint64_t value = end - end % 10; value < end; value++) expect_shown(w, at++, value);
    }
  EXPECT(w, at == w->shown_count, "the reader shows %zu events, not %zu", w->shown_count, at);
}

/* ---- both ---- */

const void *stream_workload_call(struct stream_workload *w, enum op_id *op) {
  const void *args;
  EXPECT(w, ++w->calls < CALLS_MAX, "the stream never ended");
  if (w->ended || w->violation[0]) return NULL;
  arena_reset(&w->arena);
  if (w->run.text[0]) {
    args = roll(w, 3) ? work(w) : read_on(w);
  } else {
    struct ff_submit_args *submit = ARENA_NEW(&w->arena, struct ff_submit_args);
    *submit = (struct ff_submit_args){.size = sizeof *submit,
                                      .lane_id = queue,
                                      .execution_kind = queue,
                                      .idempotency_key = queue,
                                      .policy = TEXT_LIT("{\"auto_reclaim_delay_ms\":0}")};
    w->op = OP_submit;
    args = submit;
  }
  *op = w->op;
  return args;
}

void stream_workload_answer(struct stream_workload *w, const void *result,
                            const struct ff_error *error) {
  const struct ff_apply_commands_result *applied = result;
  const struct ff_read_run_stream_result *page = result;
  EXPECT(w, result, "%s failed: %s", op_infos[w->op].name, ff_code_name(error->code));
  if (!result) return;
  if (w->op == OP_submit) w->run = ((const struct ff_submit_result *)result)->execution_id;
  if (w->op == OP_apply_commands && applied->runs.count) resume(w, &applied->runs.items[0]);
  if (w->op == OP_apply_commands && applied->results.count)
    command_applied(w, &applied->results.items[0]);
  if (w->op != OP_read_run_stream) return;
  for (size_t i = 0; i < page->events.count; i++) show(w, &page->events.items[i]);
  w->ended = page->ended;
  if (w->ended) check_output(w);
}
