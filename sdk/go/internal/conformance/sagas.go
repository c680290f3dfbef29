package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"flowfabric"
)

type sagaNode struct {
	Op, ID, Name, Join, Version, Via string
	MS, Retries, Failures, Attempts  int
	Concurrency, Percent             int
	Eager, Release, Cleanup, Varies  bool
	Keyed, Stamped, Undeclared       bool
	Undos                            []sagaNode
	Limits, Rows, Undoes             []string
	Body                             json.RawMessage
	Branches                         []json.RawMessage
	AtMostOnce                       bool `json:"at_most_once"`
	DefaultRetries                   bool `json:"default_retries"`
	IgnoresErrors                    bool `json:"ignores_errors"`
	ReadsLoser                       bool `json:"reads_loser"`
	UndoMS                           int  `json:"undo_ms"`
	UndoFailures                     int  `json:"undo_failures"`
	PatienceMS                       int  `json:"patience_ms"`
	TimeoutMS                        int  `json:"timeout_ms"`
}

type ledgerFields = map[string]any

type sagaInput = program[json.RawMessage]

var (
	ledger         *os.File
	effectCalls    sync.Map // a counter for each effect
	codeVersion    = os.Getenv("CODE_VERSION")
	errUnavailable = errors.New("unavailable")
)

