/*
 * Finds the end of a shell command: see shell.h. This is a recursive scanner that builds no syntax tree.
 */
#include "shell.h"

#include "cli/cli.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { NESTED_MAX = 200, DOCUMENTS_MAX = 16 };
#define NO_PROGRAM ((struct shell_span){0, 0})

/* A here-document whose text starts after the next newline. */
struct document {
  size_t at, len; /* its delimiter, as written */
  bool tabs, quoted;
};

struct shell {
  const char *text;
  size_t len, at;
  unsigned depth;
  bool lenient;  /* the end of the text closes here-documents */
  bool dangling; /* the text ends in a backslash that joins lines */
  struct document documents[DOCUMENTS_MAX];
  size_t document_count;
  struct shell_problem *problem;
  struct bashisms *found;  /* NULL: not wanted */
  struct shell_jobs *jobs; /* NULL: not wanted, or inside parentheses */
};

/* What ends a list of commands. */
enum end { END_LINE, END_TEXT, END_PAREN, END_BRACE, END_FI, END_DONE, END_ITEM };

static bool list(struct shell *r, enum end end, size_t begin, const char *opener);

/* Records the problem and returns false. */
CLI_PRINTF(4, 5)
static bool fail_at(struct shell *r, size_t at, bool unclosed, const char *format, ...) {
  va_list values;
  va_start(values, format);
  r->problem->at = at;
  r->problem->unclosed = unclosed;
  vsnprintf(r->problem->what, sizeof(r->problem->what), format, values);
  va_end(values);
  return false;
}

static char ahead(const struct shell *r, size_t by) {
  return r->at + by < r->len ? r->text[r->at + by] : '\0';
}

static bool is(const struct shell *r, const char *text) {
  size_t len = strlen(text);
  return r->len - r->at >= len && memcmp(r->text + r->at, text, len) == 0;
}

/* ---- words ---- */

/* The common case: skips characters that are never special to a shell, quoted or not. */
static void skip_plain(struct shell *r) {
  static const bool plain[256] = {['a' ... 'z'] = true, ['A' ... 'Z'] = true,  ['0' ... '9'] = true,
                                  ['-' ... '/'] = true, ['_'] = true,          ['='] = true,
                                  [':'] = true,         [0x80 ... 0xff] = true};
  while (r->at < r->len && plain[(unsigned char)r->text[r->at]]) r->at++;
}

/* At a backslash. */
static void escaped(struct shell *r) {
  bool joins = r->at + 1 == r->len || r->text[r->at + 1] == '\n';
  r->at += r->at + 1 < r->len ? 2 : 1;
  r->dangling = joins && r->at == r->len;
}

static bool expansion(struct shell *r, bool in_quotes);

/* Limits the recursion depth. */
static bool deeper(struct shell *r) {
  return ++r->depth <= NESTED_MAX ||
         fail_at(r, r->at, false, "nested more than %d levels deep", NESTED_MAX);
}

/* `'…'`, and bash's `$'…'`, where a backslash hides a quote. */
static bool single_quotes(struct shell *r, bool escapes) {
  size_t begin = r->at++;
  while (r->at < r->len && r->text[r->at] != '\'') {
    if (escapes && r->text[r->at] == '\\') escaped(r);
    else r->at++;
  }
  if (r->at >= r->len) return fail_at(r, begin, true, "missing closing quote (')");
  r->at++;
  return true;
}

static void find_bashisms(const char *text, size_t from, size_t to, struct bashisms *found) {
  struct shell_problem ignored;
  struct shell r = {
      .text = text, .len = to, .at = from, .lenient = true, .problem = &ignored, .found = found};
  (void)list(&r, END_TEXT, from, "");
}

static struct shell_span since(const struct shell *r, size_t begin) {
  return (struct shell_span){begin, r->at - begin};
}

