package flowfabric

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"
)

// Future is the eventual result of a function that [Go] started.
type Future[T any] struct {
	state futureState
	value T
}

// AnyFuture is a [Future] of any type.
type AnyFuture interface{ future() *futureState }

type futureState struct {
	inv    *invocation // nil for an ordinary goroutine
	branch *branch
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func (f *Future[T]) future() *futureState { return &f.state }

// Go calls fn in a new branch of the run. The branch starts when the caller next waits. A panic in the branch fails
// the run's attempt.
//
// If the task function succeeds without having waited for the future or cancelled it, the branch's steps and children
// still finish, and its error fails the run. The branch is stopped where it waits for a signal, a request or an event.
// If it has waited or slept before the task function returned, as a reminder does, it is also stopped where it sleeps.
// A loop is stopped where it repeats the name of a sleep. If the task function has received the timeout of a wait since
// it called Go, the branch is treated like a loser of [Select], and only its running step finishes.
//
// The steps of different branches execute in parallel. The code between steps executes in one branch at a time, and in
// the same order in every invocation. Branches can therefore share variables without locks, but they must not wait
// for each other with channels or mutexes.
//
// Inside a step, or in a goroutine that you started yourself, Go starts an ordinary goroutine.
func Go[T any](ctx context.Context, fn func(context.Context) (T, error)) *Future[T] {
	ctx, cancel := context.WithCancel(ctx)
	f := &Future[T]{state: futureState{cancel: cancel, done: make(chan struct{})}}
	call := func() (err error) {
		f.value, err = fn(ctx)
		return err
	}
	settle := func(err error) {
		f.state.err = err
		close(f.state.done)
	}
	inv := scopeOf(ctx).inv
	if inv == nil || currentGoroutine() != branchGoroutine || inv.enter(branchGoroutine) != nil {
		go func() {
			defer cancel()
			protect(call, settle)
		}()
		return f
	}
	defer inv.mu.Unlock()
	f.state.inv = inv
	f.state.branch = inv.spawn(call, func(err error) {
		settle(err)
		_, isEmpty := any(f.value).(struct{})
		inv.noteUnreadWait(f.state.branch, !isEmpty)
		f.state.branch.hasTimedOut = timedOutWait(err) != nil
		inv.noteBranchError(f.state.branch, err)
		if _, isPanic := err.(*PanicError); isPanic {
			inv.beginFailure(err)
		}
	})
	f.state.branch.ctx = ctx
	return f
}

// Wait returns the function's results once it has returned, or the context's error if that ends first. A
// deadline of ctx is not saved, so use [Select] with a branch that sleeps if the timeout decides which steps follow.
func (f *Future[T]) Wait(ctx context.Context) (T, error) {
	if _, err := Select(ctx, f); err != nil {
		var zero T
		return zero, err
	}
	return f.value, f.state.err
}

// Cancel cancels the function's context. Its open wait is withdrawn, its running step is abandoned and its awaited
// children are cancelled. The effect of an abandoned step may still happen.
func (f *Future[T]) Cancel() { f.state.cancel() }

// Select waits until one of the futures has finished, and returns the index of the one that finished first. The others
// continue until the task function returns, which lets their running steps finish. Select returns an error only if ctx
// ends or there are no futures.
//
// If a loser waits for a signal, a request or an event and you start a new wait for the same name, the new wait gets the
// message, even if the loser has already returned it. The loser waits again if you wait for its future later.
func Select(ctx context.Context, futures ...AnyFuture) (int, error) {
	if len(futures) == 0 {
		return -1, invalid("futures", "there is nothing to wait for; pass at least one")
	}
	inv := scopeOf(ctx).inv
	var branches []*branch
	for _, f := range futures {
		if inv != nil && f.future().inv == inv {
			branches = append(branches, f.future().branch)
		}
	}
	if len(branches) == len(futures) && currentGoroutine() == branchGoroutine {
		return inv.awaitFirst(ctx, branches)
	}
	if finished := slices.IndexFunc(futures, func(f AnyFuture) bool { return isClosed(f.future().done) }); finished >= 0 {
		return finished, nil
	}
	if slices.ContainsFunc(futures, func(f AnyFuture) bool { return f.future().inv != nil }) {
		return -1, invalid("ctx", "wait for a branch in the task function or in another branch, with the task's context")
	}
	cases := []reflect.SelectCase{{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ctx.Done())}}
	for _, f := range futures {
		cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(f.future().done)})
	}
	if chosen, _, _ := reflect.Select(cases); chosen > 0 {
		return chosen - 1, nil
	}
	return -1, ctx.Err()
}

// Parallel calls each function in a branch, waits for all of them and joins their errors. A failure doesn't cancel the
// other branches, so no step is still running when you start to compensate.
func Parallel(ctx context.Context, fns ...func(context.Context) error) error {
	futures := make([]*Future[struct{}], len(fns))
	for i, fn := range fns {
		futures[i] = Go(ctx, withoutResult(fn))
		if b := futures[i].state.branch; b != nil {
			b.isAwaited = true // Only the executing branch uses this field.
		}
	}
	errs := make([]error, len(fns))
	for i, f := range futures {
		_, errs[i] = f.Wait(context.WithoutCancel(ctx))
	}
	return errors.Join(errs...)
}

// ParallelLimit is like [Parallel], but at most limit functions are in progress at once. They start in order.
func ParallelLimit(ctx context.Context, limit int, fns ...func(context.Context) error) error {
	if limit < 1 {
		return invalid("limit", "must be at least 1, but is %d", limit)
	}
	var started atomic.Int64
	errs := make([]error, len(fns))
	work := func(ctx context.Context) error {
		for i := started.Add(1) - 1; i < int64(len(fns)); i = started.Add(1) - 1 {
			errs[i] = fns[i](ctx)
		}
		return nil
	}
	err := Parallel(ctx, slices.Repeat([]func(context.Context) error{work}, min(limit, len(fns)))...)
	return errors.Join(append(errs, err)...)
}

// Race calls each function in a branch, and returns the results of the first one that returns. Before that, it cancels
// the others and waits for them to return. The winner is the same in every invocation.
func Race[T any](ctx context.Context, fns ...func(context.Context) (T, error)) (result T, err error) {
	futures := make([]AnyFuture, len(fns))
	for i, fn := range fns {
		futures[i] = Go(ctx, fn)
	}
	ctx = context.WithoutCancel(ctx)
	winner, err := Select(ctx, futures...)
	if err != nil {
		return result, err
	}
	for _, f := range futures {
		f.future().cancel()
	}
	for _, f := range futures {
		if _, err := Select(ctx, f); err != nil {
			return result, err
		}
	}
	return futures[winner].(*Future[T]).Wait(ctx)
}

func withoutResult(fn func(context.Context) error) func(context.Context) (struct{}, error) {
	return func(ctx context.Context) (struct{}, error) { return struct{}{}, fn(ctx) }
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
