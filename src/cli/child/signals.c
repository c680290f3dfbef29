/*
 * The signals of this process, and those of the commands it starts.
 */
#include "signals.h"

#include "base/os/process.h"
#include "base/os/wakeup.h"

/* Every signal that we wait for, catch or ignore. */
static const int ours[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGPIPE, SIGXFSZ, SIGUSR1};
static sigset_t ignored; /* those that were ignored at startup */

/* Resets SIGCHLD, because exit statuses are lost while it is ignored. Commands inherit the default too, or they
 * would mistake their own children's failures for successes. */
void cli_signals_begin(void) {
  sigemptyset(&ignored);
  for (size_t i = 0; i < CLI_COUNT(ours); i++) {
    struct sigaction given;
    if (sigaction(ours[i], NULL, &given) == 0 && given.sa_handler == SIG_IGN)
      sigaddset(&ignored, ours[i]);
  }
  signal(SIGCHLD, SIG_DFL);
  signal(SIGPIPE, SIG_IGN); /* a failed write reports a closed pipe */
  signal(SIGXFSZ, SIG_IGN); /* or a file size limit */
}

sigset_t cli_signals_of_end(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGHUP);
  return set;
}

bool cli_signal_counts(int number, int code) {
  if (!sigismember(&ignored, number)) return true;
  return number == SIGINT && sigismember(&ignored, SIGQUIT) && !os_signal_is_from_keyboard(code);
}

/* ---- catching ---- */

static void (*handlers[NSIG])(int number);

static void dispatch_signal(int number, siginfo_t *info, void *context) {
  (void)context;
  if (cli_signal_counts(number, info->si_code)) handlers[number](number);
}

void cli_signal_catch(int number, void (*handler)(int number), bool once) {
  struct sigaction action = {.sa_sigaction = dispatch_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
  if (!cli_signal_counts(number, SI_USER)) return;
  if (once && !sigismember(&ignored, number)) action.sa_flags |= (int)SA_RESETHAND;
  handlers[number] = handler;
  sigaction(number, &action, NULL);
}

/* ---- waiting ---- */

static int told = -1;

static void wake_signal_reader(int number) {
  (void)number;
  os_wakeup_signal(told);
}

int cli_signals_open(void) {
  static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
  told = os_wakeup_open();
  for (size_t i = 0; told >= 0 && i < CLI_COUNT(ends); i++)
    cli_signal_catch(ends[i], wake_signal_reader, false);
  return told;
}

unsigned cli_signals_take(int fd) { return os_wakeup_take(fd); }

/* ---- for commands ---- */

void cli_signals_hand_on(void) {
  struct sigaction usual = {.sa_handler = SIG_DFL}, none = {.sa_handler = SIG_IGN};
  sigset_t all_open;
  for (size_t i = 0; i < CLI_COUNT(ours); i++)
    sigaction(ours[i], sigismember(&ignored, ours[i]) ? &none : &usual, NULL);
  sigemptyset(&all_open);
  sigprocmask(SIG_SETMASK, &all_open, NULL);
}

#define NAME(name) [SIG##name] = #name
const char *cli_signal_name(int number) {
  static const char *const names[] = {
      NAME(HUP),    NAME(INT),  NAME(QUIT), NAME(ILL),    NAME(TRAP), NAME(ABRT),  NAME(BUS),
      NAME(FPE),    NAME(KILL), NAME(USR1), NAME(SEGV),   NAME(USR2), NAME(PIPE),  NAME(ALRM),
      NAME(TERM),   NAME(CHLD), NAME(CONT), NAME(STOP),   NAME(TSTP), NAME(TTIN),  NAME(TTOU),
      NAME(URG),    NAME(XCPU), NAME(XFSZ), NAME(VTALRM), NAME(PROF), NAME(WINCH),
#ifdef __linux__
      NAME(STKFLT), NAME(POLL), NAME(PWR),
#endif
      NAME(SYS)};
  return number > 0 && number < (int)CLI_COUNT(names) ? names[number] : NULL;
}
#undef NAME
