package flowfabric_test

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
	"flowfabric/internal/embedded"
)

var echo = ff.NewTask("echo", nil, func(_ context.Context, n int) (int, error) { return n, nil })

func countRuns(t *testing.T, env *flowfabrictest.Env, filter ff.RunFilter) (count int) {
	for _, err := range env.Client.Runs(t.Context(), filter) {
		count = must(count+1, err)
	}
	return count
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// openThrough passes every request to a new server through intercept.
func openThrough(t *testing.T, intercept func(*http.Request, transport) (*http.Response, error)) *ff.Client {
	return openLoggedThrough(t, nil, intercept)
}

func openLoggedThrough(t *testing.T, logger *slog.Logger, intercept func(*http.Request, transport) (*http.Response, error)) *ff.Client {
	server := must(embedded.New("memory:", []string{"FF_DEV_MODE=1", "FF_TEST_CLOCK=1"}, ff.Logger(t.Context())))
	t.Cleanup(server.Close)
	client := must(ff.Open("http://127.0.0.1", &ff.Config{
		Logger:    logger,
		Transport: transport(func(req *http.Request) (*http.Response, error) { return intercept(req, server.RoundTrip) }),
	}))
	t.Cleanup(func() { client.Close() })
	return client
}

func respond(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestUniqueRuns(t *testing.T) {
	env, ctx, key := flowfabrictest.New(t), t.Context(), "a/b ?#%é"
	submit := func(n int, options ff.SubmitOptions) (*ff.Run[int], error) {
		options.Key = key
		return echo.Submit(ctx, env.Client, n, &options)
	}
	first, again := must(submit(1, ff.SubmitOptions{Delay: day})), must(submit(2, ff.SubmitOptions{}))
	equal(t, []any{first.Existed(), again.Existed(), again.ID()}, []any{false, true, first.ID()})
	reaches(t, first, ff.StatusScheduled)
	err := errorOf(submit(3, ff.SubmitOptions{OnConflict: ff.ConflictReject}))
	matches(t, err, ff.ErrDuplicate, "")
	equal(t, err.(*ff.Error).RunID, first.ID())
	must(submit(4, ff.SubmitOptions{OnConflict: ff.ConflictReplace, UniqueUntil: ff.UniqueFor(time.Minute)}))
	reaches(t, first, ff.StatusCancelled)
	env.StartWorker(workerFor(echo))
	equal(t, string(must(must(env.Client.Find(ctx, key)).Result(ctx))), "4")
	debounced := must(submit(5, ff.SubmitOptions{Debounce: time.Hour}))
	must(submit(6, ff.SubmitOptions{Debounce: time.Hour, MaxWait: day}))
	env.Advance(time.Hour)
	equal(t, must(debounced.Result(ctx)), 6)
	matches(t, errorOf(echo.Find(ctx, env.Client, "missing")), ff.ErrNotFound, "")
}

func TestBulkSubmissionsFailOnTheirOwnAndManyCallersCanWait(t *testing.T) {
	env, items := flowfabrictest.New(t), make([]ff.Submission[int], 302)
	for i := range items {
		items[i] = ff.Submission[int]{Input: i, Options: &ff.SubmitOptions{Key: fmt.Sprint(i)}}
	}
	items[300].Options.Priority, items[301].Options.OnConflict = 9001, "ignore"
	_, err := echo.Submit(t.Context(), env.Client, 0, &ff.SubmitOptions{Subject: "a\nb"})
	matches(t, err, ff.ErrInvalid, "control characters")
	runs, err := echo.SubmitMany(t.Context(), env.Client, items)
	matches(t, err, ff.ErrInvalid, "2 of 302")
	matches(t, err.(ff.ItemErrors)[301], ff.ErrInvalid, "on_conflict")
	var callers sync.WaitGroup
	for i, run := range runs[:300] {
		callers.Go(func() {
			equal(t, must(run.Result(t.Context())), i)
		})
	}
	equal(t, countRuns(t, env, ff.RunFilter{Task: "echo"}), 300)
	env.StartWorker(workerFor(echo))
	callers.Wait()
}

func TestBulkSubmissionsThatShareOptionsKeepTheirOwnInput(t *testing.T) {
	env, tagged := flowfabrictest.New(t), &ff.SubmitOptions{Tags: map[string]string{"a": "b"}}
	task := ff.NewTask("double", nil, func(_ context.Context, n float64) (float64, error) { return 2 * n, nil })
	items := []ff.Submission[float64]{{Input: 0}, {Input: 1}, {Input: 2, Options: tagged}, {Input: 3, Options: tagged},
		{Input: 4}, {Input: math.NaN()}}
	runs, err := task.SubmitMany(t.Context(), env.Client, items)
	matches(t, err, ff.ErrInvalid, "1 of 6")
	equal(t, countRuns(t, env, ff.RunFilter{Tags: tagged.Tags}), 2)
	env.StartWorker(workerFor(task))
	for i, run := range runs[:5] {
		equal(t, must(run.Result(t.Context())), float64(2*i))
	}
}

func TestSubmissionIsNotResentAfterItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if ctx.Err() != nil {
			return send(req)
		}
		cancel()
		return respond(http.StatusServiceUnavailable, "")
	})
	options := &ff.SubmitOptions{Key: "k"}
	matches(t, errorOf(echo.Submit(ctx, client, 1, options)), context.Canceled, "")
	equal(t, must(echo.Submit(t.Context(), client, 2, options)).Existed(), false)
}

