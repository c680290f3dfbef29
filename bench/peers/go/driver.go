// Command peers measures one engine, with its producer and its worker in this process, and verifies every result.
package main

import (
	"encoding/json"
	"log"
	"os"
	"slices"
	"time"
)

const (
	bulkSize   = 1000
	minSamples = 10
)

type driver struct {
	engine
	plan struct {
		Adapter, Output                   string
		Single, Bulk, Workflows, Children int
		SampleSeconds                     float64 `json:"sample_seconds"`
		FanOutSeconds                     float64 `json:"fan_out_seconds"`
		IntervalMs                        float64 `json:"interval_ms"`
		InUse                             bool    `json:"in_use"`
	}
	figures   map[string]float64
	submitted int
}

func main() {
	d := driver{figures: map[string]float64{}}
	check(json.Unmarshal([]byte(os.Getenv("PEER_PLAN")), &d.plan))
	adapters := map[string]func(url string) engine{"flowfabric": openFlowFabric, "river": openRiver, "dbos": openDBOS}
	started = make(chan jobStart, 2*(d.plan.Single+d.plan.Bulk)+d.plan.Children+10)
	d.engine = adapters[d.plan.Adapter](os.Getenv("PEER_URL"))
	if d.plan.InUse {
		d.executeCommands()
		return
	}
	d.measureJobs(d.plan.Single/10+1, d.plan.Bulk/10+1) // warms up
	d.measureJobs(d.plan.Single, d.plan.Bulk)
	d.verifyJobs()
	if d.listen != nil {
		d.listen()
	}
	d.sampleLatency("latency", d.timeUntilHandler)
	if d.tenSteps != nil {
		d.measureWorkflows()
	}
	check(os.WriteFile(d.plan.Output, must(json.Marshal(d.figures)), 0o600))
}

func expect(got, want int) {
	if got != want {
		log.Panicf("got %d, want %d", got, want)
	}
}

func (d *driver) newInputs(count int) []input {
	d.submitted += count
	return inputsFrom(d.submitted-count, count)
}

func (d *driver) rate(name string, count int, action func()) {
	began := time.Now()
	action()
	d.figures[name] = float64(count) / time.Since(began).Seconds()
}

// measureJobs submits jobs one per call and then in bulk. A worker then drains all of them.
func (d *driver) measureJobs(count, bulkCount int) {
	single := d.newInputs(count)
	if d.call != nil {
		d.rate("calls", count, func() { inFlight(count, func(i int) { expect(d.call(single[i]), single[i].Number) }) })
		return
	}
	bulk := d.newInputs(bulkCount)
	d.rate("single", count, func() { inFlight(count, func(i int) { d.submit(single[i]) }) })
	d.rate("bulk", bulkCount, func() {
		for inputs := range slices.Chunk(bulk, bulkSize) {
			d.submitBulk(inputs)
		}
	})
	d.rate("drain", count+bulkCount, func() {
		stop := d.work()
		for len(started) < d.submitted {
			time.Sleep(time.Millisecond)
		}
		stop()
	})
}

func (d *driver) verifyJobs() {
	var numbers []int
	for len(started) > 0 {
		numbers = append(numbers, (<-started).number)
	}
	lists := [][]int{numbers}
	if d.results != nil {
		lists = append(lists, d.results())
	}
	for _, list := range lists {
		expect(len(list), d.submitted)
		for i, number := range slices.Sorted(slices.Values(list)) {
			expect(number, i)
		}
	}
}

// sampleLatency makes one call at a time, 5 ms apart. call returns the time at which the measured interval ended.
func (d *driver) sampleLatency(name string, call func(int) time.Time) {
	for i := range 3 {
		call(i)
	}
	var times []float64
	for start := time.Now(); len(times) < minSamples || time.Since(start).Seconds() < d.plan.SampleSeconds; {
		time.Sleep(5 * time.Millisecond)
		began := time.Now()
		times = append(times, call(len(times)).Sub(began).Seconds()*1000)
	}
	slices.Sort(times)
	d.figures[name+"_p50"], d.figures[name+"_p95"] = times[len(times)/2], times[len(times)*95/100]
}

func (d *driver) timeUntilHandler(int) time.Time {
	in := d.newInputs(1)[0]
	if d.call != nil {
		d.call(in)
	} else {
		d.submit(in)
	}
	start := <-started
	expect(start.number, in.Number)
	return start.at
}

func (d *driver) measureWorkflows() {
	run := func(start int) { expect(d.tenSteps(start), start+stepCount*(stepCount-1)/2) }
	inFlight(d.plan.Workflows/5+1, run) // warms up
	d.rate("steps", d.plan.Workflows*stepCount, func() { inFlight(d.plan.Workflows, run) })
	d.sampleLatency("ten_steps", func(start int) time.Time {
		run(start)
		return time.Now()
	})
	count, children, began := d.plan.Children, 0, time.Now()
	for ; children == 0 || time.Since(began).Seconds() < d.plan.FanOutSeconds; children += count {
		expect(d.fanOut(count), count*(count-1)/2)
		for len(started) > 0 {
			<-started
		}
	}
	d.figures["fan_out"] = float64(children) / time.Since(began).Seconds()
}
