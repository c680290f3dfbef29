/*
 * Applying groups of writes: each is one call of one function, that compares the headers of the rows
 * with those that were loaded and then carries out the commands made here.
 *
 * Where nobody else has committed since the first load, the same commands go as a plain transaction
 * instead (alone.c).
 *
 * The one place that decides whether a write took effect. A connection that broke when the call may
 * have arrived leaves the outcome unknown. What becomes of the indexes follows from the row as it
 * was loaded, which the header proves to be still there, and the row as it will be.
 */
#include "record/tag_events.h"
#include "store/valkey/valkey.h"

#define COMMAND_WORDS_MAX 4000 /* what the server's Lua may unpack */

struct apply {
  struct valkey_session *c;
  const struct store_group *group;
  const int16_t *tag_plan; /* see tag_events_plan */
  struct valkey_row *touched, **last;
  uint32_t count;
  bool conflict;
  bool learned;      /* what the schema is by now */
  bool plain;        /* commands for a transaction, not words for the function */
  bool merges;       /* it goes to apply_merged */
  bool is_full;      /* the server has rejected it for lack of memory, and it may exceed maxmemory */
  bool ahead;        /* that one is sent before the answer of the one before it */
  uint32_t commands; /* of that transaction, so far */
  uint32_t before;   /* replies to what stands in front of it */
  uint64_t moved[INDEX_COUNT / 64 + 1]; /* a bit for each index whose entries change: most do not */
};

static void forget(struct valkey_session *c) {
  valkey_rows_reset(&c->rows);
  arena_reset(&c->replies);
  c->link.alone.opened = false;
}

/* ---- what the group makes of each row ---- */

static bool same_version(const struct valkey_row *row, uint64_t version) {
  uint64_t stored = 0;
  if (row->value.len < VALKEY_HEADER) return false;
  for (unsigned i = 0; i < 8; i++) stored = stored << 8 | (uint8_t)row->value.ptr[i];
  return stored == version;
}

static void touch(struct apply *a, struct valkey_row *row, const struct record_write *w) {
  row->group = a->c->group;
  row->base = w->base_version;
  row->next_touched = NULL;
  *a->last = row;
  a->last = &row->next_touched;
  a->count++;
}

static void add_write(struct apply *a, const struct record_write *w) {
  struct valkey_session *c = a->c;
  struct ff_str key =
      valkey_row_key(&c->store->names, w->record_kind, w->record, &c->scratch);
  struct valkey_row *row = valkey_rows_at(&c->rows, w->record_kind, key);
  if (row->group != c->group) {
    touch(a, row, w);
    row->unseen = w->kind == RECORD_INSERT && !row->known && !w->surely_new;
    if (w->kind == RECORD_INSERT) {
      a->conflict |= row->known && row->value.ptr;
      row->known = true;
      row->value = text_of(NULL, 0);
    } else if (row->known && !same_version(row, w->base_version)) {
      row->known = false; /* not as the write saw it: looked at once more */
    }
  } else if (row->present != (w->kind != RECORD_INSERT) ||
             (row->present && row->version != w->base_version)) {
    a->conflict = true;
  }
  row->present = w->kind != RECORD_DELETE;
  row->version = ((const struct record_head *)w->record)->version;
  row->record = row->present ? w->record : NULL;
}

/* Rows that were changed without having been loaded, or at another version. */
static enum ff_rc load_unknown(struct apply *a, struct ff_error *e) {
  struct valkey_session *c = a->c;
  const struct valkey_reply *r;
  uint32_t n = 0;
  bool sent, lost;
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) n += !row->known;
  if (!n) return FF_OK;
  a->conflict = !valkey_line_take(c);
  if (a->conflict) return FF_OK;
  TRY(valkey_session_ready(c, e));
  valkey_word_c(&c->words, "MGET");
  for (struct valkey_row *row = a->touched; row; row = row->next_touched)
    if (!row->known) valkey_word(&c->words, row->key.ptr, row->key.len);
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  enum ff_rc rc = valkey_session_call(c, &c->replies, &r, 1, &sent, &lost, e);
  if (!rc && lost) rc = valkey_lost(c->store, c->link.wire, "write", e);
  if (!rc && r->type == VALKEY_ERROR) rc = valkey_error(c->store, r, "write", e);
  if (!rc && !valkey_is(r, VALKEY_ARRAY, n)) rc = valkey_strange(c->store, "write", e);
  n = 0;
  for (struct valkey_row *row = a->touched; row && !rc; row = row->next_touched) {
    if (row->known) continue;
    const struct valkey_reply *value = r->items[n++];
    row->known = true;
    row->loaded = NULL;
    row->value = valkey_is(value, VALKEY_STRING, 0) ? value->text : text_of(NULL, 0);
    a->conflict |= !same_version(row, row->base);
  }
  return rc;
}

