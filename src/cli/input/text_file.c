/*
 * Normalizes the encoding and line endings of text files: see text_file.h.
 */
#include "text_file.h"

#include "cli/args.h"
#include "base/utf8.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Converts the text after the byte-order mark. Each 2-byte unit becomes at most 3 bytes. */
static const char *from_utf16(char **data, size_t *size, bool big) {
  const unsigned char *in = (const unsigned char *)*data;
  char *text = cli_alloc(*size / 2 * 3 + 1), *out = text;
  uint32_t high = 0;
  bool good = *size % 2 == 0;
  for (size_t i = 2; good && i < *size; i += 2) {
    uint32_t unit = big ? (uint32_t)in[i] << 8 | in[i + 1] : (uint32_t)in[i + 1] << 8 | in[i];
    bool low = unit >= 0xdc00 && unit < 0xe000;
    good = low == (high != 0);
    if (unit >= 0xd800 && unit < 0xdc00) {
      high = unit;
      continue;
    }
    out = utf8_put(out, low && high ? 0x10000 + ((high - 0xd800) << 10) + unit - 0xdc00 : unit);
    high = 0;
  }
  if (!good || high) {
    free(text);
    return "it has a UTF-16 byte order mark but is not valid UTF-16";
  }
  *out = '\0';
  free(*data);
  *data = text;
  *size = (size_t)(out - text);
  return NULL;
}

/* Converts CR LF to LF. In a file without any LF, each CR ends a line. */
static void unify_lines(char *data, size_t *size) {
  char *from = memchr(data, '\r', *size), *end = data + *size, *to = from;
  bool old = from && !memchr(data, '\n', *size);
  for (; from && from < end; from++) {
    if (*from != '\r') *to++ = *from;
    else if (old) *to++ = '\n';
    else if (from + 1 < end && from[1] != '\n') *to++ = '\r';
  }
  if (to) *size = (size_t)(to - data);
  data[*size] = '\0';
}

const char *cli_text_decode(char **data, size_t *size) {
  char *text = *data;
  const char *problem = NULL;
  bool little = *size >= 2 && memcmp(text, "\xff\xfe", 2) == 0;
  if (little || (*size >= 2 && memcmp(text, "\xfe\xff", 2) == 0)) {
    problem = from_utf16(data, size, !little);
  } else if (*size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0) {
    *size -= 3;
    memmove(text, text + 3, *size);
  }
  if (!problem) unify_lines(*data, size);
  return problem;
}
