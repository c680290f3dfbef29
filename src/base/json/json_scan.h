/*
 * JSON as it is written: checked, and neither kept nor changed.
 *
 * For values that are only passed on. Other than json.h it takes any depth, and leaves keys that stand twice, NUL and
 * half a surrogate pair in an escape to who reads the value.
 */
#ifndef BASE_JSON_JSON_SCAN_H
#define BASE_JSON_JSON_SCAN_H

#include "base/json/json.h"

/* The value that begins at text[*at], behind blanks perhaps: *value is its text without them, *at what follows. False:
 * there is none, and the error, if asked for, says where. */
bool json_scan(struct ff_str text, size_t *at, struct ff_str *value, struct json_error *) MUST_USE;
/* Is a text one JSON value and nothing else? *value is it without the blanks around it. */
bool json_scan_all(struct ff_str text, struct ff_str *value, struct json_error *) MUST_USE;
size_t json_skip_blanks(struct ff_str text, size_t at);

/* Fills an error with a place in a text: columns count characters, what an editor shows. */
void json_locate(struct ff_str text, size_t offset, const char *message, struct json_error *);

#endif
