/*
 * Generates the checks of the SQL function `submit` from the engine's limits and policy fields.
 *
 * The engine sees a submission only after the caller has committed, so whatever it would reject must be rejected here.
 * Raise the revision in submit.c whenever the generated text changes.
 */
#include "store/postgres/submit_checks.h"

#include "base/submit_limits.h"
#include "flowfabric/invocation.h"
#include "record/features.h"

#define DIGITS(number) #number
#define N(limit) DIGITS(limit)
#define PAYLOAD_MAX_BYTES 1048576

// clang-format off: the line breaks follow the SQL

/* ---- types: a condition on the JSON value `v`, whose text is `t`, and its description ---- */

#define IS(type) "jsonb_typeof(v)='" type "'"
#define IN_RANGE(min, max) \
  "(CASE WHEN v::text~'^-?[0-9]+$' THEN t::numeric BETWEEN " min " AND " max " END)"
#define INTEGER(min, max) IN_RANGE(min, max), "an integer from " min " to " max
#define U64_MAX "18446744073709551615"
#define BLANKS "\\001-\\040\\177"
#define STRING_UP_TO(max) \
  IS("string") " AND octet_length(t)<=" N(max), "a string of at most " N(max) " bytes"
#define ARRAY_OF(min, max) \
  "(CASE WHEN " IS("array") " THEN jsonb_array_length(v) BETWEEN " N(min) " AND " N(max) " END)", \
  "an array of " N(min) " to " N(max) " items"

#define TYPE_OBJECT IS("object"), "an object"
#define TYPE_ARRAY IS("array"), "an array"
#define TYPE_STRING IS("string"), "a string"
#define TYPE_BOOLEAN IS("boolean"), "true or false"
#define TYPE_U32 INTEGER("0", "4294967295")
#define TYPE_U64 INTEGER("0", U64_MAX)
#define TYPE_I32 INTEGER("-2147483648", "2147483647")
#define TYPE_I64 INTEGER("-9223372036854775808", "9223372036854775807")
#define TYPE_U64_OR_OFF "t='off' OR " IN_RANGE("0", U64_MAX), "an integer of 0 or more, or \"off\""
#define TYPE_POSITIVE \
  IS("number") " AND v BETWEEN '5e-324' AND '1.7976931348623157e308'", "a positive number"
#define TYPE_BACKOFF_TYPE "t IN ('fixed','list','exponential')", "fixed, list or exponential"
#define TYPE_DELAYS ARRAY_OF(1, BACKOFF_DELAYS_MAX)
#define TYPE_UUID "t~'^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$'", "a UUID"
#define TYPE_CAPABILITY \
  IS("string") " AND t~E'^[^," BLANKS "]+$'", "a string without commas or spaces"
#define TYPE_SHARE \
  IS("string") " AND t~E'^[^" BLANKS "]+$' AND octet_length(t)<=" N(SHARE_MAX_BYTES), \
  "1 to " N(SHARE_MAX_BYTES) " bytes without spaces or control characters"
#define TYPE_LIMIT \
  IS("string") " AND t~E'^[A-Za-z0-9._-]{1," N(LIMIT_NAME_MAX) "}(:(?![*]$)[^" BLANKS "]+)?$' " \
  "AND octet_length(t)-strpos(t,':')<=" N(LIMIT_KEY_MAX), \
  "a limit such as openai or tenant:acme, without spaces, with a name of up to " \
  N(LIMIT_NAME_MAX) " bytes and a key of up to " N(LIMIT_KEY_MAX)

/* ---- the policy ---- */

struct policy_check {
  const char *field;
  const char *values; /* an SQL/JSON path */
  const char *condition, *expected;
};

