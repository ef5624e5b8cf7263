package coordinator

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"gavel/raftfsm"
)

func TestOtherDraftEndsWithOneSentence(t *testing.T) {
	const child = "GAVEL_TEST_OTHER_DRAFT"
	if os.Getenv(child) != "" {
		defer exitAtOtherDraft()
		panic(raftfsm.OtherDraft{Err: errors.New("the farm has another draft")})
	}
	c := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	c.Env = append(os.Environ(), child+"=1")
	if out, err := c.CombinedOutput(); c.ProcessState.ExitCode() != 1 || string(out) != "gavel: the farm has another draft\n" {
		t.Errorf("%v: %s", err, out)
	}
}
