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
	maxSQLInputBytes  = 1 << 20
	maxStatementBytes = 16 << 20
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
// The input can have up to 1 MiB. The options may be nil, and can have Key, UniqueUntil, Delay and RunOptions.
//
// With flowfabrictest, tx is not used. The run is created when the test next uses it or calls Advance, or when the
// task or step that submitted it succeeds.
func (t *Task[In, Out]) SubmitTx(ctx context.Context, client *Client, tx *Tx, input In, options *SubmitOptions) (*Run[Out], error) {
	runs, err := t.submitInTx(ctx, client, tx, []Submission[In]{{Input: input, Options: options}},
		func(errs ItemErrors) error { return errs[0] })
	if err != nil {
		return nil, err
	}
	return runs[0], nil
}

// SubmitManyTx is like [Task.SubmitTx] for any number of runs, which it returns in order. It sends one SQL statement
// for every 16 MiB of submissions.
//
// If some submissions are invalid, their runs are nil and the error is [ItemErrors]. The other runs are part of the
// transaction, so roll it back if you need all or none.
func (t *Task[In, Out]) SubmitManyTx(ctx context.Context, client *Client, tx *Tx, items []Submission[In]) ([]*Run[Out], error) {
	return t.submitInTx(ctx, client, tx, items, ItemErrors.orNil)
}

func (t *Task[In, Out]) submitInTx(ctx context.Context, client *Client, tx *Tx, items []Submission[In],
	combine func(ItemErrors) error) ([]*Run[Out], error) {
	runs, activity := make([]*Run[Out], len(items)), &Activity{Kind: ActivitySubmit, Task: t.def.name}
	return runs, client.observe(ctx, activity, func(ctx context.Context) error {
		errs := newSubmissionErrors(len(items))
		var rows []sqlSubmission
		for i, item := range items {
			run := &Run[Out]{runRef{client: client, task: t.def}}
			row := sqlSubmission{run: &run.r, reject: func(err error) { runs[i], errs[i] = nil, err }}
			if errs[i] = row.prepare(&item.Input, item.Options, activity); errs[i] == nil {
				runs[i], rows = run, append(rows, row)
			}
		}
		if err := tx.submit(ctx, client, rows); err != nil {
			clear(runs)
			return err
		}
		return combine(errs)
	})
}

// An sqlSubmission is one call of the SQL function submit.
type sqlSubmission struct {
	fields    *wireSubmission
	arguments []byte // a JSON array of strings
	run       *runRef
	reject    func(error)
}

func (s *sqlSubmission) prepare(input any, options *SubmitOptions, activity *Activity) (err error) {
	client, task := s.run.client, s.run.task
	if s.fields, err = client.prepareSubmission(task, input, orZero(options), activity); err != nil {
		return err
	}
	s.arguments, err = sqlArguments(s.fields)
	return err
}

func (s *sqlSubmission) readReply(text string) {
	reply := struct{ ID, Previous, Error string }{ID: text}
	_ = json.Unmarshal([]byte(text), &reply) // It may be only the ID.
	switch field, problem, _ := strings.Cut(strings.TrimPrefix(reply.Error, "submit_options."), ": "); field {
	case "":
		s.run.id, s.run.uncommitted = shortID(reply.ID), &uncommittedRun{s.fields.Task, s.fields.Key, shortID(reply.Previous)}
	default:
		s.reject(invalid(field, "%s", problem))
	}
}

func (tx *Tx) submit(ctx context.Context, client *Client, rows []sqlSubmission) error {
	if client.testTx != nil || len(rows) == 0 {
		for _, row := range rows {
			client.testTx.hold(ctx, row.fields, row.run)
		}
		return nil
	}
	schema, err := tx.storeSchema(ctx, client)
	for err == nil && len(rows) > 0 {
		count := 0
		for size := 0; count < len(rows) && size < maxStatementBytes; count++ {
			size += len(rows[count].arguments)
		}
		err, rows = tx.sendStatement(ctx, schema, rows[:count]), rows[count:]
	}
	return err
}

