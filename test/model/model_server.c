/*
 * Turns ff-server into a server whose test clock works on any store.
 *
 * ff-server allows the test clock only on `memory:`, because advancing it would expire real runs. This program is
 * linked from the same objects with --wrap=store_open, and opens URL when it is given `memory:model:URL`.
 */
#include "store/store.h"

#define PREFIX "memory:model:"

enum ff_rc open_real_store(struct ff_str url, const struct store_options *, struct store **,
                           struct ff_error *) __asm__("__real_store_open");
enum ff_rc open_model_store(struct ff_str url, const struct store_options *, struct store **,
                            struct ff_error *) __asm__("__wrap_store_open");

enum ff_rc open_model_store(struct ff_str url, const struct store_options *options,
                            struct store **store, struct ff_error *error) {
  size_t skip = strlen(PREFIX);
  if (url.len > skip && memcmp(url.ptr, PREFIX, skip) == 0)
    url = text_of(url.ptr + skip, url.len - skip);
  return open_real_store(url, options, store, error);
}
