/*
 * Text as editors and spreadsheets save it, made UTF-8 with LF as line ends: the one place for byte-order marks, UTF-16
 * and the line ends of other systems.
 */
#ifndef CLI_INPUT_TEXT_FILE_H
#define CLI_INPUT_TEXT_FILE_H

#include <stddef.h>

/* `data` is from malloc and may become another allocation, with a NUL behind `size`. NULL, or why it is no text. */
const char *cli_text_decode(char **data, size_t *size);

#endif