/* ---- commands ---- */

/* Takes the words gathered for a key into the call. */
static void put_command(struct apply *a, const char *command, struct ff_str key,
                        struct valkey_words *list) {
  struct valkey_session *c = a->c;
  if (!list->count) return;
  if (!a->plain) valkey_word_number(&c->words, 1 + (key.ptr != NULL) + list->count);
  valkey_word_c(&c->words, command);
  if (key.ptr) valkey_word(&c->words, key.ptr, key.len);
  if (a->plain) {
    valkey_words_begin(&c->words, list->count, &c->request);
    buffer_append(&c->request, list->text.ptr, list->text.len);
  } else {
    buffer_append(&c->words.text, list->text.ptr, list->text.len);
    c->words.count += list->count;
  }
  buffer_clear(&list->text);
  list->count = 0;
  a->commands++;
}

static void put_member(struct apply *a, enum index_id index, const struct buffer *member,
                       bool add) {
  struct valkey_session *c = a->c;
  struct valkey_words *list = add ? &c->adds[index] : &c->removes[index];
  a->moved[index / 64] |= 1ull << index % 64;
  if (list->count + 4 > COMMAND_WORDS_MAX)
    put_command(a, add ? "ZADD" : "ZREM", c->store->names.indexes[index], list);
  if (add) valkey_word(list, "0", 1);
  valkey_word(list, member->ptr, member->len);
}

/* From where a row was in the indexes of its kind to where it will be. */
static void move_entries(struct apply *a, enum record_kind kind, const void *before,
                         const void *after) {
  struct valkey_session *c = a->c;
  const enum index_id *indexes = c->store->names.indexes_of[kind];
  for (uint32_t i = 0; i < c->store->names.index_counts[kind]; i++) {
    enum index_id index = indexes[i];
    bool was = before && index_may_contain(index, before);
    bool is = after && index_may_contain(index, after);
    buffer_clear(&c->low);
    buffer_clear(&c->high);
    if (was) valkey_member(index, before, &c->low);
    if (is) valkey_member(index, after, &c->high);
    if (was && is && text_equal(buffer_text(&c->low), buffer_text(&c->high))) continue;
    if (was) put_member(a, index, &c->low, false);
    if (is && index_matches(index, after)) put_member(a, index, &c->high, true);
  }
}

static void put_header(struct valkey_session *c, uint64_t version) {
  uint8_t header[VALKEY_HEADER];
  for (unsigned i = 0; i < 8; i++) {
    header[i] = (uint8_t)(version >> (56 - 8 * i));
    header[8 + i] = (uint8_t)(c->stamp >> (56 - 8 * i));
  }
  buffer_append(&c->body, header, sizeof header);
}

static void put_count(struct valkey_words *list, struct ff_str key, uint64_t n) {
  valkey_word(list, key.ptr, key.len);
  valkey_word_number(list, (int64_t)n);
}

static void put_patch(struct apply *a, const struct valkey_row *row, size_t from, size_t to) {
  struct valkey_session *c = a->c;
  valkey_word_c(&c->words, "SETRANGE");
  valkey_word(&c->words, row->key.ptr, row->key.len);
  valkey_word_number(&c->words, (int64_t)from);
  valkey_word(&c->words, c->body.ptr + from, to - from);
  valkey_words_flush(&c->words, &c->request);
  a->commands++;
}

/* Encodes a cached run that this process has written, in c->low. If the format was raised meanwhile, the row can have
 * any form that the process has used. Sets *max_len, and returns the start of the row that is certain. */
static struct ff_str encode_cached_run(struct valkey_session *c, const struct execution *run,
                                       size_t *max_len) {
  unsigned forms = atomic_load(&c->store->written_forms);
  size_t certain = 0;
  for (enum valkey_form form = VALKEY_ORDINARY; form <= VALKEY_APPENDED_STEPS; form++) {
    if (!(forms >> form & 1)) continue;
    buffer_clear(&c->low);
    (void)buffer_extend(&c->low, VALKEY_HEADER);
    certain = valkey_row_encode(&valkey_schema(c->store)->layouts, RECORD_KIND_execution, run, form,
                                &c->low);
    if (forms == 1U << form) certain = c->low.len;
    if (c->low.len > *max_len) *max_len = c->low.len;
  }
  return text_of(c->low.ptr, certain);
}

