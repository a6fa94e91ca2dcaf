package ftqueue

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"ftqueue/api"
)

const (
	// How long an address has before the next one is tried in parallel, as in RFC 8305.
	headStart  = 250 * time.Millisecond
	learnEvery = 10 * time.Second
	// In this time, a client that finds no place tries each replica once.
	moveEvery = 30 * time.Second
)

// replicas chooses which replica a client calls. All calls share one link, until a try on it fails.
type replicas struct {
	config *Config
	tokens *tokenSource
	// It ends when the client is closed.
	open context.Context

	mu sync.Mutex
	// In the order in which they are tried.
	endpoints     []string
	failedAddress string
	current       *link
	search        *search
	learned       time.Time
	// How many more links it can leave for lack of a place, and since when that count holds.
	moves      int
	movesSince time.Time
}

type search struct {
	done chan struct{}
	err  *Error
}

// acquire returns the current link, and counts the caller among its users.
func (r *replicas) acquire(ctx context.Context) (*link, *Error) {
	for r.open.Err() == nil {
		r.mu.Lock()
		if l := r.current; l != nil {
			l.users.Add(1)
			if time.Since(r.learned) > learnEvery {
				r.learned = time.Now()
				l.users.Go(func() { r.learn(l) })
			}
			r.mu.Unlock()
			return l, nil
		}
		if r.search == nil {
			r.search = &search{done: make(chan struct{})}
			go r.find(r.search, r.endpoints)
		}
		s := r.search
		r.mu.Unlock()
		select {
		case <-s.done:
			if s.err != nil {
				return nil, new(*s.err)
			}
		case <-ctx.Done():
			return nil, notSent()
		}
	}
	return nil, notExecuted("failed_precondition", "CLOSED", "the client is closed")
}

// leave sends the next try to another replica. Calls that still wait on the link go on.
func (r *replicas) leave(l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == l {
		r.current, r.failedAddress, r.endpoints = nil, l.address, after(r.endpoints, l.endpoint)
		go func() {
			l.users.Wait()
			l.close()
		}()
	}
}

// stays is for a refusal for lack of a place. If all replicas have refused, further connections would only add load.
func (r *replicas) stays(l *link) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current != l {
		return false
	}
	if time.Since(r.movesSince) > moveEvery {
		r.moves, r.movesSince = len(r.endpoints), time.Now()
	}
	r.moves--
	return r.moves < 0
}

func (r *replicas) known() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.endpoints
}

func (r *replicas) find(s *search, endpoints []string) {
	ctx, cancel := context.WithTimeout(r.open, max(r.config.FailoverAfter, r.config.Timeout/2))
	defer cancel()
	l, err := race(ctx, endpoints, r.connect)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open.Err() != nil {
		l.close()
	}
	r.current, r.search, s.err = l, nil, err
	close(s.done)
}

// connect looks the endpoint up again, because one name can stand for all replicas.
func (r *replicas) connect(ctx context.Context, endpoint string) (*link, *Error) {
	host, port, _ := net.SplitHostPort(endpoint)
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, notConnected(err)
	}
	for i := range addresses {
		addresses[i] = net.JoinHostPort(addresses[i], port)
	}
	r.mu.Lock()
	addresses = after(addresses, r.failedAddress)
	r.mu.Unlock()
	return race(ctx, addresses, func(ctx context.Context, address string) (*link, *Error) {
		return dial(ctx, r.config, r.tokens, endpoint, address)
	})
}

// after rotates a copy of the list, so that it ends with last.
func after(list []string, last string) []string {
	i := slices.Index(list, last) + 1
	return slices.Concat(list[i:], list[:i])
}

// race returns the first replica that serves. If none does, it returns one that responds, so that callers learn its reason.
func race(ctx context.Context, targets []string, connect func(context.Context, string) (*link, *Error)) (best *link, _ *Error) {
	type result struct {
		link *link
		err  *Error
	}
	results, over := make(chan result), make(chan struct{})
	defer close(over)
	var failures []string
	for begun, ended := 0, 0; ended < len(targets); {
		if begun < len(targets) {
			go func(target string) {
				l, err := connect(ctx, target)
				select {
				case results <- result{l, err}:
				case <-over:
					l.close()
				}
			}(targets[begun])
			begun++
		}
		select {
		case next := <-results:
			switch ended++; {
			case next.err != nil:
				failures = append(failures, next.err.Message)
			case next.link.serves:
				best.close()
				return next.link, nil
			case best == nil:
				best = next.link
			default:
				next.link.close()
			}
		case <-time.After(headStart):
			if best != nil && begun == len(targets) {
				return best, nil
			}
		}
	}
	if best == nil {
		return nil, notConnected(errors.New(strings.Join(failures, "; ")))
	}
	return best, nil
}

// learn adds the replicas that have joined the cluster. The configured endpoints always stay.
func (r *replicas) learn(l *link) {
	// The configured endpoints may be proxies that encrypt. Any other would get the token unencrypted.
	if l.token != "" && l.scheme == "http" {
		return
	}
	list := r.status(l).Configuration
	if list == nil || list.Number <= 1 {
		return
	}
	endpoints := slices.Clone(r.config.Endpoints)
	for _, place := range list.Places {
		if !slices.Contains(endpoints, place.Endpoint) && (slices.Contains(r.known(), place.Endpoint) || r.isAt(place)) {
			endpoints = append(endpoints, place.Endpoint)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endpoints = after(endpoints, l.endpoint)
}

// isAt checks that the expected replica responds at its endpoint. From here, that can lead to another cluster.
func (r *replicas) isAt(place api.Place) bool {
	if !endpointPattern.MatchString(place.Endpoint) || place.Incarnation == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(r.open, r.config.FailoverAfter)
	defer cancel()
	l, err := r.connect(ctx, place.Endpoint)
	if err != nil {
		return false
	}
	defer l.close()
	status := r.status(l)
	return status.Replica == place.Replica && status.Incarnation == place.Incarnation
}

// status is empty if the replica does not respond.
func (r *replicas) status(l *link) (status api.StatusResponse) {
	call := api.Call{Path: "/ftqueue.v1.FTQueueAdmin/Status", Request: &api.StatusRequest{}}
	_ = l.try(r.open, call, &status, r.config.FailoverAfter)
	return status
}
