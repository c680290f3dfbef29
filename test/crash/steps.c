/*
 * kill -9 at random instants of handlers with twenty steps: no step runs again once its save was acknowledged, and no
 * more effects are repeated than processes were killed.
 *
 * All handlers append whole lines to one log: E before it saves a step, A when that was acknowledged.
 * test/e2e/jobs/step_kills.sh does the same to scripts.
 *
 * usage: steps [--kills N] [--seed N]      20, FF_SOAK=1: 100
 */
#include "test/crash/crash.h"
#include "test/lib/seed.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STEPS = 20, EXECUTIONS = 12, STEP_LEASE_MS = 1000, WORK_US = 3000 };

static int log_fd;

static void note(char what, unsigned execution, int step) {
  char line[32];
  int len = snprintf(line, sizeof line, "%c %u %d\n", what, execution, step);
  if (write(log_fd, line, (size_t)len) != len) abort();
}

/* ---- the handler ---- */

static int work(struct ff_job *job, void *user) {
  unsigned number = 0;
  (void)user;
  memcpy(&number, ff_job_task(job)->input_payload.ptr, sizeof number);
  for (int i = 0; i < STEPS; i++) {
    struct ff_step_run *step = NULL;
    char name[16];
    snprintf(name, sizeof name, "%d", i);
    while (ff_job_step(job, name, NULL, &step)) {
      note('E', number, i);
      usleep((useconds_t)(random_u64() % WORK_US));
      ff_step_save(step, (struct ff_bytes){&i, sizeof i});
      note(step->done ? 'A' : 'L', number, i); /* L: the lease was lost */
    }
    if (!step->done) return 1;
    if (memcmp(step->result.ptr, &i, sizeof i) != 0) note('X', number, i);
  }
  return 0;
}

static struct ff_runtime *runtime_on(struct ff_engine *engine) {
  static struct ff_str lane = {LANE, sizeof LANE - 1};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_runtime *runtime = NULL;
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.lease_ttl_ms = STEP_LEASE_MS;
  if (ff_runtime_new(engine, &options, &runtime, NULL) != FF_OK) return NULL;
  ff_runtime_on(runtime, NULL, work, NULL);
  return runtime;
}

static void *run(void *runtime) {
  (void)!ff_runtime_run(runtime, NULL);
  return NULL;
}

/* Works until it is killed. */
static int child(const char *url) {
  struct ff_engine *engine = crash_open(url, true);
  struct ff_runtime *runtime = engine ? runtime_on(engine) : NULL;
  if (runtime) run(runtime);
  return 4;
}

/* ---- the killer ---- */

static bool submit(struct ff_engine *engine, unsigned number, struct ff_id *id) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = TEXT_LIT(LANE);
  args.input_payload = (struct ff_bytes){&number, sizeof number};
  args.policy = TEXT_LIT("{\"max_reclaim_count\":1000}");
  if (ff_submit(engine, &args, &result, NULL) != FF_OK) return false;
  *id = result.execution_id;
  ff_clear(&result);
  return true;
}

/* Startup takes the longest, and a kill during startup doesn't test steps. */
static void wait_for_work(uint64_t *dice) {
  struct stat before, now;
  bool hasty = roll(dice, 8) == 0;
  (void)!fstat(log_fd, &before);
  now = before;
  for (int i = 0; !hasty && i < 2000 && now.st_size == before.st_size; i++) {
    usleep(1000);
    (void)!fstat(log_fd, &now);
  }
  usleep(roll(dice, 60000));
}

static bool live_and_die(const char *url, const char *log, uint64_t *dice) {
  int status = 0;
  fflush(stdout);
  pid_t pid = fork();
  if (pid == 0) {
    execl("/proc/self/exe", "steps", "--child", url, log, (char *)NULL);
    _exit(9);
  }
  if (pid < 0) return wrong("no process can be made");
  wait_for_work(dice);
  kill(pid, SIGKILL);
  waitpid(pid, &status, 0);
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) return true;
  return wrong("a worker ended by itself, status %x", (unsigned)status);
}

/* Finishes the runs that the killed processes left. */
static bool finish(struct ff_engine *engine, const struct ff_id *ids, uint32_t count) {
  struct ff_runtime *runtime = runtime_on(engine);
  pthread_t thread;
  bool ok = runtime && pthread_create(&thread, NULL, run, runtime) == 0;
  for (uint32_t i = 0; ok && i < count;) {
    struct ff_wait_execution_args args = FF_ARGS(wait_execution);
    struct ff_wait_execution_result result;
    args.execution_id = ff_text(ids[i].text);
    args.timeout_ms = 10000;
    ok = ff_wait_execution(engine, &args, &result, NULL) == FF_OK;
    if (!ok) break;
    enum ff_lifecycle_phase phase = result.execution.lifecycle_phase;
    enum ff_public_state state = result.execution.public_state;
    ff_clear(&result);
    if (phase != FF_lifecycle_phase_terminal) continue;
    if (state != FF_public_state_completed) ok = wrong("execution %u has not completed", i);
    i++;
  }
  if (runtime) {
    ff_runtime_stop(runtime, 10000);
    pthread_join(thread, NULL);
  }
  ff_runtime_free(runtime);
  return ok;
}

