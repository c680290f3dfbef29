/*
 * Opening and closing an engine, the shape every operation shares, and reflection over all of them.
 *
 * An engine is one opened store with its batch executor and scanners. It is free-threaded: any
 * number of threads may call any operation at the same time. Opening the same file twice in one
 * process gives the same engine (CP-9).
 *
 * Without memory for large arguments a call answers no_memory and has done nothing. Without memory for anything else,
 * answers included, the process stops with a message (abort): all acknowledged changes are in the store.
 */
#ifndef FLOWFABRIC_ENGINE_H
#define FLOWFABRIC_ENGINE_H

#include "flowfabric/base.h"
#include "flowfabric/error.h"
#include "flowfabric/handle.h"
#include "flowfabric/words.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_engine;

/* Severity of a log line. */
enum ff_log_level { FF_LOG_ERROR, FF_LOG_WARN, FF_LOG_INFO, FF_LOG_DEBUG };

/* How to open. Initialise with FF_OPEN_OPTIONS_INIT; a zero member means its default. The retentions and
 * auto_reclaim_delay_ms are saved in the store, and can only raise a saved value (see ff_set_config). */
struct ff_open_options {
  uint32_t size;            /* sizeof(struct ff_open_options) */
  uint32_t flow_partitions; /* 0 = $FF_FLOW_PARTITIONS, else as stored, else 256; a difference to
                               what is stored refuses (PT-4) */
  bool no_scanners;         /* run no background scanners until ff_start_scanners (OP-5) */
  bool dev_mode;            /* consent to a store that can lose acknowledged work (CP-8) */
  uint32_t inbox_limit;     /* operations waiting at most, beyond: resource_exhausted; 0 = 65,536 */
  uint32_t batch_limit;     /* operations per transaction at most; 0 = 1,024 */
  int64_t retention_ms;     /* how long finished runs are stored; 0 = $FF_RETENTION_MS, or else 14
                               days for failed and timed-out runs and 1 day for others (PO-15) */
  int64_t auto_reclaim_delay_ms; /* 0 = $FF_AUTO_RECLAIM_DELAY_MS or 5,000; -1 = off; 1 = at once
                                    (PO-16) */
  uint64_t max_payload_bytes;    /* input payloads and results; 0 = 16 MiB (LM-35) */
  int64_t event_retention_ms;    /* 0 = $FF_OUTBOX_RETENTION_MS or 86,400,000 (SU-80) */
  void (*log)(void *user, enum ff_log_level level,
              const char *message); /* NULL = standard error; any thread */
  void *log_user;
  int64_t (*clock_ms)(
      void *user); /* NULL = the store's clock; for tests; must never go backwards */
  void *clock_user;
  uint64_t seed; /* 0 = from the kernel; anything else makes ids and jitter repeatable, for tests */
  uint32_t async_limit; /* calls of the _async forms whose callback has not run, parked ones too, beyond:
                           resource_exhausted; 0 = 65,536 */
  uint64_t async_bytes_limit; /* bytes of their copied arguments; 0 = 256 MiB */
  uint32_t max_stream_ops; /* read_stream and tail_stream at the same time, waiting ones included; 0 =
                              $FF_MAX_CONCURRENT_STREAM_OPS or 64; at most 1,000,000 */
  uint32_t cascade_steps;  /* members ended and edges resolved by one transaction at most, but for edges
                              that decide nothing any more; the rest follows in others; 0 = 256;
                              16..4,096 */
  bool share; /* serve the SQLite file to other processes at <file>.sock, or join its owner and take over later */
  const char *api_token; /* the token sent to a server (http and https; borrowed for the call); NULL =
                            $FF_API_TOKEN, "" = none */
  bool upgrade; /* raises the format of a PostgreSQL or Valkey store now, which locks out the engines of earlier
                   versions even if they are connected */
  bool keep_schema; /* for a look: a SQLite file of another version is refused, not brought up to date; mode=ro
                       reads it as it is */
  bool console; /* pages for people in a browser, and the HTTP API, for this machine alone: ff_console_url says where */
};
#ifdef __cplusplus
#define FF_OPEN_OPTIONS_INIT (ff_sized<struct ff_open_options>(sizeof(struct ff_open_options)))
#else
#define FF_OPEN_OPTIONS_INIT \
  { .size = sizeof(struct ff_open_options) }
#endif

