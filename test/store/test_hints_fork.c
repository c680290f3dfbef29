/*
 * Forks while a hint is being delivered. The child reopens the store, and must not call its parent's listeners.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "store/hints.h"

#include <stdatomic.h>
#include <sys/wait.h>
#include <unistd.h>

static atomic_bool has_connected;
static int told;
static pid_t child = -1;

static void *connect_never(struct store *store, const char *channel) {
  (void)store, (void)channel;
  has_connected = true;
  return NULL;
}

static const struct hints_link no_server = {.connect = connect_never};

/* Listeners are called under the lock of the registry: this is the worst moment. */
static void fork_once(void *user, const struct store_hint *hint) {
  (void)user;
  if (told++) return;
  child = fork();
  if (child) return;
  alarm(20);
  hints_notify(hints_new(NULL, &no_server, "server", "name"), NULL, hint, 1);
  _exit(told == 1 ? 0 : 1);
}

static void a_child_begins_without_listeners(void **state) {
  (void)state;
  struct hints *h = hints_new(NULL, &no_server, "server", "name");
  hints_listen(h, fork_once, &told);
  while (!has_connected) usleep(1000); /* from here on its thread holds no lock of the allocator */
  hints_notify(h, NULL, &(struct store_hint){0}, 1);
  int status = -1;
  assert_int_equal(waitpid(child, &status, 0), child);
  hints_free(h);
  assert_int_equal(status, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_child_begins_without_listeners)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
