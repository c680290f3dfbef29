package flowfabric

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
)

// sdk/conformance/exactly_once.sql explains these statements.
const (
	createWritesSQL = "CREATE TABLE flowfabric_writes (key text PRIMARY KEY, result text NOT NULL, " +
		"created_at timestamptz NOT NULL DEFAULT now())"
	lockWriteSQL = `SELECT CASE WHEN to_regclass('flowfabric_writes') IS NULL THEN '' ELSE txid_current()::text END AS value
		FROM pg_advisory_xact_lock(hashtextextended(CAST($1 AS text), 0))`
	readWriteSQL = `SELECT txid_current()::text || ' ' ||
		coalesce((SELECT result FROM flowfabric_writes WHERE key = CAST($1 AS text)), '') AS value`
	saveWriteSQL = `WITH saved AS (INSERT INTO flowfabric_writes (key, result) SELECT CAST($1 AS text), CAST($2 AS text)
		WHERE txid_current()::text = CAST($3 AS text)) SELECT txid_current()::text AS value`
)

// ExactlyOnce calls fn, which writes to PostgreSQL in tx, unless an earlier attempt of this step has committed that
// write. The result of fn is saved in the table flowfabric_writes, in the same transaction. If the step runs again,
// ExactlyOnce returns that result. The store can be on any database.
//
// Open and commit the transaction inside the step, and roll it back if ExactlyOnce returns an error. Each step can make
// one such write, and so can a task function outside its steps.
//
// The error is [ErrInvalid], and the step is not retried, if tx is not a PostgreSQL transaction, the table is missing,
// fn ends the transaction, the step has already made its write, or the task is a batch task.
func ExactlyOnce[T any](ctx context.Context, tx *Tx, fn func(context.Context) (T, error)) (T, error) {
	var zero T
	write, err := beginWrite(ctx, tx)
	if err != nil {
		return zero, permanentIfInvalid(err)
	}
	if write.stored == "" {
		result, err := fn(ctx)
		if err != nil {
			return zero, err
		}
		data, err := encodeResult(ctx, "ExactlyOnce", result)
		if err == nil {
			err = write.save(ctx, data)
		}
		if err != nil {
			return zero, permanentIfInvalid(err)
		}
	}
	var result T
	err = write.decode(&result)
	return result, err
}

type onceWrite struct {
	tx        *Tx
	codec     codec
	key, txid string
	stored    string // empty while the write is still to be made
}

func beginWrite(ctx context.Context, tx *Tx) (*onceWrite, error) {
	s := scopeOf(ctx)
	if err := s.checkInRun("ExactlyOnce"); err != nil {
		return nil, err
	}
	if tx == nil || tx.queryRow == nil {
		return nil, invalid("tx", "is empty; create it with PgxTx or SQLTx")
	}
	id, hasCalled := stepID{}, &s.inv.hasCalledExactlyOnce
	if s.attempt != nil {
		id, hasCalled = s.attempt.id, &s.attempt.hasCalledExactlyOnce
	} else if currentGoroutine() == stepGoroutine { // All such steps would share the run's key.
		return nil, invalid("ExactlyOnce", "got the task's context in a step; pass the context that the step function receives")
	}
	w := &onceWrite{tx: tx, codec: s.codec(), key: s.inv.claim.idempotencyKey(id)}
	if err := w.lockAndRead(ctx); err != nil {
		return nil, err
	}
	if hasCalled.Swap(true) && w.stored != "" {
		return nil, invalid("ExactlyOnce", "was called twice; give each write its own step")
	}
	return w, nil
}

func (w *onceWrite) lockAndRead(ctx context.Context) (err error) {
	if w.txid, err = w.query(ctx, lockWriteSQL, w.key); err != nil {
		// After an error, a PostgreSQL transaction rejects every statement.
		if _, probeErr := w.query(ctx, "SELECT 'x' AS value"); probeErr == nil {
			return invalid("tx", "ExactlyOnce needs a PostgreSQL transaction (%v)", errors.Unwrap(err))
		}
		return err
	}
	if w.txid == "" {
		return invalid("tx", "the table flowfabric_writes does not exist; add this statement to a migration: %s", createWritesSQL)
	}
	reply, err := w.query(ctx, readWriteSQL, w.key)
	txid, stored, _ := strings.Cut(reply, " ")
	if err == nil && txid != w.txid {
		return invalid("tx", "the connection is in autocommit mode; open a transaction first")
	}
	w.stored = stored
	return err
}

func (w *onceWrite) save(ctx context.Context, data []byte) error {
	w.stored = cmp.Or(string(w.codec.encrypt(data, hints{})), "null")
	txid, err := w.query(ctx, saveWriteSQL, w.key, w.stored, w.txid)
	// database/sql also closes a transaction when its context ends, and that attempt can be retried.
	if err == nil && txid != w.txid || isClosedTx(err) && ctx.Err() == nil {
		return invalid("tx", "the function ended the transaction; commit after ExactlyOnce returns")
	}
	return err
}

// isClosedTx recognizes pgx.ErrTxClosed by its message, because the SDK doesn't import pgx.
func isClosedTx(err error) bool {
	return errors.Is(err, sql.ErrTxDone) || err != nil && strings.HasSuffix(err.Error(), "tx is closed")
}

func (w *onceWrite) decode(target any) error {
	data, err := w.codec.decrypt("ExactlyOnce", []byte(w.stored))
	if err != nil {
		return err
	}
	if bytes.Contains(data, unstorableMarker) {
		return NonRetryable(decodeSalvaged("ExactlyOnce", data, target))
	}
	return NonRetryable(w.codec.decode("ExactlyOnce", data, target))
}

func (w *onceWrite) query(ctx context.Context, query string, args ...any) (value string, err error) {
	if err := w.tx.queryRow(ctx, query, args...).Scan(&value); err != nil {
		return "", fmt.Errorf("flowfabric: ExactlyOnce: %w", err)
	}
	return value, nil
}

func permanentIfInvalid(err error) error {
	if errors.Is(err, ErrInvalid) {
		return NonRetryable(err)
	}
	return err
}
