/*
 * Any bytes decode to UTF-8 or are rejected, and so is each line of an environment file.
 */
#include "fuzz.h"

#include "base/text_file.h"
#include "daemon/env_file.h"

#include <stdlib.h>

const struct ff_str fuzz_seeds[] = {SEED("\xef\xbb\xbf# a comment\r\nexport A = b # c\r\n"),
                                    SEED("A=\"b\\\"\\n$$\" # c\nB='${C}\\''\nC=${D}"),
                                    SEED("\xff\xfe\x41\0=\0\x3d\xd8\x00\xde\r\0\n\0"),
                                    SEED("\xfe\xff\0\x41\0=\x20\xac"),
                                    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct arena arena;
  char *text = heap_alloc(size), *rest = NULL, *name = NULL, *value = NULL;
  if (size) memcpy(text, data, size);
  arena_init(&arena);
  if (!text_file_decode(&text, &size)) {
    INVARIANT(strlen(text) == size && text_is_utf8(text_of(text, size)));
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
      line = arena_copy(&arena, line, strlen(line) + 1);
      if (!env_file_parse_line(&arena, line, &name, &value) && name)
        INVARIANT(*name && !strchr(name, '=') && text_is_utf8(ff_text(value)));
    }
  }
  arena_fini(&arena);
  free(text);
  return 0;
}
