package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
	"ftqueue/internal/wire"
)

const (
	maxResponse = 16 << 20
	seeProxies  = "see docs/operations/proxies.md"
)

// A link is one HTTP/2 connection to one replica. Pings close it if the replica falls silent.
type link struct {
	endpoint, address string
	scheme, token     string
	// Proxies route by it.
	authority string
	conn      *http.ClientConn
	// Whether the replica could serve when the link was made.
	serves bool
	users  sync.WaitGroup
}

// dial connects to one address of an endpoint.
func dial(ctx context.Context, config *Config, tokens *tokenSource, endpoint, address string) (*link, *Error) {
	host, _, _ := net.SplitHostPort(endpoint)
	secure, tlsErr := config.readTLS(host)
	token, err := tokens.read(config)
	if err = cmp.Or(err, tlsErr); err != nil {
		return nil, notConnected(err)
	}
	l := &link{endpoint: endpoint, address: address, scheme: "http", token: token, authority: cmp.Or(config.TLSName, endpoint)}
	if strings.Contains(config.TLSName, ":") {
		l.authority = "[" + config.TLSName + "]"
	}
	if secure != nil {
		l.scheme = "https"
	}
	transport := &http.Transport{
		DialContext:     dialTCP,
		TLSClientConfig: secure,
		Protocols:       new(http.Protocols),
		HTTP2:           &http.HTTP2Config{SendPingTimeout: config.FailoverAfter / 3, PingTimeout: config.FailoverAfter * 2 / 3},
	}
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	if err := l.open(ctx, transport); err != nil {
		l.close()
		if noHTTP2.MatchString(err.Error()) {
			err = errors.New("it does not speak HTTP/2: name a gRPC port, or turn HTTP/2 on in the proxy; " + seeProxies)
		}
		return nil, notConnected(fmt.Errorf("%s: %w", endpoint, err))
	}
	return l, nil
}

// dialTCP makes a connection that ends with a reset. After a plain close, HAProxy keeps a Receive open, which would take a job.
func dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	return conn, err
}

// net/http exports none of these errors. If their words change, a failure is merely less exact.
var (
	// The peer answers in HTTP/1.1, or offers only that in TLS.
	noHTTP2 = regexp.MustCompile(`frame too large|no application protocol`)
	// A proxy closes a connection after so many requests, and refuses those that have crossed its notice.
	notTaken = regexp.MustCompile(`client conn not usable|graceful shutdown GOAWAY|REFUSED_STREAM`)
)

// open connects, and asks whether the replica serves.
func (l *link) open(ctx context.Context, transport *http.Transport) (err error) {
	if l.conn, err = transport.NewClientConn(ctx, l.scheme, l.address); err != nil {
		return err
	}
	health, _, err := l.exchange(ctx, http.MethodGet, "/health", http.Header{}, nil)
	if err != nil {
		return err
	}
	l.serves = health.StatusCode == http.StatusOK
	// Some proxies close each connection after one request.
	if l.conn.Available() == 0 {
		l.close()
		l.conn, err = transport.NewClientConn(ctx, l.scheme, l.address)
	}
	return err
}

func (l *link) close() {
	if l != nil && l.conn != nil {
		_ = l.conn.Close()
	}
}

func (l *link) exchange(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response, []byte, error) {
	url := l.scheme + "://" + strings.Replace(l.authority, "%", "%25", 1) + path
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header = header
	response, err := l.conn.RoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err = io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponse))
	return response, body, err
}

// try makes one unary call of the Connect protocol.
func (l *link) try(ctx context.Context, call api.Call, message any, timeout time.Duration) *Error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	header := http.Header{
		"Content-Type":             {"application/proto"},
		"Connect-Protocol-Version": {"1"},
		"Connect-Timeout-Ms":       {strconv.FormatInt(max(timeout.Milliseconds(), 1), 10)},
	}
	if l.token != "" {
		header.Set("Authorization", "Bearer "+l.token)
	}
	response, body, err := l.exchange(ctx, http.MethodPost, call.Path, header, wire.Marshal(call.Request))
	switch {
	case err != nil && ctx.Err() != nil:
		return l.lost("NO_ANSWER", "no response came in time")
	case err != nil && notTaken.MatchString(err.Error()):
		return notConnected(fmt.Errorf("%s: %w", l.endpoint, err))
	case err != nil:
		return l.lost("CONNECTION_LOST", err.Error())
	case response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "application/proto":
		return l.refusal(response, body)
	}
	reflect.ValueOf(message).Elem().SetZero()
	if err := wire.Unmarshal(body, message); err != nil {
		return l.lost("CONNECTION_LOST", err.Error())
	}
	return nil
}

func (l *link) lost(reason, why string) *Error {
	return &Error{Code: "unavailable", Reason: reason, Message: l.endpoint + ": " + why, Outcome: OutcomeUnknown}
}

func (l *link) refusal(response *http.Response, body []byte) *Error {
	err := new(Error)
	if json.Unmarshal(body, err) != nil || err.Reason == "" || err.Code == "" {
		return l.ofProxy(response.StatusCode, body)
	}
	switch {
	case err.Metadata["sequence"] != "":
		err.Outcome = OutcomeExecuted
	case err.Metadata["outcome"] == "not_executed" || err.Reason == "REQUEST_FORGOTTEN":
		err.Outcome = OutcomeNotExecuted
	default:
		err.Outcome = OutcomeUnknown
	}
	// It is true only of this try.
	delete(err.Metadata, "outcome")
	return err
}

// ofProxy is for a response that is not a replica's. A proxy answers for a replica that is away, and can do so with any status.
// Only 413 is final.
func (l *link) ofProxy(status int, body []byte) *Error {
	const cure = "check that the proxy leads to a ready replica; " + seeProxies
	err := l.lost("CONNECTION_LOST", fmt.Sprintf("the response is not a replica's (HTTP %d: %.100q): %s", status, body, cure))
	switch status {
	case http.StatusRequestEntityTooLarge:
		const what = ": a proxy refused the request as too large (HTTP 413): raise its limit to 2 MiB, or send less at once; "
		err = notExecuted("invalid_argument", "REQUEST_TOO_LARGE", l.endpoint+what+seeProxies)
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed:
		err.Reason, err.Outcome = "NOT_CONNECTED", OutcomeNotExecuted
	}
	err.Metadata = map[string]string{"http_status": strconv.Itoa(status)}
	return err
}
