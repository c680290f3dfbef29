package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"flowfabric"
)

// In these examples, startExample calls Open and StartWorker, and must and check panic on an error.

func say(text string) func(context.Context) error {
	return func(context.Context) error { return errorOf(fmt.Println(text)) }
}

func ExampleNewJob() {
	type Email struct {
		To string `json:"to"`
	}
	sendEmail := flowfabric.NewJob("send_email", &flowfabric.TaskOptions{Retries: 24, Timeout: time.Minute},
		func(ctx context.Context, email Email) error {
			fmt.Println("sending to", email.To)
			return nil
		})

	ctx, client, stop := startExample(sendEmail)
	defer stop()
	must(sendEmail.Run(ctx, client, Email{To: "ann@example.com"}, nil))
	// Output: sending to ann@example.com
}

func ExampleStep() {
	charge := func(context.Context, string) (string, error) { return "", errDeclined }
	pay := flowfabric.NewTask("pay", nil, func(ctx context.Context, _ struct{}) (string, error) {
		receipt, err := flowfabric.Step(ctx, "charge", func(ctx context.Context) (string, error) {
			receipt, err := charge(ctx, flowfabric.CurrentStep(ctx).IdempotencyKey)
			if errors.Is(err, errDeclined) {
				return "", flowfabric.NonRetryable(err)
			}
			return receipt, err
		}, flowfabric.WithRetries(5), flowfabric.WithTimeout(time.Minute))
		if errors.Is(err, errDeclined) {
			return "ask for another card", nil
		}
		return receipt, err
	})

	ctx, client, stop := startExample(pay)
	defer stop()
	fmt.Println(pay.Run(ctx, client, struct{}{}, nil))
	// Output: ask for another card <nil>
}

// provider is a fake booking API. If it has an error, Book returns that error after it has made the booking.
type provider struct {
	name      string
	err       error
	cancelled chan string
	bookings  sync.Map // by reference
}

func (p *provider) Book(_ context.Context, city, reference, _ string) error {
	p.bookings.Store(reference, city)
	return p.err
}

func (p *provider) Cancel(_ context.Context, reference string) error {
	if city, ok := p.bookings.LoadAndDelete(reference); ok {
		p.cancelled <- fmt.Sprint(p.name, " ", city)
	}
	return nil
}

func ExampleUndoes() {
	cancelled, errLost := make(chan string), flowfabric.NonRetryable(errors.New("the response was lost"))
	hotels := &provider{name: "the hotel in", cancelled: cancelled}
	flights := &provider{name: "the flight to", cancelled: cancelled, err: errLost}

	forHours := &flowfabric.TaskOptions{Retries: 30, Backoff: flowfabric.Backoff{Max: 15 * time.Minute}}
	trip := flowfabric.NewJob("trip", forHours, func(ctx context.Context, city string) error {
		reference := flowfabric.CurrentRun(ctx).ID
		if err := flowfabric.Do(ctx, "book hotel", func(ctx context.Context) error {
			return hotels.Book(ctx, city, reference, flowfabric.CurrentStep(ctx).IdempotencyKey)
		}); err != nil {
			return err
		}
		return flowfabric.Do(ctx, "book flight", func(ctx context.Context) error {
			return flights.Book(ctx, city, reference, flowfabric.CurrentStep(ctx).IdempotencyKey)
		})
	})
	trip.AfterFailure(func(ctx context.Context, failure flowfabric.FailedRun) error {
		if err := flowfabric.Do(ctx, "cancel flight", func(ctx context.Context) error {
			return flights.Cancel(ctx, failure.RunID) // does nothing if no booking has this reference
		}, flowfabric.Undoes("book flight")); err != nil {
			return err
		}
		return flowfabric.Do(ctx, "cancel hotel", func(ctx context.Context) error {
			return hotels.Cancel(ctx, failure.RunID)
		}, flowfabric.Undoes("book hotel"))
	})

	ctx, client, stop := startExample(trip)
	defer stop()
	must(trip.Submit(ctx, client, "Lisbon", nil))
	fmt.Println("cancelled", <-cancelled)
	fmt.Println("cancelled", <-cancelled)
	// Output:
	// cancelled the flight to Lisbon
	// cancelled the hotel in Lisbon
}

