/*
 * Compares field names with the known ones. This runs only after an unknown field is found.
 */
#include "op/execution/meant.h"

#include "flowfabric/lifecycle.h"

enum { NAME_MAX = EDIT_DISTANCE_MAX_LEN };

/* ---- similarity ---- */

/* Lowercases a name and removes `_` and `-`. */
static size_t plain(struct ff_str name, char out[NAME_MAX + 1]) {
  size_t len = 0;
  for (size_t i = 0; i < name.len && len < NAME_MAX; i++) {
    char c = name.ptr[i];
    if (c >= 'A' && c <= 'Z') c += 32;
    if (c != '_' && c != '-') out[len++] = c;
  }
  out[len] = '\0';
  return len;
}

size_t meant_distance(struct ff_str name, struct ff_str other) {
  char a[NAME_MAX + 1], b[NAME_MAX + 1];
  size_t a_len = plain(name, a), b_len = plain(other, b);
  if (!a_len || !b_len || name.len > NAME_MAX) return MEANT_NOT;
  size_t found = text_edit_distance(text_of(a, a_len), text_of(b, b_len), true);
  size_t longer = a_len > b_len ? a_len : b_len;
  if (found <= (longer + 2) / 4) return found;
  if (a_len < 4 || b_len < 4) return MEANT_NOT;
  const char *part = a_len < b_len ? strstr(b, a) : strstr(a, b);
  if (part == a || part == b) return 2; /* a prefix, as in `timeout` and `timeout_policy` */
  return part ? NAME_MAX : MEANT_NOT;
}

/* ---- policies: ff_policy_members has the paths ---- */

/* The part of a path after its last dot. */
static struct ff_str last_name(struct ff_str path) {
  size_t at = path.len;
  while (at && path.ptr[at - 1] != '.') at--;
  return text_of(path.ptr + at, path.len - at);
}

struct ff_str meant_policy(struct ff_str path) {
  struct ff_str name = last_name(path), best = {NULL, 0};
  size_t count, nearest = MEANT_NOT, above = path.len - name.len;
  const char *const *members = ff_policy_members(&count);
  for (size_t i = 0; i < count; i++)
    for (size_t len = 0; members[i][len]; len++) {
      if (members[i][len + 1] != '.' && members[i][len + 1]) continue; /* objects count, too */
      struct ff_str other = text_of(members[i], len + 1);
      size_t found = meant_distance(name, last_name(other));
      if (found == MEANT_NOT) continue;
      bool beside = other.len > above && strncmp(members[i], path.ptr, above) == 0 &&
                    !memchr(members[i] + above, '.', other.len - above);
      found = 2 * found + !beside;
      if (found < nearest) nearest = found, best = other;
    }
  return best;
}
