// The worker: it registers, claims one run at a time and sends heartbeats.

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

type object = map[string]any

// A Worker executes the runs of one task.
type Worker struct {
	URL, Token string
	Lease      time.Duration
	Task       string
	Retries    int
	Function   func(*Run) (any, error)

	id   string
	held atomic.Value // the leases to renew, as a []string
}

var client = http.Client{Timeout: time.Minute}

// post sends a request until the server responds. Every request is safe to repeat.
func (w *Worker) post(route string, request object, response any) {
	body, err := json.Marshal(request)
	must(err)
	for backoff := 10 * time.Millisecond; ; backoff = min(2*backoff, time.Second) {
		delay, err := w.postOnce(route, body, response)
		if err == nil {
			return
		}
		log.Printf("retrying %s: %v", route, err)
		time.Sleep(delay + backoff)
	}
}

func (w *Worker) postOnce(route string, body []byte, response any) (retryAfter time.Duration, err error) {
	request, err := http.NewRequest("POST", w.URL+"/v1/worker/"+route, bytes.NewReader(body))
	must(err)
	if w.Token != "" {
		request.Header.Set("Authorization", "Bearer "+w.Token)
	}
	reply, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	switch status := reply.StatusCode; {
	case err != nil:
		return 0, err
	case status == 429 || status >= 500 && status <= 504:
		seconds, _ := strconv.Atoi(reply.Header.Get("Retry-After"))
		return time.Duration(seconds) * time.Second, errors.New(reply.Status)
	case status != 200 && !(status == 409 && route == "steps"):
		log.Fatalf("the server rejected %s with %s: %s", route, reply.Status, text)
	}
	must(json.Unmarshal(text, response))
	return 0, nil
}

func (w *Worker) register() {
	host, _ := os.Hostname()
	var response struct{ Warnings []string }
	w.post("register", object{
		"protocol": 1, "worker": w.id, "host": host, "pid": os.Getpid(), "sdk": "go-example/1.0", "slots": 1,
		"lease_ms": w.Lease.Milliseconds(), "tasks": []object{{"name": w.Task, "retries": w.Retries}},
	}, &response)
	for _, warning := range response.Warnings {
		log.Print(warning)
	}
}

func (w *Worker) sendHeartbeats() {
	for range time.Tick(w.Lease / 3) {
		var response struct{ Register bool }
		w.post("heartbeat", object{"worker": w.id, "lease_ms": w.Lease.Milliseconds(), "leases": w.held.Load()}, &response)
		if response.Register {
			w.register()
		}
	}
}

// Work executes runs until the process ends.
func (w *Worker) Work() {
	w.id = fmt.Sprintf("go/%d/%d", os.Getpid(), time.Now().UnixNano())
	w.held.Store([]string{})
	w.register()
	go w.sendHeartbeats()
	for claims := 1; ; claims++ {
		var response struct{ Runs []*Run }
		w.post("claim", object{
			"worker": w.id, "request_id": strconv.Itoa(claims), "max": 1, "idle": true, "wait_ms": 20000,
			"lease_ms": w.Lease.Milliseconds(), "queues": []string{w.Task}, "tasks": []string{w.Task},
		}, &response)
		for _, run := range response.Runs {
			w.held.Store([]string{run.Lease})
			run.worker = w
			run.invoke()
			w.held.Store([]string{})
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