/* ---- the audit ---- */

struct found {
  uint32_t effects, repeated, lost;
};

static bool audit_log(const char *path, uint32_t count, uint32_t kills) {
  bool *acknowledged = heap_zalloc((size_t)count * STEPS);
  uint32_t *effects = heap_zalloc(sizeof *effects * count * STEPS);
  struct found found = {0};
  unsigned number, step;
  char what;
  bool ok = true;
  FILE *file = fopen(path, "re");
  while (file && fscanf(file, " %c %u %u", &what, &number, &step) == 3) {
    size_t at = (size_t)number * STEPS + step;
    if (what == 'E' && acknowledged[at])
      ok = wrong("step %u of %u ran again after its save was acknowledged", step, number);
    if (what == 'X') ok = wrong("step %u of %u came back with another result", step, number);
    if (what == 'E') found.repeated += effects[at]++ > 0;
    if (what == 'A') acknowledged[at] = true;
    found.effects += what == 'E';
    found.lost += what == 'L';
  }
  if (file) fclose(file);
  for (size_t at = 0; at < (size_t)count * STEPS; at++)
    if (!effects[at]) ok = wrong("step %zu of %zu never ran", at % STEPS, at / STEPS);
  if (found.repeated > kills + found.lost)
    ok = wrong("%u effects repeated by %u kills and %u lost leases", found.repeated, kills,
               found.lost);
  printf("%u kills, %u effects, %u of them repeated, %u leases lost: %s\n", kills, found.effects,
         found.repeated, found.lost, ok ? "no kept step ran again" : "VIOLATIONS");
  free(acknowledged);
  free(effects);
  return ok;
}

static void clean(const char *directory) {
  DIR *open = opendir(directory);
  for (const struct dirent *entry; open && (entry = readdir(open));)
    unlinkat(dirfd(open), entry->d_name, 0);
  if (open) closedir(open);
  rmdir(directory);
}

static bool kill_and_audit(const char *directory, uint32_t kills, uint64_t seed) {
  char url[128], log[96];
  uint32_t kills_without_wal = getenv("FF_SOAK") ? kills : kills / 4;
  uint32_t count = EXECUTIONS + kills + kills_without_wal;
  struct ff_id *ids = heap_zalloc(sizeof *ids * count);
  uint64_t dice = hash_mix64(seed);
  snprintf(url, sizeof url, "sqlite:%s/steps.db", directory);
  snprintf(log, sizeof log, "%s/log", directory);
  log_fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  struct ff_engine *engine = crash_open(url, false);
  bool ok = engine && log_fd >= 0;
  for (uint32_t i = 0; ok && i < count; i++) ok = submit(engine, i, &ids[i]);
  ff_close(engine);
  for (uint32_t i = 0; ok && i < kills; i++) ok = live_and_die(url, log, &dice);
  snprintf(url, sizeof url, "sqlite:%s/steps.db?wal=0", directory);
  for (uint32_t i = 0; ok && i < kills_without_wal; i++) ok = live_and_die(url, log, &dice);
  engine = ok ? crash_open(url, true) : NULL;
  ok = engine && finish(engine, ids, count);
  ff_close(engine);
  free(ids);
  return ok && audit_log(log, count, kills + kills_without_wal);
}

int main(int argc, char **argv) {
  uint32_t kills = getenv("FF_SOAK") ? 100 : 20;
  uint64_t seed = test_first_seed();
  char directory[] = "steps-XXXXXX";
  if (argc == 4 && strcmp(argv[1], "--child") == 0) {
    log_fd = open(argv[3], O_WRONLY | O_APPEND | O_CLOEXEC);
    return log_fd < 0 ? 3 : child(argv[2]);
  }
  for (int i = 1; i + 1 < argc; i += 2) {
    if (strcmp(argv[i], "--kills") == 0) kills = (uint32_t)strtoul(argv[i + 1], NULL, 10);
    if (strcmp(argv[i], "--seed") == 0) seed = strtoull(argv[i + 1], NULL, 10);
  }
  if (!mkdtemp(directory)) return perror(directory), 2;
  bool ok = kill_and_audit(directory, kills, seed);
  if (ok) clean(directory);
  else
    printf("again: steps --kills %u --seed %llu; kept: %s\n", kills, (unsigned long long)seed,
           directory);
  return !ok;
}
