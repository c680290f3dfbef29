package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"
)

// executeCommands executes the commands of peers/in_use.py.
func (d *driver) executeCommands() {
	for {
		check(json.NewEncoder(os.Stdout).Encode(d.figures))
		var command string
		var count int
		if _, err := fmt.Scanln(&command, &count); err != nil {
			return
		}
		switch command {
		case "backlog":
			d.measureJobs(0, count)
			d.results = nil // reading them would take longer than the backlog
			d.verifyJobs()
			clear(d.figures)
		case "listen":
			d.listen()
		case "steady":
			d.submitSteadily(count)
		}
	}
}

func (d *driver) submitSteadily(count int) {
	var times []float64
	due := time.Now()
	for i := range count {
		due = due.Add(time.Duration(d.plan.IntervalMs * float64(time.Millisecond)))
		time.Sleep(time.Until(due))
		began := time.Now()
		times = append(times, d.timeUntilHandler(i).Sub(began).Seconds()*1000)
	}
	slices.Sort(times)
	d.figures["latency_p50"], d.figures["latency_p95"] = times[count/2], times[count*95/100]
}