/*
 * Opens a store and the engine on it: connects, brings the schema up to date, checks the deployment
 * record, starts scanners.
 *
 * url: a file name such as "shop.db", "sqlite:<path>", "sqlite::memory:", "memory:", "memory:<name>", or a PostgreSQL
 * or Valkey URL. An empty string is an error. NULL is the store that $FF_URL or $FF_STORE_URL selects, or else the
 * default file (flowfabric.db in $FF_DATA_DIR, else in the XDG state directory). Parameters of
 * sqlite: mode=ro, synchronous=full|extra|normal|off, pool=N, wal=0|1; "sqlite:?pool=8" is the default file with
 * parameters. options NULL = all defaults. error may be NULL. On success *out must be closed with ff_close.
 * Blocks while it opens; any thread. An engine starts threads of its own, and when eight or more calls come at the
 * same time one more for each writer of its store (SQLite has one). A new store gets a secret for waitpoint tokens:
 * $FF_WAITPOINT_HMAC_SECRET (hex digits, better 64), else a random one; a stored one stays.
 *
 * One process owns a SQLite file. Opening one that is owned gives a client of its owner, if the owner is an SDK, a
 * server or a program that opened it with `share`. The calls are the same, and go through the socket <file>.sock, which
 * only its user can reach. With `share`, the program takes the file over five seconds after its owner has exited, and
 * the engine stays valid. Without `share`, calls then fail with transport until you open the file again. With mode=ro,
 * the engine neither serves the file nor joins its owner.
 *
 * "http://<host>[:<port>][?timeout_ms=N]" is an engine behind ff-server. Without a port it means 80, or
 * 443 for https, whereas ff-server listens on 9090 by default. It has the same handle
 * and calls, each one POST over a kept connection. "https://…[?tls_ca=FILE]" the same with TLS: the
 * server's chain and name are verified against the system's authorities, or those in FILE or
 * $FF_TLS_CA. The token is the option api_token, else $FF_API_TOKEN; without one, on a server that
 * wants one, only deliver_signal works, by its waitpoint_token. The other options belong to the server,
 * but for async_limit (at most 256, a thread each). Opens of one server with the same token, or none,
 * share an engine. An answer may take timeout_ms (30,000) and what the call waits for besides; later:
 * timeout, the outcome is unknown, as it is after transport.
 * Claims, appends and waitpoints get a request id when they have none, so that they can be repeated;
 * calls that can be, and those that never left, are tried again for a moment when the server is away.
 *
 * A fork leaves an engine with the parent, which goes on undisturbed. In the child its calls answer unavailable and
 * ff_close returns at once; open it there anew. A SQLite file that was open at the fork stays with the parent, too: a
 * child opens it as a client when the parent shares it, and a program that becomes a daemon does that first. Engines
 * behind http and https work in the child as they are. A fork waits for logins to PostgreSQL, half a second at most.
 *
 * Errors: config (unknown scheme or parameter, bad option, a server that is not who it should be: the
 * context `tls` says why; the context `waits_for` marks what may pass: `upgrade`, the server is too old,
 * and `host`, its name is not known), unauthorized (a server's: a wrong token), unavailable (a module is
 * missing, which the context `module` names; the store has moved; with `waits_for` `schema` it needs a change
 * that the option upgrade allows, or that keep_schema forbids),
 * requires_dev_mode, transport (cannot open; the detail names the path), timeout (no answer of a
 * server), store_busy (another process owns the file and does not share it, with `share` for five
 * seconds; the detail names the owner; in a callback also: this
 * process is closing it, which may be waiting for that callback), store_read_only, schema_too_new,
 * corruption (partition_mismatch).
 */
FF_API FF_MUST_USE enum ff_rc ff_open(const char *url, const struct ff_open_options *options,
                                      struct ff_engine **out, struct ff_error *error);

/*
 * Starts the background scanners of an engine that was opened with no_scanners. They process overdue
 * work first, and run until the engine's last ff_close. Any thread may call this, and it does no I/O.
 *
 * Sets `*started` to true in the one call that starts the scanners, and to false in all others.
 * started and error may be NULL. If the engine is a client of a server or of a file's owner, the call
 * succeeds without starting anything, because that process controls its own scanners.
 *
 * Errors: store_read_only (mode=ro), unavailable (the engine is closing, or was opened before a fork).
 */
FF_API FF_MUST_USE enum ff_rc ff_start_scanners(struct ff_engine *engine, bool *started,
                                                struct ff_error *error);

/* Stops taking calls, waits until every call under way has been answered, then releases the engine.
 * NULL is a no-op. Call once per ff_open; no other thread may use the engine afterwards. In a
 * callback of an asynchronous call it returns at once and the last close of an engine goes on behind
 * it: a callback may close the engine that called it. */
FF_API void ff_close(struct ff_engine *engine);

/* Stops taking blocking calls and waits for those under way (CP-7). Errors: timeout after
 * grace_ms. The engine must still be closed. */
