/*
 * See salted_name.h.
 */
#include "daemon/join/salted_name.h"

#include "base/hash/hmac.h"
#include "daemon/join/system.h"

#include <unistd.h>

enum { SALT_WORDS = 4, DIGEST_BYTES = 12 };

static bool read_salt(const char *path, uint64_t salt[SALT_WORDS]) {
  const ssize_t size = SALT_WORDS * sizeof *salt;
  int fd = join_lock(path, true);
  if (fd < 0) return false;
  bool has_salt = read(fd, salt, (size_t)size) == size;
  for (int i = 0; i < SALT_WORDS && !has_salt; i++) salt[i] = random_u64();
  if (!has_salt) has_salt = lseek(fd, 0, SEEK_SET) == 0 && write(fd, salt, (size_t)size) == size;
  close(fd);
  return has_salt;
}

const char *join_salted_name(struct arena *arena, const char *directory, struct ff_str identity) {
  uint64_t salt[SALT_WORDS];
  uint8_t digest[HMAC_SIZE];
  char name[2 * DIGEST_BYTES + 1];
  if (!read_salt(arena_printf(arena, "%s/salt", directory).ptr, salt)) return NULL;
  INVARIANT(hmac_sha256((struct ff_bytes){salt, sizeof salt},
                        (struct ff_bytes){identity.ptr, identity.len}, digest));
  hex_encode(digest, DIGEST_BYTES, name);
  return arena_printf(arena, "%s/%s", directory, name).ptr;
}