func ExampleCleanup() {
	deleteDraft := say("deleting the draft")

	report := flowfabric.NewJob("report", nil, func(ctx context.Context, _ struct{}) (err error) {
		defer func() {
			err = errors.Join(err, flowfabric.Do(flowfabric.Cleanup(ctx), "delete draft", deleteDraft))
		}()
		_, err = flowfabric.Approval(ctx, "review", "Is the draft correct?")
		return err
	})

	ctx, client, stop := startExample(report)
	defer stop()
	run := must(report.Submit(ctx, client, struct{}{}, nil))
	check(run.Approve(ctx, "review", nil))
	must(run.Result(ctx))
	// Output: deleting the draft
}

func ExampleRace() {
	const paid = flowfabric.Signal[int]("paid")

	invoice := flowfabric.NewTask("invoice", nil, func(ctx context.Context, due time.Time) (int, error) {
		return flowfabric.Race(ctx,
			func(ctx context.Context) (int, error) { return paid.Wait(ctx) },
			func(ctx context.Context) (int, error) { return 0, flowfabric.SleepUntil(ctx, "due", due) },
		)
	})

	ctx, client, stop := startExample(invoice)
	defer stop()
	run := must(invoice.Submit(ctx, client, time.Now().AddDate(0, 1, 0), nil))
	check(paid.Send(ctx, run, 4200, nil))
	fmt.Println(run.Result(ctx))
	// Output: 4200 <nil>
}

func ExampleSignal_With() {
	const message = flowfabric.Signal[string]("message")
	chat := flowfabric.NewTask("chat", nil, func(ctx context.Context, user string) (string, error) {
		text, err := message.Wait(ctx, flowfabric.WithTimeout(time.Hour))
		return user + ": " + text, err
	})

	ctx, client, stop := startExample(chat)
	defer stop()
	fmt.Println(chat.Run(ctx, client, "ann", &flowfabric.SubmitOptions{Key: "ann", Signal: message.With("Hello")}))
	// Output: ann: Hello <nil>
}

func ExampleTask_RunChildren() {
	countWords := flowfabric.NewTask("count_words", nil, func(ctx context.Context, page string) (int, error) {
		return len(strings.Fields(page)), nil
	})
	book := flowfabric.NewTask("book", nil, func(ctx context.Context, pages []string) ([]int, error) {
		return countWords.RunChildren(ctx, "pages", pages, flowfabric.WithConcurrency(10))
	})

	ctx, client, stop := startExample(book, countWords)
	defer stop()
	fmt.Println(book.Run(ctx, client, []string{"one two", "three"}, nil))
	// Output: [2 1] <nil>
}

func ExampleStream() {
	greet := flowfabric.NewJob("greet", nil, func(ctx context.Context, name string) error {
		return errors.Join(flowfabric.Emit(ctx, "Hello"), flowfabric.Emit(ctx, name))
	})

	ctx, client, stop := startExample(greet)
	defer stop()
	for event, err := range flowfabric.Stream[string](ctx, must(greet.Submit(ctx, client, "Ann", nil)), 0) {
		fmt.Println(event.Value, err)
	}
	// Output:
	// Hello <nil>
	// Ann <nil>
}

func ExampleClient_StartWorker() {
	ctx, client, closeClient := startExample()
	defer closeClient()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	summarize := flowfabric.NewJob("summarize", &flowfabric.TaskOptions{Limits: []string{"llm"}},
		func(context.Context, string) error { quit(); return nil })
	must(summarize.Submit(ctx, client, "report.pdf", nil))

	work := func() error {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		worker, err := client.StartWorker(ctx, flowfabric.WorkerConfig{
			Tasks:  []flowfabric.AnyTask{summarize},
			Limits: []flowfabric.Limit{{Name: "llm", Running: 20, Per: map[time.Duration]int{time.Minute: 500}}},
		})
		if err != nil {
			return err
		}
		<-worker.Stopped()
		return nil
	}
	fmt.Println(work())
	// Output: <nil>
}
