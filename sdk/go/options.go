package flowfabric

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Option configures a step, a wait or a child. A call returns [ErrInvalid] for an option that doesn't apply to it.
type Option struct {
	name  string
	apply func(*callOptions) error
}

type callOptions struct {
	key         string
	retries     *int
	backoff     Backoff
	timeout     *time.Duration
	limits      []string
	atMostOnce  bool
	run         RunOptions
	detached    bool
	concurrency int
	subject     *string
	approvers   []string
	isUndo      bool
	undoesAll   []string
	undoes      []string
}

func applyOptions(options []Option, allowed ...string) (applied callOptions, err error) {
	for _, option := range options {
		if option.name != "WithKey" && !slices.Contains(allowed, option.name) {
			return applied, invalid(cmp.Or(option.name, "options"), "this option doesn't apply to this call; remove it")
		}
		if err := option.apply(&applied); err != nil {
			return applied, err
		}
	}
	return applied, nil
}

func (o *callOptions) timeoutMS() *int64 {
	if o.timeout == nil {
		return nil
	}
	return new(max(0, milliseconds(*o.timeout)))
}

func setter(name string, set func(*callOptions)) Option {
	return Option{name, func(o *callOptions) error {
		set(o)
		return nil
	}}
}

// WithKey distinguishes calls that have the same name, such as the steps of a loop.
func WithKey[K ~string | ~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64](key K) Option {
	return setter("WithKey", func(o *callOptions) { o.key = fmt.Sprint(key) })
}

// WithRetries sets how often a step is retried. The default is the task's Retries.
func WithRetries(retries int) Option {
	return Option{"WithRetries", func(o *callOptions) error {
		o.retries = &retries
		return checkRange("WithRetries", retries, 0, math.MaxInt32)
	}}
}

// WithBackoff sets the delays between the attempts of a step. The default is the task's Backoff.
func WithBackoff(backoff Backoff) Option {
	return Option{"WithBackoff", func(o *callOptions) (err error) {
		o.backoff = backoff
		_, err = backoff.policy()
		return err
	}}
}

// WithTimeout limits each attempt of a step, or the wait for any kind of message. Unlike [context.WithTimeout], it
// lets a step be retried and a waiting run be suspended.
func WithTimeout(timeout time.Duration) Option {
	return setter("WithTimeout", func(o *callOptions) { o.timeout = &timeout })
}

// WithLimits makes each attempt of a step take a slot in these limits. See [Limit].
func WithLimits(names ...string) Option {
	return setter("WithLimits", func(o *callOptions) { o.limits = slices.Clone(names) })
}

// AtMostOnce records the start of a step before calling its function, and never retries it. If the step is
// interrupted, it fails with the type "StepInterrupted". A manual retry of the run repeats it.
func AtMostOnce() Option {
	return setter("AtMostOnce", func(o *callOptions) { o.atMostOnce = true })
}

// WithRunOptions sets the queue, the priority and other options of child runs.
func WithRunOptions(options RunOptions) Option {
	return setter("WithRunOptions", func(o *callOptions) { o.run = options })
}

// Detached makes the child of [Task.StartChild] outlive its parent.
func Detached() Option {
	return setter("Detached", func(o *callOptions) { o.detached = true })
}

// WithConcurrency limits how many children of [Task.RunChildren] are unfinished at once.
func WithConcurrency(children int) Option {
	return Option{"WithConcurrency", func(o *callOptions) error {
		o.concurrency = children
		return checkRange("WithConcurrency", children, 1, maxSteps)
	}}
}

// Backoff describes the delays between attempts. The zero value selects the default.
type Backoff struct {
	Initial    time.Duration // defaults to one second
	Max        time.Duration // defaults to one minute, or to Initial if that is longer
	Multiplier float64       // defaults to 2
	Jitter     bool
	Delays     []time.Duration // replaces the other fields; the last entry repeats
}

func (b Backoff) policy() (map[string]any, error) {
	isExponential := b.Initial != 0 || b.Max != 0 || b.Multiplier != 0 || b.Jitter
	if len(b.Delays) > 0 {
		if isExponential || len(b.Delays) > 100 || slices.Min(b.Delays) < 0 {
			return nil, invalid("Backoff", "Delays must be the only field, with up to 100 delays of 0 or more, but got %+v", b)
		}
		delays := make([]int64, len(b.Delays))
		for i, delay := range b.Delays {
			delays[i] = milliseconds(delay)
		}
		return map[string]any{"type": "list", "delays_ms": delays}, nil
	}
	if !isExponential {
		return nil, nil
	}
	initial, longest, multiplier := b.withDefaults()
	if initial < 0 || longest < initial || !(multiplier >= 1) || math.IsInf(multiplier, 0) {
		return nil, invalid("Backoff", "needs 0 < Initial <= Max and a Multiplier of 1 or more, but got %+v", b)
	}
	return map[string]any{"type": "exponential", "initial_delay_ms": milliseconds(initial),
		"max_delay_ms": milliseconds(longest), "multiplier": multiplier, "jitter": b.Jitter}, nil
}

func (b Backoff) withDefaults() (initial, longest time.Duration, multiplier float64) {
	initial = cmp.Or(b.Initial, time.Second)
	return initial, cmp.Or(b.Max, max(initial, time.Minute)), cmp.Or(b.Multiplier, 2)
}

// delayAfter ignores jitter, and counts attempts from 0.
func (b Backoff) delayAfter(attempt int) time.Duration {
	if len(b.Delays) > 0 {
		return b.Delays[min(attempt, len(b.Delays)-1)]
	}
	initial, longest, multiplier := b.withDefaults()
	if delay := float64(initial) * math.Pow(multiplier, float64(attempt)); delay < float64(longest) {
		return time.Duration(delay)
	}
	return longest
}

func checkRange[T cmp.Ordered](field string, value, lowest, highest T) error {
	if value < lowest || value > highest {
		return invalid(field, "must be from %v to %v, but is %v", lowest, highest, value)
	}
	return nil
}

func checkDuration(field string, d time.Duration) error {
	if d < 0 {
		return invalid(field, "must not be negative, but is %v", d)
	}
	return nil
}
