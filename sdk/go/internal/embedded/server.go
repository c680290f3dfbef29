// Package embedded starts or joins the ff-server of a file or a database, and sends requests to it.
package embedded

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const installAdvice = "unpack the ff archive of a release, or run `./dev build programs` in a clone of FlowFabric. " +
	"Then add the unpacked directory or build/optimized to PATH, or set " +
	"FLOWFABRIC_SERVER to the path of ff-server. To use a server that is already running, pass its http:// or https:// URL"

// JoinError reports that ff-server could not open the store.
type JoinError struct {
	Code, Message, Advice string
	Retryable             bool
}

func (e *JoinError) Error() string { return strings.TrimSuffix(e.Message+"; "+e.Advice, "; ") }

// Server is an [http.RoundTripper] that joins the server on first use, and again if the server has exited.
type Server struct {
	program, dir string
	env          []string
	logger       *slog.Logger
	current      atomic.Pointer[membership]
	joining      chan struct{} // a lock that a context can interrupt; it guards isClosed
	isClosed     bool
}

// A membership is an `ff-server --join` process, which keeps the server running until its standard input closes.
type membership struct {
	Socket, URL, Token, Warning string
	Error                       *JoinError

	stdin   io.Closer
	pool    pool
	isStale atomic.Bool
}

// New finds the program, but doesn't start it.
func New(store string, env []string, logger *slog.Logger) (*Server, error) {
	program, err := findProgram()
	if err != nil {
		return nil, fmt.Errorf("flowfabric: cannot find ff-server: %w; %s", err, installAdvice)
	}
	dir, _ := os.Getwd()
	// The store is not an argument, because every user can read those and it may have a password.
	env = slices.Concat(os.Environ(), env, []string{"FF_STORE_URL=" + store})
	env = slices.DeleteFunc(env, func(entry string) bool { return strings.HasPrefix(entry, "FF_ENCRYPTION_KEYS=") })
	return &Server{program: program, dir: dir, env: env, logger: logger, joining: make(chan struct{}, 1)}, nil
}

func findProgram() (string, error) {
	if named := os.Getenv("FLOWFABRIC_SERVER"); named != "" {
		return exec.LookPath(named)
	}
	if self, err := os.Executable(); err == nil {
		if beside, err := exec.LookPath(filepath.Join(filepath.Dir(self), "ff-server")); err == nil {
			return beside, nil
		}
	}
	return exec.LookPath("ff-server")
}

// RoundTrip implements [http.RoundTripper].
func (s *Server) RoundTrip(req *http.Request) (*http.Response, error) {
	m, err := s.member(req.Context())
	if err != nil {
		return nil, err
	}
	if m.Socket == "" {
		req = req.Clone(req.Context())
		req.Header.Set("FlowFabric-Local-Token", m.Token)
	}
	return m.pool.roundTrip(req)
}

// Close lets the server exit, unless another process uses it.
func (s *Server) Close() {
	s.joining <- struct{}{}
	defer func() { <-s.joining }()
	s.isClosed = true
	s.current.Swap(nil).leave()
}

func (s *Server) member(ctx context.Context) (*membership, error) {
	if m := s.current.Load(); m.isUsable() {
		return m, nil
	}
	select {
	case s.joining <- struct{}{}:
		defer func() { <-s.joining }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s.isClosed {
		return nil, net.ErrClosed
	}
	if m := s.current.Load(); m.isUsable() {
		return m, nil
	}
	m, err := s.join(ctx)
	if err == nil {
		s.current.Swap(m).leave()
	}
	return m, err
}

func (s *Server) join(ctx context.Context) (*membership, error) {
	cmd := exec.Command(s.program, "--join")
	var stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = s.dir, s.env, &stderr, time.Second
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, &JoinError{Code: "config", Message: "cannot start ff-server: " + err.Error(), Advice: installAdvice}
	}
	m := &membership{stdin: stdin}
	m.pool.dial = m.dial
	stop := context.AfterFunc(ctx, func() { stdout.Close() })
	err = json.NewDecoder(stdout).Decode(m)
	stop()
	message := s.program + " did not join the store"
	if errors.Is(err, io.EOF) { // The program has exited without an answer.
		stdin.Close()
		cmd.Wait()
		message = strings.TrimSuffix(message+": "+strings.TrimSpace(stderr.String()), ": ")
	} else {
		go cmd.Wait()
	}
	if m.Warning != "" {
		s.logger.Warn(m.Warning)
	}
	if err != nil {
		m.Error = &JoinError{"config", message, installAdvice, ctx.Err() != nil}
	}
	if m.Error != nil {
		m.leave()
		return nil, m.Error
	}
	return m, nil
}

func (m *membership) isUsable() bool { return m != nil && !m.isStale.Load() }

func (m *membership) leave() {
	if m != nil {
		m.pool.close()
		m.stdin.Close()
	}
}

func (m *membership) dial(ctx context.Context) (conn net.Conn, err error) {
	var dialer net.Dialer
	if m.Socket != "" {
		conn, err = dialer.DialContext(ctx, "unix", m.Socket)
	} else if conn, err = dialer.DialContext(ctx, "tcp", strings.Trim(strings.TrimPrefix(m.URL, "http:"), "/")); err == nil {
		if err = m.verify(conn); err != nil {
			conn.Close()
		}
	}
	if err != nil {
		m.isStale.Store(ctx.Err() == nil && !os.IsTimeout(err)) // A full backlog counts as a timeout.
		return nil, err
	}
	return conn, nil
}

// verify makes the server prove that it knows the token. On macOS and Windows it listens on a loopback port, which any
// user can take after the server has exited.
func (m *membership) verify(conn net.Conn) error {
	conn.SetDeadline(time.Now().Add(30 * time.Second))
	defer conn.SetDeadline(time.Time{})
	var nonce [16]byte
	rand.Read(nonce[:])
	challenge := hex.EncodeToString(nonce[:])
	mac := hmac.New(sha256.New, []byte(m.Token))
	mac.Write([]byte(challenge))
	fmt.Fprintf(conn, "GET /v1/proof/%s HTTP/1.1\r\nHost: localhost\r\n\r\n", challenge)
	if reply, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 1024)), nil); err == nil {
		defer reply.Body.Close()
		if body, _ := io.ReadAll(reply.Body); hmac.Equal(body, fmt.Appendf(nil, `{"proof":"%x"}`, mac.Sum(nil))) {
			return nil
		}
	}
	return errors.New("the embedded server has exited")
}