static bool backquotes(struct shell *r) {
  size_t begin = r->at++;
  while (r->at < r->len && r->text[r->at] != '`') {
    if (r->text[r->at] == '\\') escaped(r);
    else r->at++;
  }
  if (r->at >= r->len) return fail_at(r, begin, true, "missing closing backquote (`)");
  /* With backslashes, the command inside differs from its text. */
  if (r->found && !memchr(r->text + begin, '\\', r->at - begin))
    find_bashisms(r->text, begin + 1, r->at, r->found);
  r->at++;
  return true;
}

static bool double_quotes(struct shell *r) {
  size_t begin = r->at++;
  for (skip_plain(r); r->at < r->len && r->text[r->at] != '"'; skip_plain(r)) {
    char c = r->text[r->at];
    if (c == '\\') escaped(r);
    else if (c == '$' ? !expansion(r, true) : c == '`' ? !backquotes(r) : false) return false;
    else if (c != '$' && c != '`') r->at++;
  }
  if (r->at >= r->len) return fail_at(r, begin, true, "missing closing quote (\")");
  r->at++;
  return true;
}

/* Skips one quoted string, expansion or character inside braces, brackets or arithmetic. */
static bool piece(struct shell *r, bool in_quotes) {
  switch (r->text[r->at]) {
    case '\\': escaped(r); return true;
    case '"': return double_quotes(r);
    case '`': return backquotes(r);
    case '$': return expansion(r, in_quotes);
    case '\'':
      if (!in_quotes) return single_quotes(r, false);
      break;
    default: break;
  }
  r->at++;
  return true;
}

