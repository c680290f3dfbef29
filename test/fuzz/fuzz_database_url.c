/*
 * Database URLs as `ff-server --join` takes them. The name that is shown never has credentials.
 */
#include "fuzz.h"

#include "daemon/database_url.h"

const struct ff_str fuzz_seeds[] = {
    SEED("postgresql+asyncpg://u:p@s/s?w@[::1]:1,db2/shop?ssl=true&options=-c+a%3D5"),
    SEED("jdbc:postgresql://ep-pooler.eu.neon.tech:5/db?user=a@b&password=p"),
    SEED("postgres://u@a.supabase.com:6543/postgres?pgbouncer=true"),
    SEED("rediss://:p@cache/?db=3&ssl_cert_reqs=none&ssl_ca_certs=/ca.pem"),
    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct arena arena;
  struct database_url url;
  arena_init(&arena);
  if (database_url_parse(text_of((const char *)data, size), &arena, &url) == DATABASE_URL_OK) {
    const char *hosts = url.shown.ptr + strlen(url.scheme) + strlen("://");
    INVARIANT(strlen(url.secret.ptr) == url.secret.len && strstr(url.secret.ptr, hosts));
    INVARIANT(strcspn(hosts, "@") >= strcspn(hosts, "/"));
  }
  arena_fini(&arena);
  return 0;
}
