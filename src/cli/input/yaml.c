/*
 * The YAML reader: events of libyaml, put together to a tree without recursion.
 */
#include "yaml.h"

#include "cli/output/out.h"

#include <string.h>
#include <yaml.h>

/* A mapping or sequence that is not closed yet. */
struct open {
  struct json *value, *last;
  struct ff_str key; /* of the member whose value comes next */
  size_t key_offset;
  bool has_key;
};

struct reader {
  yaml_parser_t parser;
  const char *text;
  size_t len;
  size_t character, byte; /* the same place: libyaml counts characters */
  struct arena *arena;
  struct json_error *error;
  struct open open[CLI_JSON_LEVELS];
  size_t depth;
  struct json *root;
};

static bool refuse(struct reader *r, size_t offset, const char *message) {
  *r->error = (struct json_error){.offset = offset, .message = message};
  return false;
}

static size_t offset_of(struct reader *r, const yaml_mark_t *mark) {
  if (mark->index < r->character) r->character = r->byte = 0;
  while (r->character < mark->index && r->byte < r->len) {
    size_t step = cli_utf8_length(r->text + r->byte, r->len - r->byte);
    r->byte += step ? step : 1;
    r->character++;
  }
  return r->byte;
}

/* ---- scalars ---- */

static struct ff_str scalar_text(const yaml_event_t *event) {
  return text_of((const char *)event->data.scalar.value, event->data.scalar.length);
}

