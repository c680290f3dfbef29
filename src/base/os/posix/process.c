/*
 * Processes and signals on Linux and macOS.
 */
#define _GNU_SOURCE /* execvpe, pipe2 */
#include "base/os/process.h"

#include "base/base.h"
#include "base/os/posix/inherit.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#include <sys/syscall.h>
#else
#include <mach-o/dyld.h>
#pragma GCC diagnostic ignored "-Wdeprecated-declarations" /* vfork skips the atfork handlers */
#endif

extern char **environ;

static pthread_mutex_t inherit_lock = PTHREAD_MUTEX_INITIALIZER;

static void reset_inherit_lock(void) { pthread_mutex_init(&inherit_lock, NULL); }
static void watch_forks(void) { (void)pthread_atfork(NULL, NULL, reset_inherit_lock); }

void os_inherit_lock(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  int before = errno;
  pthread_once(&once, watch_forks);
  pthread_mutex_lock(&inherit_lock);
  errno = before;
}

void os_inherit_unlock(void) {
  int before = errno;
  pthread_mutex_unlock(&inherit_lock);
  errno = before;
}

bool os_executable_path(char *out, size_t size) {
  char path[PATH_MAX];
#ifdef __linux__
  ssize_t len = readlink("/proc/self/exe", path, sizeof path - 1);
  if (len <= 0) return false;
  path[len] = '\0';
#else
  char given[PATH_MAX];
  if (_NSGetExecutablePath(given, &(uint32_t){sizeof given}) != 0 || !realpath(given, path))
    return false;
#endif
  if ((size_t)snprintf(out, size, "%s", path) < size) return true;
  errno = ENAMETOOLONG;
  return false;
}

static char own_path[PATH_MAX];
static void find_own_path(void) { (void)os_executable_path(own_path, sizeof own_path); }

const char *os_own_program(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  if (!os_is_portable()) return "/proc/self/exe"; /* works even after the file is replaced */
  pthread_once(&once, find_own_path);
  return own_path;
}

bool os_pipe(int ends[2]) {
#ifdef __linux__
  if (!os_is_portable()) return pipe2(ends, O_CLOEXEC) == 0;
#endif
  os_inherit_lock();
  bool created = pipe(ends) == 0;
  for (int i = 0; created && i < 2; i++) (void)fcntl(ends[i], F_SETFD, FD_CLOEXEC);
  os_inherit_unlock();
  return created;
}

/* ---- starting ---- */

struct spawn {
  int (*become)(void *user);
  void *user;
  int report; /* a pipe for the error, or -1 if the memory is shared */
  volatile int failed;
};

static _Noreturn void run_child(struct spawn *spawn) {
  int failed = spawn->become(spawn->user);
  if (spawn->report < 0) spawn->failed = failed;
  else (void)!write(spawn->report, &failed, sizeof failed);
  _exit(127);
}

/* Copying the page tables would cost a third of the rate at which commands start. */
static __attribute__((noinline)) pid_t start_child(struct spawn *spawn) {
  pid_t pid = vfork();
#ifdef __APPLE__ /* its manual says that vfork may stop working in a future release */
  if (pid < 0 && errno != EAGAIN && errno != ENOMEM) pid = fork();
#endif
  if (pid == 0) run_child(spawn);
  if (pid < 0) spawn->failed = errno;
  return pid;
}

/* On macOS, vfork does not share memory, so the child reports its error through a pipe. */
static pid_t start_child_with_pipe(struct spawn *spawn) {
  int ends[2], failed;
  pid_t pid = -1;
  if (!os_pipe(ends)) {
    spawn->failed = errno;
    return -1;
  }
  spawn->report = fcntl(ends[1], F_DUPFD_CLOEXEC, 4); /* the child may replace 0 to 3 */
  if (spawn->report < 0) spawn->failed = errno;
  close(ends[1]);
  if (spawn->report >= 0) {
    os_inherit_lock();
    pid = start_child(spawn);
    os_inherit_unlock();
    close(spawn->report);
  }
  if (read(ends[0], &failed, sizeof failed) == (ssize_t)sizeof failed) spawn->failed = failed;
  close(ends[0]);
  return pid;
}

/* Signals are blocked, because no handler may run in the shared memory. */
int os_spawn(int (*become)(void *user), void *user, int *failed) {
  struct spawn spawn = {become, user, -1, 0};
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pid_t pid = os_is_portable() ? start_child_with_pipe(&spawn) : start_child(&spawn);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  *failed = spawn.failed;
  return pid;
}

void os_exec(const char *program, char *const *argv, char *const *environment) {
#ifdef __linux__
  execvpe(program, argv, environment);
#else
  environ = (char **)(uintptr_t)environment;
  execvp(program, argv);
#endif
}

struct detached {
  const char *path;
  char *const *argv;
  int out, err;
};

static int become_detached(void *user) {
  const struct detached *d = user;
  sigset_t none;
  int files[] = {open("/dev/null", O_RDONLY | O_CLOEXEC), d->out, d->err};
  for (int i = 0; i < 3; i++)
    if ((files[i] = fcntl(files[i], F_DUPFD_CLOEXEC, 3)) < 0) return errno;
  for (int i = 0; i < 3; i++)
    if (dup2(files[i], i) < 0) return errno;
  os_detach();
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  execv(d->path, d->argv);
  return errno;
}

