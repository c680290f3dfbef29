/*
 * Converts text saved by editors and spreadsheets to UTF-8 with LF line endings. All handling of byte-order marks,
 * UTF-16 and other line endings is here.
 */
#ifndef CLI_INPUT_TEXT_FILE_H
#define CLI_INPUT_TEXT_FILE_H

#include <stddef.h>

/* `data` must come from malloc and may be reallocated. A NUL follows its `size` bytes. Returns NULL, or the reason
 * why the data is not text. */
const char *cli_text_decode(char **data, size_t *size);

#endif
