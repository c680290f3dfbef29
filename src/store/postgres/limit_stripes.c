/*
 * Stripes for the counter of all keys of a limit, such as `tenant` for `tenant:acme`.
 *
 * Every claim and completion under any key changes that counter, so a single row would make all of their commits take
 * turns. While the counter has no bounds, merge_admission (admission.sql) adds to a free stripe instead. The counter's
 * value is its row plus its stripes, and whatever writes the row also deletes the stripes.
 */
#include "store/postgres/sql.h"

void postgres_stripes_ddl(const char *schema, struct buffer *out) {
  buffer_append_c(out, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(out, schema, "limit_stripe", "");
  buffer_append_c(out,
                  "(name text COLLATE \"C\",stripe int4,running int8 NOT NULL,"
                  "open int8 NOT NULL,PRIMARY KEY(name,stripe));\n");
}

static void append_total(const char *schema, const char *counter, struct buffer *out) {
  buffer_printf(out, "CASE WHEN strpos(name,':')>0 THEN %s ELSE (SELECT ", counter);
  buffer_printf(out, "greatest(0,l.%s+coalesce(sum(s.%s),0)::int8) FROM ", counter, counter);
  postgres_table(out, schema, "limit_stripe", "");
  buffer_append_c(out, " s WHERE s.name=l.name) END AS ");
}

void postgres_read_source(struct buffer *out, const char *schema, enum record_kind kind) {
  const struct postgres_layout *layout = postgres_layout(kind);
  if (kind != RECORD_KIND_named_limit) {
    postgres_table(out, schema, record_infos[kind].name, "");
    return;
  }
  buffer_append_c(out, "(SELECT \"version\"");
  for (unsigned i = 0; i < layout->hot_count; i++) {
    const char *name = layout->hot[i]->name;
    buffer_append_char(out, ',');
    if (strcmp(name, "running") == 0 || strcmp(name, "open") == 0) append_total(schema, name, out);
    postgres_name(out, name);
  }
  buffer_append_c(out, " FROM ");
  postgres_table(out, schema, record_infos[kind].name, "");
  buffer_append_c(out, " l)");
}

void postgres_stripes_delete(const char *schema, struct buffer *out) {
  buffer_append_c(out, "t.name),stripes AS (DELETE FROM ");
  postgres_table(out, schema, "limit_stripe", "");
  buffer_append_c(out, " WHERE name=ANY(ARRAY(SELECT name FROM u WHERE strpos(name,':')=0)))");
}
