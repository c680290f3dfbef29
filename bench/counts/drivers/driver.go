// Command driver is the Go app. session.py lists its commands. Build it from the folder of the SDK to measure.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"flowfabric"
)

var (
	text       = strings.Repeat("x", 80)
	progress   = make(chan struct{}, 1<<20)
	stepCounts = make(chan int)
	emits      = make(chan struct{})
	child      = flowfabric.NewTask("child", nil, runChild)
)

const claimDelay = 20 * time.Millisecond // as in driver.py

const (
	nextSignal  flowfabric.Signal[int]       = "next"
	nextRequest flowfabric.Request[int, int] = "next"
)

type waits struct {
	Command string
	Count   int
}

func runChild(context.Context, int) (int, error) {
	time.Sleep(claimDelay)
	return 1, nil
}

func runWaiter(ctx context.Context, input waits) (_ int, err error) {
	for number := 0; number < input.Count && err == nil; number++ {
		switch key := flowfabric.WithKey(number); input.Command {
		case "listen":
			_, err = nextSignal.Wait(ctx, key)
		case "serve":
			var request *flowfabric.ReceivedRequest[int, int]
			if request, err = nextRequest.Wait(ctx, key); err == nil {
				err = request.Reply(ctx, 1)
			}
		case "children":
			time.Sleep(claimDelay)
			_, err = child.RunChild(ctx, "child", 1, key)
		case "sleeps":
			err = flowfabric.Sleep(ctx, "nap", 200*time.Millisecond, key)
		default:
			<-emits
			err = flowfabric.Emit(ctx, 1)
		}
	}
	return 1, err
}

func readStream(ctx context.Context, run flowfabric.AnyRun) {
	for event, err := range flowfabric.Stream[int](ctx, run, 0) {
		must(event, err)
		progress <- struct{}{}
	}
}

func runJob(context.Context, string) (int, error) {
	progress <- struct{}{}
	return 1, nil
}

func runHeld(ctx context.Context, input string) (int, error) {
	for number := 0; ; {
		progress <- struct{}{}
		count := <-stepCounts
		if count == 0 {
			return runJob(ctx, input)
		}
		for range count {
			must(flowfabric.Step(ctx, fmt.Sprint("step-", number), func(context.Context) (int, error) { return 1, nil }))
			number++
		}
	}
}

func main() {
	ctx, client := context.Background(), must(flowfabric.Open(os.Args[1], nil))
	job, held := flowfabric.NewTask("job", nil, runJob), flowfabric.NewTask("held", nil, runHeld)
	waiter := flowfabric.NewTask("waiter", nil, runWaiter)
	tasks := []flowfabric.AnyTask{job, held, child, waiter}
	for number := range 96 {
		tasks = append(tasks, flowfabric.NewTask(fmt.Sprint("idle_", number), nil, runJob))
	}
	var worker *flowfabric.Worker
	var run *flowfabric.Run[int]
	for command, count := "", 0; ; fmt.Println("done") {
		must(fmt.Scanln(&command, &count))
		switch command {
		case "work":
			worker = must(client.StartWorker(ctx, flowfabric.WorkerConfig{Tasks: tasks, Concurrency: count, Lease: time.Hour}))
		case "stop":
			must(worker, worker.Stop(ctx))
		case "start":
			must(held.Submit(ctx, client, text, nil))
			<-progress
		case "steps", "finish":
			stepCounts <- count
			<-progress
		case "listen", "serve":
			run = must(waiter.Submit(ctx, client, waits{command, count}, nil))
		case "signal":
			must(run, nextSignal.Send(ctx, run, 1, nil))
		case "request":
			must(nextRequest.Send(ctx, run, 1, nil))
		case "open":
			go readStream(ctx, must(waiter.Submit(ctx, client, waits{command, count}, nil)))
		case "emit":
			emits <- struct{}{}
			<-progress
		case "children", "sleeps":
			must(waiter.Run(ctx, client, waits{command, count}, nil))
		case "enqueue", "bulk":
			must(job.SubmitMany(ctx, client, slices.Repeat([]flowfabric.Submission[string]{{Input: text}}, count)))
			for ; command == "bulk" && count > 0; count-- {
				<-progress
			}
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
