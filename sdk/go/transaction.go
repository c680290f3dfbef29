package flowfabric

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxSQLInputBytes = 1 << 20
	expiryFormat     = 8
)

// Tx is an open PostgreSQL transaction, for [Task.SubmitTx] and [ExactlyOnce]. Create it with [SQLTx] or [PgxTx].
type Tx struct {
	queryRow   func(ctx context.Context, query string, args ...any) Row
	checkedFor *Client
}

// Row is the result of a query, such as a *sql.Row or a pgx.Row.
type Row interface{ Scan(dest ...any) error }

// SQLTx adapts a *sql.Tx, or a type that embeds one, such as the Tx of sqlx or Bun.
func SQLTx[R Row](tx interface {
	QueryRowContext(context.Context, string, ...any) R
	Commit() error
}) *Tx {
	inner := unwrapBunTx(tx)
	return &Tx{queryRow: func(ctx context.Context, query string, args ...any) Row {
		if inner != nil {
			return inner.QueryRowContext(ctx, query, args...)
		}
		return tx.QueryRowContext(ctx, query, args...)
	}}
}

// unwrapBunTx returns tx.Tx for Bun, whose own methods don't support placeholders such as $1. It returns nil for other
// wrappers, which may trace or log their queries.
func unwrapBunTx(tx any) (inner *sql.Tx) {
	v := reflect.Indirect(reflect.ValueOf(tx))
	if v.Kind() == reflect.Struct && v.Type().PkgPath() == "github.com/uptrace/bun" {
		if field := v.FieldByName("Tx"); field.IsValid() {
			inner, _ = field.Interface().(*sql.Tx)
		}
	}
	return inner
}

// PgxTx adapts a pgx.Tx.
func PgxTx[R Row](tx interface {
	QueryRow(context.Context, string, ...any) R
	Commit(context.Context) error
}) *Tx {
	return &Tx{queryRow: func(ctx context.Context, query string, args ...any) Row { return tx.QueryRow(ctx, query, args...) }}
}

// SubmitTx creates a run if, and only if, the transaction commits. The transaction must be on the store's database.
// Neither an existing key nor an invalid option aborts it. Use the returned run only after the commit.
//
// The input can have up to 1 MiB. The options may be nil, and can have Key, Delay and RunOptions.
//
// With flowfabrictest, tx is not used. The run is created when the test next uses it or calls Advance, or when the
// task or step that submitted it succeeds.
func (t *Task[In, Out]) SubmitTx(ctx context.Context, client *Client, tx *Tx, input In, options *SubmitOptions) (*Run[Out], error) {
	run := &Run[Out]{runRef{client: client, task: t.def}}
	activity := &Activity{Kind: ActivitySubmit, Task: t.def.name}
	err := client.observe(ctx, activity, func(ctx context.Context) error {
		if err := checkStrictSubmission(ctx, t.def.name, options); err != nil {
			return err
		}
		fields, err := client.prepareSubmission(t.def, &input, orZero(options), activity)
		if err != nil {
			return err
		}
		return tx.submit(ctx, fields, &run.r)
	})
	if err != nil {
		return nil, err
	}
	return run, nil
}

func (tx *Tx) submit(ctx context.Context, s *wireSubmission, run *runRef) error {
	args, err := sqlArguments(s)
	if err != nil {
		return err
	}
	if run.client.testTx != nil {
		run.client.testTx.hold(ctx, s, run)
		return nil
	}
	schema, err := tx.storeSchema(ctx, run.client)
	if err != nil {
		return err
	}
	if s.Policy.StartBy != 0 || s.Policy.StartWithinMS != 0 {
		if err := run.client.checkExpirySupport(ctx); err != nil {
			return err
		}
	}
	// Every argument is text, because drivers differ in how they encode JSON and intervals.
	query := `SELECT ` + schema + `.submit($1::text, $2::text, lane => $3::text, delay => NULLIF($4::text, '')::interval,
		priority => $5::text::int4, key => NULLIF($6::text, ''), tags => $7::text::jsonb, policy => $8::text::jsonb)::text`
	var reply struct{ ID, Previous, Error string }
	if err := tx.queryRow(ctx, query, args...).Scan(&reply.ID); err != nil {
		return fmt.Errorf("flowfabric: cannot submit in the transaction: %w", err)
	}
	_ = json.Unmarshal([]byte(reply.ID), &reply) // An older schema returns only the ID.
	if reply.Error != "" {
		field, problem, _ := strings.Cut(strings.TrimPrefix(reply.Error, "submit_options."), ": ")
		return invalid(field, "%s", problem)
	}
	run.id, run.uncommitted = shortID(reply.ID), &uncommittedRun{s.Task, s.Key, shortID(reply.Previous)}
	return nil
}

