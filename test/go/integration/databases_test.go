package integration

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"flowfabric"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
)

var welcome = flowfabric.NewTask("welcome", nil, func(ctx context.Context, email string) (string, error) {
	greeting, err := flowfabric.Step(ctx, "greet", func(context.Context) (string, error) { return "hello " + email, nil })
	return greeting, errors.Join(err, flowfabric.Sleep(ctx, "nap", 10*time.Millisecond))
})

func openWithWorker(t *testing.T, variable string) *flowfabric.Client {
	client := must(flowfabric.Open(os.Getenv(variable), nil))
	t.Cleanup(func() { client.Close() })
	must(client.StartWorker(t.Context(), workerFor(welcome)))
	return client
}

func signUp(ctx context.Context, db *pgx.Conn, client *flowfabric.Client, email string) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "INSERT INTO users (email) VALUES ($1)", email); err != nil {
			return err
		}
		_, err := welcome.SubmitTx(ctx, client, flowfabric.PgxTx(tx), email, &flowfabric.SubmitOptions{Key: email})
		return err
	})
}

func TestValkey(t *testing.T) {
	equal(t, must(welcome.Run(t.Context(), openWithWorker(t, "VALKEY_URL"), "ann", nil)), "hello ann")
}

func TestTransactions(t *testing.T) {
	ctx, client, url := t.Context(), openWithWorker(t, "POSTGRES_URL"), os.Getenv("POSTGRES_URL")
	conn, db := must(pgx.Connect(ctx, url)), must(sql.Open("pgx", url))
	defer conn.Close(ctx)
	defer db.Close()
	must(conn.Exec(ctx, "CREATE TABLE users (email text)"))
	check(signUp(ctx, conn, client, "ann"))

	rolledBack := must(db.Begin())
	must(welcome.SubmitTx(ctx, client, flowfabric.SQLTx(rolledBack), "rolled back", nil))
	check(rolledBack.Rollback())
	outer := must(conn.Begin(ctx))
	savepoint := must(outer.Begin(ctx))
	must(welcome.SubmitTx(ctx, client, flowfabric.PgxTx(savepoint), "rolled back", nil))
	check(savepoint.Rollback(ctx))
	check(outer.Commit(ctx))

	open := must(db.Begin())
	tx := flowfabric.SQLTx(open)
	isInvalid := func(_ *flowfabric.Run[string], err error) {
		t.Helper()
		if !errors.Is(err, flowfabric.ErrInvalid) {
			t.Error("expected ErrInvalid, got", err)
		}
	}
	for _, options := range []flowfabric.RunOptions{{Priority: -1}, {Share: "a b"}, {Limits: []string{"a b"}},
		{Queue: strings.Repeat("q", 500)}, {Tags: map[string]string{"a": "\x00"}}} {
		isInvalid(welcome.SubmitTx(ctx, client, tx, "", &flowfabric.SubmitOptions{RunOptions: options}))
	}
	isInvalid(welcome.SubmitTx(ctx, client, tx, "", &flowfabric.SubmitOptions{Debounce: time.Second}))
	isInvalid(welcome.SubmitTx(ctx, client, tx, strings.Repeat("x", 1<<20-1), nil))
	folder := must(os.MkdirTemp("", "store"))
	defer os.RemoveAll(folder)
	onSQLite := must(flowfabric.Open(folder+"/store.db", nil))
	defer onSQLite.Close()
	isInvalid(welcome.SubmitTx(ctx, onSQLite, tx, "", nil))
	other := must(pgx.Connect(ctx, strings.TrimSuffix(url, "postgres")+"template1"))
	defer other.Close(ctx)
	isInvalid(welcome.SubmitTx(ctx, client, flowfabric.PgxTx(must(other.Begin(ctx))), "", nil))

	tags := map[string]string{"plan": "pro's"}
	duplicate := must(welcome.SubmitTx(ctx, client, tx, "again", &flowfabric.SubmitOptions{Key: "ann"}))
	delayed := must(welcome.SubmitTx(ctx, client, tx, "later",
		&flowfabric.SubmitOptions{Delay: 100 * 24 * time.Hour, Tags: tags}))
	plain := must(welcome.SubmitTx(ctx, client, tx, "bob\x00'", nil))
	expired := must(welcome.SubmitTx(ctx, client, tx, "never",
		&flowfabric.SubmitOptions{Queue: "unserved", ExpiresIn: time.Millisecond}))
	id := plain.ID()
	check(open.Commit())
	equal(t, must(duplicate.Result(ctx)), "hello ann")
	equal(t, must(plain.Result(ctx)), "hello bob\x00'")
	equal(t, plain.ID(), id)
	reaches(t, delayed, flowfabric.StatusScheduled)
	equal(t, must(delayed.Describe(ctx)).Tags, tags)
	reaches(t, expired, flowfabric.StatusTimedOut)
	count := 0
	for _, err := range client.Runs(ctx, flowfabric.RunFilter{}) {
		count = must(count+1, err)
	}
	equal(t, count, 4)
}

func TestManyRunsInATransaction(t *testing.T) {
	ctx, url := t.Context(), os.Getenv("POSTGRES_URL")
	client, conn := must(flowfabric.Open(url+"?schema=many", nil)), must(pgx.Connect(ctx, url))
	defer client.Close()
	defer conn.Close(ctx)
	unique := &flowfabric.SubmitOptions{Key: "ann", UniqueUntil: flowfabric.UntilFinished}
	items := []flowfabric.Submission[string]{
		{Input: "ann", Options: unique},
		{Input: "duplicate", Options: &flowfabric.SubmitOptions{Key: "ann", UniqueUntil: flowfabric.UniqueFor(time.Hour)}},
		{Input: "no key", Options: &flowfabric.SubmitOptions{UniqueUntil: flowfabric.UntilFinished}},
		{Input: "debounced", Options: &flowfabric.SubmitOptions{Debounce: time.Second}},
	}
	for i := range 19 { // more than one statement
		items = append(items, flowfabric.Submission[string]{Input: strings.Repeat("x", 1_000_000+i)})
	}
	tx := must(conn.Begin(ctx))
	equal(t, len(must(welcome.SubmitManyTx(ctx, client, flowfabric.PgxTx(tx), nil))), 0)
	runs, err := welcome.SubmitManyTx(ctx, client, flowfabric.PgxTx(tx), items)
	check(tx.Commit(ctx))
	items[1].Input = "ann"
	for i, err := range err.(flowfabric.ItemErrors) {
		isInvalid, input := i == 2 || i == 3, ""
		equal(t, []bool{errors.Is(err, flowfabric.ErrInvalid), runs[i] == nil}, []bool{isInvalid, isInvalid})
		if !isInvalid {
			check(runs[i].Input(ctx, &input))
			equal(t, input == items[i].Input, true)
		}
	}

	// The holder finishes while the transaction is open.
	tx = must(conn.Begin(ctx))
	next := must(welcome.SubmitTx(ctx, client, flowfabric.PgxTx(tx), "again", unique))
	check(runs[0].Cancel(ctx, "unwanted"))
	check(tx.Commit(ctx))
	equal(t, must(next.Describe(ctx)).Status, flowfabric.StatusQueued)
}
