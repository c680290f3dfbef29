package flowfabric_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	ff "flowfabric"
)

func TestAFieldThatTheServerLacksGetsAdviceToUpgrade(t *testing.T) {
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		const body = `{"task":"job","newer_option":true}`
		req.Body, req.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
		return send(req)
	})
	_, err := ff.Remote[int, int]("job").Submit(t.Context(), client, 1, nil)
	matches(t, err, ff.ErrInvalid, "upgrade ff-server")
}

func TestAWorkerDoesNotStartWithAServerOfAnOlderProtocol(t *testing.T) {
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if req.URL.Path == "/v1/worker/register" {
			body := bytes.Replace(must(io.ReadAll(req.Body)), []byte(`"protocol":2`), []byte(`"protocol":9`), 1)
			req.Body = io.NopCloser(bytes.NewReader(body))
		}
		return send(req)
	})
	matches(t, errorOf(client.StartWorker(t.Context(), workerFor(echo))), nil, "upgrade the servers before the workers")
}

func TestAWorkerChecksTheStoreFormatOnce(t *testing.T) {
	var checks, registrations atomic.Int64
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if req.URL.Path == "/v1/worker/register" {
			registrations.Add(1)
		}
		if req.URL.Path != "/v1/ops/capabilities" {
			return send(req)
		}
		switch checks.Add(1) {
		case 1:
			return respond(http.StatusOK, `{"store_format":10}`)
		case 2:
			return nil, syscall.ECONNREFUSED
		}
		return respond(http.StatusOK, `{"store_format":12}`)
	})
	err := errorOf(client.StartWorker(t.Context(), workerFor(echo)))
	matches(t, err, nil, "store format 10, but this worker needs 11 or later; upgrade the server, or run `ff schema` of this version")
	equal(t, registrations.Load(), 0)

	must(client.StartWorker(t.Context(), workerFor(echo)))
	reaches(t, must(echo.Submit(t.Context(), client, 1, nil)), ff.StatusCompleted)
	equal(t, checks.Load(), 3)
}
