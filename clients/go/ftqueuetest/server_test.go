package ftqueuetest_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/ftqueuetest"
)

// A stopping test ends its goroutine at a failure, as a real one does.
type stopping struct{ failing }

func (s *stopping) Fatal(args ...any) { s.failing.Fatal(args...); runtime.Goexit() }

func (s *stopping) Fatalf(format string, args ...any) {
	s.failing.Fatalf(format, args...)
	runtime.Goexit()
}

func failureOf(t *testing.T, test func(testing.TB)) string {
	inner, ended := &stopping{failing{TB: t}}, make(chan struct{})
	go func() { defer close(ended); test(inner) }()
	<-ended
	return inner.said
}

// wrap puts a script in the place of the program, which it finds in $REAL.
func wrap(t *testing.T, script string) (folder string) {
	folder = t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "wrapper"), []byte("#!/bin/sh\ncd "+folder+"\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REAL", cmp.Or(os.Getenv("FTQUEUE_BINARY"), "ftqueue"))
	t.Setenv("FTQUEUE_BINARY", filepath.Join(folder, "wrapper"))
	return folder
}

const tellsItsID = `echo $$ >pid; echo last words >&2; exec "$REAL" "$@"`

func processIn(folder string) *os.Process {
	return must(os.FindProcess(must(strconv.Atoi(strings.TrimSpace(string(must(os.ReadFile(filepath.Join(folder, "pid")))))))))
}

func expect(t *testing.T, said string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(said, part) {
			t.Errorf("%q lacks %q", said, part)
		}
	}
}

func TestAMissingProgramFailsTheTestAndSaysHowToGetIt(t *testing.T) {
	t.Setenv("FTQUEUE_BINARY", "")
	t.Setenv("PATH", t.TempDir())
	expect(t, failureOf(t, func(t testing.TB) { ftqueuetest.New(t) }), "not found in $PATH", "cargo install", "FTQUEUE_BINARY")
}

func TestAProgramThatIsTooOldShowsItsError(t *testing.T) {
	wrap(t, `echo "unrecognized subcommand '$1'" >&2; exit 2`)
	expect(t, failureOf(t, func(t testing.TB) { ftqueuetest.New(t) }), "unrecognized subcommand 'test-server'", "or later")
}

func TestRunFailsIfTheProgramDies(t *testing.T) {
	folder := wrap(t, tellsItsID)
	// A program that is killed leaves its directory behind.
	t.Setenv("TMPDIR", folder)
	expect(t, failureOf(t, func(t testing.TB) {
		fake := ftqueuetest.New(t)
		must(task.Send(t.Context(), fake.Client, args{}))
		run(fake, func(context.Context, *ftqueue.Job, args) error { return processIn(folder).Kill() })
	}), "does not respond", "last words")
}

func TestTheProgramEndsWithItsTestAndLeavesNoZombie(t *testing.T) {
	folder := wrap(t, tellsItsID)
	var process *os.Process
	t.Run("user", func(t *testing.T) { ftqueuetest.New(t); process = processIn(folder) })
	// A zombie still takes signals.
	for deadline := time.Now().Add(time.Minute); !errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("it is still there")
		}
	}
}

func TestTheVariablesOfAClusterDoNotReachAFake(t *testing.T) {
	for _, name := range []string{"FTQUEUE_ENDPOINTS", "FTQUEUE_TLS_CA", "FTQUEUE_TOKEN_FILE"} {
		t.Setenv(name, filepath.Join(t.TempDir(), "missing"))
	}
	must(task.Send(t.Context(), ftqueuetest.New(t).Client, args{}))
}
