/*
 * Replaces stored codes with the words of reasons.def. JSON has the codes.
 */
#ifndef CLI_OUTPUT_REASONS_H
#define CLI_OUTPUT_REASONS_H

#include "cli/cli.h"

/* Returns the words for a code, and any other text unchanged. */
struct ff_str cli_reason(struct ff_str reason);
const char *cli_reason_c(const char *reason);
/* Replaces the code that a sentence of the engine quotes after a colon or in parentheses. */
char *cli_reword_sentence(char *sentence, size_t size);

#endif