static enum json_type type_of(const yaml_event_t *event) {
  struct ff_str text = scalar_text(event);
  if (event->data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return JSON_STRING;
  if (!text.len || text_equal_c(text, "~")) return JSON_NULL;
  /* Only JSON's form is a number, so 07, 1_000, 0x1f and 1:30 are strings. */
  struct json_cursor cursor = {.text = text};
  enum json_type type;
  return json_skip_literal(&cursor, &type) && cursor.at == text.len ? type : JSON_STRING;
}

/* ---- the tree ---- */

static bool take_key(struct reader *r, struct open *in, const yaml_event_t *event, size_t at) {
  if (event->type != YAML_SCALAR_EVENT)
    return refuse(r, at, "expected a key, got a list or mapping");
  struct ff_str key = arena_text(r->arena, scalar_text(event));
  if (key.len == 2 && memcmp(key.ptr, "<<", 2) == 0)
    return refuse(r, at, "merge keys are not supported; write out the fields");
  for (const struct json *m = in->value->first; m; m = m->next)
    if (m->key.len == key.len && memcmp(m->key.ptr, key.ptr, key.len) == 0)
      return refuse(r, at, "duplicate key in this mapping");
  in->key = key;
  in->key_offset = at;
  in->has_key = true;
  return true;
}

static bool add(struct reader *r, struct json *value) {
  if (!r->depth) {
    r->root = value;
    return true;
  }
  struct open *in = &r->open[r->depth - 1];
  if (in->value->count >= CLI_JSON_FIELDS)
    return refuse(r, value->offset, "a list or mapping can have at most 1000 entries");
  value->key = in->key;
  value->key_offset = in->key_offset;
  in->has_key = false;
  if (in->last) in->last->next = value;
  else in->value->first = value;
  in->last = value;
  in->value->count++;
  return true;
}

static bool is_named(const yaml_event_t *event) {
  if (event->type == YAML_SCALAR_EVENT) return event->data.scalar.anchor != NULL;
  if (event->type == YAML_SEQUENCE_START_EVENT) return event->data.sequence_start.anchor != NULL;
  return event->type == YAML_MAPPING_START_EVENT && event->data.mapping_start.anchor != NULL;
}

static bool is_tagged(const yaml_event_t *event) {
  if (event->type == YAML_SCALAR_EVENT) return event->data.scalar.tag != NULL;
  if (event->type == YAML_SEQUENCE_START_EVENT) return event->data.sequence_start.tag != NULL;
  return event->type == YAML_MAPPING_START_EVENT && event->data.mapping_start.tag != NULL;
}

/* A scalar, or a collection that begins. */
static bool take_node(struct reader *r, const yaml_event_t *event) {
  size_t at = offset_of(r, &event->start_mark);
  struct open *in = r->depth ? &r->open[r->depth - 1] : NULL;
  if (event->type == YAML_ALIAS_EVENT || is_named(event))
    return refuse(r, at, "anchors and aliases are not supported; write out the value");
  if (is_tagged(event)) return refuse(r, at, "YAML tags are not supported; remove the tag");
  if (in && in->value->type == JSON_OBJECT && !in->has_key) return take_key(r, in, event, at);
  struct json *value = arena_zalloc(r->arena, sizeof(*value));
  value->offset = at;
  if (event->type == YAML_SCALAR_EVENT) {
    value->type = type_of(event);
    value->text = arena_text(r->arena, scalar_text(event));
    return add(r, value);
  }
  value->type = event->type == YAML_MAPPING_START_EVENT ? JSON_OBJECT : JSON_ARRAY;
  if (r->depth == CLI_JSON_LEVELS) return refuse(r, at, "nested deeper than 32 levels");
  if (!add(r, value)) return false;
  r->open[r->depth++] = (struct open){.value = value};
  return true;
}

/* What looks like a blank and is none: any error may follow from it. NULL: nothing before `near` does. */
static const char *find_false_blank(const struct reader *r, size_t near, size_t *at) {
  size_t start = near < r->len ? near : r->len;
  for (*at = 0; *at + 2 < start; ++*at)
    if (memcmp(r->text + *at, ":\xc2\xa0", 3) == 0)
      return ++*at, "found a no-break space (U+00A0); use an ordinary space";
  while (start && r->text[start - 1] != '\n') start--;
  for (*at = start; *at < r->len && r->text[*at] == ' ';) ++*at;
  return *at < r->len && r->text[*at] == '\t' ? "found a tab; indent YAML with spaces" : NULL;
}

/* What libyaml says is static text. */
static bool refuse_syntax(struct reader *r) {
  const yaml_parser_t *p = &r->parser;
  const char *problem = p->problem ? p->problem : "invalid YAML";
  if (p->error == YAML_READER_ERROR)
    return refuse(r, p->problem_offset < r->len ? p->problem_offset : r->len, problem);
  size_t at = offset_of(r, &p->problem_mark), blank;
  if (p->context && strstr(p->context, "an alias")) /* as the times of a schedule often begin */
    return refuse(r, offset_of(r, &p->context_mark), "a string that starts with * must be quoted");
  const char *cause = find_false_blank(r, at, &blank);
  return cause ? refuse(r, blank, cause) : refuse(r, at, problem);
}

static bool take_event(struct reader *r, const yaml_event_t *event, size_t *documents) {
  switch (event->type) {
  case YAML_DOCUMENT_START_EVENT:
    return (*documents)++ == 0 || refuse(r, offset_of(r, &event->start_mark),
                                         "expected one YAML document, found a second");
  case YAML_MAPPING_END_EVENT:
  case YAML_SEQUENCE_END_EVENT: r->depth--; return true;
  case YAML_SCALAR_EVENT:
  case YAML_ALIAS_EVENT:
  case YAML_MAPPING_START_EVENT:
  case YAML_SEQUENCE_START_EVENT: return take_node(r, event);
  default: return true;
  }
}

struct json *cli_yaml_parse(struct arena *arena, const char *text, size_t len,
                                struct json_error *error) {
  struct reader r = {.text = text, .len = len, .arena = arena, .error = error};
  yaml_event_t event;
  size_t documents = 0;
  bool good = yaml_parser_initialize(&r.parser) || refuse(&r, 0, "out of memory");
  if (!good) return NULL;
  yaml_parser_set_encoding(&r.parser, YAML_UTF8_ENCODING);
  yaml_parser_set_input_string(&r.parser, (const unsigned char *)text, len);
  for (bool more = true; good && more;) {
    good = yaml_parser_parse(&r.parser, &event) || refuse_syntax(&r);
    if (!good) break;
    more = event.type != YAML_STREAM_END_EVENT;
    good = take_event(&r, &event, &documents);
    yaml_event_delete(&event);
  }
  yaml_parser_delete(&r.parser);
  if (good && !r.root) r.root = arena_zalloc(arena, sizeof(*r.root));
  return good ? r.root : NULL;
}