/* Writes c->body without the bytes at its start that are unchanged, which shortens the server's log. Only an active run
 * is patched, because SETRANGE reserves spare memory until the row is replaced. */
static bool patch_run(struct apply *a, const struct valkey_row *row, size_t tail) {
  enum { UNCHANGED_BYTES_MIN = 300 }; /* fewer don't pay for two commands */
  struct valkey_session *c = a->c;
  if (!a->plain || row->kind != RECORD_KIND_execution || tail < UNCHANGED_BYTES_MIN) return false;
  const struct execution *before = row->value.ptr ? row->loaded : NULL, *after = row->record;
  if (!before || after->ownership_state != FF_ownership_state_leased) return false;
  struct ff_str stored = row->value;
  size_t stored_len = stored.len;
  if (stored.len == VALKEY_HEADER) {
    /* The cache has only the record. If it is active, this process has written it, and can encode it again. */
    if (before->ownership_state != FF_ownership_state_leased) return false;
    stored = encode_cached_run(c, before, &stored_len);
  }
  if (stored_len > c->body.len) return false;
  size_t same = VALKEY_HEADER;
  while (same < stored.len && stored.ptr[same] == c->body.ptr[same]) same++;
  if (same < UNCHANGED_BYTES_MIN) return false;
  put_patch(a, row, 0, VALKEY_HEADER);
  if (same < c->body.len) put_patch(a, row, same, c->body.len);
  return true;
}

static void put_sets(struct apply *a, struct valkey_words *list) {
  struct valkey_session *c = a->c;
  const struct ff_str *n = c->store->names.fixed;
  enum valkey_form form = valkey_current_form(c->store);
  c->store->written_forms |= 1U << form;
  if (a->plain) { /* the watch proves what they were */
    put_count(list, n[VALKEY_APPLIES], c->link.alone.applies + 1);
    put_count(list, n[VALKEY_LAST], c->link.alone.last_event + a->group->changes.event_count);
  }
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) {
    if (!row->record) continue;
    if (list->count + 4 > COMMAND_WORDS_MAX) put_command(a, "MSET", text_of(NULL, 0), list);
    buffer_clear(&c->body);
    put_header(c, row->version);
    size_t tail = valkey_row_encode(&valkey_schema(c->store)->layouts, row->kind, row->record, form,
                                    &c->body);
    if (patch_run(a, row, tail)) continue;
    valkey_word(list, row->key.ptr, row->key.len);
    valkey_word(list, c->body.ptr, c->body.len);
  }
  put_command(a, "MSET", text_of(NULL, 0), list);
}

static void put_deletions(struct apply *a, struct valkey_words *list) {
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) {
    if (row->record || !row->value.ptr) continue;
    if (list->count + 4 > COMMAND_WORDS_MAX) put_command(a, "DEL", text_of(NULL, 0), list);
    valkey_word(list, row->key.ptr, row->key.len);
  }
  put_command(a, "DEL", text_of(NULL, 0), list);
}

static enum ff_rc gather_entries(struct apply *a, struct ff_error *e) {
  struct valkey_session *c = a->c;
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) {
    const void *before = row->value.ptr ? row->loaded : NULL;
    if (!before && row->value.len >= VALKEY_HEADER) {
      struct ff_str body = text_of(row->value.ptr + VALKEY_HEADER, row->value.len - VALKEY_HEADER);
      TRY(valkey_row_load(c->store, row->kind, 1, body, &c->scratch, &before, e));
    }
    move_entries(a, row->kind, before, row->record);
  }
  return FF_OK;
}

/* Nothing is left in the lists, also when a row could not be read: the next group would take it along. */
static enum ff_rc put_entries(struct apply *a, struct ff_error *e) {
  struct valkey_session *c = a->c;
  enum ff_rc rc = gather_entries(a, e);
  for (unsigned word = 0; word < ARRAY_LEN(a->moved); word++)
    for (uint64_t left = a->moved[word]; left; left &= left - 1) {
      unsigned i = word * 64 + (unsigned)__builtin_ctzll(left);
      put_command(a, "ZREM", c->store->names.indexes[i], &c->removes[i]);
      put_command(a, "ZADD", c->store->names.indexes[i], &c->adds[i]);
    }
  return rc;
}

static int earlier_tags(const struct apply *a, uint32_t event) {
  return a->tag_plan ? a->tag_plan[event] : 0;
}

