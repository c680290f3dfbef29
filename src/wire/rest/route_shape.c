/*
 * Answers whose shape no line of routes.def can say.
 */
#include "base/json/json.h"
#include "flowfabric/flowfabric.h"
#include "op/values/values.h"
#include "wire/rest/route_impl.h"

/* ---- pieces ---- */

static void put(struct buffer *out, const char *name, struct ff_str text) {
  if (out->ptr[out->len - 1] != '{') buffer_append_char(out, ',');
  buffer_printf(out, "\"%s\":", name);
  if (text.ptr) json_write_text(out, text);
  else buffer_append_c(out, "null");
}

/* Left out when absent. */
static void put_if(struct buffer *out, const char *name, struct ff_str text) {
  if (text_nonempty(text)) put(out, name, text);
}

static void put_time_if(struct buffer *out, const char *name, int64_t ms) {
  if (ms) buffer_printf(out, ",\"%s\":%lld", name, (long long)ms);
}

static struct ff_str or_empty(struct ff_str text) { return text.ptr ? text : TEXT_LIT(""); }

/* ---- RT-41: every value of a frame is text ---- */

static void put_number(struct buffer *out, const char *name, uint64_t n, bool present) {
  char text[24];
  snprintf(text, sizeof text, "%llu", (unsigned long long)n);
  if (present) put(out, name, ff_text(text));
}

static void put_payload(struct buffer *out, const struct ff_frame *f) {
  if (!text_equal_c(f->encoding, "base64")) {
    put(out, "payload", or_empty(text_of(f->payload.ptr, f->payload.len)));
    return;
  }
  buffer_append_c(out, ",\"payload\":\"");
  base64_append(out, f->payload);
  buffer_append_char(out, '"');
}

void route_frame(struct buffer *out, const struct ff_frame *f) {
  buffer_append_char(out, '{');
  put(out, "id", f->id);
  buffer_append_c(out, ",\"fields\":{");
  put_if(out, "correlation_id", f->correlation_id);
  put(out, "encoding", or_empty(f->encoding));
  put(out, "frame_type", or_empty(f->frame_type));
  put_if(out, "mode", f->mode);
  put_payload(out, f);
  put_number(out, "seq", f->seq, f->has_seq);
  put(out, "source", or_empty(f->source));
  put_number(out, "summary_version", f->summary_version, f->summary_version > 0);
  put_number(out, "ts", (uint64_t)f->ts, true);
  put_number(out, "ttl_ms", f->ttl_ms, f->ttl_ms > 0);
  buffer_append_c(out, "}}");
}

/* read_stream and tail_stream answer the same struct but for its name. */
static void shape_frames(const void *result, struct route_answer *a) {
  const struct ff_read_stream_result *r = result;
  buffer_append_c(a->body, "{\"frames\":[");
  for (size_t i = 0; i < r->frames.count; i++) {
    if (i) buffer_append_char(a->body, ',');
    route_frame(a->body, &r->frames.items[i]);
  }
  buffer_printf(a->body, "],\"count\":%zu", r->frames.count);
  put_time_if(a->body, "closed_at", r->closed_at);
  if (r->closed_at) put_if(a->body, "closed_reason", r->closed_reason);
  buffer_append_char(a->body, '}');
}

_Static_assert(sizeof(struct ff_read_stream_result) == sizeof(struct ff_tail_stream_result) &&
                   offsetof(struct ff_read_stream_result, closed_reason) ==
                       offsetof(struct ff_tail_stream_result, closed_reason),
               "one shape for both");

/* ---- ours ---- */

/* U-16: the document is an object of the answer, not octets. */
static void shape_summary(const void *result, struct route_answer *a) {
  const struct ff_read_summary_result *r = result;
  buffer_append_c(a->body, "{\"document\":");
  buffer_append(a->body, r->document_json.ptr, r->document_json.len);
  buffer_printf(a->body, ",\"version\":%llu", (unsigned long long)r->version);
  put(a->body, "patch_kind", r->patch_kind);
  buffer_printf(a->body, ",\"last_updated_ms\":%lld,\"first_applied_ms\":%lld}",
                (long long)r->last_updated_ms, (long long)r->first_applied_ms);
}

