package ftqueue

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"ftqueue/api"
)

// codeVersion tells this program from those of other deploys. It is empty if that is not possible.
func codeVersion() string {
	if given := os.Getenv("FTQUEUE_CODE_VERSION"); given != "" {
		return shortened(given)
	}
	return executableHash()
}

var executableHash = sync.OnceValue(func() string {
	// A deploy may have replaced the file that the program's name leads to.
	file, err := os.Open("/proc/self/exe")
	if err != nil {
		name, _ := os.Executable()
		if file, err = os.Open(name); err != nil {
			return ""
		}
	}
	defer func() { _ = file.Close() }()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return ""
	}
	return fmt.Sprintf("%.6x", hash.Sum(nil))
})

// mismatch ends a run that does not fit the checkpoint. That is a mistake if this code wrote it.
// Otherwise the job waits a day for a worker that fits.
func (j *Job) mismatch(ctx context.Context, format string, args ...any) error {
	if code := j.flow.Code; code != "" && code == codeVersion() {
		return j.mistake(format, args...)
	}
	return j.differs(ctx, format, args...)
}

// differs lets the job wait a day for a worker that fits.
func (j *Job) differs(ctx context.Context, format string, args ...any) error {
	f := &j.flow
	if j.decide(nil) != nil || len(f.Log) == 0 {
		return j.mistake(format, args...)
	}
	if f.Mismatch == 0 {
		// The save makes the cluster forget the wait.
		if last, wait := &f.Log[len(f.Log)-1], value(j.Saved).WaitFor; last.isOpenWait() && wait != nil {
			last.TimedOut, last.Until = j.hasTimedOut(*last), wait.EndTime
		}
		f.Mismatch = time.Now().Unix()
		if err := j.save(ctx, api.SaveRequest{Checkpoint: new(f.encode())}, nil); err != nil {
			return j.decide(err)
		}
	}
	return j.decide(j.awaitOtherCode(time.Unix(f.Mismatch, 0), fmt.Errorf(format, args...)))
}

func (j *Job) awaitOtherCode(since time.Time, difference error) error {
	delay, ok := offerAfter(time.Since(since))
	if !ok {
		return Reject(fmt.Errorf("no worker with other code came for a day: %w", difference))
	}
	return forOtherCode(j.worker.spread(delay), difference)
}

func forOtherCode(delay time.Duration, difference error) error {
	return &ending{error: fmt.Errorf(otherCode+"%w", difference), delay: &delay, untried: true}
}

// forgetMismatch follows a run that has not succeeded. If the run fitted, a later mismatch gets a day of its own.
func (j *Job) forgetMismatch(ctx context.Context) {
	f := &j.flow
	if !f.busy.CompareAndSwap(false, true) {
		return
	}
	defer f.busy.Store(false)
	verdict := j.decide(nil)
	if f.Mismatch != 0 && (errors.Is(verdict, ErrWaiting) || (verdict == nil && f.cursor == len(f.Log))) {
		f.Code, f.Mismatch = codeVersion(), 0
		// The run's own end matters more.
		_ = j.save(ctx, api.SaveRequest{Checkpoint: new(f.encode())}, nil)
	}
}
