/*
 * A store URL is rejected with a message, or has a plain form that parses to itself. The name that is shown for a
 * database never has credentials.
 */
#include "fuzz.h"

#include "base/net/store_url.h"

const struct ff_str fuzz_seeds[] = {
    SEED("postgresql+asyncpg://u:p@s/s@[::1]:1,db/shop?ssl=true"),
    SEED("jdbc:postgresql://db/shop?user=u&password=a@b&options=a+b"),
    SEED("rediss://:p@cache:6380/?db=3&ssl_cert_reqs=none"),
    SEED("jdbc:postgresql://ep-pooler.eu.neon.tech:5/db?user=a@b&password=p"),
    SEED("postgres://u@a.supabase.com:6543/postgres?pgbouncer=true"),
    SEED("host=db dbname = shop password='a \\'b'"),
    SEED("sqlite:file:///what%3F.db?mode=ro"),
    SEED("data/what?%41.db"),
    SEED("HTTPS://ff.example/prefix"),
    SEED("localhost:9090"),
    SEED("memory:name"),
    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct store_url first, second;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  const char *text = arena_text(&arena, text_of(size ? (const char *)data : "", size)).ptr;
  if (store_url_parse(text, &arena, &first, &error) != FF_OK) {
    INVARIANT(error.code == FF_CODE_config && text_is_utf8(ff_text(error.detail)));
  } else {
    INVARIANT(store_url_parse(first.url, &arena, &second, &error) == FF_OK);
    INVARIANT(first.kind == second.kind && strcmp(first.url, second.url) == 0);
    INVARIANT(text_equal(ff_text(first.path), ff_text(second.path)));
    bool has_keywords = strncmp(first.url, "postgres:///?", 13) == 0; /* its host may be anything */
    if (!has_keywords && (first.kind == STORE_URL_POSTGRES || first.kind == STORE_URL_VALKEY)) {
      const char *hosts = strstr(first.name, "://");
      INVARIANT(!hosts || strcspn(hosts + 3, "@") >= strcspn(hosts + 3, "/"));
    }
  }
  arena_fini(&arena);
  return 0;
}
