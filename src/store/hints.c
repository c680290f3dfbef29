/*
 * Hints of stores that live in servers: see hints.h.
 */
#include "store/hints.h"

#include "base/os/socket.h"
#include "base/os/wakeup.h"
#include "base/thread.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#define NOTED_MAX 16
#define QUIET_US 10000    /* between two messages */
#define TURN_US 25000     /* added for each further process that is sending: see next_message_us */
#define SILENCE_US 50000
#define PATIENCE_US 50000 /* who leaves before then and told nothing needs no connection */
#define BACKOFF_US 1000000
#define BACKOFF_MAX_US 32000000 /* a replica, say, never lets anybody listen */
#define FIRST_ROLL_CALL_US 500000 /* after connecting */
#define ROLL_CALL_US 60000000     /* after the last message of another process */
#define REPLY_US 500000           /* without a reply for this long, the process assumes that it is alone */
#define ALONE_US 1000000          /* between two messages then, which still test the connection */

/* These follow the token without a space, so engines of format 9 ignore them. */
enum { ROLL_CALL = '?', LISTENING = '!' };

struct noted {
  uint16_t partition;
  char lane[256]; /* of at most 255 bytes; longer names are told as "something" */
  bool has_lane;
};

struct listener {
  struct listener *next;
  store_hint_fn fn;
  void *user;
};

struct hints {
  struct hints *next; /* registry_lock, with the listeners and `started` */
  struct listener *listeners;
  bool started;
  struct store *store;
  const struct hints_link *link;
  char *place;
  char channel[32];
  pthread_t thread;
  int wake; /* os_wakeup_open */
  pthread_mutex_t lock;
  bool stop;                     /* lock */
  struct noted noted[NOTED_MAX]; /* lock */
  uint32_t count;                /* lock */
  void *connection;              /* this and what follows: the thread's */
  int64_t started_us, sent_us, retry_us, backoff_us;
  int64_t heard_us; /* the last message of another process */
  uint64_t senders; /* one bit, chosen by its token, for each process heard since sent_us */
  int64_t roll_call_us; /* when the next one may be sent */
  int64_t alone_us;     /* when an unanswered one ends; INT64_MAX if there is none */
  bool is_announced;
};

static pthread_mutex_t registry_lock = PTHREAD_MUTEX_INITIALIZER;
static struct hints *registry;
static uint64_t process_token; /* registry_lock; tells our own messages from others' */

/* All that the lock guards is the parent's, whose threads may have held it. */
static void in_child(void) {
  pthread_mutex_init(&registry_lock, NULL);
  registry = NULL;
  process_token = 0;
}

static void watch_forks(void) { (void)pthread_atfork(NULL, NULL, in_child); }

void hints_channel(const char *name, char out[32]) {
  snprintf(out, 32, "ff_%016llx", (unsigned long long)hash_fnv1a64(name, strlen(name)));
}

struct hints *hints_new(struct store *store, const struct hints_link *link, const char *server,
                        const char *name) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  struct hints *h = heap_zalloc(sizeof *h);
  size_t size = strlen(server) + strlen(name) + 2;
  h->store = store;
  h->link = link;
  h->wake = -1;
  h->backoff_us = BACKOFF_US;
  h->place = heap_alloc(size);
  snprintf(h->place, size, "%s/%s", server, name);
  hints_channel(name, h->channel);
  pthread_mutex_init(&h->lock, NULL);
  pthread_mutex_lock(&registry_lock);
  if (!process_token) process_token = random_u64() | 1;
  h->next = registry;
  registry = h;
  pthread_mutex_unlock(&registry_lock);
  return h;
}

/* ---- telling ---- */

static void note(struct hints *h, const struct store_hint *hint) {
  struct noted n = {.partition = hint->partition};
  if (hint->lane_id.ptr && hint->lane_id.len < sizeof n.lane) {
    n.has_lane = true;
    memcpy(n.lane, hint->lane_id.ptr, hint->lane_id.len);
  }
  for (uint32_t i = 0; i < h->count; i++)
    if (memcmp(&h->noted[i], &n, sizeof n) == 0) return;
  if (h->count < NOTED_MAX) h->noted[h->count++] = n;
  else h->noted[NOTED_MAX - 1] = (struct noted){0}; /* too many to name: something changed */
}

static void hear(struct hints *h, const struct store_hint *hint) {
  pthread_mutex_lock(&registry_lock);
  for (struct listener *l = h->listeners; l; l = l->next) l->fn(l->user, hint);
  pthread_mutex_unlock(&registry_lock);
}

void hints_doubt(struct hints *h) { hear(h, &(struct store_hint){.was_deaf = true}); }

/* ---- finding other listeners ----
 *
 * A process that is alone holds its hints back. Each listener announces itself when it connects and after a roll call.
 * Any message of another process releases the hints at once, so a listener that joins or replies late misses none. */

