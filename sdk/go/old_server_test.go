package flowfabric_test

import (
	"io"
	"net/http"
	"strings"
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
