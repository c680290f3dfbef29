/*
 * Replaces the parts of the command line that run shell commands, which Windows does not support.
 */
#include "cli/run/place.h"

#include "base/os/file.h"
#include "cli/child/shield.h"

static int reject_command(const char *name) {
  return cli_error(CLI_USAGE,
                   "`ff %s` is not available on Windows; use WSL, or write the task with the "
                   "Python or TypeScript SDK",
                   name);
}

static int reject(struct cli *cli, int argc, char **argv) {
  (void)argc, (void)argv;
  return reject_command(cli->verb->name);
}

#define UNAVAILABLE(verb, what) \
  const struct cli_verb cli_verb_##verb = { \
      .name = #verb, .summary = what " (not on Windows)", .usage = #verb, .examples = "", \
      .run = reject, .storeless = true}
UNAVAILABLE(run, "run the commands in a job file");
UNAVAILABLE(work, "execute a command for each run");
UNAVAILABLE(step, "run a command as a step");
UNAVAILABLE(sleep, "sleep in a shell script");
UNAVAILABLE(ask, "ask a question in a shell script");
UNAVAILABLE(receive, "wait for a signal in a shell script");

/* ---- `ff flow` can check and show a flow file, but not run it ---- */

struct run run_new(struct cli *cli) {
  return (struct run){.cli = cli, .shell = {.path = INTERPRETER_DEFAULT}};
}

int run_take_option(struct run *run, enum run_option option, const char *value) {
  (void)option, (void)value;
  return run_start(run);
}

int run_start(struct run *run) {
  (void)run;
  return reject_command("flow run");
}

void run_fini(struct run *run) { run_file_fini(&run->file); }

/* No file has run here, so there is no earlier store to look for. */
char *run_place_find(struct cli *cli, const char *path, const char *kind, const char *key) {
  (void)cli, (void)kind, (void)key;
  return cli_copy(path, strlen(path));
}

bool shield_is_meant(int argc, char **argv) {
  (void)argc, (void)argv;
  return false;
}

int shield_run(char **argv) { return reject_command(argv[0]); }
