/*
 * ff mcp: a Model Context Protocol server over standard input and output (doc/guides/mcp.md).
 *
 *   command.c      the command, and the loop that reads lines
 *   protocol.c     JSON-RPC messages and protocol versions
 *   tools.c        the table of tools, and their schemas
 *   arguments.c    checks a call's arguments against that table
 *   read_tools.c, logs.c, write_tools.c    the tools
 *   result.c       limits the size of a result and marks it as data
 *
 * The tools reach the engine only through the public API. They share the parser and the JSON of /v1/runs (wire/runs.h),
 * so that a run looks the same everywhere. Nothing here calls the operating system.
 */
#ifndef CLI_MCP_MCP_H
#define CLI_MCP_MCP_H

#include "base/json/json_scan.h"
#include "flowfabric/flowfabric.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

enum {
  MCP_MESSAGE_MAX = 1 << 20, /* bytes of a request, without its line end */
  MCP_DATA_MAX = 48 << 10,   /* bytes of a result's `data` */
  MCP_PARAMETERS_MAX = 16
};

/* ---- protocol.c ---- */

struct mcp_server {
  bool allow_writes;
  struct ff_str namespace_;
  /* The store is open only during a call, so that an idle server never owns a SQLite file. */
  enum ff_rc (*open)(void *user, bool for_writing, struct ff_engine **, struct ff_error *);
  void *user;
};

/* Appends the response to one message, on one line and without a line end. A notification gets none. A message above
 * MCP_MESSAGE_MAX is rejected, so the caller may pass only its first MCP_MESSAGE_MAX + 1 bytes. */
void mcp_handle_message(const struct mcp_server *, struct ff_str message, struct buffer *response);

/* The value of a JSON string. Absent if `json` is not a string, or has half a surrogate pair. */
struct ff_str mcp_decode_string(struct ff_str json, struct arena *);

/* ---- tools.c ---- */

enum mcp_type { MCP_STRING, MCP_INTEGER, MCP_BOOLEAN, MCP_OBJECT, MCP_ANY };
struct mcp_parameter {
  const char *name;
  enum mcp_type type;
  const char *description;
  bool required;
  int64_t minimum, maximum; /* of an integer */
};

enum mcp_effect { MCP_READS, MCP_ADDS, MCP_DESTROYS };
struct mcp_call;
struct mcp_tool {
  const char *name, *title, *description;
  enum mcp_effect effect;
  bool idempotent;
  /* Parameters that this route also has are parsed into mcp_call.request. NULL = none. */
  const struct run_route *route;
  uint32_t page;       /* the default of `limit`; 0 = the result has no list */
  const char *returns; /* the properties of `data`, as JSON Schema */
  enum ff_rc (*run)(struct mcp_call *);
  struct mcp_parameter parameters[MCP_PARAMETERS_MAX]; /* ended by a row without a name */
};

const struct mcp_tool *mcp_find_tool(struct ff_str name);
/* Appends the array that tools/list returns. */
void mcp_write_tools(struct buffer *, bool allow_writes);

/* ---- arguments.c ---- */

struct mcp_call {
  const struct mcp_server *server;
  const struct mcp_tool *tool;
  struct arena *arena;
  struct ff_str values[MCP_PARAMETERS_MAX]; /* JSON as it is written, in the order of the parameters */
  struct run_request request;
  uint32_t page; /* the most items to return */
  struct ff_engine *engine;
  struct ff_str run_id; /* of the run that the `run` argument names */
  struct buffer data;   /* holds `{`, and the tool appends the fields of its result */
  struct ff_error error;
};

/* Fills `values`, `request` and `page`. `arguments` is a valid JSON object. */
enum ff_rc mcp_read_arguments(struct mcp_call *, struct ff_str arguments) MUST_USE;
/* Absent if the call has no such argument. */
struct ff_str mcp_string(const struct mcp_call *, const char *name);
int64_t mcp_integer(const struct mcp_call *, const char *name, int64_t otherwise);

/* ---- the tools ---- */

/* Sets run_id from a run's ID, its key or a unique prefix of its ID. */
enum ff_rc mcp_find_run(struct mcp_call *, struct ff_str name) MUST_USE;
/* Appends `run` and `why`. */
enum ff_rc mcp_write_run(struct mcp_call *, bool with_values) MUST_USE;
/* Appends `logs`: the last lines before the line number `before`. attempt -1 = the latest. */
enum ff_rc mcp_write_logs(struct mcp_call *, int64_t attempt, uint64_t before) MUST_USE;

enum ff_rc mcp_list_tasks(struct mcp_call *), mcp_search_runs(struct mcp_call *),
    mcp_describe_run(struct mcp_call *), mcp_list_steps(struct mcp_call *),
    mcp_read_logs(struct mcp_call *), mcp_get_statistics(struct mcp_call *),
    mcp_preview_retry(struct mcp_call *), mcp_start_run(struct mcp_call *),
    mcp_signal_run(struct mcp_call *), mcp_approve_run(struct mcp_call *),
    mcp_cancel_run(struct mcp_call *), mcp_retry_run(struct mcp_call *);

/* ---- result.c ---- */

/* Runs a tool and appends the fields of its CallToolResult. */
void mcp_call_tool(const struct mcp_server *, const struct mcp_tool *, struct ff_str arguments,
                   struct arena *, struct buffer *out);
/* Appends the compact form of a tool's JSON, with each string and each of the user's values cut to about `value_max`
 * bytes. Returns whether anything was cut. */
bool mcp_shorten(struct buffer *out, struct ff_str json, size_t value_max);

#endif