/* RT-46 */
static void shape_rotation(const void *result, struct route_answer *a) {
  const struct ff_rotate_waitpoint_hmac_secret_all_result *r = result;
  const struct ff_rotation *entry = r->entries.items; /* every store has one key store */
  if (!entry) return;
  if (entry->error.rc != FF_OK) {
    a->status = wire_error_status(&entry->error);
    wire_error_write(&entry->error, a->body);
    return;
  }
  buffer_printf(a->body, "{\"rotated\":%u,\"failed\":[]", entry->partition_count);
  put(a->body, "new_kid", entry->new_kid);
  buffer_append_char(a->body, '}');
}

/* U-71 */
static void shape_capabilities(const void *result, struct route_answer *a) {
  const struct ff_capabilities_result *r = result;
  struct buffer *out = a->body;
  unsigned major = 0, minor = 0, patch = 0;
  char version[40];
  snprintf(version, sizeof version, TEXT_FMT, TEXT_ARG(r->version));
  (void)sscanf(version, "%u.%u.%u", &major, &minor, &patch);
  buffer_append_c(out, "{\"identity\":{");
  put(out, "family", r->family);
  buffer_printf(out, ",\"version\":{\"major\":%u,\"minor\":%u,\"patch\":%u}", major, minor, patch);
  put(out, "stage", r->stage);
  buffer_append_c(out, "},\"supports\":{");
  for (size_t i = 0; i < r->supports.count; i++) {
    if (i) buffer_append_char(out, ',');
    json_write_text(out, r->supports.items[i].key);
    buffer_append_char(out, ':');
    buffer_append_text(out, r->supports.items[i].value);
  }
  buffer_append_c(out, "}}");
}

/* The items of a comma list as an array. */
static void put_items(struct buffer *out, const char *name, struct ff_str list) {
  const char *at = list.ptr, *end = at + list.len, *separator = "";
  buffer_printf(out, ",\"%s\":[", name);
  while (at < end) {
    const char *comma = memchr(at, ',', (size_t)(end - at));
    struct ff_str item = text_of(at, (size_t)((comma ? comma : end) - at));
    at = comma ? comma + 1 : end;
    while (item.len && *item.ptr == ' ') item = text_of(item.ptr + 1, item.len - 1);
    while (item.len && item.ptr[item.len - 1] == ' ') item.len--;
    if (!item.len) continue;
    buffer_append_c(out, separator);
    json_write_text(out, item);
    separator = ",";
  }
  buffer_append_char(out, ']');
}

/* U-72: what a client needs to mint ids and to keep within the limits. */
static void shape_config(const void *result, struct route_answer *a) {
  const struct ff_read_config_result *r = result;
  static const char *const numbers[] = {"num_flow_partitions", "num_budget_partitions",
                                        "num_quota_partitions"};
  struct ff_str version = {NULL, 0}, commit = {NULL, 0}, lanes = TEXT_LIT("");
  buffer_append_char(a->body, '{');
  for (size_t i = 0; i < r->config.count; i++) {
    const struct ff_pair *p = &r->config.items[i];
    if (text_equal_c(p->key, "version")) version = p->value;
    if (text_equal_c(p->key, "commit")) commit = p->value;
    if (text_equal_c(p->key, "lanes") && p->value.len) lanes = p->value;
    for (size_t k = 0; k < ARRAY_LEN(numbers); k++)
      if (text_equal_c(p->key, numbers[k]))
        buffer_printf(a->body, "\"%s\":" TEXT_FMT ",", numbers[k], TEXT_ARG(p->value));
  }
  buffer_printf(a->body,
                "\"limits\":{\"body_v\":%zu,\"body_l\":%zu,\"body_m\":%zu,\"body_c\":%zu,"
                "\"stream_limit\":%d,\"tail_block_ms\":%d}",
                route_limit_bytes(ROUTE_LIMIT_V),
                route_limit_bytes(ROUTE_LIMIT_L), route_limit_bytes(ROUTE_LIMIT_M),
                route_limit_bytes(ROUTE_LIMIT_C), ROUTE_FRAMES_MAX, ROUTE_TAIL_BLOCK_MAX_MS);
  put_items(a->body, "lanes", lanes);
  put(a->body, "version", version);
  if (commit.len) put(a->body, "commit", commit);
  buffer_append_char(a->body, '}');
}