FF_API FF_MUST_USE enum ff_rc ff_shutdown_prepare(struct ff_engine *engine, int64_t grace_ms,
                                                  struct ff_error *error);

/* "memory", "sqlite" or "postgres"; a remote engine answers the server's. No I/O, any thread (CP-1). */
FF_API const char *ff_backend_label(const struct ff_engine *engine);
/* The durability that the store states, for example "fsync". No I/O. */
FF_API const char *ff_durability(const struct ff_engine *engine);
/* Where a browser on this machine finds the console; "" without `console`, and for an http:// or https:// URL. Only
 * this user and root can use it. The URL contains an access token if the system can't identify a connection's user,
 * or if another process shares the file and therefore serves the console. */
FF_API const char *ff_console_url(const struct ff_engine *engine);
/* The library's version, for example "0.7.0". */
FF_API const char *ff_version(void);

/* A new version-7 uuid, for arguments that want one of the caller's (signal_id, suspension_id …). Mint
 * it once and repeat the call with it: that is what makes the call repeatable. Any thread. */
FF_API void ff_new_uuid(struct ff_id *out);

/* Releases what a result owns and sets its memory to NULL. Every result struct begins with
 * `struct ff_memory *memory`; texts, bytes and lists of a result point into it and must not be used
 * afterwards. Safe on a zeroed result and on one already cleared. */
struct ff_memory;
FF_API void ff_clear(void *result);

/*
 * Every operation `op` has this shape (FF_OPERATION declares both forms):
 *
 *   enum ff_rc ff_op(engine, const struct ff_op_args *args, struct ff_op_result *result, struct
 * ff_error *error); enum ff_rc ff_op_async(engine, args, done, user, error);
 *
 * args: initialise with FF_ARGS(op), or write FF_WITH(op, .member = value, …) in the call; the memory that it points to
 * is borrowed for the call (blocking) or copied before return (async). result: overwritten; on success release it with
 * ff_clear; on error it is zeroed. The blocking form takes NULL when the answer is not wanted. error may be NULL.
 * Blocking form: blocks until the outcome is durable as far as the store states; any thread. Async form: returns FF_OK
 * once the call is taken; done is then called exactly once, from another thread or a later call of this thread's, never
 * inside ff_op_async; done may move the result out, else it is cleared when done returns; done must not block.
 *
 * Beside the errors each operation names, all of them can answer: invalid_input (an argument
 * outside its limits; field names it), corruption (stored data does not parse), retry_exhausted
 * (many lost races), resource_exhausted (inbox full), transport, store_busy, store_full,
 * store_read_only, unavailable (the engine is closing, or was opened before a fork).
 *
 * The properties after the name are strings, and lists are separated by spaces. The compiler ignores them. The build
 * derives the operation table, the access rules and openapi.json from them. The first four are mandatory.
 *
 *   .summary         one line of up to 60 characters, shown by `ff ops`
 *   .class           write, read, wait, composite or admin (enum ff_operation_class)
 *   .scopes          the token scopes that may call it over HTTP: read, submit, work, operate, admin or any
 *   .route           where a sharded store runs it: run, flow, home, all or another route of doc/internals/shards.md
 *   .credentials     the scope that sees handles, lease IDs and tokens in the result; caller if every caller does
 *   .audit           always adds it to the audit log (audit.h); submission does so if FF_AUDIT is all; override
 *                    does so for the source operator_override, which needs admin
 *   .required        the arguments that have no default
 *   .outcomes        the values of the result's field `outcome`
 *   .empty_outcomes  further outcomes, which come without any other field
 *   .runs_in         transaction, reader (the default of read and wait) or engine (if it needs several transactions)
 */
#define FF_OPERATION(op, ...)                                                            \
  FF_API enum ff_rc ff_##op(struct ff_engine *engine, const struct ff_##op##_args *args, \
                            struct ff_##op##_result *result, struct ff_error *error);    \
  FF_API enum ff_rc ff_##op##_async(                                                     \
      struct ff_engine *engine, const struct ff_##op##_args *args,                       \
      void (*done)(void *user, enum ff_rc rc, struct ff_##op##_result *result,           \
                   const struct ff_error *error),                                        \
      void *user, struct ff_error *error)

/* The field `size` of the arguments holds the sizes of the caller's structs: the arguments in its low half, and the
 * result in its high half. Both structs can therefore grow at their end without breaking existing programs. FF_ARGS
 * and FF_WITH set the field. If you pass a result but not its size, the blocking form fails with invalid_input. */
