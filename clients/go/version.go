package ftqueue

import (
	"context"
	"fmt"

	"ftqueue/api"
	"ftqueue/internal/version"
)

// tooOld is the reason of a call that was not sent, because the cluster has not finished its upgrade to this release.
const tooOld = "REPLICA_TOO_OLD"

// checkRelease asks the cluster until it has agreed once. Nothing else depends on a replica's release.
func (s *session) checkRelease(ctx context.Context) *Error {
	if s.isChecked.Load() {
		return nil
	}
	call := api.Call{Path: checkPath, Request: &api.CheckReleaseRequest{Release: version.Release}, Repeatable: true}
	err := s.tryAll(ctx, call, new(api.CheckReleaseResponse))
	switch {
	case err == nil:
		s.isChecked.Store(true)
	case err.Is(ErrUnsupported) || err.Reason == "UPGRADE_UNDER_WAY":
		const needs = "this library needs a cluster that has finished its upgrade to %s, so upgrade the replicas first: %s"
		return notExecuted("unimplemented", tooOld, fmt.Sprintf(needs, version.Release, err.Message))
	default:
		// The outcome is that of the caller's own call.
		err.Outcome = OutcomeNotExecuted
	}
	return err
}

const checkPath = "/ftqueue.v1.Queues/CheckRelease"
