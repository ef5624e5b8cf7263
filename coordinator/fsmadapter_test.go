package coordinator

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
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

func TestWhichAssignmentsExpire(t *testing.T) {
	for name, c := range map[string]struct {
		state   build.State
		attempt build.Attempt
		want    bool
	}{
		"started":      {build.Running, build.Attempt{State: build.AttemptStarted, LeaseUntil: 99}, true},
		"not started":  {build.Drawn, build.Attempt{State: build.AttemptAssigned, LeaseUntil: 99}, true},
		"renewed":      {build.Running, build.Attempt{State: build.AttemptStarted, LeaseUntil: 100}, false},
		"in idle time": {build.Drawn, build.Attempt{State: build.AttemptAssigned, LeaseUntil: 99, Deferred: true}, false},
		"committed":    {build.Validating, build.Attempt{State: build.AttemptCommitted, LeaseUntil: 99}, false},
		"uploading":    {build.Agreed, build.Attempt{State: build.AttemptCommitted, LeaseUntil: 99}, true},
	} {
		if got := expiresBefore(&build.Build{State: c.state, Attempts: []build.Attempt{c.attempt}}, 100); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
