/*
 * kill -9 of ff-server on a real file at random instants while eight workers, each a process of its
 * own, call it over HTTP; some of them are killed too. What the workers were told must stand in the
 * file, whatever died (P1 … P7), and when the killing is over everything ends. Every second
 * phase uses wal=0.
 *
 * usage: remote [--kills N] [--seed N] [--keep]
 * FF_SOAK=1 kills 100 servers. FFSERVER names the program, else it is looked for beside this one.
 */
#define _GNU_SOURCE /* pipe2 */
#include "test/crash/crash.h"
#include "test/lib/seed.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PHASE_KILLS 5 /* servers killed between two audits */
#define WORK_MS 40
#define START_MS 60000

struct run {
  char directory[64], path[128], file_url[160], url[80], log[128];
  uint16_t port;
  struct ledger ledger;
  uint64_t seed, dice;
  uint32_t kills, killed, early, workers_killed, phase; /* early: before it listened */
  pid_t server, workers[WORKERS];
  int pipe_in, pipe_out; /* all workers write into one */
  char (*flows)[40];     /* keys of all that were asked for */
  uint32_t flow_count;
  bool keep;
};

/* ---- what the workers tell ---- */

static void keep_flow(struct run *r, const char *key) {
  if ((r->flow_count & (r->flow_count - 1)) == 0)
    r->flows = heap_realloc(r->flows, (r->flow_count ? r->flow_count * 2 : 1) * sizeof *r->flows);
  snprintf(r->flows[r->flow_count++], sizeof *r->flows, "%s", key);
}

/* Reads notes until `ms` have passed, or until *opened workers have opened. */
static bool read_notes(struct run *r, int64_t ms, uint32_t *opened) {
  int64_t until = clock_monotonic_us() + ms * 1000;
  for (;;) {
    int64_t left = (until - clock_monotonic_us()) / 1000;
    struct pollfd p = {.fd = r->pipe_in, .events = POLLIN};
    struct note note;
    int n = poll(&p, 1, left > 0 ? (int)left : 0);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return !opened;
    if (read(r->pipe_in, &note, sizeof note) != (ssize_t)sizeof note) return wrong("a torn note");
    if (note.kind == NOTE_OPEN) {
      if (opened && --*opened == 0) return true;
      continue;
    }
    if (note.kind == NOTE_ABOUT && note.op == NOTE_FLOW) keep_flow(r, note.key);
    ledger_note(&r->ledger, &note, r->phase);
  }
}

/* ---- processes ---- */

static bool ended_killed(pid_t *pid, const char *what) {
  int status = 0;
  kill(*pid, SIGKILL);
  waitpid(*pid, &status, 0);
  *pid = 0;
  return (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) ||
         wrong("%s ended by itself, status %x", what, (unsigned)status);
}

static void be_server(const struct run *r) {
  char address[32];
  const char *program = getenv("FFSERVER");
  int log = open(r->log, O_WRONLY | O_CREAT | O_APPEND, 0600);
  snprintf(address, sizeof address, "127.0.0.1:%u", r->port);
  setenv("FF_AUTO_RECLAIM_DELAY_MS", "1", 1); /* at once */
  setenv("FF_LOG", "error", 1);
  if (log >= 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && dup2(log, 2) == 2)
    execl(program, "ff-server", "--listen", address, "--store-url", r->file_url, (char *)NULL);
  _exit(9);
}

static bool start_server(struct run *r) {
  fflush(stdout);
  r->server = fork();
  if (r->server == 0) be_server(r);
  return r->server > 0;
}

static bool listens(uint16_t port) {
  struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port)};
  a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  bool answered = connect(fd, (const struct sockaddr *)&a, sizeof a) == 0;
  close(fd);
  return answered;
}

static bool await_server(struct run *r) {
  int64_t until = clock_monotonic_us() + START_MS * 1000;
  while (!listens(r->port)) {
    if (waitpid(r->server, NULL, WNOHANG) != 0) {
      r->server = 0;
      return wrong("the server does not start again, see %s", r->log);
    }
    if (clock_monotonic_us() > until) return wrong("the server does not listen");
    if (!read_notes(r, 5, NULL)) return false;
  }
  return true;
}

static bool start_worker(struct run *r, uint32_t process) {
  char fd[16], seed[32], numbers[2][16];
  snprintf(fd, sizeof fd, "%d", r->pipe_out);
  snprintf(seed, sizeof seed, "%llu", (unsigned long long)(r->seed * 1000 + r->phase));
  snprintf(numbers[0], sizeof numbers[0], "%u", r->phase);
  snprintf(numbers[1], sizeof numbers[1], "%u", process);
  fflush(stdout);
  r->workers[process] = fork();
  if (r->workers[process]) return r->workers[process] > 0;
  if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) _exit(9);
  close(r->pipe_in);
  execl("/proc/self/exe", "remote", "--child", r->url, fd, seed, numbers[0], numbers[1],
        (char *)NULL);
  _exit(9);
}