func serveSagas() {
	ledger = openForAppend(os.Getenv("LEDGER"))
	ctx, stop := context.WithCancel(context.Background())
	for prefix, grace := range map[string]time.Duration{"": time.Hour, "hasty_": ms(20)} {
		config := flowfabric.WorkerConfig{Grace: grace, Limits: []flowfabric.Limit{{Name: "single", Each: true, Running: 1}}}
		must(0, json.Unmarshal([]byte(cmp.Or(os.Getenv("APP_OPTIONS"), "{}")), &config))
		for _, style := range []string{"concurrent_", "sequential_"} {
			for _, rule := range []string{"all", "once"} {
				options := &flowfabric.TaskOptions{Queue: prefix + "sagas", Retries: 1, CancelOnce: rule == "once",
					Backoff: flowfabric.Backoff{Delays: []time.Duration{ms(20)}}}
				config.Tasks = append(config.Tasks, flowfabric.NewTask(prefix+style+rule, options, runSaga))
				if prefix == "" {
					undoing := flowfabric.NewTask("undoing_"+style+rule, options, runSaga).AfterFailure(runDeclaredUndos)
					config.Tasks = append(config.Tasks, undoing)
				}
			}
		}
		if prefix == "" {
			config.Tasks = append(config.Tasks, mail, mailbox)
		}
		if prefix == "" && codeVersion == "" {
			config.Tasks = append(config.Tasks, bulkMail)
		}
		startWorker(ctx, config)
	}
	_, _ = os.Stdin.Read(make([]byte, 1)) // the request to stop, or the end of the input
	stop()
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

func newSagaRun(ctx context.Context, input sagaInput) (*sagaRun, sagaNode) {
	top := parseBlock(input.Body)[0]
	run := &sagaRun{RunInfo: flowfabric.CurrentRun(ctx), program: input.Program, top: top.ID}
	run.note("invoke", top.ID)
	return run, top
}

func runSaga(ctx context.Context, input sagaInput) (string, error) {
	run, top := newSagaRun(ctx, input)
	return top.ID, run.saga(ctx, top)
}

func runDeclaredUndos(ctx context.Context, failed flowfabric.FailedRun) error {
	var input sagaInput
	if err := json.Unmarshal(failed.Input, &input); err != nil {
		return err
	}
	run, top := newSagaRun(ctx, input)
	for _, n := range top.Undos {
		receipt, _, err := flowfabric.StepResult[string](ctx, n.ID)
		if err != nil {
			return err
		}
		name, keys := "undo "+n.ID, []string{""}
		if n.Op == "children" {
			keys = must(flowfabric.StepKeys(ctx, n.ID))
		}
		for _, key := range keys {
			undo := run.work(name, 0, n.UndoFailures, ledgerFields{"failed_run": failed.RunID, "step_key": key, "receipt": receipt})
			if _, err := flowfabric.Step(ctx, name, undo, append(n.undoOptions(), flowfabric.WithKey(key))...); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n sagaNode) undoOptions() (options []flowfabric.Option) {
	if n.Undoes == nil {
		n.Undoes = []string{n.ID}
	}
	if !n.Undeclared {
		options = append(options, flowfabric.Undoes(n.Undoes...))
	}
	if !n.DefaultRetries {
		options = append(options, flowfabric.WithRetries(1))
	}
	return options
}

func (r *sagaRun) saga(ctx context.Context, n sagaNode) error {
	s := &saga{sagaRun: r, isEager: n.Eager}
	err := s.block(ctx, n.Body)
	if err == nil {
		r.note("commit", n.ID, ledgerFields{"version": codeVersion})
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
		if n.Varies {
			must(0, json.Unmarshal(must(os.ReadFile(s.fileOf(n.ID+".json"))), &n))
		}
		if n.Version != "" && n.Version != codeVersion {
			continue
		}
		switch n.Op {
		case "saga":
			err = s.saga(ctx, n)
		case "parallel":
			err = s.parallel(ctx, n)
		case "forget":
			flowfabric.Go(ctx, func(ctx context.Context) (any, error) { return nil, s.block(ctx, n.Body) })
		case "catch":
			if err = s.block(ctx, n.Body); isStepError(err) || isCancelRequest(err) || errors.Is(err, flowfabric.ErrTimeout) {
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
		s.note("error", n.ID)
	} else if isCancelRequest(err) && !strings.HasPrefix(s.Task, "undoing_") {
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
	case "fault":
		if os.Remove(s.fileOf(n.ID)) == nil {
			err = errUnavailable
		}
	case "progress":
		err = flowfabric.Progress(ctx, n.Percent, "")
	case "send":
		ids, sendErr := sendMail(ctx, s.program, n)
		if err = s.noteResult(n, ids, sendErr); n.IgnoresErrors {
			err = nil
		}
	case "race":
		err = s.race(ctx, n)
	case "start":
		_, err = self.StartChild(ctx, n.ID, sagaInput{s.program, n.Body})
	case "children":
		var inputs []sagaInput
		for _, body := range n.Branches {
			inputs = append(inputs, sagaInput{s.program, body})
		}
		var options []flowfabric.Option
		if n.Concurrency > 0 {
			options = append(options, flowfabric.WithConcurrency(n.Concurrency))
		}
		results, groupErr := self.RunChildren(ctx, n.ID, inputs, options...)
		err = s.noteResult(n, append([]any{}, results...), groupErr)
	case "effect":
		if n.Release {
			defer func() { err = cmp.Or(s.undo(ctx, n), err) }()
		} else if s.isEager {
			s.effects = append(s.effects, n)
		}
		if err = s.effect(ctx, n); err == nil && !n.Release && !s.isEager {
			s.effects = append(s.effects, n)
		}
	default:
		_, err = s.wait(ctx, n)
	}
	return err
}

func (r *sagaRun) wait(ctx context.Context, n sagaNode) (any, error) {
	var options []flowfabric.Option
	if n.TimeoutMS > 0 {
		options = append(options, flowfabric.WithTimeout(ms(n.TimeoutMS)))
	}
	switch n.Op {
	case "signal", "race":
		return flowfabric.Signal[any](cmp.Or(n.Name, n.ID)).Wait(ctx, append(options, flowfabric.WithKey(n.ID))...)
	case "approval":
		return flowfabric.Approval(ctx, n.ID, "Proceed?", options...)
	case "listen":
		return flowfabric.Event[any](n.ID).Listen(ctx, append(options, flowfabric.WithSubject(r.program))...)
	case "receive":
		return flowfabric.Receive(ctx, n.ID, []flowfabric.AnyMessage{flowfabric.Signal[any](n.ID)}, options...)
	case "request":
		request, err := flowfabric.Request[any, string](n.ID).Wait(ctx, options...)
		if err != nil {
			return nil, err
		}
		return nil, request.Reply(ctx, "done")
	}
	return nil, flowfabric.Sleep(ctx, n.ID, ms(n.MS))
}

func (s *saga) race(ctx context.Context, n sagaNode) error {
	signal := flowfabric.Go(ctx, func(ctx context.Context) (any, error) { return s.wait(ctx, n) })
	timer := flowfabric.Go(ctx, func(ctx context.Context) (any, error) {
		return nil, flowfabric.Sleep(ctx, "timer "+n.ID, ms(n.MS))
	})
	first, err := flowfabric.Select(ctx, signal, timer)
	if err != nil {
		return err
	}
	value, err := []*flowfabric.Future[any]{signal, timer}[first].Wait(ctx)
	if err = s.noteResult(n, value, err); err == nil && n.Body != nil {
		err = s.block(ctx, n.Body)
	}
	if err != nil || !n.ReadsLoser {
		return err
	}
	value, err = signal.Wait(ctx)
	return s.noteResult(n, value, err)
}

func (r *sagaRun) noteResult(n sagaNode, value any, err error) error {
	if err == nil {
		r.note("result", n.ID, ledgerFields{"value": value})
	}
	return err
}

func (r *sagaRun) effect(ctx context.Context, n sagaNode) (err error) {
	options := []flowfabric.Option{flowfabric.WithRetries(n.Retries), flowfabric.WithLimits(n.Limits...)}
	if n.AtMostOnce {
		options = append(options, flowfabric.AtMostOnce())
	}
	step := func(ctx context.Context) (any, error) {
		return flowfabric.Step(ctx, n.ID, r.work(n.ID, n.MS, n.Failures, nil), options...)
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
	_, err := flowfabric.Step(flowfabric.Cleanup(ctx), name, r.work(name, n.UndoMS, n.UndoFailures, nil), flowfabric.WithRetries(1))
	return err
}

// work returns a step's function, which returns its idempotency key as a receipt.
func (r *sagaRun) work(id string, durationMS, failures int, fields ledgerFields) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		key := flowfabric.CurrentStep(ctx).IdempotencyKey
		call := ledgerFields{"call": fmt.Sprint(os.Getpid(), ".", callCount.Add(1))}
		r.note("start", id, call, ledgerFields{"key": key}, fields)
		time.Sleep(ms(durationMS))
		for delay := 10; exists(r.fileOf(id)); delay = min(2*delay, 300) {
			time.Sleep(ms(delay))
		}
		calls, _ := effectCalls.LoadOrStore(r.program+" "+id, new(atomic.Int64))
		if calls.(*atomic.Int64).Add(1) <= int64(failures) {
			r.note("fail", id, call)
			return "", errUnavailable
		}
		r.note("end", id, call)
		return key, nil
	}
}

func (r *sagaRun) fileOf(id string) string { return ledger.Name() + "." + r.program + "." + id }

func (r *sagaRun) note(event, id string, more ...ledgerFields) {
	entry := ledgerFields{"program": r.program, "run": r.ID, "top": r.top, "event": event, "id": id}
	for _, fields := range more {
		maps.Copy(entry, fields)
	}
	must(fmt.Fprintf(ledger, "%s\n", must(json.Marshal(entry))))
}
