/*
 * Decides whether a piece of a command is bash syntax. shell.c finds the pieces.
 *
 * Syntax that commonly works as intended with /bin/sh is ignored.
 */
#include "bashism.h"

#include <ctype.h>
#include <string.h>

const struct bashism_rule bashism_rules[BASHISM_COUNT] = {
    [BASHISM_REDIRECT] = {"false &>/dev/null; [ $? = 1 ]",
                          "start the command in the background and report success at once",
                          "write >FILE 2>&1 (>>FILE 2>&1 to append)"},
    [BASHISM_CONDITION] = {"[[ a = a ]]", "treat the condition as false", "write [ ... ]"},
    [BASHISM_ARITHMETIC] = {"x=1; ((x=2)); [ $x = 2 ]", "run the expression as a command",
                            "write $((...))"},
    [BASHISM_ESCAPES] = {"[ $'\\101' = A ]", "keep the dollar sign and the backslashes",
                         "use printf"},
    [BASHISM_BRACES] = {"set -- {a,b}; [ $# = 2 ]", "not expand the braces",
                        "list the words (quote the braces if you mean them literally)"},
    [BASHISM_APPEND] = {"x=a; x+=b; [ $x = ab ]", "leave the variable unchanged",
                        "write NAME=\"${NAME}VALUE\""},
    [BASHISM_EQUALS] = {"[ a == a ]", "treat the comparison as false", "write a single ="},
    [BASHISM_PARAMETER] = {"x=ab; [ ${x/a/c}${x:1} = cbb ]", "abandon the command that contains it",
                           "use sed or cut"},
    [BASHISM_SOURCE] = {"command -v source", "not read the file", "write . ./FILE"},
    [BASHISM_BUILTIN] = {"command -v pushd", "not find the command", "avoid the command"},
};

/* These expand braces themselves, or pass them to a remote shell. */
static const char expanding_programs[] = " curl rg jq ssh scp ";
static const char bash_builtins[] = " pushd popd shopt declare typeset let mapfile readarray ";

void bashism_note(struct bashisms *found, enum bashism which, size_t at, size_t len) {
  if (found && (!found->first[which].len || at < found->first[which].at))
    found->first[which] = (struct shell_span){at, len};
}

/* `words` has a space before and after each word. */
static bool is_listed(const char *words, const char *text, struct shell_span word) {
  for (const char *at = words + 1; *at; at += strcspn(at, " ") + 1)
    if (strcspn(at, " ") == word.len && memcmp(at, text + word.at, word.len) == 0) return true;
  return false;
}

static bool is_one_of(char c, const char *characters) { return c && strchr(characters, c); }

static const char *skip_name(const char *at, const char *end) {
  while (at < end && (*at == '_' || isalnum((unsigned char)*at))) at++;
  return at;
}

void bashism_check_word(struct bashisms *found, const char *text, struct shell_span word,
                        struct shell_span *program) {
  if (program->len) {
    if (is_listed(" == ", text, word) && is_listed(" [ test ", text, *program))
      bashism_note(found, BASHISM_EQUALS, word.at, word.len);
    return;
  }
  const char *start = text + word.at, *end = start + word.len, *after = skip_name(start, end);
  if (after > start && after < end && *after == '=') return;
  if (after > start && end - after >= 2 && memcmp(after, "+=", 2) == 0) {
    bashism_note(found, BASHISM_APPEND, word.at, (size_t)(after - start) + 2);
    return;
  }
  *program = word;
  if (is_listed(" source ", text, word)) bashism_note(found, BASHISM_SOURCE, word.at, word.len);
  if (is_listed(bash_builtins, text, word)) bashism_note(found, BASHISM_BUILTIN, word.at, word.len);
}

/* One end of a sequence: an integer, or a single letter. Returns NULL if there is neither. */
static const char *skip_bound(const char *at, const char *end) {
  if (at < end && isalpha((unsigned char)*at)) return at + 1;
  const char *digits = at + (at < end && *at == '-');
  for (at = digits; at < end && isdigit((unsigned char)*at);) at++;
  return at > digits ? at : NULL;
}

/* "1..5", "a..f" or "0..100..10". */
static bool is_sequence(const char *at, const char *end) {
  bool letters = at < end && isalpha((unsigned char)*at);
  for (int bounds = 1; bounds <= 3 && at < end; bounds++, at += 2) {
    if ((isalpha((unsigned char)*at) != 0) != (letters && bounds < 3)) return false;
    at = skip_bound(at, end);
    if (at == end) return bounds > 1;
    if (!at || end - at < 2 || memcmp(at, "..", 2) != 0) return false;
  }
  return false;
}

/* JSON, or the shorthand of the AWS command line. */
static bool has_keys(const char *at, const char *end) {
  while (at < end && !is_one_of(*at, ":=")) at++;
  return at < end;
}

void bashism_check_braces(struct bashisms *found, const char *text, struct shell_span braces,
                          bool comma, struct shell_span program) {
  const char *start = text + braces.at + 1, *end = text + braces.at + braces.len - 1;
  if (!program.len || is_listed(expanding_programs, text, program)) return;
  if (is_sequence(start, end) || (comma && !has_keys(start, end)))
    bashism_note(found, BASHISM_BRACES, braces.at, braces.len);
}

void bashism_check_parameter(struct bashisms *found, const char *text,
                             struct shell_span parameter) {
  const char *name = text + parameter.at + 2, *end = text + parameter.at + parameter.len - 1;
  bool indirect = *name == '!';
  if (indirect || *name == '#') name++;
  const char *after = is_one_of(*name, "@*") ? name + 1 : skip_name(name, end);
  if (after == name) return;
  if (indirect || is_one_of(*after, "/^,[") || (*after == ':' && !is_one_of(after[1], "-=?+")))
    bashism_note(found, BASHISM_PARAMETER, parameter.at, parameter.len);
}

/* A command has arguments, options or paths. An expression alternates operands and operators, and is pointless
 * unless it assigns or compares. */
void bashism_check_arithmetic(struct bashisms *found, const char *text, struct shell_span group) {
  const char *end = text + group.at + group.len - 2;
  bool assigns_or_compares = false, after_operand = false;
  for (const char *at = text + group.at + 2; at < end; at++) {
    if (*at == ' ' || *at == '\t') continue;
    bool operand = isalnum((unsigned char)*at) || is_one_of(*at, "_${}#");
    bool after_blank = at[-1] == ' ' || at[-1] == '\t';
    bool doubled = is_one_of(*at, "+-") && at[1] == *at;
    bool option_or_path = is_one_of(*at, "-/") && isalpha((unsigned char)at[1 + doubled]);
    if (!operand && !is_one_of(*at, "+-*/%<>=!&|()?:,^")) return;
    if (after_operand && after_blank && (operand || option_or_path)) return;
    if (*at == '/' && !after_operand) return;
    assigns_or_compares = assigns_or_compares || doubled || is_one_of(*at, "<>=");
    after_operand = operand || *at == ')';
  }
  if (assigns_or_compares) bashism_note(found, BASHISM_ARITHMETIC, group.at, group.len);
}
