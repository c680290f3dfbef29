package flowfabric

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"flowfabric/internal/embedded"
)

const (
	patience              = 30 * time.Second
	failuresBeforeWarning = 8
	lastChance            = 2 * time.Second
	largeBodyBytes        = 64 << 10
)

var (
	errSilent    = errors.New("the request timed out")
	errAbandoned = errors.New("no caller is waiting for the request")
)

// A progressReader keeps a slow transfer from being taken for an unresponsive server.
type progressReader struct {
	io.Reader
	onProgress func()
}

func (r progressReader) Read(buffer []byte) (int, error) {
	defer r.onProgress()
	return r.Reader.Read(buffer)
}

type request struct {
	path       string
	body       []byte        // nil for a GET
	wait       time.Duration // how long the server may hold the request
	maxDelay   time.Duration // between attempts, if it must be shorter than usual
	persist    bool          // repeat it for as long as it takes
	hasResults bool          // giving up would lose results, so do that only if the body is invalid

	avoidsShards bool        // return a shardFailure instead of repeating the request
	isAbandoned  func() bool // prevents further attempts, without interrupting the current attempt
}

// A bodyReader consumes a response as it arrives. It calls keepAlive whenever it has made progress.
type bodyReader func(body io.Reader, keepAlive func())

type errorBody struct {
	Error, Code, Detail string
	Context             struct {
		Field string `json:"field"`
		RunID string `json:"run_id"`

		Shard        string      `json:"shard"`
		RequestID    string      `json:"request_id"`
		NewRequestID string      `json:"new_request_id"`
		UnhealthyMS  json.Number `json:"unhealthy_ms"`
	}
}

var adviceByStatus = map[int]string{
	http.StatusOK:                    "; check that the URL points to an ff-server",
	http.StatusUnauthorized:          "; set Config.Token to a valid token",
	http.StatusForbidden:             "; use a token that has the required scope",
	http.StatusRequestEntityTooLarge: "; store large data elsewhere and pass its location",
}

func (b *errorBody) toError(status int) *Error {
	message := cmp.Or(b.Detail, b.Error, fmt.Sprint("unexpected response with HTTP status ", status))
	if b.Code != "forbidden" { // its cause is not a scope
		message += adviceByStatus[status]
	}
	if b.Error == "no such route" {
		message += "; correct the URL, or upgrade ff-server"
	}
	if strings.Contains(message, "unknown field") { // the SDK chooses the fields
		message += "; upgrade ff-server, then run `ff schema upgrade`"
	}
	return &Error{cmp.Or(b.Code, fmt.Sprint("http_", status)), b.Context.Field, message, b.Context.RunID, status}
}

func (c *Client) post(ctx context.Context, path string, fields map[string]any, response any) error {
	return c.call(ctx, request{path: path, body: marshalFields(fields)}, response)
}

// call sends a request, and repeats it after failures of the network, a proxy or the store.
func (c *Client) call(ctx context.Context, req request, response any) error {
	var giveUpAt time.Time
	var cause error
	for failures := 0; ; failures++ {
		switch {
		case c.open.Err() != nil:
			return ErrClosed
		case ctx.Err() != nil && cause != nil:
			return fmt.Errorf("flowfabric: %w while the server was unreachable: %v", ctx.Err(), cause)
		case ctx.Err() != nil:
			return ctx.Err()
		case req.isAbandoned != nil && req.isAbandoned():
			return errAbandoned
		}
		silence := patience
		if failures > 0 && !req.persist {
			silence = max(time.Until(giveUpAt), lastChance)
		}
		retryAfter, err := c.send(ctx, req, silence, response)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || c.open.Err() != nil {
			continue
		}
		if permanent := req.permanentError(err); permanent != nil {
			return permanent
		}
		if failure, ok := errors.AsType[*shardFailure](err); ok {
			failure.isRepeat = failures > 0
			return failure
		}
		switch cause = err; {
		case failures == 0 && errors.Is(err, errSilent):
			giveUpAt = time.Now() // Only this connection may be dead, so one more attempt follows.
		case failures == 0:
			giveUpAt = time.Now().Add(patience)
		case !req.persist && !time.Now().Before(giveUpAt):
			return fmt.Errorf("%w: %v", ErrUnavailable, err)
		}
		if failures >= failuresBeforeWarning {
			c.warnOfOutage(err)
		}
		pause(ctx, min(max(retryDelay(failures), retryAfter), cmp.Or(req.maxDelay, patience)))
	}
}

