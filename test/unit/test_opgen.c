/*
 * The generator of the operation tables: what it derives from a declaration, how it reports each
 * kind of mistake, and that it survives damaged input.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* The build compiles the generator without sanitizers or warnings, so this test has its own copy. */
#include "tool/opgen/operations.c"
#include "tool/opgen/structs.c"
#include "tool/opgen/tokens.c"
#include "tool/opgen/write.c"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define TEXT_MAX 2048

/* Each string is one line of the header. */
static const char header[] =
    "#define FF_WORDS_outcome(X) X(none) \\\n"
    "  X(ok)\n"
    "#define FF_WORDS_color(X) X(red) /* FF_OPERATION(in_a_comment); */\n"
    "struct ff_part { uint8_t shade FF_ENUM(color); struct ff_id id FF_ALWAYS; };\n"
    "struct ff_parts { const struct ff_part *items; size_t count; };\n"
    "struct ff_paint_args { uint32_t size;\n"
    "  struct ff_str namespace_, plan FF_JSON; // a comment\n"
    "  int64_t drying_ms FF_DURATION; };\n"
    "struct ff_paint_result { struct ff_memory *memory;\n"
    "  uint8_t outcome; struct ff_parts parts; };\n"
    "FF_OPERATION(paint, .summary = \"Paints \" \"a run\", .class = \"write\",\n"
    "  .scopes = \"work operate\", .audit = \"always\", .route = \"home\",\n"
    "  .required = \"namespace\", .outcomes = \"ok\", .empty_outcomes = \"none\");\n"
    "struct ff_look_args { uint32_t size; };\n"
    "struct ff_look_result { struct ff_memory *memory; struct ff_handle handle; };\n"
    "FF_OPERATION(look, .summary = \"Looks\", .class = \"read\", .scopes = \"any\", "
    ".route = \"custom\",\n"
    "  .credentials = \"admin\");\n"
    "struct canvas; struct coat { struct canvas canvas; };\n"
    "struct order { uint8_t color; union { struct coat red; }; };\n";

static struct model parsed;
static const char *error_message;

/* The generator exits at an error. Here it runs in a thread, and only that thread exits. */
void exit_with_error(const char *message) {
  error_message = message;
  pthread_exit(NULL);
}

static void *read_model(void *argument) {
  model_read(&parsed, argument, 1);
  return NULL;
}

static bool parse(const char *text) {
  struct input input = {"paint.h", text};
  pthread_t thread;
  model_free(&parsed);
  parsed = (struct model){0};
  error_message = "";
  assert_int_equal(pthread_create(&thread, NULL, read_model, &input), 0);
  assert_int_equal(pthread_join(thread, NULL), 0);
  return !*error_message;
}

static int free_model(void **state) {
  (void)state;
  model_free(&parsed);
  return 0;
}

/* Returns all outputs, concatenated. The caller frees them. */
static char *generate(void) {
  char *text = NULL;
  size_t size = 0;
  FILE *out = open_memstream(&text, &size);
  assert_non_null(out);
  for (size_t i = 0; i < COUNT(outputs); i++) outputs[i].write(&parsed, out);
  assert_int_equal(fclose(out), 0);
  return text;
}

static void derives_every_table(void **state) {
  static const char *const expected[] = {
      "X(paint, WRITE, TX, \"Paints a run\") \\\n  X(look, READ, READER, \"Looks\")\n",
      "{\"namespace\", FF_FIELD_TEXT, offsetof(struct ff_paint_args, namespace_), -1, NULL}",
      "offsetof(struct ff_paint_args, plan), FF_FIELD_JSON, NULL}",
      "FF_FIELD_I64, offsetof(struct ff_paint_args, drying_ms), FF_FIELD_LENGTH, NULL}",
      "offsetof(struct ff_paint_result, outcome), FF_WORD_outcome, NULL}",
      "FF_FIELD_LIST, offsetof(struct ff_paint_result, parts), -1, &op_struct_part}",
      "offsetof(struct ff_part, shade), FF_WORD_color, NULL}",
      "op_args_look = {\"ff_look_args\", sizeof(struct ff_look_args), 0, NULL}",
      "X(paint, 0 | SCOPE_WORK | SCOPE_OPERATE | SCOPE_ADMIN, 0, AUDIT_TOLD)",
      "X(look, SCOPE_ALL | SCOPE_OPERATE, 0 | SCOPE_ADMIN, AUDIT_QUIET)",
      "X(paint, \"ok\", \"none\", \"namespace\")",
      "X(\"ff_part\", \"id\")",
      "offsetof(struct order, red), FF_color_red, &op_internal_coat}",
      "offsetof(struct coat, canvas), -1, &op_internal_canvas}"};
  (void)state;
  if (!parse(header)) fail_msg("%s", error_message);
  char *text = generate();
  for (size_t i = 0; i < COUNT(expected); i++)
    if (!strstr(text, expected[i])) fail_msg("%s\nis not in\n%s", expected[i], text);
  free(text);
}