static bool is_name(char c) {
  return c == '_' || (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* `${…}`. Inside double quotes, `'` is an ordinary character, except in patterns. */
static bool parameter(struct shell *r, bool in_quotes) {
  size_t begin = r->at;
  r->at += 2;
  while (r->at < r->len && strchr("#!", r->text[r->at])) r->at++;
  while (r->at < r->len && is_name(r->text[r->at])) r->at++;
  bool pattern = r->at < r->len && strchr("#%/", r->text[r->at]);
  while (r->at < r->len && r->text[r->at] != '}')
    if (!piece(r, in_quotes && !pattern)) return false;
  if (r->at >= r->len) return fail_at(r, begin, true, "\"${\" has no matching \"}\"");
  r->at++;
  if (r->found) bashism_check_parameter(r->found, r->text, since(r, begin));
  return true;
}

/* Scans from after `((` through `))`. *closed stays false if this is a nested subshell instead. */
static bool arithmetic(struct shell *r, bool *closed) {
  *closed = false;
  for (unsigned depth = 2; r->at < r->len;) {
    char c = r->text[r->at];
    if (c == '(') depth++;
    if (c == ')' && --depth == 1 && ahead(r, 1) != ')') return true;
    if (c == '(' || c == ')') r->at++;
    else if (!piece(r, false)) return false;
    if (!depth) return *closed = true;
  }
  return true;
}

/* `((…))`, or commands if it turns out not to be arithmetic. */
static bool parentheses(struct shell *r, size_t begin, const char *opener) {
  bool closed = false;
  if (is(r, "((")) {
    r->at += 2;
    if (!arithmetic(r, &closed)) return false;
    if (closed && r->found && strcmp(opener, "(") == 0)
      bashism_check_arithmetic(r->found, r->text, since(r, begin));
    if (closed) return true;
    r->at = begin + (r->text[begin] == '$');
  }
  r->at++;
  return list(r, END_PAREN, begin, opener);
}

/* At a `$`. */
static bool expansion(struct shell *r, bool in_quotes) {
  size_t begin = r->at;
  char next = ahead(r, 1);
  if (!deeper(r)) return false;
  bool good = true;
  if (next == '{') good = parameter(r, in_quotes);
  else r->at++;
  if (next == '(') good = parentheses(r, begin, "$(");
  if (next == '\'' && !in_quotes) {
    good = single_quotes(r, true);
    /* Without an escape, the dollar sign is more likely meant literally. */
    if (good && memchr(r->text + begin, '\\', r->at - begin))
      bashism_note(r->found, BASHISM_ESCAPES, begin, r->at - begin);
  }
  r->depth--;
  return good;
}

static bool at_any(const struct shell *r, const char *of) {
  return r->at < r->len && r->text[r->at] && strchr(of, r->text[r->at]);
}

/* Up to a blank or an operator. *plain: nothing of it is quoted. `program`: what the word is an argument of. */
static bool argument(struct shell *r, bool *plain, struct shell_span program) {
  size_t brace = SIZE_MAX; /* the innermost one that is open */
  bool comma = false;
  *plain = true;
  for (skip_plain(r); r->at < r->len && !at_any(r, " \t\n;&|()<>"); skip_plain(r)) {
    char c = r->text[r->at];
    if (at_any(r, "\\'\"`$")) *plain = false;
    if (c == '{') brace = r->at;
    if (c == '{' || c == ',') comma = c == ',';
    if (!piece(r, false)) return false;
    if (c != '}' || brace == SIZE_MAX) continue;
    if (r->found) bashism_check_braces(r->found, r->text, since(r, brace), comma, program);
    brace = SIZE_MAX;
  }
  return true;
}

static bool word(struct shell *r, bool *plain) { return argument(r, plain, NO_PROGRAM); }

/* ---- between words ---- */

/* Blanks, lines joined by a backslash, and a comment. */
static void skip_blanks(struct shell *r) {
  while (at_any(r, " \t") || is(r, "\\\n"))
    if (r->text[r->at] == '\\') escaped(r);
    else r->at++;
  if (ahead(r, 0) != '#') return;
  while (r->at < r->len && r->text[r->at] != '\n') r->at++;
}

/* Whether a line is the document's delimiter, ignoring the delimiter's quotes. */
static bool is_delimiter(const struct shell *r, const struct document *d, const char *line,
                         size_t len) {
  size_t at = 0;
  for (size_t i = d->at; i < d->at + d->len; i++) {
    if (r->text[i] == '\'' || r->text[i] == '"') continue;
    if (r->text[i] == '\\' && ++i == d->at + d->len) break;
    if (at == len || line[at++] != r->text[i]) return false;
  }
  return at == len;
}

static bool read_document(struct shell *r, const struct document *d) {
  bool joined = false; /* the line before ended in a backslash */
  while (r->at < r->len) {
    const char *line = r->text + r->at, *stop = memchr(line, '\n', r->len - r->at);
    size_t len = stop ? (size_t)(stop - line) : r->len - r->at, tabs = 0, slashes = 0;
    r->at += len + (stop != NULL);
    while (d->tabs && tabs < len && line[tabs] == '\t') tabs++;
    if (!joined && is_delimiter(r, d, line + tabs, len - tabs)) return true;
    while (!d->quoted && slashes < len && line[len - 1 - slashes] == '\\') slashes++;
    joined = slashes % 2;
  }
  if (r->lenient) return true;
  int len = d->len < 40 ? (int)d->len : 40;
  return fail_at(r, d->at, true, "the here-document has no closing %.*s line", len,
                 r->text + d->at);
}

/* Skips a newline and the text of any pending here-documents. */
static bool new_line(struct shell *r) {
  r->at++;
  for (size_t i = 0; i < r->document_count; i++)
    if (!read_document(r, &r->documents[i])) return false;
  r->document_count = 0;
  return true;
}

static bool skip_lines(struct shell *r) {
  for (skip_blanks(r); ahead(r, 0) == '\n'; skip_blanks(r))
    if (!new_line(r)) return false;
  return true;
}

/* An operator that starts with `<` or `>`. *target: the next word is its target, not a command. */
static bool redirection(struct shell *r, bool *target) {
  size_t begin = r->at;
  *target = true;
  if (ahead(r, 1) == '(') { /* bash's process substitution */
    r->at += 2;
    *target = false;
    return list(r, END_PAREN, begin, r->text[begin] == '<' ? "<(" : ">(");
  }
  bool here = is(r, "<<") && !is(r, "<<<");
  if (!here) {
    while (at_any(r, "<>&|")) r->at++;
    return true;
  }
  bool tabs = ahead(r, 2) == '-', plain;
  r->at += tabs ? 3 : 2;
  skip_blanks(r);
  size_t at = r->at;
  if (!word(r, &plain)) return false;
  if (r->document_count == DOCUMENTS_MAX)
    return fail_at(r, begin, false, "more than %d here-documents on one line", DOCUMENTS_MAX);
  r->documents[r->document_count++] = (struct document){at, r->at - at, tabs, !plain};
  *target = false;
  return true;
}

/* ---- commands ---- */

/* The pattern of a `case` item, including its closing parenthesis. */
static bool pattern(struct shell *r, size_t begin) {
  unsigned depth = ahead(r, 0) != '(';
  while (r->at < r->len) {
    char c = r->text[r->at];
    if (c == '(') depth++;
    if (c == '(' || c == ')') r->at++;
    else if (!piece(r, false)) return false;
    if (c == ')' && !--depth) return true;
  }
  return fail_at(r, begin, true, "\"case\" has no matching \"esac\"");
}

/* Scans the rest of a `case` command. */
static bool items(struct shell *r, size_t begin) {
  bool plain;
  if (!skip_lines(r) || !word(r, &plain) || !skip_lines(r)) return false;
  if (is(r, "in")) r->at += 2;
  for (;;) {
    if (!skip_lines(r)) return false;
    size_t at = r->at;
    if (!word(r, &plain)) return false;
    if (r->at - at == 4 && memcmp(r->text + at, "esac", 4) == 0) return true;
    r->at = at;
    if (!pattern(r, begin) || !list(r, END_ITEM, begin, "case")) return false;
    if (r->text[r->at - 1] == 'c') return true; /* esac, not ;; */
  }
}

/* Bash's `[[ … ]]`, inside which operators don't separate commands. */
static bool condition(struct shell *r, size_t begin) {
  bashism_note(r->found, BASHISM_CONDITION, begin, 2);
  while (r->at < r->len && !is(r, " ]]"))
    if (!piece(r, false)) return false;
  if (r->at >= r->len) return fail_at(r, begin, true, "\"[[\" has no matching \"]]\"");
  r->at++;
  r->at += 2;
  return true;
}

/* Parentheses after a word: a function definition, or a bash array or pattern. */
static bool parentheses_after_word(struct shell *r, bool *head) {
  size_t begin = r->at++;
  skip_blanks(r);
  *head = ahead(r, 0) == ')' && r->text[begin - 1] != '=';
  for (unsigned depth = 1; r->at < r->len;) {
    char c = r->text[r->at];
    if (c == '(') depth++;
    if (c == '(' || c == ')') r->at++;
    else if (!piece(r, false)) return false;
    if (c == ')' && !--depth) return true;
  }
  return fail_at(r, begin, true, "\"(\" has no matching \")\"");
}

struct state {
  enum end end;
  bool first;         /* the next word may be a reserved one */
  bool target;        /* the next word belongs to a redirection */
  const char *wanted; /* the token that still needs a command after it, or NULL */
  bool over;
  struct shell_span program; /* of the current simple command */
};

static const struct {
  const char *word;
  enum end opens, closes; /* END_LINE: none */
  bool goes_on;           /* continues an open compound command */
} reserved[] = {
    {"if", END_FI, END_LINE, false},       {"then", END_LINE, END_FI, true},
    {"elif", END_LINE, END_FI, true},      {"else", END_LINE, END_FI, true},
    {"fi", END_LINE, END_FI, false},       {"for", END_DONE, END_LINE, false},
    {"select", END_DONE, END_LINE, false}, {"while", END_DONE, END_LINE, false},
    {"until", END_DONE, END_LINE, false},  {"do", END_LINE, END_DONE, true},
    {"done", END_LINE, END_DONE, false},   {"{", END_BRACE, END_LINE, false},
    {"}", END_LINE, END_BRACE, false},     {"esac", END_LINE, END_ITEM, false},
    {"!", END_LINE, END_LINE, true},       {"time", END_LINE, END_LINE, true},
};

static bool opened(struct shell *r, enum end end, size_t begin, const char *opener) {
  bool plain;
  if (strcmp(opener, "for") == 0 || strcmp(opener, "select") == 0) {
    skip_blanks(r);
    if (is(r, "((") ? !parentheses(r, r->at, "((") : !word(r, &plain)) return false;
  }
  return list(r, end, begin, opener);
}

/* A word where a command may begin. */
static bool first_word(struct shell *r, struct state *s, size_t begin) {
  size_t len = r->at - begin, i = 0;
  const char *text = r->text + begin, *odd = memchr(text, 0xc2, len);
  if (odd && odd + 1 < text + len && odd[1] == '\xa0')
    return fail_at(r, (size_t)(odd - r->text), false,
                   "found a no-break space (U+00A0); replace it with a normal space");
  s->first = false;
  s->wanted = NULL;
  if (len == 4 && memcmp(text, "case", 4) == 0) return s->first = true, items(r, begin);
  if (len == 2 && memcmp(text, "[[", 2) == 0) return condition(r, begin);
  if (len == 8 && memcmp(text, "function", 8) == 0) {
    bool plain, head = false;
    skip_blanks(r);
    if (!word(r, &plain)) return false;
    skip_blanks(r);
    s->first = true;
    s->wanted = "function";
    return ahead(r, 0) != '(' || parentheses_after_word(r, &head);
  }
  while (i < CLI_COUNT(reserved) &&
         (strlen(reserved[i].word) != len || memcmp(reserved[i].word, text, len) != 0))
    i++;
  if (i == CLI_COUNT(reserved)) return true;
  s->first = true;
  if (reserved[i].opens) return opened(r, reserved[i].opens, begin, reserved[i].word);
  if (reserved[i].closes && reserved[i].closes != s->end)
    return fail_at(r, begin, false, "unexpected \"%s\"", reserved[i].word);
  s->over = !reserved[i].goes_on;
  return true;
}

/* `;`, `&`, `|` and their pairs. */
static bool separator(struct shell *r, struct state *s) {
  char c = r->text[r->at], next = ahead(r, 1);
  size_t begin = r->at;
  s->first = true;
  if (c == ';' && (next == ';' || next == '&')) {
    r->at += is(r, ";;&") ? 3 : 2;
    s->over = true;
    return s->end == END_ITEM || fail_at(r, begin, false, "unexpected \";;\" outside \"case\"");
  }
  if (c == '&' && next == '>') {
    bashism_note(r->found, BASHISM_REDIRECT, begin, is(r, "&>>") ? 3 : 2);
    return r->at++, redirection(r, &s->target);
  }
  bool pair = (c != ';' && next == c) || (c == '|' && next == '&');
  s->wanted = c == '|' ? (pair ? "||" : "|") : pair ? "&&" : NULL;
  r->at += pair ? 2 : 1;
  return true;
}

static bool token(struct shell *r, struct state *s) {
  size_t begin = r->at;
  bool plain, head = false;
  char c = r->text[r->at];
  if (s->first) s->program = NO_PROGRAM;
  if (c == ';' || c == '&' || c == '|') return separator(r, s);
  if (c == '<' || c == '>') return redirection(r, &s->target);
  if (c == ')') {
    r->at++;
    s->over = true;
    return s->end == END_PAREN || fail_at(r, begin, false, "unexpected \")\"");
  }
  if (c == '(' && s->first) {
    s->wanted = NULL;
    return parentheses(r, begin, "(");
  }
  if (c == '(') {
    if (!parentheses_after_word(r, &head)) return false;
    s->first = head;
    s->wanted = head ? "()" : NULL;
    return true;
  }
  if (!argument(r, &plain, s->target ? NO_PROGRAM : s->program)) return false;
  if (s->target) return s->target = false, true;
  if (r->found) bashism_check_word(r->found, r->text, since(r, begin), &s->program);
  if (s->first && plain) return first_word(r, s, begin);
  s->first = false;
  s->wanted = NULL;
  return true;
}

static bool ended(struct shell *r, const struct state *s, size_t begin, const char *opener) {
  static const char *const closers[] = {"", "", ")", "}", "fi", "done", "esac"};
  if (s->end > END_TEXT)
    return fail_at(r, begin, true, "\"%s\" has no matching \"%s\"", opener, closers[s->end]);
  if (s->wanted) return fail_at(r, r->len, true, "expected a command after \"%s\"", s->wanted);
  if (r->document_count && !r->lenient) return new_line(r);
  return true;
}

/* Whether the rest of the word closes a bracket, as it does after the `&` of bash's `a[i&1]=x`. */
static bool is_in_subscript(const struct shell *r) {
  size_t by = 0;
  while (!strchr(" \t\n[]", ahead(r, by))) by++;
  return ahead(r, by) == ']';
}

/* After the token that began at `begin`. A compound command ends as its last inner command does. */
static void record_job(struct shell *r, size_t begin, bool closes) {
  static const char *const openers[] = {"for", "while", "until", "if", "{"};
  const char *text = r->text + begin;
  size_t len = r->at - begin;
  bool is_job = len == 1 && *text == '&' && !is_in_subscript(r);
  if (is_job) r->jobs->ends[r->jobs->count++] = r->at;
  for (size_t i = 0; i < CLI_COUNT(openers); i++) {
    size_t size = strlen(openers[i]);
    if (len > size && memcmp(text, openers[i], size) == 0 && strchr(" \t\n(", text[size])) return;
  }
  if (!closes) r->jobs->ends_in_background = is_job;
}

static bool list(struct shell *r, enum end end, size_t begin, const char *opener) {
  struct state s = {.end = end, .first = true};
  struct shell_jobs *jobs = r->jobs;
  if (end == END_PAREN) r->jobs = NULL;
  if (!deeper(r)) return false;
  while (!s.over) {
    skip_blanks(r);
    if (r->at >= r->len) {
      if (!ended(r, &s, begin, opener)) return false;
      break;
    }
    if (r->text[r->at] != '\n') {
      size_t at = r->at;
      if (!token(r, &s)) return false;
      if (r->jobs) record_job(r, at, s.over);
      continue;
    }
    if (!new_line(r)) return false;
    s.first = true;
    if (end == END_LINE && !s.wanted) break;
  }
  r->jobs = jobs;
  r->depth--;
  return true;
}

size_t shell_command(const char *text, size_t len, struct shell_problem *problem) {
  struct shell r = {.text = text, .len = len, .problem = problem};
  if (is(&r, "&&") || is(&r, "|")) {
    (void)fail_at(&r, 0, false,
                  "the line starts with an operator; move it to the end of the previous line");
    return 0;
  }
  if (!list(&r, END_LINE, 0, "")) return 0;
  if (r.dangling) (void)fail_at(&r, len - 1, true, "expected another line after the backslash");
  return r.dangling ? 0 : r.at;
}

bool shell_text(const char *text, size_t len, struct shell_problem *problem) {
  struct shell r = {.text = text, .len = len, .lenient = true, .problem = problem};
  return list(&r, END_TEXT, 0, "");
}

void shell_find_jobs(const char *text, size_t len, struct shell_jobs *jobs) {
  struct shell_problem ignored;
  struct shell r = {.text = text, .len = len, .problem = &ignored, .jobs = jobs};
  if (!list(&r, END_TEXT, 0, "") || r.dangling) *jobs = (struct shell_jobs){0};
}

void shell_find_bashisms(const char *text, size_t len, struct bashisms *found) {
  *found = (struct bashisms){0};
  find_bashisms(text, 0, len, found);
}
