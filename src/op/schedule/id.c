/*
 * Derives the IDs of schedules and their runs, and their jitter, identically on every machine.
 */
#include "base/hash/hmac.h"
#include "op/schedule/schedule.h"

struct schedule schedule_key(struct arena *arena, uint32_t partitions, struct ff_str namespace_,
                             struct ff_str name) {
  struct schedule key = {.partition = 0};
  uint8_t digest[HMAC_SIZE];
  struct ff_str text = arena_printf(arena, "schedule\n" TEXT_FMT "\n" TEXT_FMT,
                                    TEXT_ARG(namespace_), TEXT_ARG(name));
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  memcpy(key.schedule_id.b, digest, sizeof key.schedule_id.b);
  key.schedule_id.b[6] =
      (uint8_t)(0x80 | (digest[6] & 0x0f)); /* UUID version 8: application-defined */
  key.schedule_id.b[8] = (uint8_t)(0x80 | (digest[8] & 0x3f));
  key.partition = partition_of_uuid(key.schedule_id, partitions);
  return key;
}

static uint64_t hash(const struct schedule *s, int64_t at, const char *salt) {
  uint64_t of_id = hash_fnv1a64(s->schedule_id.b, sizeof s->schedule_id.b);
  return hash_mix64(of_id ^ hash_mix64((uint64_t)at ^ hash_fnv1a64(salt, strlen(salt))));
}

struct uuid schedule_run_id(const struct schedule *s, int64_t at) {
  uint8_t message[sizeof s->schedule_id.b + sizeof at], digest[HMAC_SIZE];
  memcpy(message, s->schedule_id.b, sizeof s->schedule_id.b);
  for (size_t i = 0; i < sizeof at; i++)
    message[sizeof s->schedule_id.b + i] = (uint8_t)((uint64_t)at >> (8 * i));
  sha256((struct ff_bytes){message, sizeof message}, digest);
  uint64_t random = 0;
  for (int i = 0; i < 8; i++) random = random << 8 | digest[i];
  return uuid_v7(at, (uint16_t)(digest[8] << 8 | digest[9]), random);
}

struct uuid schedule_requested_run_id(const struct schedule *s, struct uuid request) {
  enum { RANDOM_FROM = 9 }; /* after the time, the version and the variant */
  struct uuid message[] = {s->schedule_id, request};
  uint8_t digest[HMAC_SIZE];
  sha256((struct ff_bytes){message, sizeof message}, digest);
  memcpy(request.b + RANDOM_FROM, digest, sizeof request.b - RANDOM_FROM);
  return request;
}

int64_t schedule_due_at(const struct schedule *s, int64_t at) {
  return s->jitter_ms ? at + (int64_t)(hash(s, at, "jitter") % (s->jitter_ms + 1)) : at;
}
