package embedded

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	maxIdleConnections = 256
	idleTimeout        = 30 * time.Second // shorter than the server's
)

// A pool sends each request from the calling goroutine. An [http.Transport] passes it through two more goroutines, and
// waking their threads takes longer than the exchange with a local server.
type pool struct {
	dial func(context.Context) (net.Conn, error)

	mu       sync.Mutex
	idle     []*connection
	isClosed bool
}

type connection struct {
	net.Conn
	reader *bufio.Reader
	writer *bufio.Writer
	expiry *time.Timer // closes the connection while it is idle
}

func (p *pool) roundTrip(req *http.Request) (*http.Response, error) {
	conn, err := p.take(req.Context())
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(req.Context(), func() { conn.Close() })
	writeErr := cmp.Or(req.Write(conn.writer), conn.writer.Flush())
	// The server rejects an oversized body without reading it, so a response can follow a failed write.
	reply, err := http.ReadResponse(conn.reader, req)
	if err != nil {
		if stop() {
			p.closeIdle() // The server has probably exited, and each of its connections would cost a retry.
		}
		conn.Close()
		return nil, cmp.Or(writeErr, err)
	}
	reply.Body = &responseBody{source: reply.Body, release: func(isComplete bool) {
		if isReusable := stop() && isComplete && writeErr == nil && !reply.Close; !isReusable || !p.put(conn) {
			conn.Close()
		}
	}}
	return reply, nil
}

func (p *pool) take(ctx context.Context) (*connection, error) {
	if conn := p.takeIdle(); conn != nil {
		return conn, nil
	}
	conn, err := p.dial(ctx)
	if err != nil {
		return nil, err
	}
	return &connection{Conn: conn, reader: bufio.NewReader(conn), writer: bufio.NewWriter(conn)}, nil
}

func (p *pool) takeIdle() *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	for last := len(p.idle) - 1; last >= 0; last-- {
		conn := p.idle[last]
		if p.idle[last], p.idle = nil, p.idle[:last]; conn.expiry.Stop() {
			return conn
		}
	}
	return nil
}

// put returns false if the pool doesn't accept the connection.
func (p *pool) put(conn *connection) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed || len(p.idle) == maxIdleConnections {
		return false
	}
	conn.expiry = time.AfterFunc(idleTimeout, func() { conn.Close() })
	p.idle = append(p.idle, conn)
	return true
}

func (p *pool) closeIdle() {
	for conn := p.takeIdle(); conn != nil; conn = p.takeIdle() {
		conn.Close()
	}
}

// close lets the requests in progress finish.
func (p *pool) close() {
	p.mu.Lock()
	p.isClosed = true
	p.mu.Unlock()
	p.closeIdle()
}

type responseBody struct {
	source     io.Reader // never closed, because that would wait for the end of a stream
	release    func(isComplete bool)
	closing    sync.Once
	isComplete bool
}

func (b *responseBody) Read(buffer []byte) (int, error) {
	count, err := b.source.Read(buffer)
	b.isComplete = err == io.EOF
	return count, err
}

func (b *responseBody) Close() error {
	b.closing.Do(func() { b.release(b.isComplete) })
	return nil
}
