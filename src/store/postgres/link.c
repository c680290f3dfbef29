/*
 * Attaches our own state to a libpq connection. PQfinish frees it.
 */
#include "store/postgres/connection.h"

#include <libpq-events.h>
#include <stdlib.h>

static int on_event(PGEventId event, void *info, void *link) {
  (void)info;
  if (event == PGEVT_CONNDESTROY) free(link);
  return true;
}

void postgres_link_attach(PGconn *conn) {
  struct postgres_link *link = heap_zalloc(sizeof *link);
  bool attached = PQregisterEventProc(conn, on_event, "flowfabric", link) &&
                  PQsetInstanceData(conn, on_event, link);
  INVARIANT(attached);
  snprintf(link->tag, sizeof link->tag, POSTGRES_TAG_PREFIX "%016llx",
           (unsigned long long)random_u64());
}

struct postgres_link *postgres_link(const PGconn *conn) { return PQinstanceData(conn, on_event); }
