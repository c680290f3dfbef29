/*
 * What the files of `ff bench` share: the options, lines, clocks and distributions, stores, loads
 * and the floor probe.
 *
 * bench.c chooses and prints, store.c places files, measure.c measures, load.c drives the load of `throughput`,
 * floor.c is the bare probe; one file per workload stands on them. Everything is public API except the floor.
 */
#ifndef BENCH_BENCH_H
#define BENCH_BENCH_H

#include "cli/cli.h"

#include <limits.h>
#include <math.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/types.h>

/* ---- the invocation (bench.c) ---- */
enum bench_work {
  BENCH_IDLE, /* first: it measures the process while it is small */
  BENCH_THROUGHPUT,
  BENCH_ASYNC,
  BENCH_BULK,
  BENCH_TYPICAL,
  BENCH_TAGS,
  BENCH_LATENCY,
  BENCH_SIGNAL,
  BENCH_TAIL,
  BENCH_GROWTH,
  BENCH_FRAMES,
  BENCH_FEED,
  BENCH_STEPS,
  BENCH_STEPS_KEPT,
  BENCH_STEPS_ASLEEP,
  BENCH_STEPS_WAKE,
  BENCH_SCHEDULES,
  BENCH_SCHEDULES_IDLE,
  BENCH_CHAIN,
  BENCH_CHAIN_64,
  BENCH_FANOUT,
  BENCH_DIAMOND,
  BENCH_ROUTING,
  BENCH_QUORUM,
  BENCH_CANCEL,
  BENCH_BUDGET,
  BENCH_LIMITS,
  BENCH_LIMITS_ONE,
  BENCH_LIMITS_WAITING,
  BENCH_STEADY,
  BENCH_HTTP_IDLE,
  BENCH_HTTP_THROUGHPUT,
  BENCH_HTTP_BULK,
  BENCH_HTTP_LATENCY,
  BENCH_HTTP_SIGNAL,
  BENCH_HTTP_STEADY,
  BENCH_WORKS
};
enum bench_store_kind { BENCH_STORE_FILE, BENCH_STORE_MEMORY, BENCH_STORE_OTHER };

struct bench {
  struct cli *cli;
  /* options; 0 = the workload's own */
  int64_t n, callers, seconds, runs, rate_per_s;
  int64_t payload_bytes, bulk, stored;
  bool no_floor, full_floor;
  /* the place (store.c) */
  enum bench_store_kind kind;
  const char *url;          /* as given, NULL = scratch files only */
  const char *parameters;   /* of a sqlite URL: "?…" or "" */
  char directory[PATH_MAX]; /* where scratch files and the floor's file go */
  bool made_parent, made_directory, in_memory;
  bool served; /* stores are opened through a server of their own (http.*) */
  unsigned serial;
  /* what an earlier workload of this call found */
  double measured_per_s; /* lifecycles of `throughput`, 0 = not measured */
  unsigned lines;
};

/* One result. NAN = null. */
struct bench_line {
  const char *work;
  const char *durability; /* as the store states it */
  uint64_t n;
  double per_s, p50_ms, p99_ms, p999_ms, floor_per_s;
  char note[1024];
};
void bench_line_init(struct bench_line *line, const char *work, const char *durability, uint64_t n);
void bench_line_note(struct bench_line *line, const char *format, ...)
    CLI_PRINTF(2, 3); /* appends; "; " between */
void bench_print(struct bench *b, const struct bench_line *line);
/* True once SIGINT or SIGTERM came: workloads stop at the next step. */
bool bench_stopped(void);

/* Each prints its lines and answers an exit code. */
int bench_throughput(struct bench *b); /* throughput.c */
int bench_async(struct bench *b);
int bench_bulk(struct bench *b);
int bench_typical(struct bench *b);
int bench_tags(struct bench *b);    /* tags.c */
int bench_latency(struct bench *b); /* latency.c */
int bench_signal(struct bench *b);  /* signal.c */
int bench_tail(struct bench *b);    /* tail.c */
int bench_growth(struct bench *b);  /* growth.c */
int bench_frames(struct bench *b);  /* frames.c */
int bench_feed(struct bench *b);    /* feed.c */
int bench_idle(struct bench *b);    /* idle.c */
int bench_steps(struct bench *b);   /* steps.c */
int bench_steps_kept(struct bench *b); /* asleep.c */
int bench_steps_asleep(struct bench *b);
int bench_steps_wake(struct bench *b);
int bench_schedules(struct bench *b); /* schedules.c */
int bench_schedules_idle(struct bench *b);
int bench_chain(struct bench *b);   /* chain.c */
int bench_chain_64(struct bench *b);
int bench_diamond(struct bench *b);
int bench_fanout(struct bench *b);  /* fanout.c */
int bench_routing(struct bench *b); /* routing.c */
int bench_quorum(struct bench *b);  /* quorum.c */
int bench_cancel(struct bench *b);
int bench_budget(struct bench *b); /* budget.c */
int bench_limits(struct bench *b); /* limits.c */
int bench_limits_one(struct bench *b);
int bench_limits_waiting(struct bench *b);
int bench_steady(struct bench *b); /* steady.c */
int bench_http_idle(struct bench *b); /* http_idle.c */
/* The same beside the same embedded. */
int bench_http_throughput(struct bench *b);
int bench_http_bulk(struct bench *b);
int bench_http_latency(struct bench *b);
int bench_http_signal(struct bench *b);
int bench_http_steady(struct bench *b);

