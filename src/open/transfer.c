/*
 * ff_backup, ff_restore, ff_move, ff_export, ff_import: options as callers give them, the default file; ff_check_file,
 * ff_programs.
 */
#include "open/open.h"
#include "engine/transfer/transfer.h"
#include "flowfabric/engine.h"
#include "open/selection.h"
#include "open/variables.h"

enum { URL_SIZE = PATH_MAX + 16 };

struct transfer_call {
  char url[URL_SIZE];
  struct ff_transfer_options options;
  struct ff_transfer_report report;
};

static enum ff_rc begin(struct transfer_call *c, const struct ff_transfer_options *options,
                        struct ff_error *error) {
  c->options = (struct ff_transfer_options)FF_TRANSFER_OPTIONS_INIT;
  c->report = (struct ff_transfer_report){.size = sizeof c->report};
  if (!options) return FF_OK;
  return api_sized_copy(&c->options, sizeof c->options, options, options->size, "options", error);
}

static void end(const struct transfer_call *c, struct ff_transfer_report *report) {
  if (!report || report->size < sizeof report->size) return;
  uint32_t size = report->size;
  memcpy(report, &c->report, size < sizeof *report ? size : sizeof *report);
  report->size = size;
}

static enum ff_rc given(const char *text, const char *field, struct ff_error *error) {
  if (text && *text) return FF_OK;
  return error_field(error, FF_CODE_config, field, "is required");
}

static enum ff_rc resolve(const char *url, char resolved[URL_SIZE], struct ff_error *error) {
  struct store_url store;
  struct arena arena;
  TRY(variables_reject_misspelled(VARIABLES_OF_DATA, error));
  arena_init(&arena);
  enum ff_rc rc = selection_resolve(url, &arena, &store, error);
  if (rc == FF_OK && snprintf(resolved, URL_SIZE, "%s", store.url) >= URL_SIZE)
    rc = error_set(error, FF_CODE_config, "the URL is longer than %d bytes", PATH_MAX);
  arena_fini(&arena);
  return rc;
}

/* Copies read and write the records themselves; a server has no route for that. */
static enum ff_rc no_server(const char *url, const char *field, struct ff_error *error) {
  if (!client_takes(ff_text(url))) return FF_OK;
  return error_field(error, FF_CODE_config, field,
                     "a store cannot be copied through a server; use the store's own URL, as in "
                     "the server's --store-url (sqlite:FILE, postgres://…)");
}

enum ff_rc ff_move(const char *from, const char *to, const struct ff_transfer_options *options,
                   struct ff_transfer_report *report, struct ff_error *error) {
  struct transfer_call c;
  char target[URL_SIZE] = "";
  TRY(begin(&c, options, error));
  TRY(given(from, "from", error));
  TRY(resolve(from, c.url, error));
  TRY(no_server(c.url, "from", error));
  if (!c.options.cancel) TRY(given(to, "to", error));
  if (to && *to) TRY(resolve(to, target, error));
  if (!c.options.cancel) TRY(no_server(target, "to", error));
  enum ff_rc rc = engine_move(c.url, to ? target : NULL, &c.options, &c.report, error);
  if (rc == FF_OK) end(&c, report);
  return rc;
}

/* What copies between a file and a store begin with: *url becomes the store's own form. */
static enum ff_rc begin_file(struct transfer_call *c, const struct ff_transfer_options *options,
                             const char *file, const char **url, struct ff_error *error) {
  TRY(begin(c, options, error));
  TRY(given(file, "file", error));
  TRY(resolve(*url, c->url, error));
  *url = c->url;
  return no_server(*url, "url", error);
}

enum ff_rc ff_check_file(const char *file, bool writes, struct ff_error *error) {
  TRY(given(file, "file", error));
  return engine_check_file(file, writes, error);
}

enum ff_rc ff_backup(const char *url, const char *file, const struct ff_transfer_options *options,
                     struct ff_transfer_report *report, struct ff_error *error) {
  struct transfer_call c;
  TRY(begin_file(&c, options, file, &url, error));
  TRY(engine_backup(url, file, ff_version(), &c.options, &c.report, error));
  end(&c, report);
  return FF_OK;
}

enum ff_rc ff_compact(const char *url, const struct ff_transfer_options *options,
                      struct ff_transfer_report *report, struct ff_error *error) {
  struct transfer_call c;
  TRY(begin_file(&c, options, "-", &url, error));
  TRY(engine_compact(url, &c.options, &c.report, error));
  end(&c, report);
  return FF_OK;
}

enum ff_rc ff_restore(const char *file, const char *url, const struct ff_transfer_options *options,
                      struct ff_transfer_report *report, struct ff_error *error) {
  struct transfer_call c;
  TRY(begin_file(&c, options, file, &url, error));
  TRY(engine_restore(file, url, &c.options, &c.report, error));
  end(&c, report);
  return FF_OK;
}

enum ff_rc ff_export(const char *url, const char *id, const char *file,
                     const struct ff_transfer_options *options, struct ff_transfer_report *report,
                     struct ff_error *error) {
  struct transfer_call c;
  TRY(begin_file(&c, options, file, &url, error));
  TRY(given(id, "id", error));
  TRY(engine_export(url, id, file, ff_version(), &c.options, &c.report, error));
  end(&c, report);
  return FF_OK;
}

enum ff_rc ff_import(const char *file, const char *url, const struct ff_transfer_options *options,
                     struct ff_transfer_report *report, struct ff_error *error) {
  struct transfer_call c;
  TRY(begin_file(&c, options, file, &url, error));
  TRY(engine_import(file, url, &c.options, &c.report, error));
  end(&c, report);
  return FF_OK;
}

enum ff_rc ff_programs(const char *url, void (*each)(void *user, const struct ff_program *),
                       void *user, struct ff_error *error) {
  char resolved[URL_SIZE];
  TRY(given(url, "url", error));
  TRY(resolve(url, resolved, error));
  if (client_takes(ff_text(resolved)))
    return error_field(error, FF_CODE_config, "url",
                       "the programs that use a store cannot be listed through a server; use the "
                       "store's own URL, as in the server's --store-url (postgres://…)");
  return engine_programs(resolved, each, user, error);
}
