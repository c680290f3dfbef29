// Command sleepers compares a worker's idle memory with its memory while many runs are sleeping.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"flowfabric"
)

type usage struct {
	heapMiB, residentMiB float64
	goroutines           int
}

func main() {
	count := flag.Int("runs", 100_000, "the number of sleeping runs")
	flag.Parse()
	if err := compare(context.Background(), *count); err != nil {
		log.Fatal(err)
	}
}

func compare(ctx context.Context, count int) error {
	folder, err := os.MkdirTemp("", "sleepers")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	client, err := flowfabric.Open(filepath.Join(folder, "sleepers.db"), nil)
	if err != nil {
		return err
	}
	defer client.Close()
	var awake sync.WaitGroup
	task := flowfabric.NewJob("sleeper", nil, func(ctx context.Context, _ int) error {
		defer awake.Done()
		return flowfabric.Sleep(ctx, "nap", 24*time.Hour)
	})
	if _, err := client.StartWorker(ctx, flowfabric.WorkerConfig{Tasks: []flowfabric.AnyTask{task}}); err != nil {
		return err
	}
	idle := measure("idle")
	for submitted := 0; submitted < count; {
		batch := make([]flowfabric.Submission[int], min(1000, count-submitted))
		awake.Add(len(batch))
		if _, err := task.SubmitMany(ctx, client, batch); err != nil {
			return err
		}
		awake.Wait()
		if submitted += len(batch); submitted == len(batch) {
			measure(fmt.Sprint(submitted, " sleeping"))
		}
	}
	loaded := measure(fmt.Sprint(count, " sleeping"))
	for _, err := range client.Runs(ctx, flowfabric.RunFilter{Statuses: []flowfabric.Status{flowfabric.StatusSleeping}}) {
		if count--; err != nil {
			return err
		}
	}
	if count != 0 {
		return fmt.Errorf("%d runs are not sleeping", count)
	}
	if loaded.heapMiB > idle.heapMiB+1 || loaded.goroutines > idle.goroutines+20 {
		return errors.New("the worker's memory did not return to its idle level")
	}
	return nil
}

// measure collects garbage first, instead of waiting minutes for the runtime to do so.
func measure(label string) usage {
	time.Sleep(time.Second)
	runtime.GC()
	debug.FreeOSMemory()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	var size, residentPages int
	statm, _ := os.ReadFile("/proc/self/statm")
	fmt.Sscan(string(statm), &size, &residentPages)
	u := usage{float64(stats.HeapAlloc) / (1 << 20), float64(residentPages*os.Getpagesize()) / (1 << 20), runtime.NumGoroutine()}
	fmt.Printf("%-16s heap %.1f MiB, resident %.1f MiB, %d goroutines\n", label, u.heapMiB, u.residentMiB, u.goroutines)
	return u
}
