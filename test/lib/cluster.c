/*
 * Moving slots, with the commands that an operator's tool sends.
 */
#include "test/lib/cluster.h"

#include "base/base.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SLOTS 16384u

redisContext *cluster_dial(const struct server *s, uint32_t node) {
  redisContext *c = redisConnect("127.0.0.1", s->port[node]);
  if (!c || c->err) {
    redisFree(c);
    return NULL;
  }
  freeReplyObject(redisCommand(c, "AUTH %s", s->password));
  return c;
}

/* A reply that is there and no error; freed by the caller. */
static redisReply *checked(const redisContext *c, redisReply *r, const char *command) {
  if (r && r->type != REDIS_REPLY_ERROR) return r;
  fprintf(stderr, "cluster: %s: %s\n", command, r ? r->str : c->errstr);
  exit(1);
}

void cluster_command(redisContext *c, const char *format, ...) {
  va_list args;
  va_start(args, format);
  freeReplyObject(checked(c, redisvCommand(c, format, args), format));
  va_end(args);
}

void cluster_node_id(redisContext *c, char out[64]) {
  redisReply *r = checked(c, redisCommand(c, "CLUSTER MYID"), "CLUSTER MYID");
  snprintf(out, 64, "%s", r->str);
  freeReplyObject(r);
}

uint32_t cluster_slot(const char *prefix) {
  return hash_crc16_xmodem(prefix, strlen(prefix)) % SLOTS;
}

/* ---- who is who ---- */

uint32_t cluster_owner(const struct server *s, const char *prefix) {
  uint32_t owner = SERVER_NODES;
  for (uint32_t i = 0; i < SERVER_NODES && owner == SERVER_NODES; i++) {
    redisContext *c = s->pid[i] ? cluster_dial(s, i) : NULL;
    if (!c) continue;
    redisReply *r = redisCommand(c, "GET {%s}/schema", prefix);
    if (r && r->type != REDIS_REPLY_ERROR) owner = i;
    freeReplyObject(r);
    redisFree(c);
  }
  return owner;
}

/* The port of the primary that a node follows; 0: it is one itself, -1: it does not answer. */
static long long followed_port(const struct server *s, uint32_t node) {
  redisContext *c = s->pid[node] ? cluster_dial(s, node) : NULL;
  if (!c) return -1;
  redisReply *r = checked(c, redisCommand(c, "ROLE"), "ROLE");
  bool primary = strcmp(r->element[0]->str, "master") == 0;
  long long port = primary ? 0 : r->element[2]->integer;
  freeReplyObject(r);
  redisFree(c);
  return port;
}

uint32_t cluster_other_primary(const struct server *s, uint32_t node) {
  uint32_t other = 0;
  while (other < SERVER_NODES && (other == node || followed_port(s, other) != 0)) other++;
  INVARIANT(other < SERVER_NODES);
  return other;
}

static bool says(const struct server *s, uint32_t node, const char *part) {
  redisContext *c = cluster_dial(s, node);
  if (!c) return false;
  redisReply *r = checked(c, redisCommand(c, "INFO replication"), "INFO");
  bool found = strstr(r->str, part) != NULL;
  freeReplyObject(r);
  redisFree(c);
  return found;
}

uint32_t cluster_replica(const struct server *s, uint32_t primary) {
  uint32_t replica = 0;
  while (replica < SERVER_NODES && followed_port(s, replica) != s->port[primary]) replica++;
  bool synced = replica < SERVER_NODES && says(s, replica, "master_link_status:up") &&
                says(s, primary, "state=online");
  return synced ? replica : SERVER_NODES;
}

/* ---- for a test that gives up ---- */

#define LOG_BYTES 20000L

static void show_answer(redisReply *r) {
  printf("%s\n", !r ? "no answer" : r->str ? r->str : "served");
  freeReplyObject(r);
}

static void show_log(const struct server *s) {
  char path[600], line[1024];
  snprintf(path, sizeof path, "%s/log", s->directory);
  FILE *log = fopen(path, "r");
  if (!log) return;
  (void)fseek(log, -LOG_BYTES, SEEK_END); /* a shorter one is shown whole */
  while (fgets(line, sizeof line, log)) fputs(line, stdout);
  fclose(log);
}

void cluster_show(const struct server *s, const char *prefix) {
  for (uint32_t i = 0; i < SERVER_NODES; i++) {
    redisContext *c = s->pid[i] ? cluster_dial(s, i) : NULL;
    printf("node %u, port %u, process %d, asked for slot %u: ", i, s->port[i], (int)s->pid[i],
           cluster_slot(prefix));
    show_answer(c ? redisCommand(c, "EXISTS {%s}/schema {%s}/absent", prefix, prefix) : NULL);
    if (c) show_answer(redisCommand(c, "CLUSTER NODES"));
    redisFree(c);
  }
  show_log(s);
  fflush(stdout);
}

/* ---- moving a slot ---- */

static void migrate(redisContext *from, const redisReply *keys, uint16_t to_port,
                    const char *password) {
  const char *words[9 + CLUSTER_KEYS_MAX] = {"MIGRATE", "127.0.0.1", NULL,     "",    "0",
                                             "5000",    "AUTH",      password, "KEYS"};
  size_t sizes[ARRAY_LEN(words)], count = 9;
  char port[8];
  snprintf(port, sizeof port, "%u", to_port);
  words[2] = port;
  for (size_t i = 0; i < count; i++) sizes[i] = strlen(words[i]);
  for (size_t i = 0; i < keys->elements; i++, count++) {
    words[count] = keys->element[i]->str;
    sizes[count] = keys->element[i]->len;
  }
  freeReplyObject(checked(from, redisCommandArgv(from, (int)count, words, sizes), "MIGRATE"));
}

static void migrate_all(redisContext *from, uint32_t slot, uint16_t to_port, const char *password,
                        uint32_t at_once) {
  for (bool more = true; more;) {
    redisReply *keys =
        checked(from, redisCommand(from, "CLUSTER GETKEYSINSLOT %u %u", slot, at_once),
                "CLUSTER GETKEYSINSLOT");
    more = keys->elements > 0;
    if (more) migrate(from, keys, to_port, password);
    freeReplyObject(keys);
    if (more) usleep(20000);
  }
}

void cluster_move(const struct server *s, const char *prefix, uint32_t to, uint32_t keys_at_once) {
  char source[64], target[64];
  uint32_t slot = cluster_slot(prefix), from = cluster_owner(s, prefix);
  INVARIANT(from < SERVER_NODES && from != to && keys_at_once <= CLUSTER_KEYS_MAX);
  redisContext *a = cluster_dial(s, from), *b = cluster_dial(s, to);
  INVARIANT(a && b);
  cluster_node_id(a, source);
  cluster_node_id(b, target);
  cluster_command(b, "CLUSTER SETSLOT %u IMPORTING %s", slot, source);
  cluster_command(a, "CLUSTER SETSLOT %u MIGRATING %s", slot, target);
  migrate_all(a, slot, s->port[to], s->password, keys_at_once);
  cluster_command(b, "CLUSTER SETSLOT %u NODE %s", slot, target);
  cluster_command(a, "CLUSTER SETSLOT %u NODE %s", slot, target);
  redisFree(a);
  redisFree(b);
}
