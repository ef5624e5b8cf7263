//go:build linux

// Package threadtest checks that a helper process of a sandbox runs main on its first thread. Go's scheduler may move
// main to another thread once the init functions have run. That is rare, so this package forces the move.
package threadtest

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// reportVariable is set in the environment of the processes that KeepsFirst starts.
const reportVariable = "GAVEL_TEST_REPORT_THREAD"

// These are the two reports of such a process.
const (
	stayed = "main is on the first thread"
	moved  = "main is on another thread"
)

// KeepsFirst fails the test unless main stays on the first thread when the test's program has role as argv[0].
// Without a role, main must be free to move. TestMain must call MaybeReport first.
func KeepsFirst(t *testing.T, role string) {
	t.Helper()
	if got := reportOf(t, role); got != stayed {
		t.Errorf("as %s: %q, want %q", role, got, stayed)
	}
	if got := reportOf(t, "no-role"); got != moved {
		t.Errorf("without a role: %q, want %q", got, moved)
	}
}

func reportOf(t *testing.T, argv0 string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^$")
	cmd.Args[0] = argv0
	cmd.Env = append(os.Environ(), reportVariable+"=1", "GOMAXPROCS=1")
	cmd.Stderr = t.Output()
	report, err := cmd.Output()
	if err != nil {
		t.Fatalf("running this program as %s: %v", argv0, err)
	}
	return string(report)
}

// MaybeReport does nothing unless KeepsFirst has started this process. It then tries to move main off the first
// thread, prints where main is, and exits.
func MaybeReport() {
	if os.Getenv(reportVariable) == "" {
		return
	}
	leaveFirst()
	if onFirst() {
		fmt.Print(stayed)
	} else {
		fmt.Print(moved)
	}
	unix.Exit(0) // os.Exit waits for a second under the race detector
}

func onFirst() bool { return unix.Gettid() == unix.Getpid() }

// leaveFirst locks the caller to another thread than the first, unless the caller is locked already.
func leaveFirst() {
	// A new goroutine nearly always gets the thread of the one that waits for it, so the first try is usually enough.
	const tries = 20
	for range tries {
		taken := make(chan struct{})
		go func() {
			runtime.LockOSThread()
			close(taken)
			select {} // no other goroutine gets this thread again
		}()
		<-taken
		runtime.LockOSThread()
		if !onFirst() {
			return
		}
		runtime.UnlockOSThread() // an earlier lock of the caller stays
	}
}
