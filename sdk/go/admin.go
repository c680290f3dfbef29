package flowfabric

// This file counts runs, and pauses queues, tasks and schedules.

import (
	"context"
	"encoding/json"
	"slices"
)

// RunCounts is the result of [Client.CountRuns].
type RunCounts struct {
	ByStatus map[Status]int // omits the statuses without runs
	More     []Status       // the statuses whose count is a lower bound, because the server stopped counting
}

// CountRuns counts the matching runs by status. A backlog is counted in full if you filter by status, task or queue.
func (c *Client) CountRuns(ctx context.Context, filter RunFilter) (RunCounts, error) {
	var response struct {
		Counts map[Status]int
		More   []Status
	}
	err := c.call(ctx, request{path: "/v1/counts" + queryString(filter.query()...)}, &response)
	return RunCounts{ByStatus: response.Counts, More: response.More}, err
}

// Target names a queue, a task or a schedule. Set exactly one field.
type Target struct{ Queue, Task, Schedule string }

func (t Target) check() error {
	if len(slices.DeleteFunc([]string{t.Queue, t.Task, t.Schedule}, func(name string) bool { return name == "" })) != 1 {
		return invalid("target", "set exactly one of Queue, Task and Schedule, got %+v", t)
	}
	return nil
}

// Pause pauses a queue, task or schedule. Runs that are executing continue, and submissions are still accepted.
func (c *Client) Pause(ctx context.Context, target Target) error {
	return c.setState(ctx, target, "paused", "/v1/ops/pause_schedule")
}

// Resume resumes a queue, task or schedule.
func (c *Client) Resume(ctx context.Context, target Target) error {
	return c.setState(ctx, target, "active", "/v1/ops/resume_schedule")
}

// setState accepts any response, because some of these operations return a string.
func (c *Client) setState(ctx context.Context, target Target, state, schedulePath string) error {
	switch err := target.check(); {
	case err != nil:
		return err
	case target.Queue != "":
		return c.post(ctx, "/v1/ops/set_lane_state", map[string]any{"lane_id": target.Queue, "state": state}, new(any))
	case target.Task != "":
		return c.post(ctx, "/v1/ops/set_task_state", map[string]any{"name": target.Task, "state": state}, new(any))
	default:
		return c.post(ctx, schedulePath, map[string]any{"name": target.Schedule}, new(any))
	}
}

// IsPaused reports whether a queue, task or schedule is paused.
func (c *Client) IsPaused(ctx context.Context, target Target) (bool, error) {
	type pausable struct {
		PausedAt int64 `json:"paused_at"`
	}
	var response struct {
		Lane     struct{ State string }
		Tasks    []pausable
		Schedule pausable
	}
	switch err := target.check(); {
	case err != nil:
		return false, err
	case target.Queue != "":
		var body json.RawMessage
		err = c.post(ctx, "/v1/ops/describe_lane", map[string]any{"lane_id": target.Queue}, &body)
		_ = json.Unmarshal(body, &response) // For an unknown queue, the response is a string.
		return response.Lane.State == "paused" || response.Lane.State == "disabled", err
	case target.Task != "":
		err = c.post(ctx, "/v1/ops/list_tasks", map[string]any{"name": target.Task}, &response)
		return len(response.Tasks) > 0 && response.Tasks[0].PausedAt != 0, err
	default:
		err = c.post(ctx, "/v1/ops/get_schedule", map[string]any{"name": target.Schedule}, &response)
		return response.Schedule.PausedAt != 0, err
	}
}
