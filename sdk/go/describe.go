package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Status describes what a run is doing, or how it finished.
type Status string

// These are the statuses of a run.
const (
	StatusScheduled        Status = "scheduled"
	StatusQueued           Status = "queued"
	StatusThrottled        Status = "throttled"
	StatusPaused           Status = "paused"
	StatusRunning          Status = "running"
	StatusSleeping         Status = "sleeping"
	StatusRetrying         Status = "retrying"
	StatusAwaitingSignal   Status = "awaiting_signal"
	StatusAwaitingApproval Status = "awaiting_approval"
	StatusAwaitingChildren Status = "awaiting_children"
	StatusCompleted        Status = "completed"
	StatusFailed           Status = "failed"
	StatusCancelled        Status = "cancelled"
	StatusTimedOut         Status = "timed_out"
	StatusSkipped          Status = "skipped"
)

// Finished reports whether a run with this status has finished.
func (s Status) Finished() bool {
	return s == StatusCompleted || s == StatusFailed || s == StatusCancelled || s == StatusTimedOut || s == StatusSkipped
}

// RunDescription is a run at one moment. Fields that don't apply are zero.
type RunDescription struct {
	ID, Task, Queue, Key string
	Parent               string // the ID of the run that started this one
	Status               Status
	Tags                 map[string]string
	Attempt              int // the latest attempt, counted from 0
	Progress             struct {
		Percent int
		Message string
	}
	Approvals []PendingApproval
	Why       string       // what an unfinished run is waiting for
	Reason    string       // why the run failed, was cancelled or timed out
	Failure   Failure      // of the last failed attempt
	Warnings  []RunWarning // not set by Client.Runs

	CreatedAt, StartedAt, FinishedAt, ResumesAt time.Time

	ChildCount         int `json:"child_count"` // how many children the run has started
	FinishedChildCount int `json:"finished_child_count"`

	Dismissed string // why an unsuccessful run is no longer wanted: "manual", "cancelled", "superseded" or "parent"
}

// RunWarning reports that a run, or a retry of it, may have skipped, repeated or undone an effect.
type RunWarning struct {
	Code            string // a stable identifier, such as "retried_after_cleanup"
	Step, Key       string
	Message, Remedy string
	Run             string // in a preview, the ID of the run or child that the warning is about
}

func (w RunWarning) log(logger *slog.Logger) {
	logger.Warn(w.Message+" "+w.Remedy, "code", w.Code, "step", w.Step)
}

// PendingApproval is a question that has no answer yet.
type PendingApproval struct{ Name, Key, Question string }

type wireRun struct {
	RunDescription
	Error        *wireError      `json:"error"`
	Result       json.RawMessage `json:"result"`
	ResultBase64 json.RawMessage `json:"result_base64"`
	ResultTypes  json.RawMessage `json:"result_types"`
	IsDiscarded  bool            `json:"result_discarded"`
	CreatedAt    int64           `json:"created_at"`
	StartedAt    int64           `json:"started_at"`
	FinishedAt   int64           `json:"finished_at"`
	ResumesAt    int64           `json:"resumes_at"`
}

func (r *wireRun) description(c codec) RunDescription {
	_ = c.decryptFailure(r) // The description shows the error.
	d := r.RunDescription
	d.Failure, d.ResumesAt = r.Error.failure(), timeOf(r.ResumesAt)
	d.CreatedAt, d.StartedAt, d.FinishedAt = timeOf(r.CreatedAt), timeOf(r.StartedAt), timeOf(r.FinishedAt)
	return d
}

// Describe returns the run's status, progress, pending approvals and times.
func (r *Run[Out]) Describe(ctx context.Context) (RunDescription, error) {
	var run wireRun
	err := r.r.call(ctx, request{path: "?input=false"}, &run)
	return run.description(r.r.client.codec), err
}

// StepDescription is a step, a wait or a child of a run.
type StepDescription struct {
	Name, Key   string
	Kind        string          // "step", "sleep", "signal" or "child"
	Status      string          // such as "running", "waiting", "retrying", "completed", "failed" or "interrupted"
	Seq         int             // the position among the run's finished steps, from 1
	Result      json.RawMessage // nil if it is larger than 64 KiB
	Attempts    int
	Failure     Failure
	Child       string   // the ID of the child run
	By, Comment string   // of the signal or the answer
	Actor       string   // the authenticated sender, such as "user:ada@example.com"
	Approvers   []string // see [WithApprovers]

	StartedAt, FinishedAt, DueAt time.Time
}

// Steps returns the finished steps in the order in which they finished, followed by the open ones.
func (r *Run[Out]) Steps(ctx context.Context) ([]StepDescription, error) {
	var steps []StepDescription
	var last StepDescription
	for more := true; more; {
		var page struct {
			More  bool
			Steps []struct {
				StepDescription
				Error      *wireError
				StartedAt  int64 `json:"started_at"`
				FinishedAt int64 `json:"finished_at"`
				DueAt      int64 `json:"due_at"`
			}
		}
		if err := r.r.call(ctx, request{path: "/steps" + queryString("after", last.Name, "after_key", last.Key)}, &page); err != nil {
			return nil, err
		}
		for _, s := range page.Steps {
			result, err := r.r.client.codec.decryptStep(s.Name, s.Result, s.Error)
			if err != nil {
				return nil, err
			}
			last = s.StepDescription
			last.Failure, last.Result = s.Error.failure(), result
			last.StartedAt, last.FinishedAt, last.DueAt = timeOf(s.StartedAt), timeOf(s.FinishedAt), timeOf(s.DueAt)
			steps = append(steps, last)
		}
		more = page.More
	}
	slices.SortStableFunc(steps, func(a, b StepDescription) int {
		return cmp.Compare(cmp.Or(a.Seq, unknownPosition), cmp.Or(b.Seq, unknownPosition))
	})
	return steps, nil
}

// RunFilter selects the runs that match all of its non-zero fields.
type RunFilter struct {
	Task, Queue, Key string
	Parent           string // the ID of a run, or "none" for runs without a parent
	Statuses         []Status
	Tags             map[string]string
	Dismissed        *bool // true selects only dismissed runs, and false omits them
}

func (filter RunFilter) query() []string {
	var statuses []string
	for _, status := range filter.Statuses {
		statuses = append(statuses, string(status))
	}
	query := []string{"task", filter.Task, "queue", filter.Queue, "key", filter.Key,
		"parent", filter.Parent, "status", strings.Join(statuses, ",")}
	if filter.Dismissed != nil {
		query = append(query, "dismissed", strconv.FormatBool(*filter.Dismissed))
	}
	for name, value := range filter.Tags {
		query = append(query, "tag", name+"="+value)
	}
	return query
}

// Runs iterates over the matching runs, newest first. The iteration ends after an error.
func (c *Client) Runs(ctx context.Context, filter RunFilter) iter.Seq2[RunDescription, error] {
	query := append(filter.query(), "limit", "200")
	return paginate(func(after string) (runs []RunDescription, next string, err error) {
		var page struct {
			Runs []wireRun
			Next string
		}
		err = c.call(ctx, request{path: "/v1/runs" + queryString(append(slices.Clip(query), "after", after)...)}, &page)
		for _, run := range page.Runs {
			runs = append(runs, run.description(c.codec))
		}
		return runs, page.Next, err
	})
}

func paginate[T any](readPage func(cursor string) (items []T, next string, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for cursor := ""; ; {
			items, next, err := readPage(cursor)
			if err != nil {
				var zero T
				yield(zero, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}
