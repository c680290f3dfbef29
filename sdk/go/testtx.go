package flowfabric

import (
	"context"
	"sync"
)

// testTransactions holds the submissions of SubmitTx for flowfabrictest, whose store is not in the user's database. Go's
// drivers have no hook for commits, so the test shows that a transaction is over by using its run or the clock.
type testTransactions struct {
	mu      sync.Mutex
	pending []heldSubmission
}

type heldSubmission struct {
	body []byte
	run  *runRef
}

func (t *testTransactions) hold(s *wireSubmission, run *runRef) {
	t.mu.Lock()
	defer t.mu.Unlock()
	run.id, run.uncommitted = newRequestID(), &uncommittedRun{}
	body := withField(withField(marshal(s), "request_id", marshal(run.id)), "input", s.input)
	t.pending = append(t.pending, heldSubmission{body, run})
}

func (t *testTransactions) end(ctx context.Context, commit bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.pending) > 0 {
		held := t.pending[0]
		t.pending = t.pending[1:]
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
