/*
 * See unread.h.
 */
#include "op/step/unread.h"

#include "base/json/json.h"

/* Callers choose the names, so the size of the run's record needs a bound. */
enum { RANGES_MAX = 64 };

struct unread_range {
  struct message_name name;
  uint64_t first, last; /* first is 0 if the range is empty */
  uint64_t second;      /* set by load_head; 0 if there is no second message */
};

struct unread_ranges {
  struct unread_range *items;
  size_t count;
  bool are_known;
};

uint64_t message_next_position(struct execution *x, bool is_request) {
  if (x->mail_seq < x->request_count) x->mail_seq = x->request_count;
  x->mail_seq++;
  if (is_request) x->request_count = (uint32_t)x->mail_seq;
  return x->mail_seq;
}

/* ---- the stored ranges ---- */

/* Leaves capacity for `extra` more names. */
static struct unread_ranges parse_ranges(struct arena *arena, struct ff_str text, size_t extra) {
  const struct json *object = NULL;
  bool is_valid = text.len && json_parse(text, arena, &object, NULL) && object->type == JSON_OBJECT;
  size_t capacity = (is_valid ? object->count : 0) + extra;
  struct unread_ranges ranges = {.items = ARENA_ARRAY(arena, struct unread_range, capacity + 1)};
  if (!is_valid) return ranges;
  for (const struct json *field = object->first; field; field = field->next) {
    struct unread_range *range = &ranges.items[ranges.count++];
    if (field->key.len < 2 || field->count != 2 || !json_u64(field->first, &range->first) ||
        !json_u64(field->first->next, &range->last))
      return (struct unread_ranges){.items = ranges.items};
    range->name.text = text_of(field->key.ptr + 2, field->key.len - 2);
    range->name.is_request = field->key.ptr[0] == 'r';
  }
  ranges.are_known = true;
  return ranges;
}

static struct ff_str encode_ranges(struct arena *arena, const struct unread_ranges *ranges) {
  struct ff_str text = {0};
  struct buffer out;
  size_t count = 0;
  buffer_init(&out);
  buffer_append_char(&out, '{');
  for (size_t i = 0; i < ranges->count; i++) {
    const struct unread_range *range = &ranges->items[i];
    if (!range->first) continue;
    if (count++) buffer_append_char(&out, ',');
    json_write_text(&out, arena_printf(arena, "%c:" TEXT_FMT, range->name.is_request ? 'r' : 's',
                                       TEXT_ARG(range->name.text)));
    buffer_printf(&out, ":[%llu,%llu]", (unsigned long long)range->first,
                  (unsigned long long)range->last);
  }
  buffer_append_char(&out, '}');
  if (ranges->are_known && count <= RANGES_MAX) text = arena_text(arena, buffer_text(&out));
  buffer_fini(&out);
  return text;
}

/* Adds the name if it is missing. An unknown range covers all positions. */
static struct unread_range *range_of(struct unread_ranges *ranges, struct message_name name) {
  for (size_t i = 0; i < ranges->count; i++)
    if (message_name_equal(ranges->items[i].name, name)) return &ranges->items[i];
  ranges->items[ranges->count] = (struct unread_range){
      .name = name, .first = !ranges->are_known, .last = ranges->are_known ? 0 : UINT64_MAX};
  return &ranges->items[ranges->count++];
}

void unread_reset_if_empty(struct execution *x) {
  if (!x->mail_count && !x->open_requests) x->unread_ranges = TEXT_LIT("{}");
}

void unread_add(struct tx *tx, struct execution *x, struct message_name name, uint64_t position) {
  if (!x->unread_ranges.len) return;
  struct unread_ranges ranges = parse_ranges(tx_arena(tx), x->unread_ranges, 1);
  struct unread_range *range = range_of(&ranges, name);
  if (!range->first || position < range->first) range->first = position;
  if (position > range->last) range->last = position;
  x->unread_ranges = encode_ranges(tx_arena(tx), &ranges);
}

