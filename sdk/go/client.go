package flowfabric

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"flowfabric/internal/embedded"
	"flowfabric/internal/testhooks"
)

// Config configures a client.
type Config struct {
	// Token is the API token for an http:// or https:// URL. It defaults to the environment variable FF_API_TOKEN.
	Token string
	// Transport sends the requests to an http:// or https:// URL. Set it for mutual TLS, for example. The default
	// honors HTTPS_PROXY, and also trusts the certificate authorities in the PEM file that FF_TLS_CA names.
	Transport http.RoundTripper
	// EncryptionKeys encrypts the values that the client and its workers store. The first key encrypts, and all keys
	// decrypt. If it is nil, the keys come from the environment variable FF_ENCRYPTION_KEYS.
	EncryptionKeys []EncryptionKey
	// Logger defaults to slog.Default().
	Logger *slog.Logger
	// Middleware wraps submissions, invocations and steps. The first entry is the outermost.
	Middleware []Middleware
}

// Client is a connection to a store. It is safe for concurrent use.
//
// Requests are repeated safely after failures of the network or the database. A call gives up when its context ends,
// or with [ErrUnavailable] after 30 seconds. A running worker never gives up.
type Client struct {
	baseURL, token string
	http           *http.Client
	routeAdvice    string           // follows the error of a request that got no response
	embedded       *embedded.Server // nil for the URL of a server
	logger         *slog.Logger
	middleware     []Middleware
	codec          codec
	submissions    batcher[*submission]
	postponed      postponedSubmissions
	longPolls      chan struct{}
	shortPolls     chan struct{}
	store          atomic.Pointer[storeIdentity]
	testTx         *testTransactions // set by flowfabrictest
	warnedAt       atomic.Int64      // when an outage was last logged, in Unix seconds
	warnedTasks    sync.Map          // whose keys have returned a deleted run
	open           context.Context
	markClosed     context.CancelFunc

	mu        sync.Mutex
	workers   []*Worker
	isClosing bool
}

// Open returns a client for a store. The config may be nil. Like sql.Open, it connects on first use.
//
// The store is the name of a SQLite file, a postgres:// or valkey:// URL, or the http:// or https:// URL of a server.
// For a file or a database, the client starts ff-server, or joins the one that another process on this machine has
// started. It looks for that program in FLOWFABRIC_SERVER, then beside your executable, and then in PATH.
func Open(store string, config *Config) (*Client, error) { return open(store, orZero(config), nil) }

func open(store string, config Config, serverEnv []string) (*Client, error) {
	c := &Client{
		logger: cmp.Or(config.Logger, slog.Default()), middleware: slices.Clone(config.Middleware),
		longPolls: make(chan struct{}, maxLongPolls), shortPolls: make(chan struct{}, maxShortPolls),
		// A redirect would turn a POST into a GET.
		http: &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	c.submissions.send, c.postponed.send = c.sendSubmissions, c.sendPostponed
	var err error
	if c.codec.keyring, err = loadKeyring(config.EncryptionKeys); err != nil {
		return nil, err
	}
	switch scheme, _, _ := strings.Cut(strings.ToLower(store), ":"); {
	case store == "":
		err = invalid("store", "is empty; pass a file name or a URL")
	case scheme == "http" || scheme == "https":
		err = c.useServer(store, config)
	case config.Transport != nil:
		err = invalid("Transport", "applies only to an http:// or https:// URL; remove it")
	default:
		c.embedded, err = embedded.New(store, serverEnv, c.logger)
		c.baseURL, c.http.Transport = "http://localhost", c.embedded
	}
	if err != nil {
		return nil, err
	}
	c.open, c.markClosed = context.WithCancel(context.Background())
	return c, nil
}

// useServer shows neither the URL nor the token in its errors, because both may be secret.
func (c *Client) useServer(address string, config Config) error {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Host == "" || strings.ContainsAny(address, "@?#") {
		return invalid("store", `is not the URL of a server; use one such as "https://ff.example.com", and set Config.Token`)
	}
	c.baseURL = strings.TrimRight(address, "/")
	c.token = strings.TrimSpace(cmp.Or(config.Token, os.Getenv("FF_API_TOKEN")))
	if strings.ContainsFunc(c.token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return invalid("Token", "is not printable ASCII; check its value")
	}
	if parsed.Port() == "" {
		c.routeAdvice = "; for ff-server's default port, add :9090"
	}
	if c.http.Transport = config.Transport; config.Transport != nil {
		return nil
	}
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: parsed}); proxy != nil {
		c.routeAdvice = fmt.Sprintf("; to bypass the proxy %s, add the host to NO_PROXY%s", proxy.Host, c.routeAdvice)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: maxLongPolls,
		IdleConnTimeout: 30 * time.Second, TLSClientConfig: &tls.Config{}}
	c.http.Transport = transport
	if path := os.Getenv("FF_TLS_CA"); path != "" {
		system, _ := x509.SystemCertPool()
		transport.TLSClientConfig.RootCAs = cmp.Or(system, x509.NewCertPool())
		if pem, _ := os.ReadFile(path); !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return invalid("FF_TLS_CA", "cannot read a certificate from %q; set it to a PEM file, or unset it", path)
		}
	}
	return nil
}

// Ping checks that the store is reachable.
func (c *Client) Ping(ctx context.Context) error {
	return c.post(ctx, "/v1/ops/server_time_ms", nil, nil)
}

// ConsoleURL returns the address of the web console. For an embedded server it contains a token, so keep it secret.
func (c *Client) ConsoleURL(ctx context.Context) (string, error) {
	if c.embedded == nil {
		return c.baseURL + "/", nil
	}
	var response struct{ URL string }
	err := c.post(ctx, "/v1/console", nil, &response)
	return response.URL, err
}

// Close stops the client's workers gracefully and closes its connections. Calls in progress return [ErrClosed]. An
// embedded server exits once no process uses it.
func (c *Client) Close() error {
	c.mu.Lock()
	workers := slices.Clone(c.workers)
	c.isClosing = true
	c.mu.Unlock()
	for _, w := range workers {
		w.stopClaiming()
	}
	for _, w := range workers {
		<-w.stopped
	}
	c.markClosed()
	c.http.CloseIdleConnections()
	if c.embedded != nil {
		c.embedded.Close()
	}
	return nil
}

func init() {
	testhooks.EndTransactions = func(ctx context.Context, client any, commit bool) error {
		return client.(*Client).testTx.end(ctx, commit)
	}
	testhooks.Open = func(store string, config any, serverEnv []string) (any, testhooks.Post, error) {
		c, err := open(store, config.(Config), serverEnv)
		if err == nil {
			c.testTx = new(testTransactions)
		}
		return c, func(ctx context.Context, path string, fields map[string]any, response any) error {
			return c.call(ctx, request{path: path, body: marshalFields(fields), wait: time.Hour}, response)
		}, err
	}
}
