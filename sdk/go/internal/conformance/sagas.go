package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"flowfabric"
)

type sagaNode struct {
	Op, ID, Name, Join              string
	MS, Retries, Failures, Attempts int
	Eager, Release, Cleanup         bool
	Limits                          []string
	Body                            json.RawMessage
	Branches                        []json.RawMessage
	AtMostOnce                      bool `json:"at_most_once"`
	UndoMS                          int  `json:"undo_ms"`
	UndoFailures                    int  `json:"undo_failures"`
	PatienceMS                      int  `json:"patience_ms"`
}

type sagaInput = program[json.RawMessage]

var (
	ledger         *os.File
	effectCalls    sync.Map // a counter for each effect
	errUnavailable = errors.New("unavailable")
)

func serveSagas() {
	ledger = openForAppend(os.Getenv("LEDGER"))
	for prefix, grace := range map[string]time.Duration{"": time.Hour, "hasty_": ms(20)} {
		config := flowfabric.WorkerConfig{Grace: grace, Limits: []flowfabric.Limit{{Name: "single", Each: true, Running: 1}}}
		for _, style := range []string{"concurrent_", "sequential_"} {
			for _, rule := range []string{"all", "once"} {
				options := &flowfabric.TaskOptions{Queue: prefix + "sagas", Retries: 1, CancelOnce: rule == "once",
					Backoff: flowfabric.Backoff{Delays: []time.Duration{ms(20)}}}
				config.Tasks = append(config.Tasks, flowfabric.NewJob(prefix+style+rule, options, runSaga))
			}
		}
		startWorker(context.Background(), config)
	}
	must(io.Copy(io.Discard, os.Stdin))
}

type sagaRun struct {
	flowfabric.RunInfo
	program, top string
	isAsked      bool
}

type saga struct {
	*sagaRun
	isEager bool
	effects []sagaNode
}

func parseBlock(block json.RawMessage) (nodes []sagaNode) {
	err := json.Unmarshal(block, &nodes)
	return must(nodes, err)
}

func runSaga(ctx context.Context, input sagaInput) error {
	top := parseBlock(input.Body)[0]
	run := &sagaRun{RunInfo: flowfabric.CurrentRun(ctx), program: input.Program, top: top.ID}
	run.note("invoke", top.ID, "")
	return run.saga(ctx, top)
}

func (r *sagaRun) saga(ctx context.Context, n sagaNode) error {
	s := &saga{sagaRun: r, isEager: n.Eager}
	err := s.block(ctx, n.Body)
	if err == nil {
		r.note("commit", n.ID, "")
	} else if r.isAsked {
		for _, effect := range slices.Backward(s.effects) {
			if err := r.undo(ctx, effect); err != nil {
				return err
			}
		}
	}
	return err
}

