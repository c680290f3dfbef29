/*
 * Whole deployments: saving one into a file, bringing it back, moving it to another store, who is at work on it; and
 * the records of one execution or flow as text.
 *
 * None of these needs an open engine, and all but the backup of a SQLite file want that no engine is
 * at work on the stores they touch. They block until they are done; any thread.
 */
#ifndef FLOWFABRIC_TRANSFER_H
#define FLOWFABRIC_TRANSFER_H

#include "flowfabric/base.h"
#include "flowfabric/error.h"

#ifdef __cplusplus
extern "C" {
#endif

/* How far it is. */
struct ff_transfer_progress {
  uint32_t size;
  const char *phase; /* "count", "copy", "verify" */
  const char *kind;  /* of record, NULL when it goes by pages */
  uint64_t done;     /* records or pages of this phase */
  uint64_t total;    /* 0 = not known yet */
};

/* Initialise with FF_TRANSFER_OPTIONS_INIT; a zero member means its default. */
struct ff_transfer_options {
  uint32_t size;
  bool force;    /* ff_backup: may replace the file */
  bool portable; /* ff_backup: the portable format, also of a SQLite file */
  bool cancel;   /* ff_move: takes back a move that has not ended; the source is usable again */
  bool dev_mode; /* as ff_open_options */
  /* Called now and then by the thread that called. False: stop; the error is unavailable. */
  bool (*progress)(void *user, const struct ff_transfer_progress *);
  void *progress_user;
};
#ifdef __cplusplus
#define FF_TRANSFER_OPTIONS_INIT \
  (ff_sized<struct ff_transfer_options>(sizeof(struct ff_transfer_options)))
#else
#define FF_TRANSFER_OPTIONS_INIT \
  { .size = sizeof(struct ff_transfer_options) }
#endif

/* The report of a transfer. */
struct ff_transfer_report {
  uint32_t size;     /* set by the caller */
  uint64_t records;  /* of all kinds, events included; of a copy by pages 0 */
  uint64_t events;   /* of these, entries of the event log */
  uint64_t bytes;    /* of the file that was written or read; 0 for a move */
  bool by_pages;     /* the file is a SQLite database */
  uint64_t bytes_before; /* ff_compact: what `bytes` was */
};

/*
 * Saves the deployment of a store into a new file, readable by its owner only, synced before it gets
 * its name.
 *
 * The backup of a SQLite file (unless options.portable) is a SQLite database of its own, of one
 * instant; the process that owns the file may go on working. Any other store is written in a
 * portable format that ff_restore takes into any store; no engine may be at work meanwhile. The file
 * holds everything, the secrets of waitpoint tokens too. url NULL = the default file.
 *
 * Errors: config (bad URL; a file of that name exists, or belongs to a store in use), store_busy (an
 * engine is at work), store_full, transport, corruption (a row that cannot be read; context `row`), unavailable
 * (stopped by progress; no store there yet), and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_backup(const char *url, const char *file,
                                        const struct ff_transfer_options *options,
                                        struct ff_transfer_report *report, struct ff_error *error);

/*
 * Writes a SQLite file anew, without the room that removed executions have left in it, which new ones use else. From
 * then on the file shrinks by itself. No engine may be at work meanwhile; cut off anywhere the file holds what it held.
 * url NULL = the default file.
 *
 * Errors: store_busy (an engine is at work), store_full (it needs twice what is left as free disk, there and where
 * SQLite keeps temporary files), config (no file), unavailable (stopped by progress), transport, and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_compact(const char *url, const struct ff_transfer_options *options,
                                         struct ff_transfer_report *report, struct ff_error *error);

/*
 * Fills an empty store from a file that ff_backup wrote, of either format, and compares the counts; between SQLite
 * files it copies pages.
 * Engines refuse the store until it is whole; one that was not finished must be emptied by hand.
 *
 * Errors: corruption (the file is damaged or cut off; the detail names the offset), schema_too_new
 * (of a later format or with fields this program does not know), config (bad URL; no such file, or one
 * that this process has open as a store; the store is not empty), store_busy, store_full, transport,
 * unavailable, and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_restore(const char *file, const char *url,
                                         const struct ff_transfer_options *options,
                                         struct ff_transfer_report *report,
                                         struct ff_error *error);

/*
 * Moves a deployment into an empty store and compares every record afterwards. Once the source has been read whole
 * engines refuse both stores; at its end the source says where everything is, and stays as it was
 * otherwise. A move that was stopped or killed goes on when it is called again with the same stores.
 * Ids, versions, leases and the event log with its ids are kept. Handles and cursors name the kind of
 * their store: the new one refuses those of another kind (handle_from_other_backend, invalid_input).
 *
 * Errors: store_busy (an engine is at work on either, or another move), config (the target is not
 * empty; the source has moved elsewhere), corruption (a record that cannot be read or differs; the
 * detail names it), store_full, transport, unavailable, and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_move(const char *from, const char *to,
                                      const struct ff_transfer_options *options,
                                      struct ff_transfer_report *report, struct ff_error *error);

/*
 * Writes all records of an execution, or of a flow and its members, into a new file, readable by its owner
 * only: a line of JSON each, for whoever is asked why something went as it did. Others may be at work
 * meanwhile; the records are then some moments apart. The file holds payloads, results and output, but no
 * secret: the records that the engine keeps to repeat the answer of a suspension are left out. url NULL = the default
 * file.
 *
 * Errors: execution_not_found, flow_not_found, invalid_input (no id), those of ff_backup.
 */
FF_API FF_MUST_USE enum ff_rc ff_export(const char *url, const char *id, const char *file,
                                        const struct ff_transfer_options *options,
                                        struct ff_transfer_report *report, struct ff_error *error);

/*
 * Puts what ff_export wrote into a store, as it was: to be looked at, best in a store of its own, because
 * engines that open it go on with what has not ended. Events get new ids. An import that was cut off
 * leaves its part.
 *
 * Errors: config (bad URL; no such file, or none of ff_export; other partitions; the store has some of it
 * already), corruption (the file is damaged or cut off; the detail names the line), schema_too_new, store_busy,
 * store_full, transport, unavailable, and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_import(const char *file, const char *url,
                                        const struct ff_transfer_options *options,
                                        struct ff_transfer_report *report, struct ff_error *error);

/*
 * Whether a program may open a file that its user named, or make one of that name. The files of a SQLite
 * store are refused, whatever they are called there: for writing (writes) when any process has the store
 * open, or when the name is that of a file beside one; for reading when this process has it open, because
 * closing the file again would drop the store's locks. The calls above ask by themselves.
 *
 * Errors: config.
 */
FF_API FF_MUST_USE enum ff_rc ff_check_file(const char *file, bool writes, struct ff_error *error);

/* Engines that are connected to a store. */
struct ff_program {
  const char *name;     /* what its connections are called there, "" = nothing */
  const char *version;  /* of FlowFabric; "" = one that does not say */
  const char *address;  /* of its machine as the store sees it; "" = the store's own, or not told */
  uint32_t connections; /* with the same of all these */
  uint32_t format;      /* the newest that it knows; 0 = it does not say */
  bool stays;           /* it can work beside the format that this program gives a store */
};

/*
 * Calls `each` for every program that works on a PostgreSQL or Valkey store: a program that does not stay has to stop
 * before the store is upgraded (ff_open_options.upgrade). Nothing is changed, and the store need not fit this program.
 * The texts that a program points to are gone when `each` returns.
 *
 * Errors: config (bad URL, or one of a server), and those of ff_open.
 */
FF_API FF_MUST_USE enum ff_rc ff_programs(const char *url,
                                          void (*each)(void *user, const struct ff_program *),
                                          void *user, struct ff_error *error);

#ifdef __cplusplus
}
#endif

#endif