/* Which of the events, whose ids the server gives, have entries in other indexes. */
static void put_rare(struct apply *a, const struct store_group *g) {
  struct valkey_session *c = a->c;
  uint32_t count = 0;
  for (int put = 0; put < 2; put++) {
    if (put) valkey_word_number(&c->words, count);
    for (uint32_t i = 0; i < g->changes.event_count; i++)
      for (size_t r = 0; r < RARE_EVENTS && earlier_tags(a, i) != TAG_EVENT_OMITTED; r++) {
        if (!index_matches(rare_events[r], g->changes.events[i])) continue;
        struct ff_str index = c->store->names.indexes[rare_events[r]];
        count += !put;
        if (!put) continue;
        valkey_word(&c->words, index.ptr, index.len);
        valkey_word_number(&c->words, i + 1);
      }
  }
}

static enum valkey_function function_of(const struct apply *a) {
  if (a->is_full) return a->merges ? VALKEY_APPLY_MERGED_IF_FULL : VALKEY_APPLY_IF_FULL;
  return a->merges ? VALKEY_APPLY_MERGED : VALKEY_APPLY;
}

static void put_call(struct apply *a) {
  static const enum valkey_name names[] = {VALKEY_MARK, VALKEY_LAST, VALKEY_EVENTS};
  struct ff_str applies = a->c->store->names.fixed[VALKEY_APPLIES];
  struct ff_str head = a->c->store->names.fixed[VALKEY_HEAD];
  struct valkey_session *c = a->c;
  struct valkey_words *w = &c->words;
  const struct store_group *g = a->group;
  uint32_t indexes = c->store->cluster ? INDEX_COUNT : 0;
  const struct buffer *fence = valkey_move_fence(c->store);
  uint32_t rows = a->count + (fence != NULL);
  valkey_call(c->store, function_of(a), 6 + rows + indexes, w);
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    valkey_word(w, c->store->names.fixed[names[i]].ptr, c->store->names.fixed[names[i]].len);
  struct ff_str log = c->store->names.indexes[INDEX_event_by_execution];
  valkey_word(w, log.ptr, log.len);
  valkey_word(w, applies.ptr, applies.len);
  valkey_word(w, head.ptr, head.len);
  for (struct valkey_row *row = a->touched; row; row = row->next_touched)
    valkey_word(w, row->key.ptr, row->key.len);
  if (fence) valkey_word(w, fence->ptr, fence->len);
  for (uint32_t i = 0; i < indexes; i++)
    valkey_word(w, c->store->names.indexes[i].ptr, c->store->names.indexes[i].len);
  valkey_word_c(w, valkey_schema(c->store)->mark);
  if (g->changes.valid_until == INT64_MAX || c->store->clock_ms)
    valkey_word(w, "", 0);
  else
    valkey_word_number(w, g->changes.valid_until);
  valkey_word_number(w, g->changes.event_count);
  valkey_word_number(w, rows);
  for (struct valkey_row *row = a->touched; row; row = row->next_touched)
    valkey_word(w, row->value.ptr ? row->value.ptr : "", row->value.ptr ? VALKEY_HEADER : 0);
  if (fence) valkey_word(w, "", 0);
  for (uint32_t i = 0; i < g->changes.event_count; i++)
    valkey_put_event(c, g->changes.events[i], earlier_tags(a, i));
  if (g->changes.event_count) put_rare(a, g);
}

/* Ids go on from where the log ended when it was watched. */
static void put_events(struct apply *a, struct valkey_words *list) {
  struct valkey_session *c = a->c;
  const struct valkey_names *n = &c->store->names;
  const struct store_group *g = a->group;
  uint64_t last = c->link.alone.last_event;
  struct valkey_words *members = &c->adds[INDEX_event_by_execution];
  for (uint32_t i = 0; i < g->changes.event_count; i++) {
    last++;
    if (earlier_tags(a, i) == TAG_EVENT_OMITTED) continue;
    valkey_event_encode(c, g->changes.events[i], earlier_tags(a, i));
    valkey_word_id(list, last);
    valkey_word(list, c->body.ptr, c->body.len);
    valkey_event_tail(&c->low, last);
    valkey_word(members, "0", 1);
    valkey_word(members, c->low.ptr, c->low.len);
    for (size_t r = 0; r < RARE_EVENTS; r++) {
      if (!index_matches(rare_events[r], g->changes.events[i])) continue;
      buffer_clear(&c->low);
      valkey_event_tail(&c->low, last);
      valkey_word(&c->adds[rare_events[r]], "0", 1);
      valkey_word(&c->adds[rare_events[r]], c->low.ptr, c->low.len);
    }
  }
  put_command(a, "HSET", n->fixed[VALKEY_EVENTS], list);
  put_command(a, "ZADD", n->indexes[INDEX_event_by_execution], members);
  for (size_t r = 0; r < RARE_EVENTS; r++)
    put_command(a, "ZADD", n->indexes[rare_events[r]], &c->adds[rare_events[r]]);
}

