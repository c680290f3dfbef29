package flowfabric

// This file serves a worker's liveness and readiness probes.

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

// probeServers has one server for each address, because a process often has one worker for each queue.
var probeServers = struct {
	sync.Mutex
	byAddress map[string]*probeServer
}{byAddress: map[string]*probeServer{}}

type probeServer struct {
	listener net.Listener
	workers  []*probes // guarded by probeServers
}

// probes has its own lock, so that it can report a worker that is deadlocked.
type probes struct {
	lease   time.Duration
	address string

	mu         sync.Mutex
	contactAt  time.Time // of the last successful registration or heartbeat
	pulseAt    time.Time // when the worker last inspected its runs
	isDenied   bool
	isDraining bool
}

func (p *probes) listen(config WorkerConfig) error {
	address := cmp.Or(config.HealthAddr, os.Getenv("FF_WORKER_HEALTH_ADDR"), "none")
	if address == "none" {
		return nil
	}
	_, port, _ := net.SplitHostPort(address)
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return invalid("HealthAddr", "%q is not a valid address; use HOST:PORT or :PORT, with a port from 1 to 65535", address)
	}
	probeServers.Lock()
	defer probeServers.Unlock()
	server := probeServers.byAddress[address]
	if server == nil {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return invalid("HealthAddr", `%v; give each process its own address, or "none"`, err)
		}
		server = &probeServer{listener: listener}
		probeServers.byAddress[address] = server
		server.start()
	}
	p.lease, p.address = config.Lease, address
	server.workers = append(server.workers, p)
	return nil
}

func (s *probeServer) start() {
	routes := http.NewServeMux()
	routes.HandleFunc("/healthz", s.respond)
	routes.HandleFunc("/readyz", s.respond)
	server := &http.Server{Handler: routes, ReadTimeout: 5 * time.Second}
	server.SetKeepAlivesEnabled(false)
	go server.Serve(s.listener)
}

func (p *probes) close() {
	probeServers.Lock()
	defer probeServers.Unlock()
	server := probeServers.byAddress[p.address]
	if server == nil {
		return
	}
	if server.workers = remove(server.workers, p); len(server.workers) == 0 {
		server.listener.Close()
		delete(probeServers.byAddress, p.address)
	}
}

func (s *probeServer) respond(response http.ResponseWriter, request *http.Request) {
	response.Header().Set("Content-Type", "application/json")
	switch state := s.state(); {
	case request.URL.Path == "/healthz" && state != "frozen":
		fmt.Fprint(response, `{"status":"ok"}`)
	case state == "ready":
		fmt.Fprint(response, `{"status":"ready"}`)
	default:
		response.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(response, `{"status":"not_ready","reason":%q}`, state)
	}
}

// state is "ready" if one worker is, so that replacing another doesn't make the process unready.
func (s *probeServer) state() string {
	probeServers.Lock()
	defer probeServers.Unlock()
	for _, state := range []string{"frozen", "ready", "unauthorized", "server", "starting"} {
		if slices.ContainsFunc(s.workers, func(p *probes) bool { return p.state() == state }) {
			return state
		}
	}
	return "draining"
}

func (p *probes) state() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.isDraining:
		return "draining"
	case !p.pulseAt.IsZero() && time.Since(p.pulseAt) > p.lease+inspectInterval:
		return "frozen"
	case p.isDenied:
		return "unauthorized"
	case p.contactAt.IsZero():
		return "starting"
	case time.Since(p.contactAt) > p.lease:
		return "server"
	}
	return "ready"
}

// noteContact takes the result of a registration or heartbeat.
func (p *probes) noteContact(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var rejection *Error
	p.isDenied = errors.As(err, &rejection) &&
		(rejection.status == http.StatusUnauthorized || rejection.status == http.StatusForbidden)
	if err == nil {
		p.contactAt = time.Now()
	}
}

func (p *probes) notePulse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pulseAt = time.Now()
}

func (p *probes) noteDraining() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isDraining = true
}
