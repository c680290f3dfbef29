package flowfabric

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// ScheduleOptions describes a schedule that you create at run time. Name and Cron are required.
type ScheduleOptions struct {
	Name    string
	Cron    string        // such as "0 9 * * mon-fri" or "every 2s"
	Zone    string        // such as "Europe/Berlin"; defaults to UTC
	Overlap string        // if the previous run is unfinished: "skip" (the default), "queue", "allow" or "cancel"
	Missed  string        // which times to catch up on after downtime: "latest" (the default), "all" or "none"
	Jitter  time.Duration // delays each run by up to this duration
	StartAt time.Time     // no earlier time fires
	EndAt   time.Time     // no later time fires; the schedule then stays listed, with a zero NextAt
	RunOptions
}

// Schedule creates or replaces a schedule that submits t with this input. Repeating the call keeps the next time and
// any pause. Deploys don't affect such a schedule, unlike those in [TaskOptions].
func (t *Task[In, Out]) Schedule(ctx context.Context, client *Client, input In, o ScheduleOptions) error {
	if !o.RunOptions.StartAt.IsZero() || !o.ExpiresAt.IsZero() {
		return invalid("options", "StartAt and ExpiresAt don't apply to a schedule's runs; use the StartAt and EndAt of ScheduleOptions")
	}
	run, problem := o.fields(t.def)
	data, err := client.codec.encodeStored("input", &input, maxValueBytes, t.def.options.LimitBy)
	if err = cmp.Or(err, problem, checkText("Name", o.Name, 1, 256), checkDuration("Jitter", o.Jitter)); err != nil {
		return err
	}
	run.Policy.Limits, run.Policy.Share = run.Limits, run.Share
	fields := map[string]any{
		"name": o.Name, "cron": normalizeInterval(o.Cron), "zone": o.Zone, "overlap": o.Overlap, "missed": o.Missed,
		"jitter": durationText(o.Jitter), "task": run.Task, "queue": run.Queue, "priority": run.Priority,
		"tags": run.Tags, "extra_limits": run.ExtraLimits, "policy": run.Policy,
		"start_at": timeText(o.StartAt), "end_at": timeText(o.EndAt),
	}
	return client.call(ctx, request{path: "/v1/schedule", body: withField(marshalFields(fields), "input", data)}, nil)
}

// normalizeInterval converts the format of time.Duration, as in "every 1h30m0s", to the one unit that servers accept.
func normalizeInterval(cron string) string {
	text, isInterval := strings.CutPrefix(cron, "every ")
	d, err := time.ParseDuration(text)
	switch hasOneUnit := len(strings.TrimLeft(text, "0123456789")) == 1; {
	case !isInterval || err != nil || hasOneUnit || d <= 0 || d%time.Second != 0:
		return cron
	case d%time.Hour == 0:
		return fmt.Sprintf("every %dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("every %dm", d/time.Minute)
	}
	return fmt.Sprintf("every %ds", d/time.Second)
}

func normalizeSchedules(declared []Schedule) []Schedule {
	schedules := slices.Clone(declared)
	for i := range schedules {
		schedules[i].Cron = normalizeInterval(schedules[i].Cron)
	}
	return schedules
}

// Unschedule deletes a schedule, but not its runs. It reports whether the schedule existed.
func (c *Client) Unschedule(ctx context.Context, name string) (bool, error) {
	if err := checkText("name", name, 1, 256); err != nil {
		return false, err
	}
	var response struct{ Deleted bool }
	err := c.post(ctx, "/v1/unschedule", map[string]any{"name": name}, &response)
	return response.Deleted, err
}

// RunSchedule starts a run of a schedule now, even if the schedule is paused or its previous run is unfinished.
func (c *Client) RunSchedule(ctx context.Context, name string) (*Run[json.RawMessage], error) {
	var response struct {
		Created struct {
			ID string `json:"execution_id"`
		}
	}
	if err := c.post(ctx, "/v1/ops/run_schedule", map[string]any{"name": name}, &response); err != nil {
		return nil, err
	}
	return &Run[json.RawMessage]{runRef{client: c, task: Remote[any, json.RawMessage]("").def, id: shortID(response.Created.ID)}}, nil
}

// ScheduleDescription is a schedule at one moment.
type ScheduleDescription struct {
	Name, Cron, Zone, Task string
	Paused                 bool
	NextAt                 time.Time
}

// Schedules iterates over the schedules of a task, or of all tasks if task is empty. The iteration ends after an error.
func (c *Client) Schedules(ctx context.Context, task string) iter.Seq2[ScheduleDescription, error] {
	return paginate(func(cursor string) (schedules []ScheduleDescription, next string, err error) {
		var page struct {
			Next      string `json:"next_cursor"`
			Schedules []struct {
				Name, Expression, Zone string
				Task                   string `json:"execution_kind"`
				PausedAt               int64  `json:"paused_at"`
				NextAt                 int64  `json:"next_at"`
			}
		}
		body := withField(marshalFields(map[string]any{"task": task, "cursor": cursor, "limit": 200}), "namespace", []byte(`""`))
		err = c.call(ctx, request{path: "/v1/ops/list_schedules", body: body}, &page)
		for _, s := range page.Schedules {
			schedules = append(schedules,
				ScheduleDescription{s.Name, s.Expression, cmp.Or(s.Zone, "UTC"), s.Task, s.PausedAt != 0, timeOf(s.NextAt)})
		}
		return schedules, page.Next, err
	})
}
