/*
 * Decodes the text files that people write. A file is UTF-8, with or without a byte order mark, or UTF-16 with one.
 * Its lines end with LF or CRLF.
 */
#ifndef BASE_TEXT_FILE_H
#define BASE_TEXT_FILE_H

#include "base/base.h"

/* Converts the contents to UTF-8 with LF line endings, followed by a NUL. `*data` must come from malloc and may be
 * reallocated. Returns NULL, or why the contents are not such a file. The reason is valid until this thread's next
 * call. */
const char *text_file_decode(char **data, size_t *size) MUST_USE;

#endif