static void assume_listeners(struct hints *h, int64_t duration_us) {
  h->roll_call_us = clock_monotonic_us() + duration_us;
  h->alone_us = INT64_MAX;
}

static bool send_mark(struct hints *h, char mark) {
  char payload[24];
  snprintf(payload, sizeof payload, "%016llx%c", (unsigned long long)process_token, mark);
  return h->link->tell(h->connection, h->channel, payload);
}

static bool must_announce(const struct hints *h) {
  return !h->is_announced && h->link->hears_all_listeners && h->link->socket(h->connection) >= 0;
}

static bool call_roll_if_due(struct hints *h) {
  if (h->sent_us < h->roll_call_us || !h->link->hears_all_listeners) return true;
  if (!h->link->hears_all_listeners(h->connection)) return true;
  h->roll_call_us = INT64_MAX;
  h->alone_us = h->sent_us + REPLY_US;
  return send_mark(h, ROLL_CALL);
}

/* ---- messages ---- */

/* `<token> <partition> [<lane>]`, `<token><mark>` or `0 submitted` */
static void take_message(void *user, const char *text) {
  struct hints *h = user;
  char *end;
  uint64_t token = strtoull(text, &end, 16);
  if (token == process_token) return;
  if (token) assume_listeners(h, ROLL_CALL_US);
  if (*end == ROLL_CALL) h->is_announced = false;
  if (*end != ' ') return;
  if (token) {
    h->senders |= UINT64_C(1) << (token >> 58);
    h->heard_us = clock_monotonic_us();
  }
  struct store_hint hint = {.submitted = strcmp(end + 1, HINTS_SUBMITTED) == 0};
  hint.partition = (uint16_t)strtoul(end + 1, &end, 10);
  if (*end == ' ') hint.lane_id = ff_text(end + 1);
  hear(h, &hint);
}

static bool send_noted(struct hints *h) {
  struct noted noted[NOTED_MAX];
  pthread_mutex_lock(&h->lock);
  uint32_t count = h->count;
  memcpy(noted, h->noted, count * sizeof *noted);
  h->count = 0;
  pthread_mutex_unlock(&h->lock);
  bool ok = true;
  for (uint32_t i = 0; i < count && ok; i++) {
    char payload[320];
    snprintf(payload, sizeof payload, "%016llx %u%s%s", (unsigned long long)process_token,
             noted[i].partition, noted[i].has_lane ? " " : "", noted[i].lane);
    ok = h->link->tell(h->connection, h->channel, payload);
  }
  h->sent_us = clock_monotonic_us();
  h->senders = 0;
  return ok;
}

/* Every message reaches every process, so a fixed interval would make the server's work grow with the square of their
 * number. Any message makes an engine look for all changes. While at least two other processes keep sending, all
 * engines are therefore looking already, and this process can wait for its turn or for silence. */
static int64_t next_message_us(const struct hints *h) {
  if (h->sent_us >= h->alone_us) return h->sent_us + ALONE_US;
  int64_t turn = h->sent_us + (int64_t)TURN_US * (__builtin_popcountll(h->senders) - 1);
  int64_t silence = h->heard_us + SILENCE_US, earliest = h->sent_us + QUIET_US;
  int64_t due = turn < silence ? turn : silence;
  return due > earliest ? due : earliest;
}

/* ---- the thread ---- */

static void disconnect(struct hints *h) {
  if (h->connection) h->link->disconnect(h->connection);
  h->connection = NULL;
  h->retry_us = clock_monotonic_us() + h->backoff_us;
  if (h->backoff_us < BACKOFF_MAX_US) h->backoff_us *= 2;
}

static void receive(struct hints *h) {
  if (h->connection && !h->link->receive(h->connection, take_message, h)) disconnect(h);
}

static void announce(struct hints *h) {
  h->is_announced = true;
  if (!send_mark(h, LISTENING)) disconnect(h);
  receive(h);
}

static void connect_link(struct hints *h) {
  h->connection = h->link->connect(h->store, h->channel);
  h->is_announced = false;
  assume_listeners(h, FIRST_ROLL_CALL_US);
  if (!h->connection) disconnect(h);
  else if (must_announce(h)) announce(h);
  if (!h->connection) return;
  h->backoff_us = BACKOFF_US;
  hints_doubt(h);
}

/* Until something is to be done; µs, or until woken. */
static void rest(struct hints *h, int64_t until_us) {
  struct pollfd ready[] = {{h->wake, POLLIN, 0},
                           {h->connection ? h->link->socket(h->connection) : -1, POLLIN, 0}};
  int64_t due_us = h->connection && h->link->due_us ? h->link->due_us(h->connection) : INT64_MAX;
  if (due_us < until_us) until_us = due_us;
  int64_t left = until_us - clock_monotonic_us();
  int timeout = until_us == INT64_MAX ? -1 : left > 0 ? (int)(left / 1000) + 1 : 0;
  if (os_poll(ready, 2, timeout) < 0) return;
  if (ready[0].revents) (void)os_wakeup_take(h->wake);
  if (ready[1].revents || due_us <= clock_monotonic_us()) receive(h);
}

