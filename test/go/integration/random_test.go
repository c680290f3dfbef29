package integration

// Random programs that use errgroup, context deadlines and defer. A ledger outside the product decides whether each one
// had the right effects. FF_SEED selects other programs, and FF_SOAK runs more of them.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"

	"golang.org/x/sync/errgroup"
)

var (
	errSoldOut = errors.New("sold out")
	errReset   = errors.New("connection reset")
	behaviors  = []string{"succeeds", "succeeds", "slow", "flaky", "sleeps", "sleeps", "overruns", "fails outside", "sold out"}
)

type randomProgram struct {
	groups        [][]string // the behavior of each goroutine
	limit         int
	sleepsInDefer bool

	mu     sync.Mutex
	ledger map[string]int
}

func newRandomProgram(seed uint64) *randomProgram {
	r := rand.New(rand.NewPCG(seed, 0))
	p := &randomProgram{groups: make([][]string, 1+r.IntN(2)), limit: 2 + r.IntN(3), sleepsInDefer: r.IntN(2) == 0, ledger: map[string]int{}}
	for i := range p.groups {
		for range 2 + r.IntN(3) {
			p.groups[i] = append(p.groups[i], behaviors[r.IntN(len(behaviors))])
		}
	}
	return p
}

func (p *randomProgram) add(entry string, amount int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ledger[entry] += amount
	return p.ledger[entry]
}

func (p *randomProgram) run(ctx context.Context) (err error) {
	defer p.cleanUp(ctx, "unlock")
	defer func() {
		if errors.Is(err, errSoldOut) {
			p.cleanUp(ctx, "refund")
		}
	}()
	for i, members := range p.groups {
		group, groupCtx := errgroup.WithContext(ctx)
		group.SetLimit(p.limit)
		for j, behavior := range members {
			group.Go(func() error { return p.act(groupCtx, fmt.Sprint(i, ".", j), behavior) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (p *randomProgram) cleanUp(ctx context.Context, name string) {
	if ctx = ff.Cleanup(ctx); p.sleepsInDefer {
		check(ff.Sleep(ctx, "before "+name, time.Minute))
	}
	check(ff.Do(ctx, name, func(ctx context.Context) error {
		if p.add("overtaken", p.add("running", 0)); ff.CurrentStep(ctx).Attempt == 0 {
			return errReset
		}
		p.add(name, 1)
		return nil
	}))
}

func (p *randomProgram) act(ctx context.Context, name, behavior string) error {
	switch isFirst := p.add("reached "+name, 1) == 1; {
	case behavior == "fails outside" && isFirst:
		return errReset
	case behavior == "sleeps":
		if err := ff.Sleep(ctx, "before "+name, time.Minute); err != nil {
			return err
		}
	case behavior == "overruns":
		timeout := 24 * time.Hour
		if isFirst {
			timeout = 20 * time.Millisecond
		} else {
			behavior = "succeeds"
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return ff.Do(ctx, name, func(ctx context.Context) error {
		p.add("running", 1)
		defer p.add("running", -1)
		switch {
		case behavior == "sold out":
			return ff.NonRetryable(errSoldOut)
		case behavior == "flaky" && ff.CurrentStep(ctx).Attempt == 0:
			return errReset
		case behavior == "overruns":
			<-ctx.Done()
			time.Sleep(100 * time.Millisecond)
			return ctx.Err()
		case behavior == "slow":
			time.Sleep(30 * time.Millisecond)
		}
		p.add(name, 1)
		return nil
	})
}

func (p *randomProgram) isRight(d ff.RunDescription) bool {
	status, refunds := ff.StatusCompleted, 0
	if slices.Contains(slices.Concat(p.groups...), "sold out") {
		status, refunds = ff.StatusFailed, 1
	}
	for i, members := range p.groups {
		for j := range members {
			if count := p.add(fmt.Sprint(i, ".", j), 0); count > 1 || count+refunds == 0 {
				return false
			}
		}
	}
	return d.Status == status && p.add("refund", 0) == refunds && p.add("unlock", 0) == 1 && p.add("overtaken", 0) == 0
}

func TestRandomPrograms(t *testing.T) {
	const perRound = 60
	seed, _ := strconv.ParseUint(os.Getenv("FF_SEED"), 10, 64)
	rounds := uint64(1)
	if os.Getenv("FF_SOAK") != "" {
		rounds = 30
	}
	for round := range rounds {
		first := seed + round*perRound
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) { runRandomPrograms(t, first, perRound) })
	}
}

// resumeAfterCleanup forces a retry if only the deferred unlock, which could be an undo, has prevented an automatic one.
func resumeAfterCleanup(t *testing.T, run *ff.Run[struct{}], d ff.RunDescription) bool {
	if d.Status != ff.StatusFailed || strings.Contains(d.Reason, errSoldOut.Error()) {
		return false
	}
	// A step can also have sold out after the group's first error. An automatic retry would keep that failure.
	equal(t, must(run.PreviewRetry(t.Context(), &ff.RetryOptions{Keep: true})).Reason, "retried_after_cleanup")
	check(run.Retry(t.Context(), &ff.RetryOptions{Keep: true, Force: true}))
	return true
}

func runRandomPrograms(t *testing.T, first, count uint64) {
	var programs []*randomProgram
	var submissions []ff.Submission[uint64]
	for i := range count {
		programs, submissions = append(programs, newRandomProgram(first+i)), append(submissions, ff.Submission[uint64]{Input: i})
	}
	options := &ff.TaskOptions{Retries: 20, Backoff: ff.Backoff{Delays: []time.Duration{time.Minute}}}
	task := ff.NewJob("random", options, func(ctx context.Context, i uint64) error { return programs[i].run(ctx) })
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: ff.Config{Logger: slog.New(slog.DiscardHandler)},
		Worker: ff.WorkerConfig{Tasks: []ff.AnyTask{task}, Concurrency: 20, Grace: 150 * time.Second}})
	runs := must(task.SubmitMany(t.Context(), env.Client, submissions))
	for i, p := range programs {
		var d ff.RunDescription
		eventually(t, fmt.Sprint("seed ", first+uint64(i)), func() bool {
			env.Advance(time.Hour)
			d = must(runs[i].Describe(t.Context()))
			return d.Status.Finished() && !resumeAfterCleanup(t, runs[i], d)
		})
		if !p.isRight(d) {
			t.Errorf("seed %d: %q is %s (%s), with the ledger %v", first+uint64(i), p.groups, d.Status, d.Reason, p.ledger)
		}
	}
}