static bool kill_worker(struct run *r, uint32_t process) {
  r->ledger.killed[process] = true;
  return !r->workers[process] || ended_killed(&r->workers[process], "a worker");
}

/* ---- living and dying ---- */

/* One death of the server; every sixth while it opens what the last one left. */
static bool server_dies(struct run *r) {
  bool hasty = roll(&r->dice, 6) == 0;
  bool ok = hasty || await_server(r);
  ok = ok && read_notes(r, hasty ? roll(&r->dice, 60) : 20 + roll(&r->dice, 300), NULL);
  if (!r->server) return false;
  r->early += hasty && !listens(r->port);
  ok = ended_killed(&r->server, "the server") && ok;
  r->killed++;
  if (roll(&r->dice, 3) == 0) {
    ok = kill_worker(r, roll(&r->dice, WORKERS)) && ok;
    r->workers_killed++;
  }
  return ok && read_notes(r, roll(&r->dice, 60), NULL) && start_server(r);
}

static bool kill_all(struct run *r) {
  bool ok = !r->server || ended_killed(&r->server, "the server");
  for (uint32_t i = 0; i < WORKERS; i++) ok = kill_worker(r, i) && ok;
  return read_notes(r, 0, NULL) && ok;
}

/* Charges that were under way are made again: whether they had counted or not, now they have once. */
static bool repeat_charges(struct run *r, struct ff_engine *e) {
  for (size_t i = 0; i < ARRAY_LEN(r->ledger.open); i++) {
    struct note *n = &r->ledger.open[i];
    struct ff_error error;
    if (n->kind != NOTE_ABOUT || n->op != NOTE_CHARGE) continue;
    if (charge_once(e, n, &error) != FF_OK) return wrong("charging again: %s", error.detail);
    r->ledger.acknowledged[NOTE_CHARGE]++;
    r->ledger.repeated++;
  }
  return true;
}

static bool repeat_all(struct run *r) {
  struct ff_engine *e = crash_open(r->url, false);
  bool ok = e && repeat_charges(r, e);
  ff_close(e);
  return ok && audit_repeat(&r->ledger, r->url, r->phase);
}

/* Workers work while servers die; then all die, and what they left is looked at without any server. */
static bool phase(struct run *r) {
  uint32_t opening = WORKERS;
  snprintf(r->file_url, sizeof r->file_url, "sqlite:%s?wal=%u", r->path, r->phase % 2);
  memset(r->ledger.killed, 0, sizeof r->ledger.killed);
  bool ok = start_server(r) && await_server(r);
  for (uint32_t i = 0; i < WORKERS && ok; i++) ok = start_worker(r, i);
  if (ok && !read_notes(r, START_MS, &opening)) ok = wrong("%u workers did not open", opening);
  for (int i = 0; i < PHASE_KILLS && ok && r->killed < r->kills; i++) ok = server_dies(r);
  ok = ok && await_server(r) && read_notes(r, 100 + roll(&r->dice, 400), NULL);
  ok = kill_all(r) && ok;
  ok = ok && audit(&r->ledger, r->file_url, r->phase, false);
  ok = ok && start_server(r) && await_server(r) && repeat_all(r);
  if (r->phase % 10 == 0)
    printf("%u servers killed, %u executions\n", r->killed, r->ledger.count);
  return (!r->server || ended_killed(&r->server, "the server")) && ok;
}

/* ---- when the killing is over ---- */

static bool charges_fit(struct run *r, struct ff_engine *e) {
  struct ff_get_budget_status_args args = FF_ARGS(get_budget_status);
  struct ff_get_budget_status_result found;
  struct ff_error error;
  uint64_t wanted = r->ledger.acknowledged[NOTE_CHARGE], used = 0;
  args.budget_id = TEXT_LIT(BUDGET);
  if (ff_get_budget_status(e, &args, &found, &error) != FF_OK)
    return wrong("get_budget_status: %s", error.detail);
  for (size_t i = 0; i < found.usage.count; i++)
    if (text_equal_c(found.usage.items[i].dimension, UNIT)) used = found.usage.items[i].amount;
  ff_clear(&found);
  return used == wanted || wrong("%llu units are charged, %llu were", (unsigned long long)used,
                                 (unsigned long long)wanted);
}

struct end {
  uint8_t outcome;
  int64_t started, completed;
};

