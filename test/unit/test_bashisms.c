/*
 * The search for bash syntax in a command: fixed cases, and seeded commands in which a construct is placed either
 * where a shell interprets it or where it is only text.
 */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/run/bashism.c"
#include "cli/run/shell.c"

enum { COMMAND_MAX = 4096, SEEDS = 20000, NESTING_MAX = 5 };

struct example {
  const char *command, *construct;
  enum bashism which;
};

static const struct example examples[] = {
    {"make &> log", "&>", BASHISM_REDIRECT},
    {"make&>>log && rm input", "&>>", BASHISM_REDIRECT},
    {"[[ -e a ]] || touch a", "[[", BASHISM_CONDITION},
    {"((i++))", "((i++))", BASHISM_ARITHMETIC},
    {"(( --left ))", "(( --left ))", BASHISM_ARITHMETIC},
    {"(( $n % 2 == 0 )) && work", "(( $n % 2 == 0 ))", BASHISM_ARITHMETIC},
    {"(( (a + b) / 2 > max ))", "(( (a + b) / 2 > max ))", BASHISM_ARITHMETIC},
    {"sort -t $'\\t' a", "$'\\t'", BASHISM_ESCAPES},
    {"IFS=$'\\n'", "$'\\n'", BASHISM_ESCAPES},
    {"mkdir -p out/{a,b}", "{a,b}", BASHISM_BRACES},
    {"LANG=C cp a.txt{,.bak}", "{,.bak}", BASHISM_BRACES},
    {"for i in {a,b}; do work; done", "{a,b}", BASHISM_BRACES},
    {"work {01..10}", "{01..10}", BASHISM_BRACES},
    {"work part-{a..f..2}", "{a..f..2}", BASHISM_BRACES},
    {"flags+=-v", "flags+=", BASHISM_APPEND},
    {"[ $a == b ]", "==", BASHISM_EQUALS},
    {"work \"${f/a/b}\" | cat", "${f/a/b}", BASHISM_PARAMETER},
    {"work ${f:0:2}", "${f:0:2}", BASHISM_PARAMETER},
    {"work ${#list[@]}", "${#list[@]}", BASHISM_PARAMETER},
    {"work ${!name}", "${!name}", BASHISM_PARAMETER},
    {"work data/{a,b}.csv", "{a,b}", BASHISM_BRACES},
    {"source env.sh; work", "source", BASHISM_SOURCE},
    {"pushd out", "pushd", BASHISM_BUILTIN},
};

static const char *const portable[] = {
    "work & >log",
    "work >log 2>&1",
    "a &&>log b",
    "work \\&>log",
    "echo [[ a ]] == source x+=1",
    "tr -d [[:space:]]",
    "((cd a && make) | tee log)",
    "((cd a; make >log))",
    "((make))",
    "((ls -l >list))",
    "((make --quiet))",
    "((/bin/date >now))",
    "echo $((i += 1)) $((a > b))",
    "grep a$'b' \"$'\\t'\" \\$'\\t'",
    "find . -exec rm {} +",
    "echo {a} {1..} {a..5} {ab..c} @{1}..HEAD",
    "echo {\"a\":1,\"b\":2} Tags={Key=a,Value=b}",
    "echo \\{a,b} {a\\,b} {a, b} {'a,b'}",
    "curl host/{a,b}.csv; ssh host rm log{1..3}",
    "x={a,b} work >{a,b}",
    "case {a,b} in {1..2}) work;; esac",
    "echo ${x:-a,b} ${x:=/} ${x##*/} ${x%,*} ${#x} ${#} ${!} ${@} ${x-[}",
    "[ a = b ] && expr a == b",
    "make CFLAGS+=-g",
};

static size_t count_found(const char *command, struct bashisms *found) {
  size_t count = 0;
  struct shell_problem problem;
  if (!shell_text(command, strlen(command), &problem)) fail_msg("%s: %s", problem.what, command);
  shell_find_bashisms(command, strlen(command), found);
  for (size_t i = 0; i < BASHISM_COUNT; i++) count += found->first[i].len > 0;
  return count;
}

/* `command` contains the example at `offset`. */
static void assert_found(const char *command, size_t offset, const struct example *example) {
  struct bashisms found;
  size_t at = offset + (size_t)(strstr(example->command, example->construct) - example->command);
  if (count_found(command, &found) != 1 || found.first[example->which].at != at ||
      found.first[example->which].len != strlen(example->construct))
    fail_msg("expected only %s at %zu in: %s", example->construct, at, command);
}