func TestLostResponsesRepeatNothing(t *testing.T) {
	var seen sync.Map
	var streams atomic.Int64
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		reply, err := send(req)
		if err != nil {
			return nil, err
		}
		defer reply.Body.Close()
		body, err := io.ReadAll(reply.Body)
		if _, isRepeat := seen.LoadOrStore(req.URL.Path, true); !isRepeat || err != nil {
			return respond(http.StatusBadGateway, "<html>")
		}
		if strings.HasSuffix(req.URL.Path, "/stream") && streams.Add(1) == 1 {
			body = body[:bytes.Index(body, []byte(`"value":2`))]
		}
		return respond(reply.StatusCode, string(body))
	})
	const shipped = ff.Event[int]("shipped")
	task := job("relay", nil, func(ctx context.Context) error {
		for _, value := range must(proceed.Drain(ctx)) {
			check(ff.Emit(ctx, value))
		}
		for key := range 2 {
			check(ff.Emit(ctx, must(shipped.Listen(ctx, ff.WithKey(key)))))
		}
		return nil
	})
	run := must(task.Submit(t.Context(), client, none{}, &ff.SubmitOptions{Key: "k", OnConflict: ff.ConflictReject}))
	check(proceed.Send(t.Context(), run, 1, nil))
	check(proceed.Send(t.Context(), run, 2, nil))
	must(shipped.Publish(t.Context(), client, 3, nil))
	must(shipped.Publish(t.Context(), client, 4, nil))
	must(client.StartWorker(t.Context(), workerFor(task)))
	var j journal
	for event, err := range ff.Stream[int](t.Context(), run, 0) {
		j.add(must(event, err).Value)
	}
	equal(t, j.String(), "1, 2, 3, 4")
	equal(t, streams.Load(), 2)
}

func TestStepIsNotRepeatedWhileItsResultIsOnTheWay(t *testing.T) {
	var j journal
	var once sync.Once
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if req.URL.Path == "/v1/worker/commands" {
			once.Do(func() {
				// The lease ends while the save is delayed, and the same worker claims the run again.
				var save struct{ Commands []struct{ Lease string } }
				check(json.NewDecoder(must(req.GetBody())).Decode(&save))
				body := fmt.Sprintf(`{"worker": "test", "commands": [{"type": "release", "lease": %q}]}`, save.Commands[0].Lease)
				must(send(must(http.NewRequest("POST", req.URL.String(), strings.NewReader(body))))).Body.Close()
				j.await(t, "charge, invoked")
				time.Sleep(100 * time.Millisecond)
			})
		}
		return send(req)
	})
	task := job("order", nil, func(ctx context.Context) error {
		j.add("invoked")
		return j.step(ctx, "charge")
	})
	must(client.StartWorker(t.Context(), workerFor(task)))
	must(task.Run(t.Context(), client, none{}, nil))
	equal(t, strings.Count(j.String(), "charge"), 1)
}

func TestProxySizeLimitFailsOnlyTheLargeRun(t *testing.T) {
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if req.ContentLength > 5000 {
			return respond(http.StatusRequestEntityTooLarge, "")
		}
		return send(req)
	})
	task := ff.NewTask("fill", nil, func(_ context.Context, size int) ([]byte, error) { return make([]byte, size), nil })
	items := make([]ff.Submission[int], 60)
	items[0].Input = 5000
	runs := must(task.SubmitMany(t.Context(), client, items))
	must(client.StartWorker(t.Context(), workerFor(task)))
	matches(t, errorOf(runs[0].Result(t.Context())), nil, "413")
	for _, run := range runs[1:] {
		must(run.Result(t.Context()))
	}
}

func TestStopDuringAnOutageReportsTheUnsentOutcome(t *testing.T) {
	var j, log journal
	var isDown atomic.Bool
	logger := slog.New(slog.NewTextHandler(&log, nil))
	client := openLoggedThrough(t, logger, func(req *http.Request, send transport) (*http.Response, error) {
		if isDown.Load() {
			return respond(http.StatusServiceUnavailable, "")
		}
		return send(req)
	})
	mail := job("mail", nil, func(context.Context) error {
		isDown.Store(true)
		j.add("sent")
		return nil
	})
	worker := must(client.StartWorker(t.Context(), ff.WorkerConfig{Tasks: []ff.AnyTask{mail}, Grace: time.Millisecond}))
	must(mail.Submit(t.Context(), client, none{}, nil))
	j.await(t, "sent")
	check(worker.Stop(t.Context()))
	equal(t, strings.Count(log.String(), "before the server has received the run's outcome"), 1)
}