static bool end_of(struct ff_engine *e, const char *id, struct end *end) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  struct ff_error error;
  args.execution_id = ff_text(id);
  if (ff_describe_execution(e, &args, &found, &error) != FF_OK)
    return wrong("%s: %s", id, error.detail);
  const struct ff_execution *x = &found.execution;
  *end = (struct end){x->terminal_outcome, x->started_at, x->completed_at};
  ff_clear(&found);
  return end->outcome != FF_terminal_outcome_none || wrong("%s has not ended", id);
}

/* P6: who waits for two ran after both had succeeded, else it was skipped. */
static bool flow_fits(struct ff_engine *e, const char *key) {
  struct ff_id members[3];
  struct end ends[3];
  struct ff_error error;
  if (flow_make(e, key, members, &error) != FF_OK) return wrong("%s again: %s", key, error.detail);
  for (int i = 0; i < 3; i++)
    if (!end_of(e, members[i].text, &ends[i])) return false;
  bool both = ends[0].outcome == FF_terminal_outcome_success &&
              ends[1].outcome == FF_terminal_outcome_success;
  if (both != (ends[2].outcome != FF_terminal_outcome_skipped))
    return wrong("%s ended as %s, the two it waits for as %s and %s", members[2].text,
                 ff_word(FF_WORD_terminal_outcome, ends[2].outcome),
                 ff_word(FF_WORD_terminal_outcome, ends[0].outcome),
                 ff_word(FF_WORD_terminal_outcome, ends[1].outcome));
  if (both && (ends[2].started < ends[0].completed || ends[2].started < ends[1].completed))
    return wrong("%s ran before those it waits for had ended", members[2].text);
  return true;
}

/* A flow whose making was under way is made now, so that its members run too. */
static bool make_flows(struct run *r, struct ff_engine *e) {
  struct ff_id members[3];
  struct ff_error error;
  for (uint32_t i = 0; i < r->flow_count; i++)
    if (flow_make(e, r->flows[i], members, &error) != FF_OK)
      return wrong("flow %s again: %s", r->flows[i], error.detail);
  return true;
}

static bool server_stops(struct run *r) {
  int status = 0;
  kill(r->server, SIGTERM);
  waitpid(r->server, &status, 0);
  r->server = 0;
  return status == 0 || wrong("the server was asked to stop and ended with %x", (unsigned)status);
}

static bool finish(struct run *r) {
  bool ok = start_server(r) && await_server(r);
  struct ff_engine *e = ok ? crash_open(r->url, false) : NULL;
  ok = e && make_flows(r, e) && audit_drain(&r->ledger, r->url) && charges_fit(r, e);
  for (uint32_t i = 0; i < r->flow_count && ok; i++) ok = flow_fits(e, r->flows[i]);
  ff_close(e);
  ok = ok && server_stops(r) && audit(&r->ledger, r->file_url, r->phase, true);
  return ok && audit_file(r->path) && !r->ledger.claimed_twice;
}

static bool define_budget(struct run *r) {
  const struct ff_budget_limit limit = {TEXT_LIT(UNIT), UINT64_C(1) << 40, 0};
  struct ff_create_budget_args args = FF_ARGS(create_budget);
  struct ff_create_budget_result result;
  struct ff_error error;
  struct ff_engine *e = crash_open(r->file_url, false);
  args.budget_id = TEXT_LIT(BUDGET);
  args.limits = (struct ff_budget_limits){&limit, 1};
  bool ok = e && ff_create_budget(e, &args, &result, &error) == FF_OK;
  if (ok) ff_clear(&result);
  else if (e) printf("create_budget: %s\n", error.detail);
  ff_close(e);
  return ok;
}

/* ---- the whole ---- */

/* Below those that the kernel gives to callers: between two servers nobody takes it. */
static uint16_t free_port(void) {
  for (;;) {
    struct sockaddr_in a = {.sin_family = AF_INET};
    uint16_t port = (uint16_t)(15000 + random_u64() % 15000);
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    a.sin_port = htons(port);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    bool ok = fd >= 0 && bind(fd, (const struct sockaddr *)&a, sizeof a) == 0;
    close(fd);
    if (ok) return port;
  }
}

static bool prepare(struct run *r) {
  int ends[2];
  if (pipe(ends) != 0 || fcntl(ends[0], F_SETFD, FD_CLOEXEC) != 0) return false;
  r->pipe_in = ends[0];
  r->pipe_out = ends[1];
  r->port = free_port();
  snprintf(r->directory, sizeof r->directory, "remote-XXXXXX");
  if (!mkdtemp(r->directory)) return false;
  snprintf(r->path, sizeof r->path, "%s/remote.db", r->directory);
  snprintf(r->log, sizeof r->log, "%s/server.log", r->directory);
  snprintf(r->file_url, sizeof r->file_url, "sqlite:%s", r->path);
  snprintf(r->url, sizeof r->url, "http://127.0.0.1:%u", r->port);
  ledger_init(&r->ledger);
  return define_budget(r);
}

