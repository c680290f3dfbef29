/*
 * A lease is 72 bytes in URL-safe base64: a version, the backend, and the numbers and IDs of the
 * handle in little-endian order.
 */
#include "wire/lease_text.h"

#include "base/ids/ids.h"

#define VERSION 1
#define LEASE_BYTES (LEASE_TEXT_LEN / 4 * 3)

static uint8_t *put_number(uint8_t *at, size_t size, uint64_t number) {
  for (size_t i = 0; i < size; i++) at[i] = (uint8_t)(number >> 8 * i);
  return at + size;
}

static uint8_t *put_uuid(uint8_t *at, struct uuid id) {
  memcpy(at, id.b, sizeof id.b);
  return at + sizeof id.b;
}

void lease_text_write(const struct ff_handle *handle, struct buffer *out) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  struct handle_body body;
  uint8_t bytes[LEASE_BYTES] = {VERSION, handle->backend}, *at = bytes + 2;
  enum ff_rc rc = handle_decode(handle, handle->backend, UINT16_MAX + 1, &body, NULL);
  INVARIANT(rc == FF_OK);
  at = put_uuid(put_number(at, 2, body.execution.partition), body.execution.uuid);
  at = put_uuid(put_number(at, 4, body.attempt_index), body.attempt_id);
  at = put_uuid(put_number(at, 8, body.lease_epoch), body.lease_id);
  (void)put_number(at, 8, body.lease_ttl_ms);
  char *text = buffer_extend(out, LEASE_TEXT_LEN);
  for (size_t i = 0; i < LEASE_BYTES; i += 3) {
    uint32_t group = (uint32_t)bytes[i] << 16 | (uint32_t)bytes[i + 1] << 8 | bytes[i + 2];
    for (int shift = 18; shift >= 0; shift -= 6) *text++ = digits[group >> shift & 63];
  }
}

static int digit_value(char c) {
  if (c >= 'A' && c <= 'Z') return c - 'A';
  if (c >= 'a' && c <= 'z') return c - 'a' + 26;
  if (c >= '0' && c <= '9') return c - '0' + 52;
  return c == '-' ? 62 : c == '_' ? 63 : -1;
}

static bool decode(struct ff_str text, uint8_t bytes[LEASE_BYTES]) {
  if (text.len != LEASE_TEXT_LEN) return false;
  for (size_t i = 0; i < LEASE_TEXT_LEN; i += 4) {
    uint32_t group = 0;
    for (size_t j = 0; j < 4; j++) {
      int value = digit_value(text.ptr[i + j]);
      if (value < 0) return false;
      group = group << 6 | (uint32_t)value;
    }
    for (int shift = 16; shift >= 0; shift -= 8) *bytes++ = (uint8_t)(group >> shift);
  }
  return true;
}

static uint64_t get_number(const uint8_t **at, size_t size) {
  uint64_t number = 0;
  for (size_t i = 0; i < size; i++) number |= (uint64_t)(*at)[i] << 8 * i;
  *at += size;
  return number;
}

static struct uuid get_uuid(const uint8_t **at) {
  struct uuid id;
  memcpy(id.b, *at, sizeof id.b);
  *at += sizeof id.b;
  return id;
}

bool lease_text_parse(struct ff_str text, struct ff_handle *out) {
  uint8_t bytes[LEASE_BYTES];
  const uint8_t *at = bytes + 2;
  /* A handle must name a valid queue, though no operation reads it. */
  struct handle_body body = {.lane_id = TEXT_LIT("-"), .worker_instance_id = TEXT_LIT("")};
  if (!decode(text, bytes) || bytes[0] != VERSION) return false;
  if (bytes[1] == FF_backend_none || bytes[1] >= FF_backend_COUNT) return false;
  body.execution.partition = (uint16_t)get_number(&at, 2);
  body.execution.uuid = get_uuid(&at);
  body.attempt_index = (uint32_t)get_number(&at, 4);
  body.attempt_id = get_uuid(&at);
  body.lease_epoch = get_number(&at, 8);
  body.lease_id = get_uuid(&at);
  body.lease_ttl_ms = get_number(&at, 8);
  if (uuid_is_nil(body.execution.uuid)) return false;
  handle_encode(&body, (enum ff_backend)bytes[1], FF_handle_kind_fresh, out);
  return true;
}
