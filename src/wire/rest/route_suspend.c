/*
 * SuspendArgs of U-42 as the operation takes them: the members of `suspend` among the others,
 * waitpoints without their tags, a condition that is one word as JSON text.
 */
#include "base/json/json.h"
#include "wire/rest/route_impl.h"

static struct json *copy_of(const struct json *m, struct arena *arena) {
  struct json *copy = arena_copy(arena, m, sizeof *m);
  copy->next = NULL;
  return copy;
}

/* {"Fresh":{…}} and {"UsePending":{…}}; what has no tag stays as it is. */
static struct json *waitpoint(const struct json *item, struct arena *arena) {
  const struct json *tag = item->count == 1 ? item->first : NULL;
  struct json *out = copy_of(item, arena);
  if (!tag || tag->type != JSON_OBJECT) return out;
  bool pending = text_equal_c(tag->key, "UsePending");
  if (!pending && !text_equal_c(tag->key, "Fresh")) return out;
  struct json *flag = ARENA_NEW(arena, struct json);
  *flag = (struct json){.type = pending ? JSON_TRUE : JSON_FALSE,
                        .key = TEXT_LIT("pending"),
                        .next = tag->first};
  out->first = flag;
  out->count = tag->count + 1;
  return out;
}

static void take_waitpoints(struct json *member, struct arena *arena) {
  const struct json **link = &member->first;
  if (member->type != JSON_ARRAY) return;
  for (const struct json *item = member->first; item; item = item->next) {
    struct json *one = waitpoint(item, arena);
    *link = one;
    link = &one->next;
  }
}

/* "OperatorOnly" is the value of the member; the argument is JSON text, which has quotes of its own. */
static void quote_word(struct json *member, struct arena *arena) {
  bool word = member->type == JSON_STRING && member->text.len && member->text.ptr[0] >= 'A' &&
              member->text.ptr[0] <= 'Z';
  if (word) member->text = arena_printf(arena, "\"" TEXT_FMT "\"", TEXT_ARG(member->text));
}

static const struct json **append(const struct json **link, const struct json *m,
                                  struct arena *arena) {
  struct json *copy = copy_of(m, arena);
  if (text_equal_c(copy->key, "waitpoints")) take_waitpoints(copy, arena);
  if (text_equal_c(copy->key, "resume_condition")) quote_word(copy, arena);
  *link = copy;
  return &copy->next;
}

void route_suspension(struct json *body, struct arena *arena) {
  const struct json *m = body->first, **link = &body->first;
  body->first = NULL;
  for (; m; m = m->next) {
    bool nested = text_equal_c(m->key, "suspend") && m->type == JSON_OBJECT;
    if (!nested) link = append(link, m, arena);
    for (const struct json *inner = nested ? m->first : NULL; inner; inner = inner->next)
      link = append(link, inner, arena);
  }
}