func (c *Client) warnOfOutage(err error) {
	if last, now := c.warnedAt.Load(), time.Now().Unix(); now-last >= 60 && c.warnedAt.CompareAndSwap(last, now) {
		c.logger.Warn("cannot reach the FlowFabric server, and will retry", "error", err)
	}
}

func (c *Client) send(ctx context.Context, req request, atMost time.Duration, response any) (retryAfter time.Duration, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.open, func() { cancel(ErrClosed) })()
	silence := time.AfterFunc(req.wait+atMost, func() {
		c.http.CloseIdleConnections() // A firewall may have dropped the other connections too.
		cancel(errSilent)
	})
	defer silence.Stop()
	outgoing, err := http.NewRequestWithContext(ctx, http.MethodGet, c.baseURL+req.path, bytes.NewReader(req.body))
	if err != nil {
		return 0, invalid("url", "%v", err)
	}
	if req.body != nil {
		outgoing.Method = http.MethodPost
		outgoing.Header.Set("Content-Type", "application/json")
	}
	if len(req.body) > largeBodyBytes {
		outgoing.Body = io.NopCloser(progressReader{outgoing.Body, func() { silence.Reset(req.wait + atMost) }})
	}
	if c.token != "" {
		outgoing.Header.Set("Authorization", "Bearer "+c.token)
	}
	reply, err := c.http.Do(outgoing)
	if err != nil {
		return 0, c.withRouteAdvice(cmp.Or(context.Cause(ctx), err))
	}
	defer reply.Body.Close()
	if read, ok := response.(bodyReader); ok && reply.StatusCode == http.StatusOK {
		read(reply.Body, func() { silence.Reset(patience) })
		return 0, nil
	}
	body := bytes.NewBuffer(make([]byte, 0, min(max(reply.ContentLength, 0), maxValueBytes)+bytes.MinRead))
	if _, err := body.ReadFrom(progressReader{reply.Body, func() { silence.Reset(atMost) }}); err != nil {
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	if response == nil {
		response = new(struct{})
	}
	if reply.StatusCode < 300 && decodeResponse(body.Bytes(), response) == nil {
		return 0, nil
	}
	if failure := new(shardFailure); req.avoidsShards && json.Unmarshal(body.Bytes(), failure) == nil && failure.namesShard() {
		return 0, failure
	}
	var failure errorBody
	_ = json.Unmarshal(body.Bytes(), &failure) // A proxy's error page is not JSON.
	seconds, _ := strconv.Atoi(reply.Header.Get("Retry-After"))
	return time.Duration(seconds) * time.Second, failure.toError(reply.StatusCode)
}

func (c *Client) withRouteAdvice(err error) error {
	if c.routeAdvice == "" || errors.As(err, new(*tls.CertificateVerificationError)) {
		return err
	}
	return fmt.Errorf("%w%s", err, c.routeAdvice)
}

// permanentError returns nil if the request should be sent again.
func (req request) permanentError(err error) error {
	var rejection *Error
	var join *embedded.JoinError
	switch {
	case errors.As(err, &rejection):
		if !req.isTemporary(rejection) {
			return rejection
		}
	case req.persist:
	case errors.As(err, &join) && !join.Retryable:
		return &Error{Code: join.Code, Field: "store", Message: join.Error()}
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("%w: %w; set FF_TLS_CA to the PEM file of the certificate authority", ErrUnavailable, err)
	}
	return nil
}

func (req request) isTemporary(e *Error) bool {
	switch {
	case req.hasResults:
		return !slices.Contains([]int{400, 413, 422}, e.status)
	case e.status == http.StatusInternalServerError && !req.persist:
		return slices.Contains([]string{"http_500", "no_memory", "retry_exhausted", "store_busy", "transport"}, e.Code)
	}
	return e.status >= 500 || e.status == http.StatusRequestTimeout || e.status == http.StatusTooManyRequests
}

// retryDelay has jitter, so that the clients of a restarted server don't all return at once.
func retryDelay(failures int) time.Duration {
	longest := min(20*time.Millisecond<<min(failures, 10), time.Second)
	return longest/2 + rand.N(longest/2)
}

// pause returns false if ctx ends first.
func pause(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// marshalFields omits empty strings.
func marshalFields(fields map[string]any) []byte {
	if fields == nil {
		return []byte("{}")
	}
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == "" })
	return marshal(fields)
}

// queryString takes names and values in turn, and omits empty values.
func queryString(pairs ...string) string {
	var query []byte
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			query = fmt.Appendf(query, "&%s=%s", pair[0], url.QueryEscape(pair[1]))
			query[0] = '?'
		}
	}
	return string(bytes.ReplaceAll(query, []byte("+"), []byte("%20")))
}