static bool pending(struct hints *h, bool *stop) {
  pthread_mutex_lock(&h->lock);
  bool any = h->count > 0;
  *stop = h->stop;
  pthread_mutex_unlock(&h->lock);
  return any;
}

static void *run(void *user) {
  struct hints *h = user;
  for (;;) {
    bool stop, any = pending(h, &stop);
    int64_t now = clock_monotonic_us(), due = INT64_MAX;
    if (stop && (!any || (!h->connection && h->retry_us > now))) break;
    if (!h->connection) {
      due = any ? h->retry_us : h->started_us + PATIENCE_US;
      if (due < h->retry_us) due = h->retry_us;
      if (due <= now) {
        connect_link(h);
        continue;
      }
    } else if (!stop && must_announce(h)) {
      announce(h);
      continue;
    } else if (any) {
      due = stop ? now : next_message_us(h);
      if (due <= now) {
        if (!send_noted(h) || !call_roll_if_due(h)) disconnect(h);
        receive(h);
        continue;
      }
    }
    rest(h, due);
  }
  if (h->connection) h->link->disconnect(h->connection);
  return NULL;
}

/* Under the registry lock. Without a thread only this process is told. */
static void start(struct hints *h) {
  if (h->started) return;
  h->started_us = clock_monotonic_us();
  h->wake = os_wakeup_open();
  h->started = h->wake >= 0 && thread_start(&h->thread, NULL, run, h) == 0;
  if (h->started || h->wake < 0) return;
  os_wakeup_close(h->wake);
  h->wake = -1;
}

static void stop(struct hints *h) {
  if (!h->started) return;
  pthread_mutex_lock(&h->lock);
  h->stop = true;
  pthread_mutex_unlock(&h->lock);
  os_wakeup_signal(h->wake);
  pthread_join(h->thread, NULL);
  os_wakeup_close(h->wake);
}

/* ---- for the stores ---- */

void hints_free(struct hints *h) {
  if (!h) return;
  pthread_mutex_lock(&registry_lock);
  for (struct hints **p = &registry; *p; p = &(*p)->next)
    if (*p == h) {
      *p = h->next;
      break;
    }
  while (h->listeners) {
    struct listener *l = h->listeners;
    h->listeners = l->next;
    free(l);
  }
  pthread_mutex_unlock(&registry_lock);
  stop(h); /* outside the lock: the thread takes it */
  pthread_mutex_destroy(&h->lock);
  free(h->place);
  free(h);
}

void hints_listen(struct hints *h, store_hint_fn fn, void *user) {
  struct listener *l = heap_alloc(sizeof *l);
  pthread_mutex_lock(&registry_lock);
  *l = (struct listener){h->listeners, fn, user};
  h->listeners = l;
  start(h);
  pthread_mutex_unlock(&registry_lock);
}

void hints_unlisten(struct hints *h, const void *user) {
  pthread_mutex_lock(&registry_lock);
  for (struct listener **p = &h->listeners; *p;) {
    struct listener *l = *p;
    if (l->user == user) {
      *p = l->next;
      free(l);
    } else {
      p = &l->next;
    }
  }
  pthread_mutex_unlock(&registry_lock);
}

/* Under the registry lock. */
static void notify_own_process(const struct hints *sender, const void *sender_user,
                               const struct store_hint *hints, uint32_t count) {
  for (struct hints *h = registry; h; h = h->next) {
    if (h != sender && strcmp(h->place, sender->place) != 0) continue;
    for (struct listener *l = h->listeners; l; l = l->next)
      for (uint32_t i = 0; l->user != sender_user && i < count; i++) l->fn(l->user, &hints[i]);
  }
}

bool hints_notify_on(struct hints *sender, const void *sender_user,
                     bool (*publish)(void *connection, const char *channel, const char *payload),
                     void *connection) {
  char payload[24];
  pthread_mutex_lock(&registry_lock);
  notify_own_process(sender, sender_user, &(struct store_hint){0}, 1);
  snprintf(payload, sizeof payload, "%016llx 0", (unsigned long long)process_token);
  pthread_mutex_unlock(&registry_lock);
  return publish(connection, sender->channel, payload);
}

void hints_notify(struct hints *sender, const void *sender_user, const struct store_hint *hints,
                  uint32_t count) {
  pthread_mutex_lock(&registry_lock);
  notify_own_process(sender, sender_user, hints, count);
  start(sender);
  if (sender->started) {
    pthread_mutex_lock(&sender->lock);
    bool first = sender->count == 0;
    for (uint32_t i = 0; i < count; i++) note(sender, &hints[i]);
    pthread_mutex_unlock(&sender->lock);
    if (first) os_wakeup_signal(sender->wake);
  }
  pthread_mutex_unlock(&registry_lock);
}
