/*
 * See leftovers.h.
 */
#include "leftovers.h"

#include "base/os/orphans.h"
#include "cli/args.h"

#include <signal.h>

enum { CHILDREN_MAX = 4096, KILL_ROUNDS = 200, KILL_PAUSE_MS = 5 };

/* A shell that ends with `exec ff step` passes on its own children, which are not the step's. */
static int inherited[CHILDREN_MAX];
static size_t inherited_count;

void leftovers_begin(void) {
  inherited_count = os_list_children(inherited, CHILDREN_MAX);
  os_adopt_orphans();
}

void leftovers_reap(int command) { os_reap_children(command); }

static bool is_inherited(int pid) {
  for (size_t i = 0; i < inherited_count; i++)
    if (inherited[i] == pid) return true;
  return false;
}

/* Returns whether there was a process to signal. A signal of 0 only tests for that. */
static bool signal_leftovers(int number) {
  static int children[CHILDREN_MAX];
  bool found = false;
  os_reap_children(0);
  for (size_t i = os_list_children(children, CHILDREN_MAX); i-- > 0;) {
    if (is_inherited(children[i])) continue;
    kill(children[i], number);
    found = true;
  }
  return found;
}

bool leftovers_are_running(void) { return signal_leftovers(0); }

/* Each round adopts the children of the processes that it kills. */
void leftovers_kill(void) {
  for (int round = 0; round < KILL_ROUNDS && signal_leftovers(SIGKILL); round++)
    cli_sleep_ms(KILL_PAUSE_MS);
}
