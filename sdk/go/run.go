package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"sync"
	"time"
)

// Each waiting call needs a connection. Beyond maxLongPolls, calls poll instead.
const (
	maxLongPolls  = 256
	maxShortPolls = 8
)

// Run is one submission of a task. It is safe for concurrent use.
type Run[Out any] struct{ r runRef }

// AnyRun is a [Run] of any type.
type AnyRun interface {
	ID() string
	ref() *runRef
}

type runRef struct {
	client      *Client
	task        *definition
	isDuplicate bool
	startSignal *StartSignal // set if the submission had a request

	mu          sync.Mutex
	id          string
	uncommitted *uncommittedRun // set until a run from a transaction is known to exist
}

func (r *Run[Out]) ref() *runRef { return &r.r }

// call sends a request whose path is relative to the run.
func (r *runRef) call(ctx context.Context, req request, response any) error {
	id, err := r.committedID(ctx)
	if err != nil {
		return err
	}
	req.path = "/v1/runs/" + url.PathEscape(id) + req.path
	return r.client.call(ctx, req, response)
}

func (r *runRef) post(ctx context.Context, path string, fields map[string]any, response any) error {
	return r.call(ctx, request{path: path, body: marshalFields(fields)}, response)
}

// poll calls check until it reports that it is done. check may have the server wait for the given duration.
func (c *Client) poll(ctx context.Context, check func(wait time.Duration) (isDone bool, err error)) error {
	if inv := scopeOf(ctx).inv; inv != nil {
		defer inv.worker.lendSlot(inv)()
	}
	for polls := 0; ; polls++ {
		turn, wait := c.longPolls, longPoll
		select {
		case turn <- struct{}{}:
		default:
			turn, wait = c.shortPolls, 0
			select {
			case turn <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		isDone, err := check(wait)
		if <-turn; isDone || err != nil {
			return err
		}
		if wait == 0 {
			pause(ctx, retryDelay(polls))
		}
	}
}

// Find returns the newest run of t with this key or ID, or [ErrNotFound]. In a task function, the lookup is saved like
// a call of [Task.Submit], so a replay gets the same run.
func (t *Task[In, Out]) Find(ctx context.Context, client *Client, keyOrID string) (*Run[Out], error) {
	id, err := findOnce(ctx, t.def.name, keyOrID, func() (string, error) { return client.findID(ctx, t.def.name, keyOrID) })
	if err != nil {
		return nil, err
	}
	return &Run[Out]{runRef{client: client, task: t.def, id: id}}, nil
}

// Find returns the newest run of any task with this key or ID, or [ErrNotFound].
func (c *Client) Find(ctx context.Context, keyOrID string) (*Run[json.RawMessage], error) {
	return Remote[any, json.RawMessage]("").Find(ctx, c, keyOrID)
}

func (c *Client) findID(ctx context.Context, task, keyOrID string) (string, error) {
	if err := checkText("keyOrID", keyOrID, 1, 256); err != nil {
		return "", err
	}
	var run struct{ ID string }
	err := c.call(ctx, request{path: "/v1/runs/" + url.PathEscape(keyOrID) + queryString("input", "false", "task", task)}, &run)
	return run.ID, err
}

// ID returns the run's ID.
func (r *Run[Out]) ID() string {
	r.r.mu.Lock()
	defer r.r.mu.Unlock()
	return r.r.id
}

// Existed reports whether [Task.Submit] found a run with its key instead of creating one.
func (r *Run[Out]) Existed() bool { return r.r.isDuplicate }

// Input decodes the run's input into target, which is a pointer as for [json.Unmarshal]. The run need not have started.
func (r *Run[Out]) Input(ctx context.Context, target any) error {
	var run struct {
		Task        string
		Input, Text json.RawMessage
		InputBase64 json.RawMessage `json:"input_base64"`
	}
	if err := r.r.call(ctx, request{}, &run); err != nil {
		return err
	}
	data, err := r.r.client.codec.decryptInput(run.Task, run.Input)
	if err != nil {
		return err
	}
	return r.r.client.codec.decode("input", storedJSON(data, run.Text, run.InputBase64), target)
}

// Result waits for the run to finish. If the run doesn't complete, the error is a [*RunError]. Ending ctx stops only
// the wait, and not the run.
func (r *Run[Out]) Result(ctx context.Context) (result Out, err error) {
	var run wireRun
	client, hasWarned := r.r.client, false
	err = client.poll(ctx, func(wait time.Duration) (bool, error) {
		run = wireRun{}
		err := r.r.call(ctx, request{path: queryString("input", "false", "wait", durationText(wait)), wait: wait}, &run)
		if run.Status == StatusQueued && run.StartedAt == 0 && wait > 0 && !hasWarned {
			hasWarned = true
			client.logger.Info("waiting for a run that has not started", "task", run.Task, "run_id", run.ID, "why", run.Why)
		}
		return run.Status.Finished(), err
	})
	if err == nil && run.Status != StatusCompleted {
		err = client.codec.decryptFailure(&run)
	}
	switch {
	case err != nil:
	case run.IsDiscarded:
		if _, isIgnored := any(result).(struct{}); !isIgnored {
			err = &Error{Code: "result_discarded", Message: "the run completed, but its task has NoHistory and stores no result"}
		}
	case run.Status == StatusCompleted:
		err = client.codec.decodeRunResult(&run, &result)
	case run.Status == StatusFailed && run.Error != nil:
		err = &RunError{run.ID, run.Status, run.Error.failure().loggingTo(client.logger)}
	default:
		err = &RunError{run.ID, run.Status, Failure{Message: cmp.Or(run.Reason, string(run.Status))}}
	}
	if failure, ok := err.(*RunError); ok {
		noteRunFailure(ctx, failure)
	}
	return result, err
}

// AnswerOptions are shown with the answer to an approval.
type AnswerOptions struct{ By, Comment string }

// Approve answers the [Approval] with this name. If the run hasn't asked yet, the answer is stored until it does. The
// options may be nil.
func (r *Run[Out]) Approve(ctx context.Context, name string, options *AnswerOptions) error {
	return r.answer(ctx, name, false, orZero(options))
}

// Reject is like [Run.Approve], but answers no.
func (r *Run[Out]) Reject(ctx context.Context, name string, options *AnswerOptions) error {
	return r.answer(ctx, name, true, orZero(options))
}

func (r *Run[Out]) answer(ctx context.Context, name string, reject bool, o AnswerOptions) error {
	if err := checkText("name", name, 1, 128); err != nil {
		return err
	}
	fields := map[string]any{"name": name, "reject": reject, "by": o.By, "comment": o.Comment, "request_id": newRequestID()}
	return r.r.post(ctx, "/approve", fields, nil)
}

// Cancel ends the run and its attached children at once, and cancels the contexts of their functions. No cleanup step
// runs, but a failure handler does. In that case, running steps first get the worker's Grace to finish.
func (r *Run[Out]) Cancel(ctx context.Context, reason string) error {
	return r.cancel(ctx, reason, false)
}

// RequestCancel asks the run to clean up and stop. Its running steps finish first. Its waits and further steps then
// return [ErrCancelRequested], unless they use [Cleanup].
//
// A run that is in a backoff starts its next attempt at once. A job without steps then runs to its end, so use
// [Run.Cancel] for it.
func (r *Run[Out]) RequestCancel(ctx context.Context, reason string) error {
	return r.cancel(ctx, reason, true)
}

// Erase permanently deletes the run, its descendants and their failure handlers' runs, and frees its key. It needs the
// scope admin, and can be repeated. If any of those runs, or the parent or flow, is unfinished, nothing is erased and
// the error has the code execution_not_terminal.
func (r *Run[Out]) Erase(ctx context.Context) error {
	const wait = 10 * time.Minute // On SQLite, an erasure reads the whole file.
	id, err := r.r.committedID(ctx)
	if err != nil {
		return err
	}
	body := marshalFields(map[string]any{"execution_id": id})
	return r.r.client.call(ctx, request{path: "/v1/ops/erase_run", body: body, wait: wait}, nil)
}

func (r *Run[Out]) cancel(ctx context.Context, reason string, ask bool) error {
	err := r.r.post(ctx, "/cancel", map[string]any{"reason": reason, "ask": ask}, nil)
	if hasCode(err, "execution_not_active") {
		if run, _ := r.Describe(ctx); run.Status == StatusCancelled {
			return nil // The response to an earlier attempt may have been lost.
		}
	}
	return err
}

// Token creates a token with which a browser can read this run's stream and status. A ttl of zero means one hour.
func (r *Run[Out]) Token(ctx context.Context, ttl time.Duration) (string, error) {
	var response struct{ Token string }
	err := r.r.post(ctx, "/token", map[string]any{"ttl": durationText(ttl)}, &response)
	return response.Token, err
}
