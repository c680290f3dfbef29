/*
 * See text_file.h.
 */
#include "base/text_file.h"

#include "base/utf8.h"

#include <stdlib.h>

enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES_END = 0xe000 };

/* The statically linked programs can't use iconv, which loads its UTF-16 converter at run time. */
static bool convert_utf16(char **data, size_t *size, bool is_big_endian) {
  const uint8_t *in = (const uint8_t *)*data;
  char *text = heap_alloc(*size / 2 * 3 + 1), *out = text;
  uint32_t high = 0;
  bool is_valid = *size % 2 == 0;
  for (size_t i = 2; is_valid && i < *size; i += 2) {
    uint32_t unit = (uint32_t)in[i + !is_big_endian] << 8 | in[i + is_big_endian];
    is_valid = (unit >= LOW_SURROGATE && unit < SURROGATES_END) == (high != 0);
    if (high) unit = 0x10000 + ((high - HIGH_SURROGATE) << 10) + unit - LOW_SURROGATE;
    high = unit >= HIGH_SURROGATE && unit < LOW_SURROGATE ? unit : 0;
    if (is_valid && !high) out = utf8_put(out, unit);
  }
  if (!is_valid || high) {
    free(text);
    return false;
  }
  free(*data);
  *data = text;
  *size = (size_t)(out - text);
  return true;
}

static const char *describe_invalid_byte(const char *text, size_t size) {
  static _Thread_local char reason[120];
  size_t at = 0, line = 1;
  uint32_t code_point = 0;
  for (size_t step; (step = utf8_step(text + at, size - at, &code_point)) && code_point; at += step)
    line += code_point == '\n';
  if (text[at])
    snprintf(reason, sizeof reason, "line %zu is not UTF-8 (byte 0x%02x); save the file as UTF-8",
             line, (uint8_t)text[at]);
  else
    snprintf(reason, sizeof reason,
             "line %zu has a NUL byte, as in UTF-16 without a byte order mark; save the file as "
             "UTF-8",
             line);
  return reason;
}

static size_t convert_crlf(char *text, size_t size) {
  char *to = memchr(text, '\r', size);
  if (!to) return size;
  for (const char *from = to, *end = text + size; from < end; from++)
    if (*from != '\r' || (from + 1 < end && from[1] != '\n')) *to++ = *from;
  return (size_t)(to - text);
}

const char *text_file_decode(char **data, size_t *size) {
  struct ff_str bytes = text_of(*data, *size);
  if (text_starts_with(bytes, "\xff\xfe") || text_starts_with(bytes, "\xfe\xff")) {
    if (!convert_utf16(data, size, **data == '\xfe'))
      return "it has a UTF-16 byte order mark but is not valid UTF-16; save the file as UTF-8";
  } else if (text_starts_with(bytes, "\xef\xbb\xbf")) {
    *size -= 3;
    memmove(*data, *data + 3, *size);
  }
  char *text = *data = heap_realloc(*data, *size + 1);
  text[*size] = '\0';
  if (!text_is_utf8(text_of(text, *size))) return describe_invalid_byte(text, *size);
  *size = convert_crlf(text, *size);
  text[*size] = '\0';
  if (strchr(text, '\r') && !strchr(text, '\n'))
    return "its lines end with CR; save the file with LF or CRLF line endings";
  return NULL;
}
