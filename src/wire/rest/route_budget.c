/*
 * What the routes of budgets say in their own way (RT-24, RT-61, RT-72, U-60): amounts as an object,
 * limits as three arrays, the status of a budget with times as text.
 */
#include "base/json/json.h"
#include "flowfabric/flowfabric.h"
#include "wire/rest/route_impl.h"

/* ---- requests ---- */

static struct json *member_new(struct arena *arena, const char *key, enum json_type type,
                               struct ff_str text) {
  struct json *m = ARENA_NEW(arena, struct json);
  *m = (struct json){.type = type, .key = ff_text(key), .text = text};
  return m;
}

/* Name and number in a struct of these two. */
static bool is_amounts(const struct ff_field *f) {
  return f && f->type == FF_FIELD_LIST && f->fields->field_count == 2 &&
         f->fields->fields[0].type == FF_FIELD_TEXT && f->fields->fields[1].type == FF_FIELD_U64;
}

const struct json *route_amounts(const struct ff_field *f, struct json *member,
                                 struct arena *arena) {
  if (!is_amounts(f) || member->type != JSON_OBJECT) return member;
  const struct json *from = member->first, **link = &member->first;
  for (; from; from = from->next) {
    struct json *name = member_new(arena, f->fields->fields[0].name, JSON_STRING, from->key);
    struct json *number = arena_copy(arena, from, sizeof *from);
    struct json *item = ARENA_NEW(arena, struct json);
    number->key = ff_text(f->fields->fields[1].name);
    number->next = NULL;
    name->next = number;
    *item = (struct json){.type = JSON_OBJECT, .first = name, .count = 2};
    *link = item;
    link = &item->next;
  }
  *link = NULL;
  member->type = JSON_ARRAY;
  return member;
}

static const struct json *elements(const struct json *body, const char *name, uint32_t *count) {
  const struct json *m = json_member(body, name);
  *count = m && m->type == JSON_ARRAY ? (uint32_t)m->count : 0;
  return *count ? m->first : NULL;
}

bool route_limits(struct json *body, struct arena *arena) {
  uint32_t names, hards, softs;
  const struct json *name = elements(body, "dimensions", &names);
  const struct json *hard = elements(body, "hard_limits", &hards);
  const struct json *soft = elements(body, "soft_limits", &softs);
  if (json_member(body, "limits")) return true;
  if (names != hards || names != softs) return false;
  struct json *limits = member_new(arena, "limits", JSON_ARRAY, (struct ff_str){0});
  const struct json **link = &limits->first;
  for (; name; name = name->next, hard = hard->next, soft = soft->next) {
    const struct json *from[] = {name, hard, soft};
    static const char *const keys[] = {"dimension", "hard_limit", "soft_limit"};
    struct json *item = ARENA_NEW(arena, struct json);
    *item = (struct json){.type = JSON_OBJECT, .count = ARRAY_LEN(keys)};
    const struct json **inner = &item->first;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
      struct json *m = arena_copy(arena, from[i], sizeof *m);
      m->key = ff_text(keys[i]);
      m->next = NULL;
      *inner = m;
      inner = &m->next;
    }
    *link = item;
    link = &item->next;
    limits->count++;
  }
  limits->next = body->first;
  body->first = limits;
  body->count++;
  return true;
}

/* ---- the status ---- */

static void put_name(struct buffer *out, const char *name, const char *before) {
  buffer_printf(out, "%s\"%s\":", before, name);
}

static void put_text(struct buffer *out, const char *name, struct ff_str text) {
  put_name(out, name, ",");
  json_write_text(out, text.ptr ? text : TEXT_LIT(""));
}

/* RT-72: times are text, and null when there is none. */
static void put_time(struct buffer *out, const char *name, int64_t ms) {
  put_name(out, name, ",");
  if (ms) buffer_printf(out, "\"%lld\"", (long long)ms);
  else buffer_append_c(out, "null");
}

static void put_limits(struct buffer *out, const char *name, struct ff_budget_limits limits,
                       bool soft) {
  put_name(out, name, ",");
  for (size_t i = 0; i < limits.count; i++) {
    const struct ff_budget_limit *l = &limits.items[i];
    buffer_append_char(out, i ? ',' : '{');
    json_write_text(out, l->dimension);
    buffer_printf(out, ":%llu", (unsigned long long)(soft ? l->soft_limit : l->hard_limit));
  }
  buffer_append_c(out, limits.count ? "}" : "{}");
}

void route_shape_budget(const void *result, struct route_answer *a) {
  const struct ff_get_budget_status_result *r = result;
  struct buffer *out = a->body;
  buffer_printf(out, "{\"budget_id\":\"%s\"", r->budget_id.text);
  put_text(out, "scope_type", r->scope_type);
  put_text(out, "scope_id", r->scope_id);
  put_text(out, "enforcement_mode", r->enforcement_mode);
  put_name(out, "usage", ",");
  for (size_t i = 0; i < r->usage.count; i++) {
    buffer_append_char(out, i ? ',' : '{');
    json_write_text(out, r->usage.items[i].dimension);
    buffer_printf(out, ":%llu", (unsigned long long)r->usage.items[i].amount);
  }
  buffer_append_c(out, r->usage.count ? "}" : "{}");
  put_limits(out, "hard_limits", r->limits, false);
  put_limits(out, "soft_limits", r->limits, true);
  buffer_printf(out, ",\"breach_count\":%llu,\"soft_breach_count\":%llu",
                (unsigned long long)r->breach_count, (unsigned long long)r->soft_breach_count);
  put_time(out, "last_breach_at", r->last_breach_at);
  put_name(out, "last_breach_dim", ",");
  if (r->last_breach_dim.len) json_write_text(out, r->last_breach_dim);
  else buffer_append_c(out, "null");
  put_time(out, "next_reset_at", r->next_reset_at);
  put_time(out, "created_at", r->created_at);
  buffer_printf(out, ",\"exhausted\":%s}", r->exhausted ? "true" : "false");
}
