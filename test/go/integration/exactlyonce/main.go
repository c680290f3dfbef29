// This is the Go worker for test/exactly_once/check.py.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"time"

	"flowfabric"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"
)

type input struct{ Case, Adapter, Place, Name string }

type query func(string) flowfabric.Row

var url = os.Getenv("DATABASE_URL")

var db = bun.NewDB(must(sql.Open("pgx", url)), pgdialect.New())

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func inTransaction(ctx context.Context, adapter string, work func(*flowfabric.Tx, query) error) error {
	if adapter == "pgx" {
		conn := must(pgx.Connect(ctx, url))
		defer conn.Close(ctx)
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			return work(flowfabric.PgxTx(tx), func(text string) flowfabric.Row { return tx.QueryRow(ctx, text) })
		})
	}
	return db.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
		adapted := map[string]*flowfabric.Tx{"sql": flowfabric.SQLTx(tx.Tx), "bun": flowfabric.SQLTx(tx)}
		return work(adapted[adapter], func(text string) flowfabric.Row { return tx.QueryRowContext(ctx, text) })
	})
}

func (in input) insert(execute query) (any, error) {
	var id int
	err := execute(fmt.Sprintf("INSERT INTO effects (name) VALUES ('%s') RETURNING id", in.Name)).Scan(&id)
	switch in.Case {
	case "commits":
		_ = execute("COMMIT").Scan()
	case "empty":
		return struct{}{}, err
	case "unstorable":
		return struct{ Done chan int }{make(chan int)}, err
	}
	return id, err
}

func (in input) commit(ctx context.Context) (effect any, err error) {
	err = inTransaction(ctx, in.Adapter, func(tx *flowfabric.Tx, execute query) (err error) {
		insert := func(context.Context) (any, error) { return in.insert(execute) }
		switch in.Case {
		case "autocommit":
			_ = execute("COMMIT").Scan()
		case "twice":
			_, _ = flowfabric.ExactlyOnce(ctx, tx, insert)
		}
		effect, err = flowfabric.ExactlyOnce(ctx, tx, insert)
		return err
	})
	if err == nil && os.Getenv("HANG_AFTER_COMMIT") != "" {
		select {}
	}
	if err == nil && in.Case == "fails" {
		err = flowfabric.NonRetryable(errors.New("after the commit"))
	}
	return effect, err
}

var hasRepeated atomic.Bool

func write(ctx context.Context, in input) (effect any, err error) {
	if in.Place == "step" {
		effect, err = flowfabric.Step(ctx, "write", func(stepCtx context.Context) (any, error) {
			if _, err := in.commit(ctx); !errors.Is(err, flowfabric.ErrInvalid) {
				log.Fatal("a step must not write with the task's context, but got ", err)
			}
			if in.Case == "loop" || in.Case == "repeat" && !hasRepeated.Swap(true) {
				_, _ = in.commit(stepCtx)
			}
			return in.commit(stepCtx)
		})
	} else {
		effect, err = in.commit(ctx)
	}
	if id, ok := effect.(float64); ok && err == nil {
		_, err = db.ExecContext(ctx, "INSERT INTO results VALUES (?, ?)", int(id), in.Name)
	}
	return nil, err
}

func batch(ctx context.Context, _ []int) ([]int, error) {
	_, err := input{Adapter: "pgx"}.commit(ctx)
	return nil, err
}

func main() {
	client := must(flowfabric.Open(os.Getenv("STORE_URL"), nil))
	must(client.StartWorker(context.Background(), flowfabric.WorkerConfig{Concurrency: 64, Tasks: []flowfabric.AnyTask{
		flowfabric.NewTask("write", &flowfabric.TaskOptions{Retries: 2}, write),
		flowfabric.NewBatchTask("batch", flowfabric.BatchOptions{Size: 2, Wait: time.Millisecond}, batch),
	}}))
	select {}
}