#define FF_SIZES(op) \
  ((uint32_t)(sizeof(struct ff_##op##_args) | sizeof(struct ff_##op##_result) << 16))

#ifdef __cplusplus
#define FF_ARGS(op) (ff_sized<struct ff_##op##_args>(FF_SIZES(op)))
#else
#define FF_ARGS(op) \
  { .size = FF_SIZES(op) }
/* Arguments where they are needed, in C; members that are not named have their defaults:
 *   ff_submit(engine, FF_WITH(submit, .lane_id = lane, .priority = 5), &result, &error) */
#define FF_WITH(...) FF_WITH_(__VA_ARGS__, )
#define FF_WITH_(op, ...) \
  (&(const struct ff_##op##_args){.size = FF_SIZES(op), __VA_ARGS__})
#endif

/* ---- reflection: what bindings, the command line and test scripts are made from ---- */
enum ff_field_type {
  FF_FIELD_BOOL,
  FF_FIELD_I32,
  FF_FIELD_U32,
  FF_FIELD_I64,
  FF_FIELD_U64,
  FF_FIELD_TEXT,   /* struct ff_str */
  FF_FIELD_BYTES,  /* struct ff_bytes */
  FF_FIELD_WORD,   /* uint8_t, an enum of words.h; `words` says which */
  FF_FIELD_ID,     /* struct ff_id, results only */
  FF_FIELD_HANDLE, /* struct ff_handle */
  FF_FIELD_STRS,   /* struct ff_strs */
  FF_FIELD_PAIRS,  /* struct ff_pairs */
  FF_FIELD_STRUCT, /* a nested struct described by `fields` */
  FF_FIELD_LIST,   /* { const struct X *items; size_t count; } of structs described by `fields` */
  FF_FIELD_ERROR,  /* struct ff_error, in the slots of many-forms */
  FF_FIELD_F64     /* double */
};
/* `words` of a text that is a credential: forms meant for people and logs never show it. */
#define FF_FIELD_SECRET (-2)
/* `words` of bytes beside a member `encoding`: where that is utf8, JSON has them as text, else base64. */
#define FF_FIELD_ENCODED (-3)
/* `words` of a text that is the policy of an execution: ff_policy_members. */
#define FF_FIELD_POLICY (-4)
/* `words` of another text that holds JSON. */
#define FF_FIELD_JSON (-7)
/* `words` of an I64 that is a length in ms; all others are times, ms since the epoch. */
#define FF_FIELD_LENGTH (-5)
/* `words` of a list that is mostly empty: JSON leaves it out then. */
#define FF_FIELD_RARE (-6)
struct ff_field {
  const char *name;
  enum ff_field_type type;
  uint32_t offset;
  int words;                      /* enum ff_word_enum; -1 when not a word, or one of these five */
  const struct ff_struct *fields; /* of STRUCT and LIST, else NULL */
};
struct ff_struct {
  const char *name;
  uint32_t size;
  uint32_t field_count;
  const struct ff_field *fields;
};
enum ff_operation_class {
  FF_OPERATION_WRITE,
  FF_OPERATION_READ,
  FF_OPERATION_WAIT,
  FF_OPERATION_COMPOSITE,
  FF_OPERATION_ADMIN
};
struct ff_operation {
  const char *name; /* the one name of the operation */
  enum ff_operation_class class_;
  const struct ff_struct *args, *result;
  const char *summary; /* one line for people, without a full stop */
};
/* Every operation this library offers, in a stable order. *count receives how many. Static
 * data, any thread. */
FF_API const struct ff_operation *ff_operations(size_t *count);
/* The operation of that name, NULL when there is none. */
FF_API const struct ff_operation *ff_operation_find(struct ff_str name);
/* Calls any operation through its description; args and result are the structs op->args and
 * op->result describe. */
FF_API FF_MUST_USE enum ff_rc ff_call(struct ff_engine *engine, const struct ff_operation *op,
                                      const void *args, void *result, struct ff_error *error);
/* The asynchronous form of any operation, as FF_OPERATION says it: args are copied, done is called
 * exactly once when this answers FF_OK, with the result struct op->result describes. */
FF_API FF_MUST_USE enum ff_rc ff_call_async(struct ff_engine *engine, const struct ff_operation *op,
                                            const void *args,
                                            void (*done)(void *user, enum ff_rc rc, void *result,
                                                         const struct ff_error *error),
                                            void *user, struct ff_error *error);

/* Ends the waiting of a call made by ff_call_async with this `user`: it is answered as if its time
 * were over, for a caller who is not interested any more. False when no such call waits: it is at
 * work, or answered (ask again, should it matter), or the engine is a remote one. Any thread. */
FF_API bool ff_end_wait(struct ff_engine *engine, const void *user);

#ifdef __cplusplus
}
#endif
#endif