/* Writes the watched VALKEY_CLASH, which ends the transaction, when one of them is there. The same command goes
 * into the transaction: a server that refuses this one refuses that too, and so all. */
static bool put_absences(struct apply *a) {
  struct valkey_session *c = a->c;
  struct ff_str clash = c->store->names.fixed[VALKEY_CLASH];
  const struct valkey_row *row = a->touched;
  while (row && !row->unseen) row = row->next_touched;
  if (!row && !c->rows.assumed) return false;
  valkey_word_c(&c->words, "BITOP");
  valkey_word_c(&c->words, "OR");
  valkey_word(&c->words, clash.ptr, clash.len);
  for (; row; row = row->next_touched)
    if (row->unseen) valkey_word(&c->words, row->key.ptr, row->key.len);
  for (row = c->rows.assumed; row; row = row->next_assumed)
    valkey_word(&c->words, row->key.ptr, row->key.len);
  valkey_words_flush(&c->words, &c->request);
  valkey_command(&c->request, "DEL", clash.ptr, NULL); /* it has a copy of any row that exists */
  a->before += 2;
  return true;
}

static void put_wait(struct valkey_session *c, uint32_t *replies) {
  const struct valkey_target *t = &c->store->target;
  *replies += valkey_append_wait(&c->request, t, valkey_patience_ms(t));
}

/* ---- outcomes ---- */

/* What is acknowledged is as safe as the URL asks for, or nobody can say what became of it. */
static bool waited(const struct valkey_session *c, const struct valkey_reply *r) {
  const struct valkey_target *t = &c->store->target;
  if (t->wait_aof) {
    const struct valkey_reply *local = valkey_item(r, 0);
    return valkey_is(local, VALKEY_INTEGER, 0) && local->integer >= 1;
  }
  if (!valkey_is(r, VALKEY_INTEGER, 0)) return false;
  if (r->integer >= t->wait_replicas) return true;
  c->store->replicas_due_us = clock_monotonic_us();
  char text[600];
  snprintf(text, sizeof text,
           "%s: wait=%u, but only %lld replicas confirmed a write within %lld ms, so the outcome "
           "of the write is unknown",
           t->shown, t->wait_replicas, (long long)r->integer, (long long)valkey_patience_ms(t));
  valkey_warn(c->store, text);
  return false;
}

static enum ff_rc conclude(struct valkey_session *c, struct store_group *g,
                           const struct valkey_reply *const *r, uint32_t count, bool *again,
                           struct ff_error *e) {
  if (r[0]->type == VALKEY_ERROR) {
    enum ff_rc rc = valkey_error(c->store, r[0], "write", e);
    /* The name may lead elsewhere by now, for who reads as well. */
    if (valkey_error_is(r[0], "READONLY")) atomic_fetch_add(&c->store->demotions, 1);
    return rc;
  }
  const struct valkey_reply *said = valkey_item(r[0], 0);
  if (!valkey_is(said, VALKEY_INTEGER, 0)) {
    g->outcome = STORE_UNKNOWN;
  } else if (said->integer < 0) {
    *again = true;
    return valkey_schema_learn(c->store, e);
  } else if (said->integer == 0) {
    g->outcome = STORE_CONFLICT;
    c->lost_race = true;
    if (valkey_move_fence(c->store)) return valkey_check_marks(c->store, c->link.wire, e);
  } else {
    const struct valkey_reply *last = valkey_item(r[0], 1);
    g->outcome = count == 1 || waited(c, r[1]) ? STORE_APPLIED : STORE_UNKNOWN;
    if (valkey_is(last, VALKEY_INTEGER, 0)) valkey_saw(c->store, (uint64_t)last->integer);
    valkey_merges_read(c, g, r[0]);
  }
  return FF_OK;
}

/* The rows as they will be and their entries. */
static enum ff_rc put_writes(struct apply *a, struct valkey_words *list, struct ff_error *e) {
  put_deletions(a, list);
  put_sets(a, list);
  return put_entries(a, e);
}

