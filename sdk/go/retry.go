package flowfabric

import "context"

// RetryOptions selects the steps that a retry repeats. Set at most one of FromStep, Fresh, Keep and FailedSteps.
type RetryOptions struct {
	FromStep, FromKey string // repeats this step and the steps that started after it
	Fresh             bool   // repeats all steps
	Keep              bool   // also keeps failed steps, so that the task function handles the same errors again
	Force             bool   // overrides a dismissal, a past deadline, a risky retry and the limit of ten retries; with Fresh, also skips a failed undo
	FailedSteps       bool   // repeats only the failed, interrupted and undone steps, and keeps the steps after them
	Rerun             bool   // also accepts a run that has completed, and runs it again
	KeepStart         bool   // has no effect
}

func (o RetryOptions) fields() map[string]any {
	return map[string]any{
		"from_step": o.FromStep, "from_key": o.FromKey, "fresh": o.Fresh, "keep": o.Keep,
		"force": o.Force, "failed_steps": o.FailedSteps, "rerun": o.Rerun,
	}
}

// Retry starts an unsuccessful run again, and logs the server's warnings about that. With nil options, it reuses all
// completed steps that no failure handler has undone. A completed run needs the option Rerun.
func (r *Run[Out]) Retry(ctx context.Context, options *RetryOptions) error {
	var response struct{ Warnings []RunWarning }
	fields := orZero(options).fields()
	fields["request_id"] = newRequestID()
	err := r.r.post(ctx, "/retry", fields, &response)
	for _, warning := range response.Warnings {
		warning.log(r.r.client.logger.With("run_id", r.ID()))
	}
	return err
}

// RetryPreview describes what a retry would do.
type RetryPreview struct {
	Kept, Repeated int // numbers of steps, including those of children
	Warnings       []RunWarning

	// If the retry needs options, these are the suggested ones, and the other fields describe a retry with them.
	FromStep string `json:"from_step"`
	FromKey  string `json:"from_key"`
	Fresh    bool

	FailedSteps bool   `json:"failed_steps"` // that option is a better choice than FromStep
	Reason      string // why the retry needs Force or Rerun, such as "manual" or "completed"; otherwise empty
}

// PreviewRetry describes what [Run.Retry] would do with these options, and changes nothing.
func (r *Run[Out]) PreviewRetry(ctx context.Context, options *RetryOptions) (preview RetryPreview, err error) {
	fields := orZero(options).fields()
	fields["dry_run"] = true
	err = r.r.post(ctx, "/retry", fields, &preview)
	if preview.Reason == "needs_option" { // FromStep or Fresh already reports this.
		preview.Reason = ""
	}
	return preview, err
}
