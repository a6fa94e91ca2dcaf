package ftqueue

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
	"ftqueue/internal/wire"
)

const maxResponse = 16 << 20

// A link is one HTTP/2 connection to one replica. Pings close it if the replica falls silent.
type link struct {
	endpoint, address string
	scheme, token     string
	conn              *http.ClientConn
	// Whether the replica could serve when the link was made.
	serves bool
	users  sync.WaitGroup
}

// dial connects to one address of an endpoint.
func dial(ctx context.Context, config *Config, endpoint, address string) (*link, *Error) {
	host, _, _ := net.SplitHostPort(endpoint)
	secure, tlsErr := config.readTLS(host)
	token, err := config.readToken()
	if err = cmp.Or(err, tlsErr); err != nil {
		return nil, notConnected(err)
	}
	l := &link{endpoint: endpoint, address: address, scheme: "http", token: token}
	if secure != nil {
		l.scheme = "https"
	}
	transport := &http.Transport{
		TLSClientConfig:    secure,
		DisableCompression: true,
		Protocols:          new(http.Protocols),
		HTTP2:              &http.HTTP2Config{SendPingTimeout: config.FailoverAfter / 3, PingTimeout: config.FailoverAfter * 2 / 3},
	}
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	if l.conn, err = transport.NewClientConn(ctx, l.scheme, address); err != nil {
		return nil, notConnected(fmt.Errorf("%s: %w", endpoint, err))
	}
	health, _, err := l.exchange(ctx, http.MethodGet, "/health", http.Header{}, nil)
	if err != nil {
		l.close()
		return nil, notConnected(fmt.Errorf("%s: %w", endpoint, err))
	}
	l.serves = health.StatusCode == http.StatusOK && !speaksOnlyGRPC(health)
	return l, nil
}

func (l *link) close() {
	if l != nil {
		_ = l.conn.Close()
	}
}

func (l *link) exchange(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response, []byte, error) {
	url := l.scheme + "://" + strings.Replace(l.endpoint, "%", "%25", 1) + path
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
		"Content-Type":       {"application/proto"},
		"Connect-Timeout-Ms": {strconv.FormatInt(max(timeout.Milliseconds(), 1), 10)},
	}
	if l.token != "" {
		header.Set("Authorization", "Bearer "+l.token)
	}
	response, body, err := l.exchange(ctx, http.MethodPost, call.Path, header, wire.Marshal(call.Request))
	switch {
	case err != nil && ctx.Err() != nil:
		return l.lost("NO_ANSWER", "no response came in time")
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
	if speaksOnlyGRPC(response) {
		message := "the replica at " + l.endpoint + " speaks only gRPC: this client needs FTQueue 0.5.0 or later, with Connect turned on"
		return notExecuted("unimplemented", "REPLICA_TOO_OLD", message)
	}
	err := new(Error)
	if json.Unmarshal(body, err) != nil || err.Reason == "" {
		return l.lost("CONNECTION_LOST", fmt.Sprintf("unexpected response: HTTP %d %.200q", response.StatusCode, body))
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

func speaksOnlyGRPC(response *http.Response) bool {
	return response.Header.Get("Grpc-Status") != "" || response.StatusCode == http.StatusUnsupportedMediaType
}
