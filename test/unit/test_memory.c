/*
 * If there is no memory for a large payload, the call fails with an error and the engine keeps working.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "flowfabric/flowfabric.h"

enum { PAYLOAD = 15 << 20, ROOM = 40 << 20 };

/* AddressSanitizer maps too much memory for a system limit, but has its own limit per allocation. */
#ifdef __SANITIZE_ADDRESS__
#define HAS_OWN_LIMIT true
#else
#define HAS_OWN_LIMIT false
#endif

static void limit_room(struct rlimit *before) {
  unsigned long pages = 0;
  FILE *file = fopen("/proc/self/statm", "r");
  assert_int_equal(fscanf(file, "%lu", &pages), 1);
  fclose(file);
  getrlimit(RLIMIT_AS, before);
  struct rlimit now = {pages * (unsigned long)sysconf(_SC_PAGESIZE) + ROOM, before->rlim_max};
  if (!HAS_OWN_LIMIT) assert_int_equal(setrlimit(RLIMIT_AS, &now), 0);
}

static void a_payload_without_room(void **state) {
  struct ff_engine *engine;
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_error error;
  struct rlimit before;
  (void)state;
  assert_int_equal(ff_open("memory:", NULL, &engine, &error), FF_OK);
  char *payload = calloc(1, PAYLOAD);
  args.input_payload = (struct ff_bytes){payload, PAYLOAD};
  limit_room(&before);
  assert_int_equal(ff_submit(engine, &args, &result, &error), FF_NO_MEMORY);
  setrlimit(RLIMIT_AS, &before);
  assert_non_null(strstr(error.detail, "bytes"));
  args.input_payload.len = 3;
  assert_int_equal(ff_submit(engine, &args, &result, &error), FF_OK);
  ff_clear(&result);
  free(payload);
  ff_close(engine);
}

int main(int argc, char **argv) {
  const char *limited = "max_allocation_size_mb=40:allocator_may_return_null=1";
  const char *options = getenv("ASAN_OPTIONS");
  (void)argc;
  if (!options || !strstr(options, limited)) {
    char all[400];
    snprintf(all, sizeof all, "%s:%s", options ? options : "", limited);
    setenv("ASAN_OPTIONS", all, 1); /* read at the start of a program */
    execv("/proc/self/exe", argv);
    return 1;
  }
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_payload_without_room)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