// sendStatement passes only text, because drivers differ in how they encode arrays, JSON and intervals.
func (tx *Tx) sendStatement(ctx context.Context, schema string, rows []sqlSubmission) error {
	query := `SELECT json_agg(` + schema + `.submit(a->>0, a->>1, lane => a->>2, delay => NULLIF(a->>3, '')::interval,
		priority => (a->>4)::int4, key => NULLIF(a->>5, ''), tags => (a->>6)::jsonb, policy => (a->>7)::jsonb) ORDER BY n)::text
		FROM jsonb_array_elements($1::text::jsonb) WITH ORDINALITY AS arguments(a, n)`
	arguments := make([][]byte, len(rows))
	for i, row := range rows {
		arguments[i] = row.arguments
	}
	var text string
	if err := tx.queryRow(ctx, query, string(jsonArray(arguments))).Scan(&text); err != nil {
		return fmt.Errorf("flowfabric: cannot submit in the transaction: %w", err)
	}
	var replies []string
	if json.Unmarshal([]byte(text), &replies) != nil || len(replies) != len(rows) {
		return fmt.Errorf("flowfabric: expected %d results from the transaction, got %.200q", len(rows), text)
	}
	for i, reply := range replies {
		rows[i].readReply(reply)
	}
	return nil
}

// shortID converts an ID from the form in SQL to the form in /v1/runs.
func shortID(id string) string { return strings.Replace(strings.TrimPrefix(id, "{fp:"), "}:", ".", 1) }

// sqlArguments rejects the values for which PostgreSQL itself would abort the transaction.
func sqlArguments(s *wireSubmission) ([]byte, error) {
	if s.OnConflict != "" && s.OnConflict != ConflictUseExisting || s.Debounce+s.MaxWait != "" || s.signal != nil {
		return nil, invalid("options", "OnConflict, Debounce, MaxWait and Signal are not available in a transaction")
	}
	if len(s.input) > maxSQLInputBytes {
		return nil, invalid("input", "has %d bytes, and the limit in a transaction is %d", len(s.input), maxSQLInputBytes)
	}
	texts, tags := slices.Concat(s.Limits, s.ExtraLimits, []string{s.Task, s.Queue, s.Share, s.Trace, string(s.UniqueUntil)}), map[string]string{}
	for name, value := range s.Tags {
		texts, tags[name] = append(texts, name, value), value
	}
	for _, text := range texts {
		if err := checkText("options", text, 0, maxSQLInputBytes); err != nil {
			return nil, err
		}
	}
	return marshal([]string{s.Task, string(s.input), cmp.Or(s.Queue, "default"), s.Delay, strconv.Itoa(s.Priority), s.Key,
		string(marshal(tags)), string(sqlPolicy(s))}), nil
}

func sqlPolicy(s *wireSubmission) []byte {
	var policy struct {
		runPolicy
		Options struct {
			runFields
			UniqueUntil UniqueUntil `json:"unique_until,omitempty"`
			UniqueMS    *int64      `json:"unique_ms,omitempty"`
		} `json:"submit_options"`
		Reply string `json:"reply"`
	}
	policy.runPolicy, policy.Reply = s.Policy, "json"
	policy.Limits, policy.Share = s.Limits, s.Share
	policy.Options.runFields = runFields{Definition: s.Definition, Trace: s.Trace, ExtraLimits: s.ExtraLimits}
	if d, err := time.ParseDuration(string(s.UniqueUntil)); err == nil {
		policy.Options.UniqueMS = new(d.Milliseconds())
	} else {
		policy.Options.UniqueUntil = s.UniqueUntil
	}
	return marshal(policy)
}

type storeIdentity struct {
	DatabaseID string `json:"database_id"`
	Schema     string `json:"sql_schema"`
	Family     string `json:"family"`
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
