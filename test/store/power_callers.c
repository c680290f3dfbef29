/*
 * Power losses under a whole engine. Each thread takes its runs through a random number of stages, and records when
 * each call started and returned. After a cut, each run must be at a stage that these positions allow.
 */
#define _GNU_SOURCE /* memmem */
#include "test/store/power_history.h"

#include "base/ids/ids.h"
#include "flowfabric/flowfabric.h"

#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

enum { CALLERS = 4, RUNS = 5, CUTS = 12 };
enum stage { ABSENT, SUBMITTED, CANCELLED, ERASED, STAGES };

struct run {
  struct ff_id id;
  char input[32];
  enum stage last;
  uint64_t started[STAGES], returned[STAGES];
};

struct caller {
  pthread_t thread;
  struct ff_engine *engine;
  struct run *runs;
  enum ff_rc rc;
  struct ff_error error;
};

static enum ff_rc advance_run(struct caller *c, struct run *run, enum stage stage) {
  if (stage == SUBMITTED) {
    struct ff_submit_args args = {FF_SIZES(submit),
                                  .input_payload = {run->input, strlen(run->input)}};
    struct ff_submit_result result;
    TRY(ff_submit(c->engine, &args, &result, &c->error));
    run->id = result.execution_id;
    ff_clear(&result);
  } else if (stage == CANCELLED) {
    struct ff_cancel_execution_args args = {FF_SIZES(cancel_execution),
                                            .execution_id = ff_text(run->id.text),
                                            .reason = TEXT_LIT("test")};
    struct ff_cancel_execution_result result;
    TRY(ff_cancel_execution(c->engine, &args, &result, &c->error));
    ff_clear(&result);
  } else {
    struct ff_erase_run_args args = {FF_SIZES(erase_run), .execution_id = ff_text(run->id.text)};
    struct ff_erase_run_result result;
    TRY(ff_erase_run(c->engine, &args, &result, &c->error));
    ff_clear(&result);
  }
  return FF_OK;
}

static void *run_caller(void *caller) {
  struct caller *c = caller;
  for (struct run *run = c->runs; run < c->runs + RUNS; run++)
    for (enum stage stage = SUBMITTED; stage <= run->last && !c->rc; stage++) {
      run->started[stage] = vfs_power_now();
      do c->rc = advance_run(c, run, stage);
      while (stage == ERASED && c->rc && c->error.code == FF_CODE_store_busy); /* a slow reader */
      run->returned[stage] = vfs_power_now();
    }
  return NULL;
}

static void record_callers(struct power_history *h, struct run *runs) {
  struct caller callers[CALLERS];
  struct ff_engine *engine;
  char url[256];
  power_url(h, url);
  power_start_recording(h);
  POWER_MUST(h, ff_open(url, NULL, &engine, &h->error));
  for (int i = 0; i < CALLERS; i++) {
    callers[i] = (struct caller){.engine = engine, .runs = runs + i * RUNS};
    assert_int_equal(pthread_create(&callers[i].thread, NULL, run_caller, &callers[i]), 0);
  }
  for (int i = 0; i < CALLERS; i++) pthread_join(callers[i].thread, NULL);
  ff_close(engine);
  for (int i = 0; i < CALLERS; i++) {
    h->error = callers[i].error;
    POWER_MUST(h, callers[i].rc);
  }
}

static void read_files(const struct fixture *image, struct buffer *out) {
  char pattern[256], piece[1 << 16];
  glob_t files;
  snprintf(pattern, sizeof pattern, "%s*", image->path);
  assert_int_equal(glob(pattern, 0, NULL, &files), 0);
  for (size_t i = 0; i < files.gl_pathc; i++) {
    int fd = open(files.gl_pathv[i], O_RDONLY | O_CLOEXEC);
    for (ssize_t n; (n = read(fd, piece, sizeof piece)) > 0;) buffer_append(out, piece, (size_t)n);
    close(fd);
  }
  globfree(&files);
}

/* ABSENT if the run has no row. */
static enum stage read_stage(struct fixture *image, const struct run *run) {
  struct exec_id id;
  assert_int_equal(exec_id_parse(ff_text(run->id.text), "id", UINT16_MAX, &id, NULL), FF_OK);
  struct execution key = {.partition = id.partition, .id = id.uuid};
  const struct execution *stored = fixture_get(image, RECORD_KIND_execution, &key);
  if (!stored) return ABSENT;
  if (stored->erasing) return ERASED;
  return stored->lifecycle_phase == FF_lifecycle_phase_terminal ? CANCELLED : SUBMITTED;
}

static void check_run(struct fixture *image, const struct buffer *files, const struct run *run,
                      uint64_t cut, const char *label) {
  enum stage least = ABSENT, most = ABSENT, found = read_stage(image, run);
  while (least < run->last && run->returned[least + 1] <= cut) least++;
  while (most < run->last && run->started[most + 1] <= cut) most++;
  if (found == ABSENT && most == ERASED) found = ERASED;
  if (found < least || found > most)
    fail_msg("%s: %s is at stage %d, not %d to %d", label, run->input, found, least, most);
  if (least == ERASED && memmem(files->ptr, files->len, run->input, strlen(run->input)))
    fail_msg("%s: the files contain the erased %s", label, run->input);
}

static void check_cut(struct power_history *h, const struct run *runs, uint64_t cut) {
  struct fixture image;
  struct buffer files;
  char label[96];
  enum vfs_loss loss = power_draw(&h->random, VFS_LOSS_COUNT);
  snprintf(label, sizeof label, "FF_SEED=%llu, loss %d", (unsigned long long)h->seed, (int)loss);
  fixture_init(&image);
  buffer_init(&files);
  vfs_power_image(cut, loss, h->random, image.directory);
  read_files(&image, &files);
  power_recover_image(&image, h->without_wal, label);
  for (int i = 0; i < CALLERS * RUNS; i++) check_run(&image, &files, &runs[i], cut, label);
  buffer_fini(&files);
  fixture_fini(&image);
}

void power_check_concurrent_callers(uint64_t seed) {
  struct power_history h;
  struct run runs[CALLERS * RUNS] = {0};
  power_history_init(&h, seed);
  for (int i = 0; i < CALLERS * RUNS; i++) {
    snprintf(runs[i].input, sizeof runs[i].input, "input-of-run-%02d", i);
    runs[i].last = SUBMITTED + power_draw(&h.random, ERASED);
  }
  record_callers(&h, runs);
  vfs_fault_bypass(true);
  for (int i = 0; i < CUTS / 2; i++) {
    const struct run *run = &runs[power_draw(&h.random, CALLERS * RUNS)];
    uint64_t from = run->started[run->last], to = run->returned[run->last];
    check_cut(&h, runs, from + power_draw(&h.random, to - from + 1));
    check_cut(&h, runs, to);
  }
  vfs_fault_bypass(false);
  fixture_fini(&h.disk);
}
