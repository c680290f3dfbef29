/*
 * The search for bash syntax on any bytes: every finding lies within the command, and the same bytes in single quotes
 * have no findings.
 */
#include "cli/args.h"
#include "cli/run/shell.h"
#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

const struct ff_str fuzz_seeds[] = {
    SEED("make &> log; make &>> log"),
    SEED("if [[ $a == b ]] || [ a == b ]; then ((i++)); (( (a + 1) / 2 > --b )); fi"),
    SEED("x+=$'\\t' cp a{,.b} {1..-5..2} {a..f} `source {a,b}`"),
    SEED("echo \"${x/a/b} $(pushd ${!y} ${#z[@]} ${@:2})\" ${} ${#} ${!} ${a:}"),
    SEED("cat <<E # [[\n&>\nE\n((a; b) | c)"),
    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct bashisms found;
  shell_find_bashisms(size ? (const char *)data : "", size, &found);
  for (size_t i = 0; i < BASHISM_COUNT; i++) {
    struct shell_span span = found.first[i];
    INVARIANT(span.len != 1 && span.at + span.len <= size); /* its first two bytes locate it */
  }

  char *quoted = cli_alloc(size + 2);
  quoted[0] = quoted[size + 1] = '\'';
  for (size_t i = 0; i < size; i++) quoted[i + 1] = (char)(data[i] == '\'' ? '"' : data[i]);
  shell_find_bashisms(quoted, size + 2, &found);
  for (size_t i = 0; i < BASHISM_COUNT; i++) INVARIANT(found.first[i].len == 0);
  free(quoted);
  return 0;
}