/* ---- finding the oldest message ---- */

enum ff_rc requests_scan_open(struct tx *tx, const struct execution *x, bool taken,
                              struct ff_str name, uint32_t expect, struct tx_scan *scan) {
  struct inbound_request from = {.partition = x->partition,
                                 .execution_id = x->id,
                                 .taken = taken,
                                 .name = name,
                                 .open_seq = 1,
                                 .request_key = TEXT_LIT("")}; /* no key is empty */
  return tx_scan_open(tx, INDEX_inbound_request_open, &from, true, expect, scan);
}

static enum ff_rc scan_position(struct tx_scan *scan, struct message_name name,
                                uint64_t *position) {
  const void *record = NULL;
  TRY(tx_scan_next(scan, &record));
  const struct inbound_request *request = record;
  const struct mail *signal = record;
  if (!record) return FF_OK;
  if (!name.is_request) *position = signal->seq;
  else if (!request->taken && text_equal(request->name, name.text)) *position = request->open_seq;
  return FF_OK;
}

/* Makes `first` and `second` exact. */
static enum ff_rc load_head(struct tx *tx, const struct execution *x, struct unread_range *range) {
  struct message_name name = range->name;
  struct mail from = {.partition = x->partition, .execution_id = x->id, .name = name.text};
  struct tx_scan scan;
  uint32_t expect = range->first < range->last ? 2 : 1;
  bool is_empty = !range->first || !(name.is_request ? x->open_requests : x->mail_count);
  range->first = range->second = 0;
  if (is_empty) return FF_OK;
  TRY(name.is_request ? requests_scan_open(tx, x, false, name.text, expect, &scan)
                      : tx_scan_open(tx, INDEX_mail_by_name, &from, true, expect, &scan));
  TRY(scan_position(&scan, name, &range->first));
  bool has_more = range->first && range->first < range->last;
  return has_more ? scan_position(&scan, name, &range->second) : FF_OK;
}

static const struct message_name *lowest_name(struct unread_ranges *ranges,
                                              struct message_names names) {
  const struct message_name *lowest = NULL;
  uint64_t position = UINT64_MAX;
  for (size_t i = 0; i < names.count; i++) {
    uint64_t first = range_of(ranges, names.items[i])->first;
    if (!first || first >= position) continue;
    position = first;
    lowest = &names.items[i];
  }
  return lowest;
}

/* If the lowest range was too wide, the other names are loaded together, in one more round. */
static enum ff_rc find_oldest(struct tx *tx, const struct execution *x, struct message_names names,
                              struct unread_ranges *ranges, const struct message_name **oldest) {
  enum ff_rc worst = FF_OK;
  *ranges = parse_ranges(tx_arena(tx), x->unread_ranges, names.count);
  *oldest = lowest_name(ranges, names);
  if (!*oldest) return FF_OK;
  if (ranges->are_known) {
    TRY(load_head(tx, x, range_of(ranges, **oldest)));
    if (lowest_name(ranges, names) == *oldest) return FF_OK;
  }
  for (size_t i = 0; i < names.count; i++)
    tx_note(load_head(tx, x, range_of(ranges, names.items[i])), &worst);
  *oldest = lowest_name(ranges, names);
  return worst;
}

enum ff_rc unread_find(struct tx *tx, const struct execution *x, struct message_names names,
                       const struct message_name **oldest) {
  struct unread_ranges ranges;
  return find_oldest(tx, x, names, &ranges, oldest);
}

enum ff_rc unread_choose(struct tx *tx, struct execution *x, struct message_names names,
                         const struct message_name **oldest) {
  struct unread_ranges ranges;
  TRY(find_oldest(tx, x, names, &ranges, oldest));
  if (*oldest) {
    struct unread_range *range = range_of(&ranges, **oldest);
    range->first = range->second;
  }
  x->unread_ranges = encode_ranges(tx_arena(tx), &ranges);
  return FF_OK;
}