static enum ff_rc send_function(struct apply *a, struct store_group *g, struct valkey_words *list,
                                struct ff_error *e) {
  struct valkey_session *c = a->c;
  const struct valkey_reply *r[2];
  uint32_t replies = 1;
  bool sent, lost, again = false;
  valkey_line_enter(c);
  TRY(valkey_session_ready(c, e)); /* another writer may have had it meanwhile, and lost it */
  a->plain = false;
  put_call(a);
  enum ff_rc rc = put_writes(a, list, e);
  if (a->merges) valkey_merges_put(c, &g->changes);
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  if (rc) return rc;
  put_wait(c, &replies);
  rc = valkey_session_call(c, &c->scratch, r, replies, &sent, &lost, e);
  if (rc) return rc;
  if (!lost && valkey_error_is(r[0], "OOM") && g->purpose != STORE_ADDS_WORK && !a->is_full) {
    if (g->purpose != STORE_DELETES_WORK)
      TRY(valkey_check_reserve(c->store, c->link.wire, g->purpose, e));
    a->is_full = true;
    return send_function(a, g, list, e);
  }
  if (!lost) rc = conclude(c, g, r, replies, &again, e);
  if (again && !rc && !a->learned) { /* the same rows, under another mark */
    a->learned = true;
    return send_function(a, g, list, e);
  }
  if (!lost) return rc;
  valkey_session_drop(c);
  g->outcome = STORE_UNKNOWN;
  return FF_OK;
}

/* Another writer may be sending on that connection: who has the line next closes it. */
static void give_up(struct valkey_session *c, const char *why) {
  if (c->link.wire) valkey_wire_break(c->link.wire, why);
  if (c->waits) valkey_session_forget(c);
  else valkey_session_drop(c);
}

/* What EXEC answered: nothing when somebody had committed, an error when a command was refused. Without a
 * transaction, whose right was taken away this moment, each command went by itself. */
static void conclude_plain(struct apply *a, struct store_group *g, const struct valkey_reply *multi,
                           const struct valkey_reply *const *r, uint32_t count, bool *done) {
  struct valkey_session *c = a->c;
  const struct valkey_reply *exec = r[0];
  if (!valkey_is(multi, VALKEY_STATUS, 0)) {
    give_up(c, "the server has stopped accepting transactions");
    g->outcome = STORE_UNKNOWN;
    *done = true;
    return;
  }
  *done = valkey_is(exec, VALKEY_ARRAY, 0);
  /* Behind one that came to nothing: whoever was in the way counts once. */
  bool behind_failed = !*done && a->ahead && c->link.alone.rests;
  if (!behind_failed) valkey_alone_went(c, *done);
  if (!*done) {
    valkey_recall_undo(c);
    return;
  }
  g->outcome = count == 1 || waited(c, r[1]) ? STORE_APPLIED : STORE_UNKNOWN;
  for (uint32_t i = 0; i < exec->count; i++)
    if (exec->items[i]->type == VALKEY_ERROR) g->outcome = STORE_UNKNOWN;
  valkey_saw(c->store, c->link.alone.last_event + g->changes.event_count);
}

#define SOON_US 400

/* Has the server hung up meanwhile, nothing is sent, and the batch runs again. */
static bool is_ready(struct valkey_session *c) {
  bool ready = c->link.wire && valkey_wire_alive(c->link.wire);
  if (!ready) valkey_session_drop(c);
  return ready;
}

/* The transaction up to its EXEC. */
static enum ff_rc put_transaction(struct apply *a, struct valkey_words *list, struct ff_error *e) {
  struct valkey_session *c = a->c;
  const struct ff_str *n = c->store->names.fixed;
  char number[24];
  buffer_clear(&c->request);
  a->before = c->hopes ? valkey_alone_guard(c) : 0;
  a->commands = put_absences(a);
  valkey_command(&c->request, "MULTI", NULL);
  if (a->commands) {
    const char *clash = n[VALKEY_CLASH].ptr;
    valkey_command(&c->request, "BITOP", "OR", clash, clash, NULL);
  }
  if (c->hopes) a->commands += valkey_alone_watched(c);
  valkey_alone_number(c, number);
  valkey_command(&c->request, "ZADD", n[VALKEY_HEAD].ptr, number, "n", NULL);
  a->commands++;
  put_events(a, list);
  return put_writes(a, list, e);
}