// checkExpirySupport is needed because older servers would ignore the expiry, and see the run only after the commit.
func (c *Client) checkExpirySupport(ctx context.Context) (err error) {
	store := orZero(c.store.Load())
	if store.Format < expiryFormat {
		err = c.post(ctx, "/v1/ops/capabilities", nil, &store)
	}
	if err == nil && store.Format < expiryFormat {
		err = invalid("options", "this store doesn't support expiry; upgrade ff-server, then run `ff schema upgrade`")
	}
	return err
}

// shortID converts an ID from the form in SQL to the form in /v1/runs.
func shortID(id string) string { return strings.Replace(strings.TrimPrefix(id, "{fp:"), "}:", ".", 1) }

// sqlArguments rejects the values for which PostgreSQL itself would abort the transaction.
func sqlArguments(s *wireSubmission) ([]any, error) {
	if s.OnConflict != "" && s.OnConflict != ConflictUseExisting || s.UniqueUntil != "" || s.Debounce+s.MaxWait != "" || s.signal != nil {
		return nil, invalid("options", "OnConflict, UniqueUntil, Debounce, MaxWait and Signal are not available in a transaction")
	}
	if len(s.input) > maxSQLInputBytes {
		return nil, invalid("input", "has %d bytes, and the limit in a transaction is %d", len(s.input), maxSQLInputBytes)
	}
	texts, tags := slices.Concat(s.Limits, s.ExtraLimits, []string{s.Task, s.Queue, s.Share, s.Trace}), map[string]string{}
	for name, value := range s.Tags {
		texts, tags[name] = append(texts, name, value), value
	}
	for _, text := range texts {
		if err := checkText("options", text, 0, maxSQLInputBytes); err != nil {
			return nil, err
		}
	}
	stored := s.Policy
	stored.Limits, stored.Share = s.Limits, s.Share
	policy := marshal(struct {
		runPolicy
		Options runFields `json:"submit_options"`
		Reply   string    `json:"reply"`
	}{stored, runFields{Definition: s.Definition, Trace: s.Trace, ExtraLimits: s.ExtraLimits}, "json"})
	return []any{s.Task, string(s.input), cmp.Or(s.Queue, "default"), s.Delay, strconv.Itoa(s.Priority), s.Key,
		string(marshal(tags)), string(policy)}, nil
}

type storeIdentity struct {
	DatabaseID string `json:"database_id"`
	Schema     string `json:"sql_schema"`
	Family     string `json:"family"`
	Format     int    `json:"store_format"`
}

// storeSchema checks that the transaction is on the store's database. URLs can't show that, because one may name a
// pooler or an ff-server.
func (tx *Tx) storeSchema(ctx context.Context, client *Client) (quoted string, err error) {
	store := client.store.Load()
	if store == nil {
		store = new(storeIdentity)
		if err := client.post(ctx, "/v1/ops/capabilities", nil, store); err != nil {
			return "", err
		}
		client.store.Store(store)
	}
	isSame := tx.checkedFor == client
	if !isSame && store.Family == "postgres" {
		identity := "pg_database.oid::text"
		if strings.Contains(store.DatabaseID, "@") {
			identity += " || '@' || (SELECT system_identifier::text FROM pg_control_system())"
		}
		query := `SELECT EXISTS (SELECT FROM pg_database, pg_namespace
			WHERE datname = current_database() AND nspname::text = $1 AND ` + identity + ` = $2)`
		if err := tx.queryRow(ctx, query, store.Schema, store.DatabaseID).Scan(&isSame); err != nil {
			return "", fmt.Errorf("flowfabric: cannot identify the transaction's database: %w", err)
		}
	}
	if !isSame {
		client.store.Store(nil) // The store may have moved.
		return "", invalid("tx", "is not on the PostgreSQL database of the store; call Submit after the commit instead")
	}
	tx.checkedFor = client
	return `"` + strings.ReplaceAll(store.Schema, `"`, `""`) + `"`, nil
}

type uncommittedRun struct {
	task, key string
	previous  string // the ID of a run that had released the key
}

// committedID waits until the server has picked up a run from a transaction.
func (r *runRef) committedID(ctx context.Context) (string, error) {
	r.mu.Lock()
	id, uncommitted := r.id, r.uncommitted
	r.mu.Unlock()
	if uncommitted == nil {
		return id, nil
	}
	if r.client.testTx != nil {
		if err := r.client.testTx.end(ctx, true); err != nil {
			return "", err
		}
		return r.committedID(ctx)
	}
	for tries, start := 0, time.Now(); time.Since(start) < patience; tries++ {
		found, err := r.client.findID(ctx, "", id)
		if errors.Is(err, ErrNotFound) && uncommitted.key != "" {
			// Another client may have taken the key while the transaction was open.
			found, err = r.client.findID(ctx, uncommitted.task, uncommitted.key)
		}
		if err == nil && (uncommitted.previous == "" || !strings.HasSuffix(found, uncommitted.previous)) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.id, r.uncommitted = found, nil
			return found, nil
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return "", err
		}
		pause(ctx, retryDelay(tries))
	}
	return "", fmt.Errorf("%w: %s; commit its transaction first, or run `ff doctor` to see why it was rejected", ErrNotFound, id)
}
