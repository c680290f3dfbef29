/*
 * ff_programs: lists the programs that are connected to a store. It opens the store without an engine, so the store's
 * format needn't be compatible with this program.
 */
#include "engine/transfer/transfer.h"

#include "store/calls.h"

#include <stdlib.h>

struct listing {
  void (*each)(void *user, const struct ff_program *);
  void *user;
};

static void report_program(void *user, const struct ff_program *found) {
  const struct listing *l = user;
  struct ff_program program = *found;
  program.stays = program.format >= RECORD_FORMAT;
  l->each(l->user, &program);
}

enum ff_rc engine_programs(const char *url, void (*each)(void *user, const struct ff_program *),
                           void *user, struct ff_error *e) {
  struct store_options options = {.dev_mode = true, .visitor = true};
  struct listing listing = {each, user};
  struct store *store;
  char *reading = transfer_reading(url);
  enum ff_rc rc = store_open(ff_text(reading), &options, &store, e);
  free(reading);
  if (rc) return rc;
  rc = store->vtable->programs(store, report_program, &listing, e);
  store_close(store);
  return rc;
}