/* ---- executions that wait (fill.c) ---- */
/* Makes `count` suspended executions in a lane of their own; ids from *serial on. Stops early when
 * bench_stopped. */
bool bench_fill_suspended(struct ff_engine *, uint64_t count, uint64_t *serial, struct ff_error *);
/* The same in steps that sleep until then. */
bool bench_fill_asleep(struct ff_engine *, const char *lane, uint64_t count, int64_t until,
                       struct ff_error *);
/* bench_allocated_bytes when so many of them have had time to be forgotten. */
double bench_resting_bytes(uint64_t count);
/* What is allocated and not freed: free parts of a heap that is in pieces are no cost of anybody. */
uint64_t bench_allocated_bytes(void);

/* ---- measuring (measure.c) ---- */
int64_t bench_now_ns(void);
int64_t bench_thread_cpu_ns(void);
void bench_sleep_until_ns(int64_t at_ns); /* on bench_now_ns's clock */

/* A distribution of durations, exact to 0.8%; zeroed memory is an empty one. One thread at a time.
 */
#define BENCH_SUB_BITS 7
#define BENCH_BUCKETS ((38 - BENCH_SUB_BITS) << BENCH_SUB_BITS)
struct bench_times {
  uint64_t count;
  int64_t max_ns;
  uint32_t buckets[BENCH_BUCKETS];
};
void bench_times_add(struct bench_times *times, int64_t ns);
void bench_times_merge(struct bench_times *into, const struct bench_times *from);
double bench_times_ms(const struct bench_times *times,
                      double share); /* 0.99 = p99; NAN when empty */
double bench_times_max_ms(const struct bench_times *times);

/* What the process has used. */
struct bench_usage {
  int64_t wall_ns, cpu_ns;
  uint64_t written_bytes, write_calls; /* to files, as the kernel counts write calls */
};
struct bench_usage bench_usage_now(void);
struct bench_usage bench_usage_of(pid_t pid); /* of another process; zeros when there is none */
struct bench_usage bench_usage_since(const struct bench_usage *start);
uint64_t bench_resident_bytes(pid_t pid); /* 0 = this process */

/* Runs work(shared, 0 … count-1) on as many threads, from one start; the time until the last has
 * ended; -1 after the error was printed. */
int64_t bench_parallel(unsigned count, void (*work)(void *shared, unsigned index), void *shared);

/* Callers without threads, as an event loop has them: each goes on in the callback of its call. They
 * begin one after the other and say when they have nothing more to do; answers the time until the
 * last has. */
struct bench_flight {
  _Atomic unsigned left;
  sem_t landed;
};
int64_t bench_flight_run(struct bench_flight *flight, unsigned count,
                         void (*begin)(void *shared, unsigned index), void *shared);
void bench_flight_leave(struct bench_flight *flight);

/* The middle of some numbers, leaving NAN out; sorts them. */
double bench_median(double *numbers, size_t count);
/* One figure over the runs. */
#define BENCH_RUNS_MAX 99
struct bench_series {
  unsigned count;
  double values[BENCH_RUNS_MAX];
};
void bench_series_add(struct bench_series *series, double value);
double bench_series_median(const struct bench_series *series);

/* ---- stores (store.c) ---- */
#define BENCH_STREAM_OPS 2000 /* reads and tails of streams at the same time */
struct bench_store {
  struct ff_engine *engine;
  struct bench_server *server; /* NULL = the engine is in this process */
  char durability[64];         /* as the store states it; a client of a server does not know */
  char path[PATH_MAX]; /* of a file, else "" */
  bool scratch;        /* removed when closed */
};
/* Finds or makes the place; CLI_OK or the exit code. */
int bench_place_init(struct bench *b);
void bench_place_fini(struct bench *b);
/* Opens the given URL, or a fresh file of the same kind when none was given or `scratch` asks for
 * one. */
int bench_store_open(struct bench *b, bool scratch, struct bench_store *store);
void bench_store_close(struct bench_store *store);
uint64_t bench_store_bytes(const struct bench_store *store); /* the file and its log; 0 in memory */
/* A file name of its own in the scratch directory. */
void bench_scratch_path(struct bench *b, const char *stem, char out[PATH_MAX]);
void bench_remove_database(const char *path);
/* A lane nobody used before. */
void bench_lane_name(struct bench *b, char out[64]);

/* ---- servers (server.c) ---- */
/* An ff-server on that store, listening on loopback. CLI_OK, or the exit code after the error was
 * printed. */
int bench_server_start(struct bench *b, const char *store_url, struct bench_server **out);
const char *bench_server_url(const struct bench_server *);
pid_t bench_server_pid(const struct bench_server *);     /* 0 for NULL */
uint16_t bench_server_port(const struct bench_server *); /* likewise */
int bench_connect(uint16_t port); /* a socket, or -1 with errno (load_http.c) */
void bench_server_stop(struct bench_server *);       /* NULL is fine */

