/*
 * Bash syntax that a plain POSIX shell such as dash reads as something else, and then often exits with status 0.
 *
 * Syntax that makes such a shell stop with a syntax error is left out, because that failure is visible.
 */
#ifndef CLI_RUN_BASHISM_H
#define CLI_RUN_BASHISM_H

#include <stdbool.h>
#include <stddef.h>

enum bashism {
  BASHISM_REDIRECT,     /* &> and &>> */
  BASHISM_CONDITION,    /* [[ … ]] */
  BASHISM_ARITHMETIC,   /* (( … )) */
  BASHISM_ESCAPES,      /* $'\t' */
  BASHISM_BRACES,       /* {1..5} or {a,b} */
  BASHISM_APPEND,       /* NAME+=VALUE */
  BASHISM_EQUALS,       /* [ a == b ] */
  BASHISM_PARAMETER,    /* ${x/a/b} */
  BASHISM_SOURCE,
  BASHISM_BUILTIN, /* pushd */
  BASHISM_COUNT
};

struct bashism_rule {
  const char *probe;   /* a script without side effects that succeeds in a shell with the feature */
  const char *effect;  /* follows "/bin/sh would" */
  const char *rewrite; /* the portable alternative */
};
extern const struct bashism_rule bashism_rules[BASHISM_COUNT];

/* A part of a command's text. len 0 means absent. */
struct shell_span {
  size_t at, len;
};

/* The first occurrence of each construct in a command. */
struct bashisms {
  struct shell_span first[BASHISM_COUNT];
};

/* `found` may be NULL. */
void bashism_note(struct bashisms *found, enum bashism which, size_t at, size_t len);
/* Checks one word of a simple command. `program` is absent until a word names it, and is then set to that word. */
void bashism_check_word(struct bashisms *found, const char *text, struct shell_span word,
                        struct shell_span *program);
/* Checks an unquoted "{…}" in an argument of `program`. `comma`: it contains an unquoted comma. */
void bashism_check_braces(struct bashisms *found, const char *text, struct shell_span braces,
                          bool comma, struct shell_span program);
/* Checks a whole "${…}". */
void bashism_check_parameter(struct bashisms *found, const char *text, struct shell_span parameter);
/* Checks a whole "((…))" at the start of a command, which POSIX reads as two nested subshells. */
void bashism_check_arithmetic(struct bashisms *found, const char *text, struct shell_span group);

#endif
