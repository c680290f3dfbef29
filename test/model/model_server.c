/*
 * Turns ff-server into a server whose test clock works on any store.
 *
 * ff-server allows the test clock only on `memory:`, because advancing it would expire real runs. This program is
 * linked from the same objects with --wrap=store_open, and opens URL when it is given `memory:model:URL`.
 *
 * A test clock belongs to one engine. Several engines instead read the time from the file that MODEL_CLOCK names.
 */
#include "flowfabric/flowfabric.h"
#include "store/store.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define PREFIX "memory:model:"

enum ff_rc open_real_store(struct ff_str url, const struct store_options *, struct store **,
                           struct ff_error *) __asm__("__real_store_open");
enum ff_rc open_model_store(struct ff_str url, const struct store_options *, struct store **,
                            struct ff_error *) __asm__("__wrap_store_open");
enum ff_rc open_real_engine(const char *url, const struct ff_open_options *, struct ff_engine **,
                            struct ff_error *) __asm__("__real_ff_open");
enum ff_rc open_model_engine(const char *url, const struct ff_open_options *, struct ff_engine **,
                             struct ff_error *) __asm__("__wrap_ff_open");

static int64_t read_shared_clock(void *user) { return atomic_load((_Atomic int64_t *)user); }

static void use_shared_clock(const char *path, struct ff_open_options *options) {
  int file = open(path, O_RDONLY | O_CLOEXEC);
  INVARIANT(file >= 0);
  options->clock_ms = read_shared_clock;
  options->clock_user = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
  INVARIANT(options->clock_user != MAP_FAILED);
  close(file);
}

enum ff_rc open_model_store(struct ff_str url, const struct store_options *options,
                            struct store **store, struct ff_error *error) {
  size_t skip = strlen(PREFIX);
  if (url.len > skip && memcmp(url.ptr, PREFIX, skip) == 0)
    url = text_of(url.ptr + skip, url.len - skip);
  return open_real_store(url, options, store, error);
}

enum ff_rc open_model_engine(const char *url, const struct ff_open_options *options,
                             struct ff_engine **engine, struct ff_error *error) {
  struct ff_open_options chosen = *options;
  const char *clock_path = getenv("MODEL_CLOCK");
  if (clock_path) use_shared_clock(clock_path, &chosen);
  return open_real_engine(url, &chosen, engine, error);
}
