/*
 * The tests of lost connections that PostgreSQL and Valkey share: see lost_connections.h.
 */
#include "test/store/lost_connections.h"

void url_on(uint16_t port, const char *name, const char *more, char *out, size_t size) {
  if (server.kind == SERVER_POSTGRES)
    snprintf(out, size, "postgres://ff:%s@127.0.0.1:%u/postgres?sslmode=disable&schema=%s%s",
             server.password, port, name, more);
  else
    snprintf(out, size, "valkey://default:%s@127.0.0.1:%u?prefix=%s%s", server.password, port, name,
             more);
}

void cuts_at_every_request(void **state) {
  (void)state;
  char direct[256], through[256];
  uint16_t port;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  assert_non_null(proxy);
  url_on(server.port[0], "cuts", "", direct, sizeof direct);
  url_on(port, "cuts", "", through, sizeof through);
  check_cuts(direct, through, proxy);
  cut_proxy_stop(proxy);
}

void readers_survive_lost_connections(void **state) {
  (void)state;
  char url[256];
  uint16_t port;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  url_on(port, "readers", "", url, sizeof url);
  check_lost_readers(url, proxy);
  cut_proxy_stop(proxy);
}

void a_restarted_server_is_found_again(void **state) {
  (void)state;
  char url[256];
  url_on(server.port[0], "restart", "", url, sizeof url);
  check_restart(url);
}

void hints_reach_other_processes(void **state) {
  (void)state;
  char url[256];
  url_on(server.port[0], "hints", "", url, sizeof url);
  check_hints(url);
}

void subscribers_outlive_their_connections(void **state) {
  (void)state;
  char direct[256], through[256];
  uint16_t port;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  url_on(server.port[0], "subscribers", "", direct, sizeof direct);
  url_on(port, "subscribers", "", through, sizeof through);
  check_subscriber(direct, through, proxy);
  check_deafness(through, proxy);
  cut_proxy_stop(proxy);
}