/* Each row replaces the first occurrence of `good` in the header. */
static const struct mistake {
  const char *good, *bad;
  int line;
  const char *message;
} mistakes[] = {
    {".scopes = \"work operate\", ", "", 11, "paint has no .scopes; add one, such as"},
    {"\"work operate\"", "\" \"", 12, "expected a nonempty string"},
    {" .route = \"home\",", "", 11, "paint has no .route; add one, such as"},
    {"\"home\"", "\"run\"", 12, "this route needs the argument `execution_id`"},
    {"\"home\"", "\"at home\"", 12, "invalid .route \"at home\""},
    {"work operate", "work root", 12, "invalid .scopes \"root\"; choose from: read submit"},
    {",\n  .credentials = \"admin\"", "", 16, "look returns the credential `handle`"},
    {"\"always\"", "\"override\"", 12, "needs the argument `source`"},
    {"\"write\"", "\"write read\"", 11, "invalid .class \"write read\""},
    {".audit", ".logged", 12, "unknown property .logged"},
    {".audit = \"always\"", ".class = \"read\"", 12, ".class is given twice"},
    {"\"Looks\"", "\"Looks.\"", 16, "without a final period"},
    {"Looks", "0123456789012345678901234567890123456789012345678901234567890", 16, "at most 60"},
    {"\"Looks\"", "\"Looks", 16, "no closing quote"},
    {"\"namespace\"", "\"name\"", 13, "ff_paint_args has no field `name`"},
    {"\"ok\"", "\"red\"", 13, "unknown outcome \"red\"; append it to FF_WORDS_outcome"},
    {"uint8_t outcome; ", "", 11, "needs both `uint8_t outcome;`"},
    {" FF_ENUM(color)", "", 4, "as in `uint8_t shade FF_ENUM("},
    {"FF_JSON", "FF_YAML", 7, "but found `FF_YAML`"},
    {"FF_JSON", "FF_JSON FF_SECRET", 7, "only FF_ALWAYS can join"},
    {"FF_DURATION", "FF_JSON", 8, "FF_JSON applies to a struct ff_str"},
    {"int64_t", "long", 8, "cannot have the type `long`"},
    {"uint32_t size;\n", "\n", 7, "must start with `uint32_t size;`"},
    {"struct ff_memory *memory;\n", "\n", 10, "must start with `struct ff_memory *memory;`"},
    {"size_t count", "int count", 5, "write a list as"},
    {"ff_parts parts", "ff_pieces parts", 10, "struct ff_pieces is not defined"},
    {"struct ff_id id", "struct ff_parts id", 4, "ff_part contains itself"},
    {"struct ff_look_args {", "struct ff_see_args {", 16, "struct ff_look_args is not defined"},
    {"(look,", "(paint, .outcomes = \"ok\",", 16, "paint is declared twice"},
    {"// a comment", "/* a comment", 7, "no closing */"},
    {"ff_parts parts", "coat parts", 18, "name the struct ff_coat"},
    {"coat red", "coat blue", 19, "named after a word of FF_WORDS_color"},
    {"uint8_t color; ", "", 19, "starts with a uint8_t can have a union"},
};

static void replace(char text[TEXT_MAX], const char *good, const char *bad) {
  const char *at = strstr(header, good);
  assert_non_null(at);
  snprintf(text, TEXT_MAX, "%.*s%s%s", (int)(at - header), header, bad, at + strlen(good));
}

static void reports_each_mistake_at_its_line(void **state) {
  char text[TEXT_MAX], place[64];
  (void)state;
  assert_int_equal(COUNT(mistakes), 33);
  for (const struct mistake *m = mistakes; m < mistakes + COUNT(mistakes); m++) {
    replace(text, m->good, m->bad);
    snprintf(place, sizeof place, "paint.h:%d: error: ", m->line);
    if (parse(text) || !strstr(error_message, place) || !strstr(error_message, m->message))
      fail_msg("expected %s%s but got \"%s\"", place, m->message, error_message);
  }
  replace(text, "Looks", "012345678901234567890123456789012345678901234567890123456789");
  assert_true(parse(text));
}

static size_t draw(uint64_t *seed, size_t bound) {
  *seed = *seed * 6364136223846793005U + 1442695040888963407U;
  return (size_t)(*seed >> 33) % bound;
}

/* Truncates the text, deletes a span or overwrites a character. */
static void damage(char *text, uint64_t *seed) {
  static const char characters[] = "\"\\/*#{}();,.= \nx_\xff";
  size_t length = strlen(text);
  if (!length) return;
  size_t at = draw(seed, length), span = draw(seed, 40), kind = draw(seed, 8);
  if (kind == 0) text[at] = '\0';
  else if (kind < 4 && at + span <= length)
    memmove(text + at, text + at + span, length - at - span + 1);
  else text[at] = characters[draw(seed, sizeof characters - 1)];
}

/* Damaged input is either rejected with its place, or accepted with access rules for everything. */
static void damaged_input_never_opens_an_operation(void **state) {
  int accepted = 0, rejected = 0;
  (void)state;
  for (uint64_t run = 1; run <= 1000; run++) {
    char text[sizeof header];
    uint64_t seed = run;
    memcpy(text, header, sizeof header);
    for (size_t n = draw(&seed, 3) + 1; n; n--) damage(text, &seed);
    if (!parse(text)) {
      assert_memory_equal(error_message, "paint.h:", strlen("paint.h:"));
      assert_in_range(strtol(error_message + strlen("paint.h:"), NULL, 10), 1, 23);
      rejected++;
      continue;
    }
    for (const struct operation *op = parsed.operations; op; op = op->next)
      assert_non_null(strstr(scope_mask(&parsed, op->values[SCOPES]), "SCOPE_"));
    free(generate());
    accepted += parsed.operations != NULL;
  }
  assert_true(accepted > 25 && rejected > 500);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(derives_every_table),
      cmocka_unit_test(reports_each_mistake_at_its_line),
      cmocka_unit_test(damaged_input_never_opens_an_operation),
  };
  return cmocka_run_group_tests(tests, NULL, free_model);
}
