package ftqueue

import (
	"math/rand/v2"
	"slices"
	"sync"

	"ftqueue/api"
)

const maxUnanswered = 16

// unanswered has the tries of Receive that may have got jobs, but no response. The next try has those jobs given back.
type unanswered struct {
	mu  sync.Mutex
	ids []uint64
}

// begin names a try. The function that it returns takes the try's error.
func (u *unanswered) begin(call api.Call) (end func(*Error)) {
	request, ok := call.Request.(*api.ReceiveRequest)
	if !ok {
		return func(*Error) {}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	request.TryID, request.Unanswered = rand.Uint64(), slices.Clone(u.ids)
	return func(err *Error) {
		u.mu.Lock()
		defer u.mu.Unlock()
		if err == nil {
			u.ids = slices.DeleteFunc(u.ids, func(id uint64) bool { return slices.Contains(request.Unanswered, id) })
		} else if err.Outcome != OutcomeNotExecuted && len(u.ids) < maxUnanswered {
			// In an outage, the first tries are those that a replica can have executed.
			u.ids = append(u.ids, request.TryID)
		}
	}
}
