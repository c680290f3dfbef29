package embedded

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestPoolReusesOnlyHealthyConnections(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if io.WriteString(w, r.URL.Path); r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	}))
	defer server.Close()
	dials := 0
	p := &pool{dial: func(context.Context) (net.Conn, error) {
		dials++
		return net.Dial("tcp", server.Listener.Addr().String())
	}}
	defer p.close()
	open := func(ctx context.Context, path string) io.ReadCloser {
		t.Helper()
		reply, err := p.roundTrip(httptest.NewRequestWithContext(ctx, "GET", server.URL+path, nil))
		if err != nil {
			t.Fatal(err)
		}
		return reply.Body
	}
	finish := func(body io.ReadCloser, wantDials int) {
		t.Helper()
		defer body.Close()
		if text, err := io.ReadAll(body); err != nil || string(text) != "/ok" || dials != wantDials {
			t.Fatalf("got %q and %v after %d dials, want %d dials", text, err, dials, wantDials)
		}
	}
	finish(open(t.Context(), "/ok"), 1)
	open(t.Context(), "/stream").Close()
	finish(open(t.Context(), "/ok"), 2)

	ctx, cancel := context.WithCancel(t.Context())
	stream := open(ctx, "/stream")
	cancel()
	if _, err := io.ReadAll(stream); err == nil {
		t.Fatal("a cancelled stream ended without an error")
	}
	stream.Close()

	// After a restart, one failure discards all idle connections.
	first := open(t.Context(), "/ok")
	finish(open(t.Context(), "/ok"), 4)
	finish(first, 4)
	server.CloseClientConnections()
	if _, err := p.roundTrip(httptest.NewRequest("GET", server.URL, nil)); err == nil {
		t.Fatal("a closed connection returned a response")
	}
	finish(open(t.Context(), "/ok"), 5)
}
