package flowfabric

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"strconv"
	"strings"
)

// StreamEvent is a stream item that a run has emitted, or a reset.
type StreamEvent[T any] struct {
	ID        int64  // consecutive, from 1
	Step, Key string // of the step that emitted the item, if any
	Value     T
	// Reset means that the step or the run was retried. Discard the items that have this Step and Key and an ID of
	// at least DiscardFrom.
	Reset       bool
	DiscardFrom int64
}

// Stream iterates over the run's stream items whose ID is above after, until the run finishes. It reconnects without
// losing items. The iteration ends after an error.
func Stream[T any](ctx context.Context, run AnyRun, after int64) iter.Seq2[StreamEvent[T], error] {
	return func(yield func(StreamEvent[T], error) bool) {
		if inv := scopeOf(ctx).inv; inv != nil {
			defer inv.worker.lendSlot(inv)()
		}
		r, cursor, failures, isOver := run.ref(), strconv.FormatInt(after, 10), 0, false
		read := func(body io.Reader, keepAlive func()) {
			for message := range serverSentEvents(body, keepAlive) {
				event, err := decodeStreamEvent[T](r.client.codec, message)
				if isOver = err == io.EOF || !yield(event, err) || err != nil; isOver {
					return
				}
				cursor, failures = message["id"], 0
			}
		}
		for ; ; failures++ {
			err := r.call(ctx, request{path: "/stream" + queryString("verify", "true", "after", cursor)}, bodyReader(read))
			if err != nil {
				yield(StreamEvent[T]{}, err)
			}
			if err != nil || isOver {
				return
			}
			pause(ctx, retryDelay(failures))
		}
	}
}

// decodeStreamEvent returns io.EOF at the end of a complete stream.
func decodeStreamEvent[T any](c codec, message map[string]string) (StreamEvent[T], error) {
	var data struct {
		errorBody
		ID               int64
		Step, Key        string
		Value            json.RawMessage
		Reset, Truncated bool
		DiscardFrom      int64 `json:"discard_from"`
	}
	err := json.Unmarshal([]byte(message["data"]), &data)
	event := StreamEvent[T]{ID: data.ID, Step: data.Step, Key: data.Key, Reset: data.Reset, DiscardFrom: data.DiscardFrom}
	switch {
	case err != nil:
	case message["event"] == "failure":
		err = data.toError(http.StatusBadRequest)
	case data.Truncated:
		err = &Error{Code: "retention_limit_exceeded", Message: "events are missing, because a failover lost them, or the stream or a late result reached its size limit"}
	case message["event"] == "end":
		err = io.EOF
	default:
		err = c.decodeStored("event", data.Value, &event.Value)
	}
	return event, err
}

// serverSentEvents yields the fields of each complete message until the connection ends.
func serverSentEvents(body io.Reader, onLine func()) iter.Seq[map[string]string] {
	return func(yield func(map[string]string) bool) {
		lines, message := bufio.NewScanner(body), map[string]string{}
		lines.Buffer(nil, maxValueBytes)
		for lines.Scan() {
			onLine()
			if line := lines.Text(); line != "" {
				name, value, _ := strings.Cut(line, ": ")
				message[name] = value
				continue
			}
			if message["data"] != "" && !yield(message) {
				return
			}
			message = map[string]string{}
		}
	}
}