static enum ff_rc send_plain(struct apply *a, struct store_group *g, struct valkey_words *list,
                             bool *done, struct ff_error *e) {
  struct valkey_session *c = a->c;
  uint32_t waits = 0, behind = 0;
  a->plain = true;
  enum ff_rc rc = put_transaction(a, list, e);
  if (rc) return rc;
  if (c->hopes && !valkey_line_ahead(c) &&
      !(valkey_line_take(c) && is_ready(c) && valkey_alone_may(c, g)))
    return FF_OK;
  valkey_command(&c->request, "EXEC", NULL);
  put_wait(c, &waits);
  int64_t sent_us = clock_monotonic_us();
  if (c->recall) behind = valkey_watch_ahead(c);
  uint32_t exec = a->before + 1 + a->commands, count = exec + 1 + waits + behind;
  const struct valkey_reply **r = arena_alloc(&c->scratch, count * sizeof *r);
  if (valkey_session_send(c)) {
    if (g->sent && c->answer_us < SOON_US) g->sent(g->sent_user);
    valkey_recall_expects(c, g);
  }
  a->ahead = c->hopes;
  valkey_turn_pass(c, g);
  valkey_line_read(c);
  if (valkey_session_receive(c, &c->scratch, r, count)) {
    c->answer_us = clock_monotonic_us() - sent_us;
    conclude_plain(a, g, r[a->before], r + exec, 1 + waits, done);
    if (*done && c->link.wire) c->ahead = r + count - behind, c->ahead_count = behind;
    else if (behind) c->link.alone.watching = c->link.wire != NULL;
    return FF_OK;
  }
  give_up(c, "no response to a transaction");
  g->outcome = STORE_UNKNOWN;
  *done = true;
  return FF_OK;
}

/* Watches from now on, and compares the headers of the rows by itself. */
static enum ff_rc look_again(struct apply *a, struct ff_error *e) {
  struct valkey_session *c = a->c;
  valkey_line_enter(c);
  TRY(valkey_session_ready(c, e));
  buffer_clear(&c->request);
  uint32_t watches = valkey_watch_begin(c), count = watches + a->count;
  const struct valkey_reply **r = arena_alloc(&c->scratch, count * sizeof *r);
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) {
    valkey_word_c(&c->words, "GETRANGE");
    valkey_word(&c->words, row->key.ptr, row->key.len);
    valkey_word_number(&c->words, 0);
    valkey_word_number(&c->words, VALKEY_HEADER - 1);
    valkey_words_flush(&c->words, &c->request);
  }
  if (!valkey_session_exchange(c, &c->scratch, r, count)) {
    enum ff_rc rc = valkey_lost(c->store, c->link.wire, "write", e);
    valkey_session_drop(c);
    return rc;
  }
  valkey_watch_read(c, r, watches);
  r += watches;
  for (struct valkey_row *row = a->touched; row; row = row->next_touched, r++) {
    struct ff_str was = text_of(row->value.ptr ? row->value.ptr : "",
                                row->value.ptr ? VALKEY_HEADER : 0);
    if (!valkey_is(*r, VALKEY_STRING, 0)) c->link.alone.watching = false; /* the function will say why */
    else a->conflict |= !text_equal((*r)->text, was);
    row->unseen = false;
  }
  c->lost_race = a->conflict;
  return FF_OK;
}

#define LOOK_ROWS_MIN 8u /* for fewer the function is done before the second round trip */

/* As a plain transaction, if that can be. */
static enum ff_rc try_plain(struct apply *a, struct store_group *g, struct valkey_words *list,
                            bool *done, struct ff_error *e) {
  struct valkey_session *c = a->c;
  if (c->recalled) { /* only the watch can prove it */
    enum ff_rc rc = valkey_alone_may(c, g) ? send_plain(a, g, list, done, e) : FF_OK;
    a->conflict |= !*done;
    return rc;
  }
  bool look = valkey_alone_rests(c), can_look = a->count >= LOOK_ROWS_MIN && !c->link.alone.refused;
  enum ff_rc rc = FF_OK;
  for (int i = 0; i < 2 && !rc && !*done && (can_look || !look); i++, look = true) {
    if (look) rc = look_again(a, e);
    if (rc || a->conflict) break;
    if (valkey_alone_may(c, g)) rc = send_plain(a, g, list, done, e);
    else if (c->link.alone.until) break; /* valid for too short a time */
  }
  return rc;
}

static enum ff_rc send_group(struct apply *a, struct store_group *g, struct ff_error *e) {
  struct valkey_session *c = a->c;
  struct valkey_words list = {.count = 0};
  bool done = false;
  buffer_init(&list.text);
  c->stamp = hash_mix64(++c->stamps);
  if (store_is_compact(&c->store->base))
    a->tag_plan = tag_events_plan(g->changes.events, g->changes.event_count, &c->scratch);
  a->merges = g->changes.merge_count || c->reserved;
  a->conflict |= (a->merges && c->recalled) || !valkey_merges_fit(c->store, &g->changes);
  bool may_be_alone = !a->merges && (c->recalled || (!c->contends && !valkey_was_full(c->store)));
  enum ff_rc rc = may_be_alone ? try_plain(a, g, &list, &done, e) : FF_OK;
  if (!rc && !done && !a->conflict) rc = send_function(a, g, &list, e);
  buffer_fini(&list.text);
  return rc;
}