#define ITEMS(path, type) {path, path "[*]", TYPE_##type},
#define CHECK(path, ...) {path, path, __VA_ARGS__},
#define FIELD(path, type) CHECK(path, TYPE_##type)
#define LIST(path, type) CHECK(path, TYPE_ARRAY) {path, path "[*]", TYPE_##type},
#define OF_BACKOFF(kind) "retry_policy.backoff ? (@.type == \"" kind "\")."
#define BACKOFF(kind, name, type) \
  {"retry_policy.backoff." name, OF_BACKOFF(kind) name, TYPE_##type},

static const struct policy_check policy_checks[] = {
    FIELD("retry_policy", OBJECT)
    FIELD("timeout_policy", OBJECT)
    FIELD("routing_requirements", OBJECT)
    FIELD("suspension_policy", OBJECT)
    FIELD("stream_policy", OBJECT)
    FIELD("fallback_policy", OBJECT)
    LIST("fallback_policy.tiers", OBJECT)
#include "base/policy_fields.def"
    CHECK("retry_policy.backoff",
          "v->>(CASE v->>'type' WHEN 'fixed' THEN 'delay_ms' WHEN 'list' THEN 'delays_ms' "
          "ELSE 'type' END) IS NOT NULL",
          "an object with a type, and delay_ms if it is fixed or delays_ms if it is a list")
    {"retry_policy.backoff.delays_ms", OF_BACKOFF("list") "delays_ms[*]", TYPE_U64},
    CHECK("limits", ARRAY_OF(0, LIMITS_MAX))
    CHECK("budget_ids",
          "(SELECT count(DISTINCT lower(i)) FROM jsonb_array_elements_text(v) i)<="
          N(RUN_BUDGETS_MAX), "at most " N(RUN_BUDGETS_MAX) " budgets")
    CHECK("routing_requirements.required_capabilities",
          "(SELECT count(DISTINCT i)<=" N(CAPABILITY_TOKENS_MAX) " AND octet_length(coalesce("
          "string_agg(DISTINCT i,','),''))<=" N(CAPABILITY_LIST_MAX_BYTES)
          " FROM jsonb_array_elements_text(v) i)",
          "at most " N(CAPABILITY_TOKENS_MAX) " names of " N(CAPABILITY_LIST_MAX_BYTES)
          " bytes in all")
    FIELD("submit_options", OBJECT)
    CHECK("submit_options.definition", STRING_UP_TO(DEFINITION_MAX_BYTES))
    CHECK("submit_options.trace", STRING_UP_TO(TRACE_MAX_BYTES))
    CHECK("submit_options.input_types", "octet_length(v::text)<=" N(FF_VALUE_TYPES_MAX),
          "at most " N(FF_VALUE_TYPES_MAX) " bytes of JSON")
    CHECK("submit_options.unique_until", "t IN ('started','finished','resolved')",
          "started, finished or resolved")
    CHECK("submit_options.unique_ms", INTEGER("1", "3200000000000"))
    CHECK("submit_options.extra_limits", ARRAY_OF(0, LIMITS_MAX))
    ITEMS("submit_options.extra_limits", LIMIT)
};

/* ---- the other arguments ---- */

#define REJECT_IF(condition, message) \
  "    IF " condition " THEN\n      invalid:=format(" message ");\n" \
  "      EXIT checks;\n    END IF;\n"

static const char argument_checks[] =
    "  <<checks>> DECLARE\n    v jsonb;\n    t text;\n    items jsonb;\n    tag text;\n"
    "    total int8:=0;\n  BEGIN\n"
    REJECT_IF("kind IS NULL OR octet_length(kind) NOT BETWEEN 1 AND " N(NAME_MAX_BYTES),
              "'kind: must be 1 to " N(NAME_MAX_BYTES) " bytes long, got %s',"
              "coalesce(octet_length(kind),0)")
    REJECT_IF("lane IS NULL OR lane!~'^[ -~]{1," N(LANE_MAX_BYTES) "}$'",
              "'lane: must be 1 to " N(LANE_MAX_BYTES) " printable ASCII characters, got %L',"
              "left(lane,99)")
    REJECT_IF("octet_length(namespace)>" N(NAME_MAX_BYTES),
              "'namespace: must be at most " N(NAME_MAX_BYTES) " bytes long, got %s',"
              "octet_length(namespace)")
    REJECT_IF("octet_length(payload)>" N(PAYLOAD_MAX_BYTES),
              "'payload: must be at most " N(PAYLOAD_MAX_BYTES) " bytes long, got %s; store the "
              "data in your own table and submit a reference to it',octet_length(payload)")
    REJECT_IF("jsonb_typeof(policy)<>'object'",
              "'policy: must be a JSON object, not %s',jsonb_typeof(policy)")
    REJECT_IF("octet_length((policy-'submit_options')::text)>" N(RUN_POLICY_MAX_BYTES),
              "'policy: must be at most " N(RUN_POLICY_MAX_BYTES) " bytes long, got %s',"
              "octet_length(policy::text)")
    REJECT_IF("jsonb_typeof(tags)<>'object'",
              "'tags: must be a JSON object, not %s',jsonb_typeof(tags)")
    "    FOR tag,v,t IN SELECT e.key,e.value,e.value#>>'{}' FROM jsonb_each(tags) e LOOP\n"
    REJECT_IF("jsonb_typeof(v) IN ('null','array','object')",
              "'tags: the value of %L must be a string or a number',tag")
    REJECT_IF("octet_length(tag)>" N(NAME_MAX_BYTES),
              "'tags: a key must be at most " N(NAME_MAX_BYTES) " bytes long, got %s',"
              "octet_length(tag)")
    REJECT_IF("octet_length(t)>" N(TAG_VALUE_MAX_BYTES),
              "'tags: the value of %L must be at most " N(TAG_VALUE_MAX_BYTES)
              " bytes long, got %s',tag,octet_length(t)")
    "      total:=total+octet_length(tag)+octet_length(t);\n"
    "    END LOOP;\n"
    REJECT_IF("total>" N(TAGS_MAX_BYTES),
              "'tags: the keys and values total %s bytes, which exceeds the limit of "
              N(TAGS_MAX_BYTES) "',total")
    "    EXIT checks WHEN policy IS NULL;\n"
    REJECT_IF("unique_until IS NOT NULL AND coalesce(octet_length(key),0) NOT BETWEEN 1 AND 256",
              "'unique_until: needs a key of 1 to 256 bytes, got %s',coalesce(octet_length(key),0)")
    REJECT_IF("num_nonnulls(policy#>>'{submit_options,unique_until}',"
              "policy#>>'{submit_options,unique_ms}',policy->>'dedup_window_ms')>1",
              "'unique_until: set only one of unique_until, unique_ms and dedup_window_ms'");

/* Extra limits add to those of the policy, or else to those of the task. A name that also appears with a key is not
 * counted (place_limits). */
static const char limit_count_check[] =
    "    EXIT checks WHEN policy#>>'{submit_options,extra_limits}' IS NULL;\n"
    "    items:=coalesce(nullif(policy->'limits','null'),"
    "(SELECT to_jsonb(string_to_array(r.place,' ')) "
    "FROM @schema.registered_task r WHERE r.name=kind),'[]');\n"
    "    WITH own AS (SELECT i FROM jsonb_array_elements_text(items) i WHERE left(i,1)<>'/') "
    "SELECT count(*) INTO total FROM (SELECT a.i FROM own a WHERE NOT EXISTS (SELECT 1 FROM own b "
    "WHERE starts_with(b.i,a.i||':')) UNION "
    "SELECT jsonb_array_elements_text(policy#>'{submit_options,extra_limits}')) merged;\n"
    REJECT_IF("total>" N(LIMITS_MAX),
              "'extra_limits: the run would have %s limits, but can have at most " N(LIMITS_MAX)
              "',total")
    "  END;\n";

// clang-format on

/* A null field is absent, but a null item of an array is invalid. Only the checks of fields that are present run. */
static void append_policy_check(const struct policy_check *check, struct buffer *out) {
  bool of_items = strstr(check->values, "[*]") != NULL;
  const char *mode = of_items ? "strict" : "lax"; /* lax would turn a null into [null] */
  buffer_printf(out,
                "    IF policy@?'%s $.%s' THEN\n"
                "      items:=jsonb_path_query_array(policy,'%s $.%s');\n"
                "      FOR n IN 0..jsonb_array_length(items)-1 LOOP\n"
                "        v:=items->n;\n        t:=items->>n;\n"
                "        CONTINUE WHEN %s(%s);\n"
                "        invalid:='%s: expected %s, got '||left(v::text,200);\n"
                "        EXIT checks;\n      END LOOP;\n    END IF;\n",
                mode, check->values, mode, check->values, of_items ? "" : "t IS NULL OR ",
                check->condition, check->field, check->expected);
}

void postgres_submit_checks(struct buffer *out) {
  buffer_append_c(out, argument_checks);
  for (size_t i = 0; i < ARRAY_LEN(policy_checks); i++) append_policy_check(&policy_checks[i], out);
  buffer_append_c(out, limit_count_check);
}
