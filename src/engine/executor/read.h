/*
 * Reads from the store, on a pool of reader sessions.
 *
 * Any thread may call these functions. They block, so the thread must hold no lock and no other reader session. A
 * session belongs to the thread that took it.
 */
#ifndef ENGINE_EXECUTOR_READ_H
#define ENGINE_EXECUTOR_READ_H

#include "engine/common/base.h"
#include "engine/executor/read_batch.h"
#include "store/probe.h"

/* Runs a read operation. Its result lives in the arena. */
enum ff_rc read_step(struct engine *, enum op_id, const void *args, void *result, struct arena *,
                     struct ff_error *) MUST_USE;
/* The same for a public call, whose result owns its memory. */
enum ff_rc read_call(struct engine *, enum op_id, const void *args, void *result,
                     struct ff_error *) MUST_USE;
enum ff_rc read_too_deep(struct ff_error *) MUST_USE;

enum ff_rc reader_take(struct engine *, struct store_session **, struct ff_error *) MUST_USE;
void reader_give(struct engine *, struct store_session *);
/* Makes this thread's reads use that session instead of the pool. NULL ends that. */
void reader_bind(struct store_session *);
/* One store call on a session from the pool. */
enum ff_rc reader_fetch(struct engine *, const struct read_loads *, struct arena *, int64_t *now,
                        struct ff_error *) MUST_USE;
bool reader_probe(struct engine *, struct store_probe *, uint32_t count) MUST_USE;
/* The duty that closes the unused connections to a network store. */
int64_t readers_trim_left_ms(const struct engine *, int64_t now);
bool readers_trim(struct engine *, int64_t now);

/* Loads the records that the overlay lacks. */
enum ff_rc overlay_fetch(struct engine *, struct store_session *, struct overlay *, struct arena *,
                         struct ff_error *) MUST_USE;
/* Its second half, after the store has returned the records at `now`. */
void overlay_fetched(struct engine *, struct overlay *, int64_t now);

#endif