static void assert_portable(const char *command) {
  struct bashisms found;
  if (count_found(command, &found)) fail_msg("false alarm in: %s", command);
}

static void test_examples(void **state) {
  size_t rows = 0;
  (void)state;
  for (size_t i = 0; i < CLI_COUNT(examples); i++, rows++)
    assert_found(examples[i].command, 0, &examples[i]);
  for (size_t i = 0; i < CLI_COUNT(portable); i++, rows++) assert_portable(portable[i]);
  assert_int_equal(rows, 47);
}

/* ---- seeded commands ---- */

static size_t draw(uint64_t *seed, size_t count) {
  *seed = *seed * 6364136223846793005U + 1442695040888963407U;
  return (size_t)(*seed >> 33) % count;
}

/* Returns how far the old text has moved. */
static size_t surround(char command[COMMAND_MAX], const char *before, const char *after) {
  char inner[COMMAND_MAX];
  memcpy(inner, command, COMMAND_MAX);
  assert_true(snprintf(command, COMMAND_MAX, "%s%s%s", before, inner, after) < COMMAND_MAX);
  return strlen(before);
}

/* Puts the command into other commands that execute it. */
static size_t nest(char command[COMMAND_MAX], uint64_t *seed) {
  static const char *const contexts[][2] = {
      {"( ", " )"},
      {"{ ", "; }"},
      {"x=$( ", " )"},
      {"echo \"a $( ", " ) b\""},
      {"if ", "; then :; fi"},
      {"if a; then b; else ", "; fi"},
      {"while a; do\n", "\ndone"},
      {"case a in b) c;; *) ", ";; esac"},
      {"f() { ", "; }"},
      {"cat <<E\nit's\nE\n", ""},
      {"# it's\n", ""},
      {"a | ", ""},
  };
  size_t offset = 0;
  for (size_t depth = draw(seed, NESTING_MAX + 1); depth > 0; depth--) {
    const char *const *context = contexts[draw(seed, CLI_COUNT(contexts))];
    offset += surround(command, context[0], context[1]);
    offset += surround(command, "true && ", "; ");
    offset += surround(command, "", portable[draw(seed, CLI_COUNT(portable))]);
  }
  return offset;
}

/* Turns the command into text that the shell does not interpret. */
static void make_literal(char command[COMMAND_MAX], uint64_t *seed) {
  static const struct {
    const char *before, *after, *special, *escape;
  } contexts[] = {
      {"bash -c '", "'", "'", "'\\'"},           {"ssh host \"", "\"", "\"$`\\", "\\"},
      {"echo ", "", " \"$'\\&<>|;(){}[", "\\"},  {"true # ", "\ntrue", "", ""},
      {"bash <<'END'\n", "\nEND\ntrue", "", ""}, {"bash <<-END\n\t", "\n\tEND\ntrue", "$", "\\"},
  };
  char escaped_text[COMMAND_MAX] = "", *out = escaped_text;
  size_t which = draw(seed, CLI_COUNT(contexts));
  for (const char *at = command; *at; at++) {
    if (strchr(contexts[which].special, *at)) out = stpcpy(out, contexts[which].escape);
    *out++ = *at;
  }
  memcpy(command, escaped_text, COMMAND_MAX);
  surround(command, contexts[which].before, contexts[which].after);
}

static void test_construct_is_found_wherever_it_is_executed(void **state) {
  (void)state;
  for (uint64_t i = 1; i <= SEEDS; i++) {
    uint64_t seed = i;
    char command[COMMAND_MAX] = "";
    const struct example *example = &examples[draw(&seed, CLI_COUNT(examples))];
    size_t offset = surround(command, "", example->command);
    if (!strchr(command, '\\') && draw(&seed, 4) == 0) offset += surround(command, "x=`", "`");
    offset += nest(command, &seed);
    assert_found(command, offset, example);
  }
}

static void test_construct_is_ignored_wherever_it_is_text(void **state) {
  (void)state;
  for (uint64_t i = 1; i <= SEEDS; i++) {
    uint64_t seed = i;
    char command[COMMAND_MAX] = "";
    surround(command, "", examples[draw(&seed, CLI_COUNT(examples))].command);
    make_literal(command, &seed);
    nest(command, &seed);
    assert_portable(command);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_examples),
      cmocka_unit_test(test_construct_is_found_wherever_it_is_executed),
      cmocka_unit_test(test_construct_is_ignored_wherever_it_is_text),
  };
  return cmocka_run_group_tests_name("bashisms", tests, NULL, NULL);
}