static void report(const struct run *r, bool ok, int64_t us) {
  const struct ledger *l = &r->ledger;
  const uint64_t *a = l->acknowledged;
  printf("acknowledged: %llu submits, %llu claims, %llu completions, %llu failures, %llu delays, "
         "%llu suspensions, %llu signals, %llu charges, %llu flows; refused after a lost lease: "
         "%llu; sent again by others: %llu\n",
         (unsigned long long)a[NOTE_SUBMIT], (unsigned long long)a[NOTE_CLAIM],
         (unsigned long long)a[NOTE_COMPLETE], (unsigned long long)a[NOTE_FAIL],
         (unsigned long long)a[NOTE_DELAY], (unsigned long long)a[NOTE_SUSPEND],
         (unsigned long long)a[NOTE_SIGNAL], (unsigned long long)a[NOTE_CHARGE],
         (unsigned long long)a[NOTE_FLOW], (unsigned long long)l->refused,
         (unsigned long long)l->repeated);
  printf("remote: seed %llu, %u servers killed (%u while opening), %u workers killed while the "
         "others went on, %u executions, %.1f s: %s\n",
         (unsigned long long)r->seed, r->killed, r->early, r->workers_killed, l->count,
         (double)us / 1e6, ok ? "nothing lost, nothing twice, nothing stuck" : "VIOLATIONS");
  if (!ok)
    printf("again: remote --seed %llu --kills %u --keep\n", (unsigned long long)r->seed, r->kills);
}

/* What the killed servers had to say. */
static void print_log(const struct run *r) {
  char text[4000];
  int fd = open(r->log, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  (void)lseek(fd, -(off_t)sizeof text, SEEK_END); /* all of it when it is shorter */
  ssize_t n = read(fd, text, sizeof text);
  if (n > 0) printf("--- %s:\n%.*s\n", r->log, (int)n, text);
  close(fd);
}

static void remove_files(const struct run *r) {
  char path[400];
  DIR *directory = opendir(r->directory);
  for (struct dirent *d; directory && (d = readdir(directory)) != NULL;) {
    snprintf(path, sizeof path, "%s/%s", r->directory, d->d_name);
    if (d->d_name[0] != '.') unlink(path);
  }
  if (directory) closedir(directory);
  rmdir(r->directory);
}

static void clean(struct run *r, bool ok) {
  close(r->pipe_in);
  close(r->pipe_out);
  ledger_fini(&r->ledger);
  free(r->flows);
  if (!ok) print_log(r);
  if (r->keep) printf("kept: %s\n", r->directory);
  else remove_files(r);
}

static uint64_t number(const char *text) { return text ? strtoull(text, NULL, 10) : 0; }

static int child(char **argv) {
  return crash_child(&(struct crash_child){.url = argv[2],
                                           .pipe = (int)number(argv[3]),
                                           .seed = number(argv[4]),
                                           .round = (uint32_t)number(argv[5]),
                                           .process = (uint32_t)number(argv[6]),
                                           .work_ms = WORK_MS,
                                           .remote = true});
}

int main(int argc, char **argv) {
  struct run r = {.seed = test_first_seed(), .kills = getenv("FF_SOAK") ? 100 : 10};
  if (argc == 7) return child(argv);
  for (int i = 1; i < argc; i++) {
    if (strcmp(argv[i], "--kills") == 0) r.kills = (uint32_t)number(argv[++i]);
    else if (strcmp(argv[i], "--seed") == 0) r.seed = number(argv[++i]);
    else if (strcmp(argv[i], "--keep") == 0) r.keep = true;
    else return fprintf(stderr, "usage: remote [--kills N] [--seed N] [--keep]\n"), 2;
  }
  if (!getenv("FFSERVER")) return fprintf(stderr, "FFSERVER must name ff-server\n"), 2;
  printf("remote: seed %llu\n", (unsigned long long)r.seed);
  int64_t start = clock_monotonic_us();
  r.dice = hash_mix64(r.seed);
  bool ok = prepare(&r);
  for (r.phase = 1; ok && r.killed < r.kills; r.phase++) ok = phase(&r);
  ok = ok && finish(&r);
  (void)kill_all(&r);
  report(&r, ok, clock_monotonic_us() - start);
  clean(&r, ok);
  return !ok;
}
