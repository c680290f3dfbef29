/*
 * The text of the stored schema, as schema.c reads it and migrate.c changes it.
 */
#ifndef STORE_VALKEY_SCHEMA_H
#define STORE_VALKEY_SCHEMA_H

#include "store/valkey/connection.h"

struct valkey_stored {
  struct store_format format; /* 0: nothing is stored */
  struct valkey_layouts layouts;
  bool pending[INDEX_COUNT];
  uint64_t usable; /* if any index is pending, the format whose indexes are complete */
};

/* A raise is finished only when its indexes are complete. */
static inline int valkey_raised_format(const struct valkey_stored *stored) {
  return stored->usable ? (int)stored->usable : (int)stored->format.oldest;
}

enum ff_rc valkey_schema_read(struct valkey_store *, struct valkey_wire *, struct arena *,
                              struct ff_str *text, struct ff_error *) MUST_USE;
enum ff_rc valkey_schema_parse(const struct valkey_store *, struct ff_str text,
                               struct valkey_stored *out, struct ff_error *) MUST_USE;
enum store_fit valkey_schema_fit(const struct valkey_stored *, struct ff_str text);
/* Makes this program work with that schema. */
void valkey_schema_accept(struct valkey_store *, const struct valkey_stored *, struct ff_str text);

void valkey_number_new_fields(struct valkey_layouts *);
void valkey_schema_format(const struct valkey_stored *, struct buffer *out);
/* Appends the line that declares an index. */
void valkey_schema_append_index(enum index_id, struct buffer *out);
void valkey_schema_mark(struct ff_str text, char out[17]);

/* The server and the prefix, for messages. */
struct valkey_schema_name {
  char text[sizeof((struct valkey_target *)NULL)->shown + VALKEY_PREFIX_MAX + 16];
};
struct valkey_schema_name valkey_schema_name(const struct valkey_store *);

#endif
