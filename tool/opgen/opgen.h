/*
 * opgen reads the declarations of operations in the public headers and writes the tables that
 * describe them. It also describes the structs of the worker protocol (src/op/args/worker.h), whose
 * names lack the prefix ff_. The build compiles and runs it (cmake/operations.cmake), so it uses only ISO C.
 *
 * It is not a C parser. It splits the headers into tokens (tokens.c), finds each FF_OPERATION
 * (operations.c) and reads only the structs that an operation refers to (structs.c). write.c prints
 * the result. Field offsets and sizes are left to the compiler of the target.
 */
#ifndef TOOL_OPGEN_OPGEN_H
#define TOOL_OPGEN_OPGEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#if defined(__GNUC__)
#define PRINTF_LIKE(format_at) __attribute__((format(printf, format_at, format_at + 1), nonnull))
#else
#define PRINTF_LIKE(format_at)
#endif

struct input {
  const char *path, *text;
};

struct token {
  const char *text; /* a name, a string with its quotes or one character; "" ends a file */
  const char *path;
  int line;
  bool in_directive; /* on a line of the preprocessor */
  const struct token *next;
};

struct field {
  const struct token *name;
  const char *type;        /* the suffix of its FF_FIELD_ type, such as "TEXT" */
  const char *words;       /* the C expression for ff_field.words */
  struct structure *inner; /* the type of a nested struct or of a list's items */
  bool always;
  struct field *next;
};

struct structure {
  const struct token *name;
  bool used; /* an operation refers to it, so `fields` has been read */
  bool is_external; /* it is only declared, and its table is written by hand */
  struct field *fields;
  struct structure *next;
};

/* The properties that FF_OPERATION accepts. include/flowfabric/engine.h documents them. */
enum property {
  SUMMARY,
  CLASS,
  RUNS_IN,
  SCOPES,
  CREDENTIALS,
  AUDIT,
  OUTCOMES,
  EMPTY_OUTCOMES,
  REQUIRED,
  ROUTE,
  PROPERTY_COUNT
};

struct operation {
  const struct token *name;
  const char *values[PROPERTY_COUNT];         /* without quotes; "" if absent */
  const struct token *places[PROPERTY_COUNT]; /* where each value is; NULL if absent */
  struct structure *args, *result;
  struct operation *next;
};

/* An enumeration of words.h. */
struct enumeration {
  const char *name;
  const struct token *first; /* of the X(word) items */
  struct enumeration *next;
};

/* Everything that was read. Start with a zeroed struct, and release it with model_free. */
struct model {
  struct operation *operations; /* in the order of their declarations */
  bool has_read_public; /* the structs that are read from now on may be internal */
  struct structure *structures;
  struct enumeration *enumerations;
  union allocation *allocations;
};

/* Calls exit_with_error at the first invalid declaration. */
void model_read(struct model *, const struct input *headers, size_t header_count);
void model_free(struct model *);
/* Defined by the program that uses the model: main.c or the test. */
_Noreturn void exit_with_error(const char *message);

/* ---- tokens.c. The memory belongs to the model. ---- */

void *model_allocate(struct model *, size_t size);
PRINTF_LIKE(2) const char *model_format(struct model *, const char *format, ...);
/* Calls exit_with_error with "path:line: error: " and the message. */
PRINTF_LIKE(3)
_Noreturn void model_fail(struct model *, const struct token *, const char *format, ...);
const struct token *tokenize(struct model *, const struct input *);
bool token_is(const struct token *, const char *text);
bool token_is_name(const struct token *);
/* Advances *cursor if it is at `text`. */
bool token_accept(const struct token **cursor, const char *text);
void token_expect(struct model *, const struct token **cursor, const char *text);
const struct token *token_expect_name(struct model *, const struct token **cursor);
bool ends_with(const char *text, const char *suffix);
/* Returns the next word of a space-separated list and advances *list; NULL at its end. */
const char *next_word(struct model *, const char **list);

/* ---- structs.c ---- */

/* Records where the structs and enumerations of a header are. */
void index_types(struct model *, const struct token *first);
/* Reads a struct and those that it contains. An error points to `user` if it is not defined. */
struct structure *use_struct(struct model *, const char *name, const struct token *user);
bool is_public(const struct structure *);
/* Reads the structs that are not public. Call it after the operations have been read. */
void use_internal_structs(struct model *);
bool is_enumerated(const struct model *, const char *enumeration, const char *word);
/* The name in JSON and on the command line: `namespace_` drops its underscore. */
const char *public_name(struct model *, const struct field *);
const struct field *find_field(struct model *, const struct structure *, const char *name);

/* ---- write.c ---- */

struct output {
  const char *name;
  void (*write)(struct model *, FILE *);
};
extern const struct output outputs[5];

#endif
