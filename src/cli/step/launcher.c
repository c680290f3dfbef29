/*
 * ff-step: the program that a command finds as `ff`. It runs `ff step` itself, and passes everything else to ff.
 *
 * A script starts it once for each step. It needs only the C library, because loading the libraries of ff costs more
 * than the rest of a step. A static ff has no such cost and no launcher.
 */
#include "cli/args.h"

#ifdef FF_BIN_FROM_LAUNCHER
#include "base/os/process.h"
#include "cli/child/signals.h"
#include "cli/output/style.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

/* args.c calls these two functions to choose a store. A step opens none, and they would need more libraries. */
int cli_profile_take(struct cli *cli) {
  (void)cli;
  return CLI_OK;
}

int cli_check_named_store(struct cli *cli) {
  (void)cli;
  return CLI_OK;
}

/* In a build directory, ff is next to this program. */
static int exec_ff(char **argv) {
  static const char *const folders[] = {".", FF_BIN_FROM_LAUNCHER};
  char own[PATH_MAX], path[2 * PATH_MAX] = "ff";
  bool is_known = os_executable_path(own, sizeof own);
  if (is_known) *strrchr(own, '/') = '\0';
  for (size_t i = 0; is_known && i < CLI_COUNT(folders); i++) {
    snprintf(path, sizeof path, "%s/%s/ff", own, folders[i]);
    execv(path, argv);
  }
  return cli_error(CLI_UNREACHABLE, "cannot start %s: %s", path, strerror(errno));
}

/* ff replaces closed standard files before it opens any other. */
static bool has_standard_files(void) {
  return fcntl(0, F_GETFD) >= 0 && fcntl(1, F_GETFD) >= 0 && fcntl(2, F_GETFD) >= 0;
}

int main(int argc, char **argv) {
  struct cli cli = {.verb = &cli_verb_step, .timeout_ms = -1};
  if (argc < 2 || strcmp(argv[1], "step") != 0 || !has_standard_files()) return exec_ff(argv);
  heap_failure_status = CLI_UNREACHABLE;
  cli_hide_secrets(argc, argv);
  cli_style_begin(&cli);
  cli_signals_begin();
  return cli_verb_step.run(&cli, argc - 1, argv + 1);
}
#endif
