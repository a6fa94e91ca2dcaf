package ftqueue

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
)

// Config has the settings of a [Client]. Files are read again for each connection.
type Config struct {
	// App names the application. Its workers then remove the schedules, subscriptions and settings that a deploy drops.
	// A worker with schedules or topics needs it. Programs that declare different things for one queue need different names.
	App string
	// Endpoints has HOST:PORT of each replica, or one name for all. Default: FTQUEUE_ENDPOINTS, or those of `ftqueue cluster`.
	Endpoints []string
	// Timeout limits all tries of a call together. Default: 10 s.
	Timeout time.Duration
	// FailoverAfter is how long a replica can be silent: at least 200 ms. Raise it on slow links. Default: 1.5 s.
	FailoverAfter time.Duration
	// TLSCA turns TLS on. It names the PEM file of the trusted authorities. Default: FTQUEUE_TLS_CA.
	TLSCA string
	// TLSName is the name that certificates must have, instead of each endpoint's host. Default: FTQUEUE_TLS_NAME.
	TLSName string
	// TLSCert and TLSKey name the caller's files for mTLS. Default: FTQUEUE_CLIENT_CERT and FTQUEUE_CLIENT_KEY.
	TLSCert, TLSKey string
	// Token or TokenFile identifies the caller. Default: FTQUEUE_TOKEN or FTQUEUE_TOKEN_FILE.
	Token, TokenFile string
	// OnSend can change or refuse each job before it is sent, published or spawned. Its Headers are not nil.
	// A send with an [IdempotencyKey] leaves out the hook's trace headers, such as all with "trace" or "baggage" in their names.
	OnSend func(ctx context.Context, job *NewJob) error
	// Caller replaces the cluster. The package ftqueuetest has one.
	Caller api.Caller
}

// A tokenSource keeps the last good token, because a file that is rewritten in place is unusable for a moment.
type tokenSource struct {
	mu        sync.Mutex
	last      string
	hasWarned bool
}

func (s *tokenSource) read(config *Config) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	token, err := config.readToken()
	switch {
	case err == nil:
		s.last, s.hasWarned = token, false
	case s.last == "":
		return "", err
	case !s.hasWarned:
		s.hasWarned = true
		// A blocked log must not hold up every new connection.
		go slog.Warn("ftqueue: cannot use the token file, so the last good token stays in use", "error", err)
	}
	return s.last, nil
}

var (
	endpointPattern = regexp.MustCompile(`^(\[[\w:.%]+\]|[\w.-]+):[1-9]\d{0,4}$`)
	tokenPattern    = regexp.MustCompile(`^ftq_[!-~]+$`)
)

// exposesToken returns an endpoint on another machine that would get the token unencrypted, unless the network is trusted.
func (c *Config) exposesToken() string {
	if slices.Contains([]string{"1", "true", "yes", "on"}, strings.ToLower(os.Getenv("FTQUEUE_TRUSTED_NETWORK"))) {
		return ""
	}
	for _, endpoint := range c.Endpoints {
		host, _, _ := net.SplitHostPort(endpoint)
		if c.TLSCA == "" && c.Token+c.TokenFile != "" && !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback() {
			return endpoint
		}
	}
	return ""
}

// complete fills in the defaults, and checks the result.
func (c *Config) complete(tokens *tokenSource) error {
	if c.Endpoints = slices.Clone(c.Endpoints); len(c.Endpoints) == 0 {
		c.Endpoints = strings.Split(cmp.Or(os.Getenv("FTQUEUE_ENDPOINTS"), "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"), ",")
	}
	for i, endpoint := range c.Endpoints {
		if c.Endpoints[i] = strings.TrimSpace(endpoint); !endpointPattern.MatchString(c.Endpoints[i]) {
			return fmt.Errorf("%q is not HOST:PORT, such as 127.0.0.1:7001 or [::1]:7001", endpoint)
		}
	}
	c.Timeout, c.FailoverAfter = cmp.Or(c.Timeout, 10*time.Second), cmp.Or(c.FailoverAfter, 1500*time.Millisecond)
	c.TLSCA, c.TLSName = cmp.Or(c.TLSCA, os.Getenv("FTQUEUE_TLS_CA")), cmp.Or(c.TLSName, os.Getenv("FTQUEUE_TLS_NAME"))
	c.TLSCert, c.TLSKey = cmp.Or(c.TLSCert, os.Getenv("FTQUEUE_CLIENT_CERT")), cmp.Or(c.TLSKey, os.Getenv("FTQUEUE_CLIENT_KEY"))
	if c.Token+c.TokenFile == "" {
		c.Token, c.TokenFile = os.Getenv("FTQUEUE_TOKEN"), os.Getenv("FTQUEUE_TOKEN_FILE")
	}
	switch {
	case c.Timeout < time.Millisecond || c.FailoverAfter < 200*time.Millisecond:
		return errors.New("the least Timeout is 1 ms, and the least FailoverAfter is 200 ms")
	case c.TLSCA == "" && c.TLSName+c.TLSCert != "":
		// TLS was meant, so nothing must be sent without it.
		return errors.New("TLSName and TLSCert need TLSCA")
	case c.exposesToken() != "":
		return fmt.Errorf("the token would travel unencrypted to %s: set TLSCA or FTQUEUE_TLS_CA. "+
			"If the network is trusted, set FTQUEUE_TRUSTED_NETWORK=true instead", c.exposesToken())
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("TLSCert and TLSKey need each other")
	case c.Token != "" && c.TokenFile != "":
		return errors.New("give Token or TokenFile, not both")
	}
	_, tlsErr := c.readTLS("")
	_, tokenErr := tokens.read(c)
	return errors.Join(tlsErr, tokenErr)
}

func (c *Config) readTLS(host string) (*tls.Config, error) {
	if c.TLSCA == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(c.TLSCA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: cmp.Or(c.TLSName, host)}
	if !config.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate", c.TLSCA)
	}
	if c.TLSCert != "" {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = tls.LoadX509KeyPair(c.TLSCert, c.TLSKey)
	}
	return config, err
}

func (c *Config) readToken() (string, error) {
	token := c.Token
	if c.TokenFile != "" {
		content, err := os.ReadFile(c.TokenFile)
		if err != nil {
			return "", err
		}
		token = string(content)
	}
	// A wrong path must not send another secret, such as the cluster key.
	if token = strings.Trim(token, "\ufeff \t\r\n"); c.Token+c.TokenFile != "" && !tokenPattern.MatchString(token) {
		return "", fmt.Errorf("%s: expected one token, which begins with ftq_", cmp.Or(c.TokenFile, "Token"))
	}
	return token, nil
}
