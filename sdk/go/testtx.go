package flowfabric

import (
	"context"
	"slices"
	"sync"
)

// testTransactions holds the submissions of SubmitTx for flowfabrictest, whose store is not in the user's database. Go's
// drivers have no hook for commits, so the test shows that a transaction is over by using its run or the clock.
type testTransactions struct {
	mu      sync.Mutex
	pending []heldSubmission
}

type heldSubmission struct {
	body   []byte
	run    *runRef
	origin scope
}

func (t *testTransactions) hold(ctx context.Context, s *wireSubmission, run *runRef) {
	t.mu.Lock()
	defer t.mu.Unlock()
	run.id, run.uncommitted = newRequestID(), &uncommittedRun{}
	body := withField(withField(marshal(s), "request_id", marshal(run.id)), "input", s.input)
	t.pending = append(t.pending, heldSubmission{body, run, scopeOf(ctx)})
}

func (t *testTransactions) end(ctx context.Context, commit bool) error {
	return t.endMatching(ctx, commit, func(heldSubmission) bool { return true })
}

// afterFunction takes the context and error of a task or step function. If the function succeeded, its transactions
// count as committed, so that one Advance runs a whole chain of jobs. The receiver is nil outside tests.
func (t *testTransactions) afterFunction(ctx context.Context, err error) error {
	if t == nil || err != nil {
		return err
	}
	s := scopeOf(ctx)
	return t.endMatching(context.WithoutCancel(ctx), true, func(held heldSubmission) bool {
		return held.origin.inv == s.inv && held.origin.attempt == s.attempt
	})
}

func (t *testTransactions) endMatching(ctx context.Context, commit bool, matches func(heldSubmission) bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := slices.IndexFunc(t.pending, matches); i >= 0; i = slices.IndexFunc(t.pending, matches) {
		held := t.pending[i]
		t.pending = slices.Delete(t.pending, i, i+1)
		created := struct{ ID string }{held.run.id}
		var err error
		if commit {
			err = held.run.client.call(ctx, request{path: "/v1/runs", body: held.body}, &created)
		}
		held.run.mu.Lock()
		held.run.id, held.run.uncommitted = created.ID, nil
		held.run.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}