func (s *saga) block(ctx context.Context, block json.RawMessage) (err error) {
	for _, n := range parseBlock(block) {
		switch n.Op {
		case "saga":
			err = s.saga(ctx, n)
		case "parallel":
			err = s.parallel(ctx, n)
		case "catch":
			if err = s.block(ctx, n.Body); isStepError(err) || isCancelRequest(err) {
				err = nil
			}
		default:
			err = s.recordErrors(ctx, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *saga) parallel(ctx context.Context, n sagaNode) error {
	var branches []func(context.Context) error
	for _, block := range n.Branches {
		branches = append(branches, func(ctx context.Context) error { return s.block(ctx, block) })
	}
	if n.Join == "settled" {
		return flowfabric.Parallel(ctx, branches...)
	}
	var open []flowfabric.AnyFuture
	for _, branch := range branches {
		open = append(open, flowfabric.Go(ctx, func(ctx context.Context) (any, error) { return nil, branch(ctx) }))
	}
	for len(open) > 0 {
		first := must(flowfabric.Select(ctx, open...))
		if _, err := open[first].(*flowfabric.Future[any]).Wait(ctx); err != nil || n.Join == "first" {
			return err
		}
		open = slices.Delete(open, first, first+1)
	}
	return nil
}

func (s *saga) recordErrors(ctx context.Context, n sagaNode) error {
	err := s.leaf(ctx, n)
	if isStepError(err) || err == errUnavailable {
		s.note("error", n.ID, "")
	} else if isCancelRequest(err) {
		if s.isAsked = true; n.Op == "children" {
			err = cmp.Or(s.undo(ctx, n), err)
		}
	}
	return err
}

func (s *saga) leaf(ctx context.Context, n sagaNode) (err error) {
	if n.Cleanup {
		ctx = flowfabric.Cleanup(ctx)
	}
	switch self := flowfabric.Remote[sagaInput, any](s.Task); n.Op {
	case "throw":
		if s.Attempt < cmp.Or(n.Attempts, 1) {
			err = errUnavailable
		}
	case "sleep":
		err = flowfabric.Sleep(ctx, n.ID, ms(n.MS))
	case "signal":
		_, err = flowfabric.Signal[any](cmp.Or(n.Name, n.ID)).Wait(ctx, flowfabric.WithKey(n.ID))
	case "approval":
		_, err = flowfabric.Approval(ctx, n.ID, "Proceed?")
	case "start":
		_, err = self.StartChild(ctx, n.ID, sagaInput{s.program, n.Body})
	case "children":
		var inputs []sagaInput
		for _, body := range n.Branches {
			inputs = append(inputs, sagaInput{s.program, body})
		}
		_, err = self.RunChildren(ctx, n.ID, inputs)
	case "effect":
		if n.Release {
			defer func() { err = cmp.Or(s.undo(ctx, n), err) }()
		} else if s.isEager {
			s.effects = append(s.effects, n)
		}
		if err = s.effect(ctx, n); err == nil && !n.Release && !s.isEager {
			s.effects = append(s.effects, n)
		}
	}
	return err
}

func (r *sagaRun) effect(ctx context.Context, n sagaNode) (err error) {
	options := []flowfabric.Option{flowfabric.WithRetries(n.Retries), flowfabric.WithLimits(n.Limits...)}
	if n.AtMostOnce {
		options = append(options, flowfabric.AtMostOnce())
	}
	step := func(ctx context.Context) (any, error) {
		return nil, flowfabric.Do(ctx, n.ID, r.work(n.ID, n.MS, n.Failures), options...)
	}
	if n.PatienceMS == 0 {
		_, err = step(ctx)
		return err
	}
	_, err = flowfabric.Race(ctx, step, func(ctx context.Context) (any, error) {
		return nil, flowfabric.Sleep(ctx, "patience "+n.ID, ms(n.PatienceMS))
	})
	return err
}

func (r *sagaRun) undo(ctx context.Context, n sagaNode) error {
	name := "undo " + n.ID
	return flowfabric.Do(flowfabric.Cleanup(ctx), name, r.work(name, n.UndoMS, n.UndoFailures), flowfabric.WithRetries(1))
}

func (r *sagaRun) work(id string, durationMS, failures int) func(context.Context) error {
	return func(context.Context) error {
		call := fmt.Sprint(os.Getpid(), ".", callCount.Add(1))
		r.note("start", id, call)
		time.Sleep(ms(durationMS))
		for exists(ledger.Name() + "." + r.program + "." + id) {
			time.Sleep(ms(10))
		}
		calls, _ := effectCalls.LoadOrStore(r.program+" "+id, new(atomic.Int64))
		if calls.(*atomic.Int64).Add(1) <= int64(failures) {
			r.note("fail", id, call)
			return errUnavailable
		}
		r.note("end", id, call)
		return nil
	}
}

func (r *sagaRun) note(event, id, call string) {
	entry := map[string]string{"program": r.program, "run": r.ID, "top": r.top, "event": event, "id": id}
	if call != "" {
		entry["call"] = call
	}
	must(fmt.Fprintf(ledger, "%s\n", must(json.Marshal(entry))))
}