int os_spawn_detached(const char *path, char *const *argv, int out, int err) {
  int failed, pid = os_spawn(become_detached, &(struct detached){path, argv, out, err}, &failed);
  if (!failed) return pid;
  if (pid > 0) (void)os_process_wait(pid);
  errno = failed;
  return -1;
}

int os_process_wait(int pid) {
  int status;
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR) return -1;
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

void os_detach(void) { (void)setsid(); }

/* ---- watching ---- */

void os_die_with_parent(void) {
#ifdef __linux__
  if (!os_is_portable()) prctl(PR_SET_PDEATHSIG, SIGKILL);
#endif
}

int os_process_watch(int pid) {
  (void)pid;
#if defined(__linux__) && defined(SYS_pidfd_open)
  if (!os_is_portable()) return (int)syscall(SYS_pidfd_open, pid, 0);
#endif
  return -1;
}

/* macOS also reports a stopped child, although only WEXITED is requested. */
bool os_child_has_exited(int pid) {
  siginfo_t info = {0};
  return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == pid &&
         info.si_code != CLD_STOPPED && info.si_code != CLD_CONTINUED;
}

#ifdef __linux__
static bool is_zombie(int pid) {
  char text[512];
  snprintf(text, sizeof text, "/proc/%d/stat", pid);
  int fd = open(text, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT;
  ssize_t size = read(fd, text, sizeof text);
  close(fd);
  const char *name_end = size > 0 ? memrchr(text, ')', (size_t)size) : NULL;
  return name_end && name_end + 2 < text + size && name_end[2] == 'Z';
}

/* The first process of a container may never reap its orphans, which then stay in their groups. */
static bool has_only_zombies(int group) {
  DIR *processes = opendir("/proc");
  size_t zombies = 0, others = 0;
  if (!processes) return false;
  for (const struct dirent *entry; !others && (entry = readdir(processes));) {
    int pid = (int)strtol(entry->d_name, NULL, 10);
    if (pid > 0 && getpgid(pid) == group) ++*(is_zombie(pid) ? &zombies : &others);
  }
  closedir(processes);
  return zombies && !others;
}
#endif

bool os_group_is_running(int group) {
#ifdef __linux__
  return (kill(-group, 0) == 0 || errno == EPERM) && !has_only_zombies(group);
#else
  return kill(-group, 0) == 0; /* a group of zombies gives EPERM */
#endif
}

bool os_adopts_orphans(void) {
  int reaper = 0;
#ifdef __linux__
  (void)prctl(PR_GET_CHILD_SUBREAPER, &reaper);
#endif
  return getpid() == 1 || reaper;
}

void os_set_process_name(const char *name) {
  (void)name;
#ifdef __linux__
  prctl(PR_SET_NAME, name);
#endif
}

/* ---- signals ---- */

static volatile sig_atomic_t caught[NSIG], caught_code[NSIG];

static void catch_signal(int number, siginfo_t *info, void *context) {
  (void)context;
  caught_code[number] = info->si_code;
  caught[number] = 1;
}

static int take_caught(const sigset_t *signals, int *code) {
  for (int number = 1; number < NSIG; number++) {
    if (!caught[number] || sigismember(signals, number) != 1) continue;
    caught[number] = 0;
    *code = caught_code[number];
    return number;
  }
  return 0;
}

/* macOS has no sigtimedwait. pselect unblocks the signals only while it sleeps. */
static int wait_with_handlers(const sigset_t *signals, const struct timespec *timeout, int *code) {
  struct sigaction ours = {.sa_sigaction = catch_signal, .sa_flags = SA_SIGINFO}, before[NSIG];
  sigset_t mask;
  int taken = take_caught(signals, code);
  if (taken) return taken;
  pthread_sigmask(SIG_BLOCK, NULL, &mask);
  for (int number = 1; number < NSIG; number++) {
    if (sigismember(signals, number) != 1) continue;
    sigaction(number, &ours, &before[number]);
    sigdelset(&mask, number);
  }
  (void)pselect(0, NULL, NULL, NULL, timeout, &mask);
  for (int number = 1; number < NSIG; number++)
    if (sigismember(signals, number) == 1) sigaction(number, &before[number], NULL);
  return take_caught(signals, code);
}

int os_signal_wait(const sigset_t *signals, int64_t timeout_ms, int *code) {
  struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000};
#ifdef __linux__
  if (!os_is_portable()) {
    siginfo_t info = {0};
    int number =
        timeout_ms < 0 ? sigwaitinfo(signals, &info) : sigtimedwait(signals, &info, &timeout);
    *code = info.si_code;
    return number;
  }
#endif
  if (timeout_ms == 0) timeout.tv_nsec = 1000000; /* without a sleep, no signal may be delivered */
  return wait_with_handlers(signals, timeout_ms < 0 ? NULL : &timeout, code);
}

bool os_signal_is_from_keyboard(int code) {
#ifdef __linux__
  return code == SI_KERNEL;
#else
  return code != SI_USER;
#endif
}
