/*
 * See omission.h. Quotes are escaped inside a JSON string, so a user's text never matches.
 */
#include "base/json/omission.h"

#include <string.h>

static bool contains(struct ff_str text, const char *part) {
  for (const char *at; text.len && (at = memchr(text.ptr, *part, text.len));) {
    text = text_of(at + 1, text.len - (size_t)(at + 1 - text.ptr));
    if (text_starts_with(text, part + 1)) return true;
  }
  return false;
}

bool json_has_omission(struct ff_bytes value, struct ff_str encoding) {
  struct ff_str json = text_of(value.ptr, value.len);
  return text_starts_with(encoding, "json") &&
         (contains(json, "$flowfabric.unsaved\":") || contains(json, "$flowfabric.unstorable\":") ||
          contains(encoding, "],\"omitted\""));
}
