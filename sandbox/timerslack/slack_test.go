package timerslack

import (
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/machineneeds"
)

// own is the slack of a program that is started here.
func own(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("cat", "/proc/self/timerslack_ns").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

func TestProgramsHaveTheirOwnSlack(t *testing.T) {
	before, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	var inside string
	if err := With(Node, func() error { inside = own(t); return nil }); err != nil || inside != "1000000" {
		t.Errorf("a program that is started with 1 ms has %s ns: %v", inside, err)
	}
	if after, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || after != before {
		t.Errorf("afterwards the thread has %d ns, and had %d: %v", after, before, err)
	}
}

func TestAllThreads(t *testing.T) {
	machineneeds.SysNice(t)
	if err := All(Node); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := All(Usual); err != nil {
			t.Error(err)
		}
	}()
	for range 50 { // from whatever thread
		if got := own(t); got != "1000000" {
			t.Fatalf("a program has %s ns", got)
		}
	}
}
