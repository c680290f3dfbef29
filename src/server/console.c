/*
 * Serves the console's files and their HTTP headers. console/ builds the files, and CMake embeds them as arrays.
 */
#include "server/impl.h"

#include "console_dist.h"

/* The page may run only its own script, connect only to this server, and not be framed. No payload can make it load
 * anything else, and trusted types prevent text from becoming markup. */
#define POLICY                                                                              \
  "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "      \
  "connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; "         \
  "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"    \
  "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"                     \
  "Cross-Origin-Opener-Policy: same-origin\r\nCross-Origin-Resource-Policy: same-origin\r\n"

/* The page is always revalidated. It refers to its script and style by digest, so those can be cached forever. */
#define PAGE "text/html; charset=utf-8", POLICY "Cache-Control: no-cache\r\n"
#define KEPT POLICY "Cache-Control: public, max-age=31536000, immutable\r\n"
#define BYTES(bytes) {(const char *)(bytes), sizeof(bytes)}

static const struct console_file {
  const char *path, *type, *headers;
  struct ff_str text;
} files[] = {{"/", PAGE, BYTES(console_html)},
             {"/console", PAGE, BYTES(console_html)},
             {"/console/app.js", "text/javascript; charset=utf-8", KEPT, BYTES(console_js)},
             {"/console/app.css", "text/css; charset=utf-8", KEPT, BYTES(console_css)}};

bool console_find(struct connection *c, struct ff_str path) {
  struct request *r = &c->request;
  for (size_t i = 0; i < ARRAY_LEN(files) && !r->file; i++)
    if (text_equal_c(path, files[i].path)) r->file = &files[i];
  if (!r->file) return false;
  r->route = ROUTE_CONSOLE;
  r->path = r->file->path;
  return true;
}

struct ff_str console_strip_base(const struct server_options *o, struct ff_str target,
                                 struct arena *arena) {
  if (!o->base_path || !text_starts_with(target, o->base_path)) return target;
  size_t len = strlen(o->base_path);
  struct ff_str rest = text_of(target.ptr + len, target.len - len);
  if (!rest.len || rest.ptr[0] == '?') return arena_printf(arena, "/" TEXT_FMT, TEXT_ARG(rest));
  return rest.ptr[0] == '/' ? rest : target;
}

void console_take_stray(struct connection *c, const struct http_head *h) {
  const struct server_options *o = &c->loop->server->options;
  if (!o->console || o->metrics_only || !text_equal_c(h->method, "GET")) return;
  if (text_starts_with(h->target, "/v1/")) return;
  if (!text_starts_with(http_header(h, "accept", NULL), "text/html")) return;
  c->request.route = ROUTE_CONSOLE;
  c->request.path = "/";
  buffer_clear(&c->target);
  buffer_append_text(&c->target, h->target);
}

/* Redirects `/executions` to `/#/executions`. The console reports unknown pages. */
static void redirect(struct connection *c) {
  struct buffer location;
  buffer_init(&location);
  const char *base = c->loop->server->options.base_path;
  buffer_printf(&location, "Location: %s/#" TEXT_FMT "\r\n", base ? base : "",
                TEXT_ARG(buffer_text(&c->target)));
  buffer_append_char(&location, '\0');
  answer_begin(c, 302, TEXT_LIT(""), location.ptr);
  buffer_fini(&location);
}

/* Relative links would miss the base path if the page's URL has no trailing slash. */
static struct ff_str with_base_path(struct ff_str page, const char *base, struct buffer *out) {
  buffer_clear(out);
  for (size_t at = 0; at < page.len; at++) {
    bool is_link = text_starts_with(text_of(page.ptr + at, page.len - at), "./console/");
    if (is_link) buffer_append_c(out, base);
    else buffer_append_char(out, page.ptr[at]);
  }
  return buffer_text(out);
}

void console_answer(struct connection *c) {
  const struct console_file *file = c->request.file;
  if (!file) {
    redirect(c);
    return;
  }
  c->request.content_type = file->type;
  const char *base = c->loop->server->options.base_path;
  bool is_page = file->text.ptr == (const char *)console_html;
  answer_begin(c, 200,
               base && is_page ? with_base_path(file->text, base, &c->loop->scratch) : file->text,
               file->headers);
}