func TestTLSTokensAndOldServers(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"protocol":1}`)
	}))
	defer server.Close()
	open := func() *ff.Client {
		client := must(ff.Open(server.URL, nil))
		t.Cleanup(func() { client.Close() })
		return client
	}
	matches(t, open().Ping(t.Context()), ff.ErrUnavailable, "FF_TLS_CA")
	authority := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("FF_TLS_CA", authority)
	matches(t, errorOf(ff.Open(server.URL, nil)), ff.ErrInvalid, "ca.pem")
	check(os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	matches(t, open().Ping(t.Context()), nil, "Config.Token")
	t.Setenv("FF_API_TOKEN", "secret\n")
	matches(t, errorOf(open().StartWorker(t.Context(), workerFor(echo))), nil, "upgrade the server")
}

func TestEmbeddedServerIsShared(t *testing.T) {
	folder, ctx := must(os.MkdirTemp("", "shared")), t.Context()
	defer os.RemoveAll(folder) // t.TempDir would fail the test if the exiting server wrote another file.
	first, second := must(ff.Open(folder+"/a.db", nil)), must(ff.Open(folder+"/a.db", nil))
	defer second.Close()
	run := must(echo.Submit(ctx, first, 7, nil))
	same := must(echo.Find(ctx, second, run.ID()))
	brief, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	matches(t, errorOf(run.Result(brief)), context.DeadlineExceeded, "")
	time.AfterFunc(10*time.Millisecond, func() { first.Close() })
	matches(t, errorOf(run.Result(ctx)), ff.ErrClosed, "")
	must(second.StartWorker(ctx, workerFor(echo)))
	equal(t, must(same.Result(ctx)), 7)
	equal(t, strings.HasPrefix(must(second.ConsoleURL(ctx)), "http://127.0.0.1:"), true)

	broken := must(ff.Open(folder+"/a.db/b.db", nil))
	defer broken.Close()
	equal(t, broken.Ping(ctx).(*ff.Error).Field, "store")
	matches(t, errorOf(ff.Open("", nil)), ff.ErrInvalid, "store")
	matches(t, errorOf(ff.Open("http://user:password@127.0.0.1", nil)), ff.ErrInvalid, "Config.Token")
}

func FuzzStream(f *testing.F) {
	f.Add("id: 1-a\ndata: {\"id\":1,\"value\":7}\n\n: ping\n\n")
	f.Add("event: failure\ndata: {\"code\":\"stream_diverged\"}\n\n")
	f.Add("data: [\r\n\r\n")
	f.Fuzz(func(t *testing.T, events string) {
		client := must(ff.Open("http://127.0.0.1", &ff.Config{Transport: transport(func(req *http.Request) (*http.Response, error) {
			if strings.HasSuffix(req.URL.Path, "/stream") {
				return respond(http.StatusOK, events+"\n\nevent: end\ndata: {}\n\n")
			}
			return respond(http.StatusOK, `{"id":"1"}`)
		})}))
		defer client.Close()
		var last error
		for _, err := range ff.Stream[int](t.Context(), must(client.Find(t.Context(), "1")), 0) {
			equal(t, last, nil)
			last = err
		}
	})
}

// A server says so while the run's shard is unreachable, although another process may be renewing the lease.
func TestQueuedCommandsDoNotOvertakeOneThatWasToldItsLeaseIsLost(t *testing.T) {
	var hasRejected atomic.Bool
	sending, returning := make(chan none), make(chan none)
	client := openThrough(t, func(req *http.Request, send transport) (*http.Response, error) {
		if !strings.HasSuffix(req.URL.Path, "/commands") || hasRejected.Swap(true) {
			return send(req)
		}
		close(sending)
		<-returning
		time.Sleep(50 * time.Millisecond) // until the save is queued; on a busy machine the test is only weaker
		return respond(http.StatusOK, `{"results":[{"error":{"code":"lease_lost"}}]}`)
	})
	task := job("answer", nil, func(ctx context.Context) error {
		return ff.Do(ctx, "write", func(ctx context.Context) error {
			defer close(returning)
			check(ff.Emit(ctx, "one"))
			<-sending
			return ff.Emit(ctx, "two")
		})
	})
	must(client.StartWorker(t.Context(), workerFor(task)))
	run := must(task.Submit(t.Context(), client, none{}, nil))
	eventually(t, "the late result", func() bool { return stepStatuses(t, run)["write"] == "completed" })
	check(run.Cancel(t.Context(), ""))
	var values []string
	for event, err := range ff.Stream[string](t.Context(), run, 0) {
		values = append(values, must(event, err).Value)
	}
	equal(t, values, []string{"one", "two"})
}
