package flowfabric_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	ff "flowfabric"
)

// net/http reads the proxy variables only once, so the test runs in a process of its own.
func TestDenyingProxyFailsTheCall(t *testing.T) {
	if os.Getenv("ROUTE_TEST_CHILD") == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		child.Env = append(os.Environ(), "ROUTE_TEST_CHILD=1")
		if output, err := child.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS") {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != "flows.invalid:443" {
			t.Errorf("the proxy got %s %s", r.Method, r.Host)
		}
		if requests.Add(1) > 1 { // the first attempt has failed
			cancel()
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	for name, value := range map[string]string{"HTTPS_PROXY": proxy.URL, "https_proxy": proxy.URL, "NO_PROXY": "", "no_proxy": ""} {
		t.Setenv(name, value)
	}
	client, err := ff.Open("https://flows.invalid", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	err = client.Ping(ctx)
	for _, part := range []string{"Forbidden", proxy.Listener.Addr().String(), "NO_PROXY", "add :9090"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("the error lacks %q: %v", part, err)
		}
	}
}
