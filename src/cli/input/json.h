/*
 * Parses JSON from arguments and files, as strictly as json_parse and with tighter limits.
 */
#ifndef CLI_INPUT_JSON_H
#define CLI_INPUT_JSON_H

#include "cli/cli.h"

#include "base/json/json.h"

enum { CLI_JSON_LEVELS = 32, CLI_JSON_FIELDS = 1000 };

/* Returns a tree in the arena. After an error, returns NULL and sets its offset and message. */
const struct json *cli_json_parse(struct arena *arena, const char *text, size_t len,
                                  struct json_error *error);
/* "a string", "an object" and so on, for messages. */
const char *cli_json_type_name(enum json_type type);

#endif
