/*
 * Derives the ID of a child run. The hashing is kept out of child.c, whose string comparisons are not constant-time.
 */
#include "base/hash/hmac.h"
#include "op/child/child.h"

struct uuid child_id(struct arena *arena, const struct step *s, uint32_t replays) {
  struct uuid id = s->execution_id;
  uint8_t digest[HMAC_SIZE];
  char parent[37];
  uuid_format(id, parent);
  struct ff_str text =
      arena_printf(arena, "child\n%s\n%u\n%u\n" TEXT_FMT "\n" TEXT_FMT, parent, s->generation,
                   replays, TEXT_ARG(s->name), TEXT_ARG(s->step_key));
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  memcpy(id.b + 8, digest, 8);
  id.b[8] = (uint8_t)(0x80 | (id.b[8] & 0x3f));
  return id;
}

struct uuid child_id_by_creation(struct arena *arena, const struct step *s, uint32_t replays,
                                 int64_t parent_created_at) {
  struct step dated = {.execution_id = child_id(arena, s, replays),
                       .name = arena_printf(arena, "%lld", (long long)parent_created_at)};
  return child_id(arena, &dated, 0);
}