/* ---- what they look like, as JSON Schema ---- */

#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define MAP(value) "{\"type\":\"object\",\"additionalProperties\":" value "}"
#define LIST_OF(item) "{\"type\":\"array\",\"items\":" item "}"
#define TEXT "{\"type\":\"string\"}"
#define TEXT_OR_NULL "{\"anyOf\":[" TEXT ",{\"type\":\"null\"}]}"
#define INTEGER "{\"type\":\"integer\"}"
#define YES_OR_NO "{\"type\":\"boolean\"}"

static const struct {
  const char *name;
  void (*write)(const void *result, struct route_answer *);
  const char *schema;
} shapes[] = {
    {"frames", shape_frames,
     OBJECT("\"frames\":" LIST_OF(OBJECT("\"id\":" TEXT ",\"fields\":" MAP(TEXT)))
            ",\"count\":" INTEGER ",\"closed_at\":" INTEGER ",\"closed_reason\":" TEXT)},
    {"summary", shape_summary,
     OBJECT("\"document\":{\"type\":\"object\"},\"version\":" INTEGER ",\"patch_kind\":" TEXT
            ",\"last_updated_ms\":" INTEGER ",\"first_applied_ms\":" INTEGER)},
    {"rotation", shape_rotation,
     OBJECT("\"rotated\":" INTEGER ",\"failed\":" LIST_OF(INTEGER) ",\"new_kid\":" TEXT)},
    {"capabilities", shape_capabilities,
     OBJECT("\"identity\":" OBJECT(
         "\"family\":" TEXT ",\"version\":" OBJECT("\"major\":" INTEGER ",\"minor\":" INTEGER
                                                   ",\"patch\":" INTEGER) ",\"stage\":" TEXT)
            ",\"supports\":" MAP(YES_OR_NO))},
    {"config", shape_config,
     OBJECT("\"num_flow_partitions\":" INTEGER ",\"num_budget_partitions\":" INTEGER
            ",\"num_quota_partitions\":" INTEGER ",\"version\":" TEXT ",\"commit\":" TEXT
            ",\"limits\":" MAP(INTEGER)
            ",\"lanes\":" LIST_OF(TEXT))},
    {"budget", route_shape_budget,
     OBJECT("\"budget_id\":" TEXT ",\"scope_type\":" TEXT ",\"scope_id\":" TEXT
            ",\"enforcement_mode\":" TEXT ",\"usage\":" MAP(INTEGER)
            ",\"hard_limits\":" MAP(INTEGER)
            ",\"soft_limits\":" MAP(INTEGER) ",\"breach_count\":" INTEGER
            ",\"soft_breach_count\":" INTEGER ",\"last_breach_at\":" TEXT_OR_NULL
            ",\"last_breach_dim\":" TEXT_OR_NULL ",\"next_reset_at\":" TEXT_OR_NULL
            ",\"created_at\":" TEXT_OR_NULL ",\"exhausted\":" YES_OR_NO)}};

static size_t find(struct ff_str name) {
  size_t i = 0;
  while (i < ARRAY_LEN(shapes) && !text_equal_c(name, shapes[i].name)) i++;
  INVARIANT(i < ARRAY_LEN(shapes));
  return i;
}

void route_shape(struct ff_str name, const void *result, struct route_answer *a) {
  shapes[find(name)].write(result, a);
}

const char *route_shape_schema(struct ff_str name) { return shapes[find(name)].schema; }
