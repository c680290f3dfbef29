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
)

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
	tasks := []flowfabric.AnyTask{job, held}
	for number := range 98 {
		tasks = append(tasks, flowfabric.NewTask(fmt.Sprint("idle_", number), nil, runJob))
	}
	var worker *flowfabric.Worker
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
