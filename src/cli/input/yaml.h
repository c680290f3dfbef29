/*
 * YAML in, as the tree json.h has: strict, bounded, with the place of every value.
 *
 * One document of mappings with plain keys, sequences and scalars. What makes YAML surprising or dangerous is an error:
 * anchors and aliases, tags, keys given twice, depth beyond 32, more than 1,000 members. Only true, false, null, ~ and
 * numbers in JSON's form are not strings; numbers keep their text.
 */
#ifndef CLI_INPUT_YAML_H
#define CLI_INPUT_YAML_H

#include "json.h"

/* As cli_json_parse. An empty document is null. */
struct json *cli_yaml_parse(struct arena *arena, const char *text, size_t len,
                                struct json_error *error);

#endif