/* What the executor counted since the engine was opened. */
struct bench_counters {
  uint64_t batches, operations, rounds, reruns, reads;
};
struct bench_counters bench_counters_of(struct ff_engine *engine);

/* ---- loads (load.c) ---- */
enum bench_ids { BENCH_IDS_MINTED, BENCH_IDS_ORDERED, BENCH_IDS_RANDOM };
enum { BENCH_TYPICAL_TAGS = 2, BENCH_TYPICAL_STEPS = 3, BENCH_TAG_VALUES = 100 };
/* What a phase took. */
struct bench_phase {
  struct bench_usage used;
  uint64_t batches, rounds, reruns;
};
struct bench_load {
  struct ff_engine *engine;
  pid_t server;  /* whose usage counts too; 0 = none */
  uint16_t port; /* of that server, for callers that are connections; 0 = they use `engine` */
  const char *lane;
  uint64_t n;
  unsigned callers, bulk; /* bulk 1 = one operation a call */
  unsigned limit_keys; /* each names two limits, with one of so many keys; 0 = none */
  const char *limit;   /* that each names; NULL = none */
  unsigned tags;       /* of each run, at most BENCH_TYPICAL_TAGS */
  bool typical;        /* each run has a key, a trace context and BENCH_TYPICAL_STEPS steps */
  bool async;             /* the callers are asynchronous calls, not threads */
  size_t payload_bytes;
  enum bench_ids ids;
  /* results; times are per call and are added to, when they are not NULL */
  struct bench_phase create, drain;
  struct bench_times *creates, *claims, *completes;
};
/* Creates n executions / claims and completes n. CLI_OK or the exit code after the error was
 * printed. */
int bench_load_create(struct bench *b, struct bench_load *load);
int bench_load_drain(struct bench *b, struct bench_load *load);
/* n lifecycles of unmeasured work. */
int bench_load_quietly(struct bench *b, const struct bench_load *load, uint64_t n, bool drain);
/* The text of a client's own execution id in partition 7. */
void bench_client_id(enum bench_ids ids, char out[FF_ID_MAX]);
unsigned char *bench_payload_new(size_t size);

/* ---- flows (graph.c) ---- */
/* What goes wrong on some thread: the first error counts. */
struct bench_trouble {
  _Atomic bool any;
  struct ff_error error;
};
bool bench_give_up(struct bench_trouble *, const struct ff_error *); /* false */
/* CLI_OK, or the exit code after the error was printed. */
int bench_outcome(struct bench *b, const struct bench_trouble *);

/* At the head of a member's input: whose it is and which one. */
struct bench_mark {
  uint32_t flow, member;
};
#define BENCH_GRAPH_MAX 1000 /* members that one call makes */
/* A flow in a lane. Members are known by their place, from 0. */
struct bench_graph {
  struct ff_engine *engine;
  const char *lane;
  uint32_t number; /* for the marks */
  size_t payload_bytes;
  const char *last_policy; /* of the edges towards the last member that is made; NULL = all_of */
  /* results */
  char id[FF_ID_MAX];
  char (*members)[FF_ID_MAX];
  uint32_t count;
  uint64_t revision;
};
struct bench_edge {
  uint32_t up, down;
};
/* One call: up to BENCH_GRAPH_MAX members. */
bool bench_graph_make(struct bench_graph *, uint32_t members, const struct bench_edge *edges,
                      size_t edge_count, struct ff_error *);
/* More members without edges, in many calls. */
bool bench_graph_grow(struct bench_graph *, uint32_t more, struct ff_error *);
/* One more edge, staged and applied. */
bool bench_graph_link(struct bench_graph *, struct bench_edge, struct ff_error *);
void bench_graph_fini(struct bench_graph *);

/* ---- the floor (floor.c) ---- */
struct bench_floor;
/* A bare database beside the store's, at the durability the store states; NULL (after the error was
 * printed) when it fails. */
struct bench_floor *bench_floor_open(struct bench *b, const char *durability);
void bench_floor_close(struct bench_floor *floor);
/* One transaction: so many executions created, so many of the created claimed, so many of the
 * claimed completed. */
bool bench_floor_commit(struct bench_floor *floor, unsigned creates, unsigned claims,
                        unsigned completes);
/* One transaction: so many frames of so many bytes, spread over so many streams, whose rows are
 * updated once. */
bool bench_floor_frames(struct bench_floor *floor, unsigned streams, unsigned frames,
                        unsigned bytes);
/* n lifecycles, grouped; bulk = claims and completions in transactions of their own. Answers the
 * exit code. */
struct bench_floor_load {
  uint64_t n;
  unsigned create_group, drain_group; /* steps per transaction */
  bool bulk;
  bool typical; /* also writes a key, a trace context, tags and steps for each run */
  struct bench_phase create, drain;
};
int bench_floor_run(struct bench_floor *floor, struct bench_floor_load *load);
/* Whether this invocation can have a floor: a file, and not refused by --no-floor. */
bool bench_floor_wanted(const struct bench *b, const char *durability);

#endif
