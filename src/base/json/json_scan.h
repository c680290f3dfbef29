/*
 * Validates JSON without copying or changing it, for values that are only passed on.
 *
 * Unlike json_parse, it accepts any depth, duplicate keys, and escapes for NUL or lone surrogates.
 */
#ifndef BASE_JSON_JSON_SCAN_H
#define BASE_JSON_JSON_SCAN_H

#include "base/json/json.h"

/* Consumes one value and sets *value to its text, without the white space before it. */
bool json_skip_value(struct json_cursor *, struct ff_str *value);
/* Whether the text is exactly one value, apart from white space. The error may be NULL. */
bool json_scan_all(struct ff_str text, struct ff_str *value, struct json_error *) MUST_USE;

/* These iterate over an object or array, starting with a cursor at offset 0. Keys keep their
 * quotes. They return false after the last item, at a syntax error, and for any other type. */
bool json_next_field(struct json_cursor *, struct ff_str *key, struct ff_str *value);
bool json_next_element(struct json_cursor *, struct ff_str *value);

/* Validates an object and finds its fields in one pass. It stores the first `capacity` fields, and sets *count to their
 * number. Keys keep their quotes. Returns false unless the text is exactly one object, apart from white space. */
bool json_split_object(struct ff_str text, struct ff_pair *fields, size_t capacity,
                       size_t *count) MUST_USE;

#endif
