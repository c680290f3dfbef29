/*
 * Prints the generated headers. Four are lists for X-macros, and one defines the field tables.
 */
#include "opgen.h"

#include <ctype.h>
#include <string.h>

static const char *upper_case(struct model *model, const char *text) {
  char *upper = model_allocate(model, strlen(text) + 1);
  for (size_t i = 0; text[i]; i++) upper[i] = (char)toupper((unsigned char)text[i]);
  return upper;
}

/* op_args_renew for struct ff_renew_args, op_struct_task for struct ff_task, and op_internal_command for struct
 * command. */
static const char *table_name(struct model *model, const struct structure *s) {
  if (!is_public(s)) return model_format(model, "op_internal_%s", s->name->text);
  const char *name = s->name->text + strlen("ff_"), *suffix = strrchr(name, '_');
  if (!ends_with(name, "_args") && !ends_with(name, "_result"))
    return model_format(model, "op_struct_%s", name);
  return model_format(model, "op%s_%.*s", suffix, (int)(suffix - name), name);
}

static void write_table(struct model *model, FILE *out) {
  fputs("/* X(name, class, runs_in, summary) */\n#define OP_TABLE(X)", out);
  for (const struct operation *op = model->operations; op; op = op->next) {
    const char *runs_in = op->values[RUNS_IN];
    fprintf(out, " \\\n  X(%s, %s, %s, \"%s\")", op->name->text,
            upper_case(model, op->values[CLASS]),
            strcmp(runs_in, "transaction") == 0 ? "TX" : upper_case(model, runs_in),
            op->values[SUMMARY]);
  }
  fputs("\n\n", out);
  for (const struct structure *s = model->structures; s; s = s->next)
    if (s->used) fprintf(out, "extern const struct ff_struct %s;\n", table_name(model, s));
}

static void write_struct(struct model *model, const struct structure *s, FILE *out) {
  const char *table = table_name(model, s), *name = s->name->text;
  int count = 0;
  if (s->fields) fprintf(out, "static const struct ff_field %s_fields[] = {\n", table);
  for (const struct field *f = s->fields; f; f = f->next, count++)
    fprintf(out, "    {\"%s\", FF_FIELD_%s, offsetof(struct %s, %s), %s, %s%s},\n",
            public_name(model, f), f->type, name, f->name->text, f->words, f->inner ? "&" : "",
            f->inner ? table_name(model, f->inner) : "NULL");
  if (s->fields) fputs("};\n", out);
  fprintf(out, "const struct ff_struct %s = {\"%s\", sizeof(struct %s), %d, %s%s};\n\n", table,
          name, name, count, count ? table : "NULL", count ? "_fields" : "");
}

static void write_fields(struct model *model, FILE *out) {
  for (const struct structure *s = model->structures; s; s = s->next)
    if (s->used && !s->is_external) write_struct(model, s, out);
}

/* The C expression for a list of scopes. */
static const char *scope_mask(struct model *model, const char *list) {
  const char *mask = "0";
  for (const char *scope; (scope = next_word(model, &list));)
    if (strcmp(scope, "any") == 0) mask = "SCOPE_ALL | SCOPE_OPERATE";
    else if (strcmp(scope, "operate") == 0) /* admin includes it */
      mask = model_format(model, "%s | SCOPE_OPERATE | SCOPE_ADMIN", mask);
    else if (strcmp(scope, "caller") != 0)
      mask = model_format(model, "%s | SCOPE_%s", mask, upper_case(model, scope));
  return mask;
}

static const char *audit_mode(const struct operation *op) {
  if (!op->places[AUDIT]) return "AUDIT_QUIET";
  if (strcmp(op->values[AUDIT], "submission") == 0) return "AUDIT_SUBMISSION";
  return strcmp(op->values[AUDIT], "always") == 0 ? "AUDIT_TOLD" : "AUDIT_OVERRIDE";
}

static void write_access(struct model *model, FILE *out) {
  fputs("/* X(name, scopes, credentials, audit) */\n#define OP_ACCESS(X)", out);
  for (const struct operation *op = model->operations; op; op = op->next)
    fprintf(out, " \\\n  X(%s, %s, %s, %s)", op->name->text, scope_mask(model, op->values[SCOPES]),
            scope_mask(model, op->values[CREDENTIALS]), audit_mode(op));
  fputs("\n", out);
}

static void write_shapes(struct model *model, FILE *out) {
  fputs("/* X(name, outcomes, empty_outcomes, required) */\n#define OP_SHAPES(X)", out);
  for (const struct operation *op = model->operations; op; op = op->next)
    fprintf(out, " \\\n  X(%s, \"%s\", \"%s\", \"%s\")", op->name->text, op->values[OUTCOMES],
            op->values[EMPTY_OUTCOMES], op->values[REQUIRED]);
  fputs("\n\n/* X(struct, field) */\n#define OP_FIELDS_ALWAYS_PRESENT(X)", out);
  for (const struct structure *s = model->structures; s; s = s->next)
    for (const struct field *f = s->fields; f; f = f->next)
      if (f->always) fprintf(out, " \\\n  X(\"%s\", \"%s\")", s->name->text, public_name(model, f));
  fputs("\n", out);
}

static const char *route_name(const struct operation *op) {
  return strcmp(op->values[ROUTE], "custom") == 0 ? op->name->text : op->values[ROUTE];
}

static void write_routes(struct model *model, FILE *out) {
  fputs("/* X(name, route) */\n#define OP_ROUTES(X)", out);
  for (const struct operation *op = model->operations; op; op = op->next)
    fprintf(out, " \\\n  X(%s, %s)", op->name->text, route_name(op));
  fputs("\n\n/* X(route), once for each */\n#define OP_ROUTE_NAMES(X)", out);
  for (const struct operation *op = model->operations; op; op = op->next) {
    const struct operation *first = model->operations;
    while (strcmp(route_name(first), route_name(op)) != 0) first = first->next;
    if (first == op) fprintf(out, " \\\n  X(%s)", route_name(op));
  }
  fputs("\n", out);
}

const struct output outputs[] = {{"op_table.h", write_table},
                                 {"op_fields.h", write_fields},
                                 {"op_access.h", write_access},
                                 {"op_routes.h", write_routes},
                                 {"op_shapes.h", write_shapes}};
