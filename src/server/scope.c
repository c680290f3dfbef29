/*
 * The scopes of tokens, and what each operation needs of them.
 */
#include "op/op.h"
#include "op/values/values.h"
#include "op_access.h"
#include "server/server.h"
#include "wire/http.h"

static const struct {
  const char *name;
  unsigned scope;
} scopes[] = {{"read", SCOPE_READ}, {"submit", SCOPE_SUBMIT}, {"work", SCOPE_WORK},
              {"admin", SCOPE_ADMIN}, {"operate", SCOPE_OPERATE},
              /* roles */
              {"viewer", SCOPE_READ}, {"operator", SCOPE_READ | SCOPE_SUBMIT | SCOPE_OPERATE},
              {"administrator", SCOPE_ALL}};

const char *scope_name(unsigned any) {
  for (size_t i = 0; i < ARRAY_LEN(scopes); i++)
    if (scopes[i].scope & any) return scopes[i].name;
  return "none";
}

unsigned scope_named(struct ff_str name) {
  for (size_t i = 0; i < ARRAY_LEN(scopes); i++)
    if (http_same(name, scopes[i].name)) return scopes[i].scope;
  return 0;
}

/* ---- operations ---- */

/* Generated from the properties of each FF_OPERATION. */
static const struct access table[OP_COUNT] = {
#define X(name, scopes, credentials, audit) [OP_##name] = {scopes, credentials, audit},
    OP_ACCESS(X)
#undef X
};

struct access access_of(const struct ff_operation *op) {
  size_t count;
  return table[op - ff_operations(&count)];
}

/* Does a call act for an operator, on work that is somebody else's? */
static bool overrides(const struct ff_operation *op, const void *args) {
  const struct ff_field *source = values_field(op->args, TEXT_LIT("source"));
  struct ff_str text;
  INVARIANT(source && source->type == FF_FIELD_TEXT);
  memcpy(&text, (const char *)args + source->offset, sizeof text);
  return text_equal_c(text, "operator_override");
}

struct access access_of_call(const struct ff_operation *op, const void *args) {
  struct access a = access_of(op);
  if (a.audit != AUDIT_OVERRIDE) return a;
  if (overrides(op, args)) return (struct access){SCOPE_ADMIN, a.sees, AUDIT_TOLD};
  return (struct access){a.asks & ~SCOPE_ADMIN, a.sees, AUDIT_QUIET};
}
