/*
 * Prints the translation of each database URL on standard input, for join.py to compare with the Python SDK's.
 * Nothing is connected to.
 */
#include "daemon/database_url.h"

int main(void) {
  char line[1024];
  struct arena arena;
  struct database_url url;
  arena_init(&arena);
  while (fgets(line, sizeof line, stdin)) {
    if (database_url_parse(ff_text(line), &arena, &url) != DATABASE_URL_OK) puts("invalid");
    else printf("%s\t%s\n", url.secret.ptr, url.shown.ptr);
  }
  arena_fini(&arena);
  return 0;
}
