package coordinator

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"gavel/api/seal"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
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

func TestSignaturesAreCheckedBeforeApply(t *testing.T) {
	asker, stranger := fsmtest.Key("asker"), fsmtest.Key("stranger")
	g := fsmtest.NewGenesis(build.Pool{Name: "pool", Lane: build.LaneHouse, Domain: build.DomainMachine})
	g.Operators = []build.Admit{{Operator: "house"}}
	sealKey, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	fsmtest.AddCoordinator(g, "coordinator", "c1", "house", sealKey.Public())
	fsmtest.AddFounders(g, escrow.Requester, asker)
	d := fsmtest.Start(t, g)
	var commands []build.Command
	for range 20 {
		commands = append(commands, d.Command(asker, build.TypeCancel, &build.Cancel{}))
	}
	commands[7].Signature = commands[8].Signature
	commands = append(commands, d.Command(stranger, build.TypeCancel, &build.Cancel{}))
	entry := wire.Encode(&build.Batch{Commands: commands})
	checks := d.FSM.SignatureChecks(entry)
	runAll(checks)
	if left := d.FSM.SignatureChecks(entry); len(checks) != 20 || len(left) != 1 {
		t.Errorf("%d checks leave %d, want 20 that leave the forged one", len(checks), len(left))
	}
	for i, out := range d.Apply(commands...) {
		if (out.Code == build.CodeBadSignature) != (i == 7) {
			t.Errorf("command %d: code %d: %s", i, out.Code, out.Detail)
		}
	}
}
