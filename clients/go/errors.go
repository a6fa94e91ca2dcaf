package ftqueue

import (
	"context"
	"errors"
	"fmt"
)

// The kinds of an [Error], for [errors.Is].
var (
	ErrUnavailable    = errors.New("no replica serves")
	ErrFull           = errors.New("the queue or the cluster is full")
	ErrNotFound       = errors.New("no such queue or job")
	ErrLeaseLost      = errors.New("the job's lease was lost")
	ErrInvalidRequest = errors.New("invalid request")
	ErrDenied         = errors.New("credentials or permissions are missing")
	ErrUnsupported    = errors.New("the cluster is older than this library")
)

var kinds = map[string]error{
	"unavailable":        ErrUnavailable,
	"deadline_exceeded":  ErrUnavailable,
	"canceled":           ErrUnavailable,
	"resource_exhausted": ErrFull,
	"not_found":          ErrNotFound,
	"aborted":            ErrLeaseLost,
	"invalid_argument":   ErrInvalidRequest,
	"unauthenticated":    ErrDenied,
	"permission_denied":  ErrDenied,
	"unimplemented":      ErrUnsupported,
}

// Outcome says whether a call that failed has changed anything. It covers all tries.
type Outcome string

// Only a call whose outcome is unknown can have had an effect, or can still have one.
const (
	OutcomeExecuted    Outcome = "executed"
	OutcomeNotExecuted Outcome = "not_executed"
	OutcomeUnknown     Outcome = "unknown"
)

// Error is the failure of a call. If the context ended the call, it wraps the context's error.
// After a cancel it does not match [ErrUnavailable], but after a deadline it does.
type Error struct {
	// Code is Connect's, such as "not_found".
	Code string
	// Reason is stable, such as "QUEUE_NOT_FOUND". docs/reference/errors.md lists the reasons and their Metadata.
	Reason   string
	Metadata map[string]string
	Message  string
	Outcome  Outcome
	cause    error
	// Whether the client stays at the replica that had no place for this try.
	stays bool
	// Whether no majority has refused the call. The replicas that did not answer may accept it.
	isPartial bool
}

func (e *Error) Error() string {
	if e.Outcome == OutcomeUnknown {
		return fmt.Sprintf("ftqueue: %s (%s; the call may have been executed)", e.Message, e.Reason)
	}
	return fmt.Sprintf("ftqueue: %s (%s)", e.Message, e.Reason)
}

func (e *Error) Unwrap() error { return e.cause }

// Is reports whether the error is of this kind.
func (e *Error) Is(kind error) bool {
	// A caller that gives up has learnt nothing about the cluster.
	if kind == ErrUnavailable && errors.Is(e.cause, context.Canceled) {
		return false
	}
	// These concern only one replica, unless they name several.
	if (e.Reason == "OVERLOADED" || e.Reason == "STORAGE_FULL") && e.Metadata["replicas"] == "" {
		return kind == ErrUnavailable
	}
	return kind == kinds[e.Code]
}

// lacksPlace reports whether the caller has its share or its quota of this resource at a replica.
func lacksPlace(err error, resource string) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Reason == "OVERLOADED" && refusal.Metadata["resource"] == resource
}

// shutsOut reports whether a refusal says nothing about a job: it is of the worker itself, or of only some replicas.
func shutsOut(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Is(ErrDenied) && (refusal.Code == "unauthenticated" || refusal.Metadata["right"] == "work" || refusal.isPartial)
}

func notExecuted(code, reason, message string) *Error {
	return &Error{Code: code, Reason: reason, Message: message, Outcome: OutcomeNotExecuted}
}

func notSent() *Error {
	return notExecuted("deadline_exceeded", "NOT_SENT", "the call ended before it could be sent to a replica")
}

func notConnected(cause error) *Error {
	return notExecuted("unavailable", "NOT_CONNECTED", cause.Error())
}

func invalid(format string, args ...any) error {
	return notExecuted("invalid_argument", "FIELD_OUT_OF_RANGE", fmt.Sprintf(format, args...))
}
