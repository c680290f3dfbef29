package flowfabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
)

const (
	maxRereads         = 3
	unfinishedStatuses = "scheduled,queued,throttled,paused,running,sleeping,retrying," +
		"awaiting_signal,awaiting_approval,awaiting_children"
)

// CheckOptions selects the runs for [Client.Check].
type CheckOptions struct {
	Tasks []AnyTask // the code to check; runs of other tasks are skipped with a logged warning
	Run   string    // the ID or key of one run in any status; its function is called even if it has no steps
	Limit int       // the most runs to check; defaults to 1,000
}

// CheckResult says whether the code can resume a run.
type CheckResult struct {
	RunID, Task string
	Verdict     Verdict
	Step        string // the step that is skipped, reused or undecodable
	Message     string
}

// Verdict is the finding of a check.
type Verdict string

// A run gets the first of these verdicts that applies.
const (
	VerdictUndecodable Verdict = "undecodable" // the input or a saved value no longer fits its type
	VerdictRaises      Verdict = "raises"      // the code fails in a way that the run didn't, or takes over 10 seconds
	VerdictChanged     Verdict = "changed"     // the code skips a stored step, or changes its kind, its subject or a field's name
	VerdictOK          Verdict = "ok"          // the code reaches every stored step
)

// storedRun is a run in the form of a claim, without a lease.
type storedRun struct {
	claimedRun
	Status     Status `json:"status"`
	ErrorType  string `json:"error_type"`
	NamesQueue bool   `json:"names_queue"`
	More       bool   `json:"more"`
}

// Check replays the started, unfinished runs of the tasks with this program's code, newest first. Use it before a
// deploy. It calls no step function, hook or middleware, and writes nothing. Code outside steps does run, but for a run
// without steps Check only decodes the input.
//
// A goroutine that the task started itself stays blocked at its first unsaved step, so call Check from a short-lived
// process.
func (c *Client) Check(ctx context.Context, options CheckOptions) (results []CheckResult, err error) {
	tasks, err := definitionsOf(options.Tasks)
	if err = cmp.Or(err, checkRange("Limit", options.Limit, 0, math.MaxInt)); err != nil {
		return nil, err
	}
	check := checker{client: c, tasks: tasks, isNamed: options.Run != ""}
	if len(tasks) == 1 {
		check.onlyTask = options.Tasks[0].Name()
	}
	if check.isNamed {
		result, err := check.checkRun(ctx, &storedRun{Run: options.Run, More: true})
		if err != nil {
			return nil, err
		}
		return []CheckResult{result}, nil
	}
	if results, err = check.checkOpenRuns(ctx, cmp.Or(options.Limit, 1000)); err != nil {
		return results, err
	}
	if err := check.warnAboutOtherTasks(ctx); err != nil {
		c.logger.Warn("could not look for runs of other tasks", "error", err)
	}
	return results, nil
}

type checker struct {
	client   *Client
	tasks    map[string]*definition
	onlyTask string
	isNamed  bool
}

func (c *checker) checkOpenRuns(ctx context.Context, limit int) (results []CheckResult, err error) {
	openRuns := paginate(func(after string) ([]*storedRun, string, error) {
		var page struct {
			Runs []*storedRun
			Next string
		}
		path := "/v1/histories" + queryString("task", c.onlyTask, "limit", "200", "after", after)
		err := c.client.call(ctx, request{path: path}, &page)
		return page.Runs, page.Next, err
	})
	for run, err := range openRuns {
		switch {
		case err != nil:
			return results, err
		case c.tasks[run.Task] == nil:
			continue
		case len(results) == limit:
			c.client.logger.Warn("not all runs were checked; raise CheckOptions.Limit", "limit", limit)
			return results, nil
		}
		if result, err := c.checkRun(ctx, run); err == nil {
			results = append(results, result)
		} else if !errors.Is(err, ErrNotFound) { // The run may have been deleted after it was listed.
			return results, err
		}
	}
	return results, nil
}

// warnAboutOtherTasks reveals a renamed task. It affects no verdict, because another program may serve the task.
func (c *checker) warnAboutOtherTasks(ctx context.Context) error {
	type registeredTask struct{ Name string }
	registered := paginate(func(after string) ([]*registeredTask, string, error) {
		var page struct {
			Tasks []*registeredTask
			Next  string
		}
		err := c.client.call(ctx, request{path: "/v1/tasks" + queryString("after", after)}, &page)
		return page.Tasks, page.Next, err
	})
	for task, err := range registered {
		if err != nil {
			return err
		}
		if c.tasks[task.Name] != nil {
			continue
		}
		var unfinished struct{ Counts map[string]int }
		path := "/v1/counts" + queryString("task", task.Name, "status", unfinishedStatuses)
		if err := c.client.call(ctx, request{path: path}, &unfinished); err != nil {
			return err
		}
		if len(unfinished.Counts) > 0 {
			c.client.logger.Warn("a task with unfinished runs is not in CheckOptions.Tasks", "task", task.Name)
		}
	}
	return nil
}

// checkRun reports a finding only if the run hasn't moved on, because a read can miss a step that finishes meanwhile.
func (c *checker) checkRun(ctx context.Context, run *storedRun) (result CheckResult, err error) {
	for reads, checked := 0, ""; reads <= maxRereads && result.Verdict != VerdictOK; reads++ {
		if run.More || reads > 0 {
			if run, err = c.readRun(ctx, run.Run); err != nil {
				return result, err
			}
		}
		if c.tasks[run.Task] == nil {
			return result, invalid("Tasks", "doesn't have the run's task %q; add it", run.Task)
		}
		history := orZero(run.History)
		progress := fmt.Sprintln(history.ID, history.Last, len(history.Steps), run.ErrorType)
		if progress == checked {
			break
		}
		result, checked = c.replay(ctx, run), progress
		result.RunID, result.Task = run.Run, run.Task
	}
	if result.Verdict == VerdictOK && run.NamesQueue && !c.usesQueue(run.Queue) {
		// The verdict stays, because a worker can be given other queues.
		result.Message = fmt.Sprintf(
			"the run stays in the queue %q, which no task of this code uses; keep a worker on that queue", run.Queue)
	}
	return result, ctx.Err()
}

func (c *checker) usesQueue(queue string) bool {
	for _, task := range c.tasks {
		if task.options.Queue == queue {
			return true
		}
	}
	return false
}

func (c *checker) readRun(ctx context.Context, keyOrID string) (run *storedRun, err error) {
	for run == nil || run.More {
		page, after := &storedRun{History: new(stepPage)}, ""
		if run != nil && len(run.History.Steps) > 0 {
			after = strconv.Itoa(run.History.Steps[len(run.History.Steps)-1].Seq)
		}
		path := "/v1/runs/" + url.PathEscape(keyOrID) + "/history" + queryString("task", c.onlyTask, "after", after)
		switch err := c.client.call(ctx, request{path: path}, page); {
		case err != nil:
			return nil, err
		case after == "":
			run, keyOrID = page, page.Run
		case page.History.ID != run.History.ID:
			run = nil // It was retried or has continued as new.
		default:
			page.History.Steps = append(run.History.Steps, page.History.Steps...)
			run.History, run.More = page.History, page.More
		}
	}
	return run, nil
}
