/*
 * The text of job files: where shell commands end.
 *
 * The files under test are included, because the program exports nothing.
 */
#define _GNU_SOURCE /* vasprintf */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "cli/run/bashism.c"
#include "cli/run/shell.c"
#include "cli/output/text.c"

void *cli_alloc(size_t size) { return malloc(size ? size : 1); }
char *cli_copy(const char *text, size_t len) { return strndup(text, len); }

/* Each text is one multiline command. Its first lines alone are incomplete, and any following line is a new command. */
static void test_long_commands(void **state) {
  static const char *const texts[] = {
      "echo a \\\n b",
      "echo a\\\nb c",
      "cat <<E\nit's\nE",
      "cat <<'E F' <<-\\G; true\n$(\nE F\n\t`\n\tG",
      "cat <<E\na\\\nE\nE",
      "x=$(cat <<E\n)\nE\n)",
      "echo 'a\n# b'",
      "echo \"a $(echo \"b\n)\" c)\"",
      "echo \"${x:-it's\n}\" 'd'",
      "echo ${x#'}'\n}",
      "echo $((1 +\n 2))",
      "(a; b\n)",
      "( (a)\n(b))",
      "if a; then # fi\n b; elif (c) then d\nelse e; fi",
      "for i in if do; do\n for done in 1; do echo; done\ndone >f",
      "for i\ndo a; done",
      "while read -r l; do { b; }\ndone <f",
      "until a\ndo b; done",
      "case $x in\n a|b) c;; (esac) d;;\n *) case y in e) f; esac\n esac",
      "f() {\n a; }",
      "f()\n{ a; }",
      "{ a\n}",
      "a |\n\n # c\n b",
      "a &&\nb ||\nc",
      "a `b\n` c",
      "[[ a == b &&\n c =~ ^(d|[[:alpha:]]+)$ ]]",
      "a=(1\n 2)",
      "for ((i = 0; i < 1 << 2; i++)); do\n a; done",
      "echo $'it\\'s\n'",
      "time for i in 1; do\n a; done",
  };
  struct shell_problem problem;
  char text[200];
  (void)state;
  for (size_t i = 0; i < CLI_COUNT(texts); i++) {
    size_t len = strlen(texts[i]);
    snprintf(text, sizeof(text), "%s\necho next '\n", texts[i]);
    if (shell_command(text, strlen(text), &problem) != len + 1) fail_msg("%s", text);
    if (shell_command(texts[i], len, &problem) != len) fail_msg("at its end: %s", text);
    if (!shell_text(texts[i], len, &problem)) fail_msg("%s: %s", problem.what, text);
    len = (size_t)(strchr(text, '\n') - text) + 1;
    if (shell_command(text, len, &problem) || !problem.unclosed) fail_msg("whole: %s", text);
  }
}

/* Commands that seem to continue, but end after one line. */
static void test_short_commands(void **state) {
  static const char *const texts[] = {
      "echo it\\'s \\\\",         "echo a # it's \\",        "echo for if case {",
      "echo $((1<<2)) $((x))",    "echo a#'b' \"#'\"",       "echo <<<a",
      "x=1; echo ${#x} ${x##*/}", "echo done fi esac }",     "echo \"it's\" \"${x:-'}\"",
      "cat <&0 >&2 2>&1",         "(a) ; ((b) ; c)",         "a=()",
      "echo $x' '\"$y\"`z`",      "find . -name \\( -o \\)", "echo {a,b} [[ }",
  };
  struct shell_problem problem;
  char text[200];
  (void)state;
  for (size_t i = 0; i < CLI_COUNT(texts); i++) {
    snprintf(text, sizeof(text), "%s\nnext", texts[i]);
    if (shell_command(text, strlen(text), &problem) != strlen(texts[i]) + 1) fail_msg("%s", text);
  }
}

static void test_wrong_commands(void **state) {
  static const struct {
    const char *text, *what;
    size_t at;
  } all[] = {
      {"echo \"a", "missing closing quote (\")", 5},
      {"a; 'b", "missing closing quote (')", 3},
      {"a `b", "backquote", 2},
      {"echo ${x", "\"${\" has no matching \"}\"", 5},
      {"cat <<END\nEND x", "no closing END line", 6},
      {"a $(b", "\"$(\" has no matching \")\"", 2},
      {"a; for i in b; do", "no matching \"done\"", 3},
      {"if a; then b", "no matching \"fi\"", 0},
      {"case a in b) c;;", "no matching \"esac\"", 0},
      {"a &&\n", "expected a command after \"&&\"", 5},
      {"a; done", "unexpected \"done\"", 3},
      {"a )", "unexpected \")\"", 2},
      {"a;; b", "outside \"case\"", 1},
      {"a \\\n", "another line after the backslash", 3},
      {"for\xc2\xa0i in a; do b; done", "no-break space", 3},
  };
  struct shell_problem problem;
  (void)state;
  for (size_t i = 0; i < CLI_COUNT(all); i++) {
    size_t len = shell_command(all[i].text, strlen(all[i].text), &problem);
    if (len || !strstr(problem.what, all[i].what) || problem.at != all[i].at)
      fail_msg("%s: %zu, %s at %zu", all[i].text, len, problem.what, problem.at);
  }
  char deep[5000];
  for (const char *open = "({"; *open; open++) {
    for (size_t i = 0; i < sizeof(deep); i++) deep[i] = i % 2 ? ' ' : *open;
    assert_int_equal(shell_command(deep, sizeof(deep), &problem), 0);
  }
  for (size_t i = 0; i < sizeof(deep); i++) deep[i] = i % 2 ? '{' : '$';
  assert_int_equal(shell_command(deep, sizeof(deep), &problem), 0);
  /* `sh -c` accepts these. */
  assert_true(shell_text("cat <<E\na", 9, &problem) && shell_text("echo \\", 6, &problem));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_long_commands),
      cmocka_unit_test(test_short_commands),
      cmocka_unit_test(test_wrong_commands),
  };
  return cmocka_run_group_tests_name("job_text", tests, NULL, NULL);
}