/* Later groups of the same call see what this one wrote. */
static void forget_touched(struct apply *a) {
  for (struct valkey_row *row = a->touched; row; row = row->next_touched) row->known = false;
}

/* Nothing is written, but what was answered may rest on an earlier write that is not yet as safe as the URL asks for.
 * A connection waits for what came before its own last write. */
static enum ff_rc await_earlier(struct valkey_session *c, struct store_group *g,
                                struct ff_error *e) {
  const struct valkey_reply *r[2];
  uint32_t count = 1;
  bool sent, lost;
  if (!c->store->target.wait_aof && !c->store->target.wait_replicas) return FF_OK;
  valkey_line_enter(c);
  TRY(valkey_session_ready(c, e));
  TRY(valkey_replicas_require(c->store, c->link.wire, e));
  buffer_clear(&c->request);
  valkey_call(c->store, VALKEY_TOUCH, 1, &c->words);
  valkey_word_c(&c->words, c->store->names.fixed[VALKEY_WAITS].ptr);
  valkey_words_flush(&c->words, &c->request);
  put_wait(c, &count);
  TRY(valkey_session_call(c, &c->scratch, r, count, &sent, &lost, e));
  if (lost) valkey_session_drop(c);
  g->outcome = !lost && waited(c, r[1]) ? STORE_APPLIED : STORE_UNKNOWN;
  return FF_OK;
}

static enum ff_rc apply_nothing(struct valkey_session *c, struct store_group *g,
                                struct ff_error *e) {
  g->outcome = STORE_APPLIED;
  if (c->recalled) TRY(valkey_recall_prove(c, g, e));
  return g->acknowledges && g->outcome == STORE_APPLIED ? await_earlier(c, g, e) : FF_OK;
}

static enum ff_rc apply_group(struct valkey_session *c, struct store_group *g,
                              struct ff_error *e) {
  struct valkey_store *s = c->store;
  struct apply a = {.c = c, .group = g};
  a.last = &a.touched;
  c->group++;
  g->outcome = STORE_CONFLICT;
  if (c->recall && !g->changes.write_count && !g->changes.event_count && !g->changes.merge_count)
    return apply_nothing(c, g, e);
  if (s->clock_ms && g->changes.valid_until != INT64_MAX &&
      valkey_clock(s, 0) >= g->changes.valid_until)
    return FF_OK;
  enum ff_rc rc = FF_OK;
  if (!c->recalled || s->replicas_due_us) (void)valkey_line_take(c);
  if (c->has_line || !c->recall) {
    rc = valkey_session_ready(c, e);
    if (!rc && (c->mistaken || !is_ready(c))) return FF_OK;
    if (!rc) rc = valkey_replicas_require(s, c->link.wire, e);
  }
  for (uint32_t i = 0; i < g->changes.write_count && !rc; i++) add_write(&a, &g->changes.writes[i]);
  if (!rc && !a.conflict) rc = load_unknown(&a, e);
  if (!rc && !a.conflict) rc = send_group(&a, g, e);
  forget_touched(&a);
  return rc;
}

enum ff_rc valkey_apply(struct store_session *session, struct store_group *groups,
                        uint32_t group_count, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  INVARIANT(c->writer);
  enum ff_rc rc = FF_OK;
  bool any = false;
  INVARIANT(group_count == 1 || !c->recall);
  valkey_turn_take(c);
  for (uint32_t i = 0; i < group_count && !rc; i++) {
    arena_reset(&c->scratch);
    rc = apply_group(c, &groups[i], e);
    if (rc) groups[i].outcome = STORE_CONFLICT;
    valkey_recall_applied(c, &groups[i]);
    valkey_watched_ahead(c);
    any |= !rc && groups[i].outcome != STORE_CONFLICT;
    if (!rc || !any) continue;
    /* An error would mean that nothing at all was applied: the rest runs again instead. */
    for (rc = FF_OK; i < group_count; i++) groups[i].outcome = STORE_CONFLICT;
  }
  /* Nothing locks here: engines that share a lane get in each other's way all the time, and one of them gets on. */
  if (!rc && c->recall && groups->outcome == STORE_CONFLICT) groups->outcome = STORE_OUTRUN;
  if (c->recall) valkey_contention_end_batch(c, groups);
  forget(c);
  valkey_line_leave(c, !rc && group_count && groups->outcome == STORE_APPLIED);
  return rc;
}
