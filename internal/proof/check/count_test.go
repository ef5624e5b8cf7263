package check

import (
	"strings"
	"testing"

	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
)

func TestTheWeakestStepMustMeetTheDemand(t *testing.T) {
	f, shift := program(t, once)
	p := f.prove("app")
	o := Options{Cluster: &f.World.Cluster, Bar: requirement.Bar{Lax: true, Validators: 1}}
	r := passes(t, p, o)
	if text := r.Brief("app") + r.String(); r.Count.Machines != 2 || strings.Contains(text, "chance") {
		t.Errorf("the count is %v in\n%s", r.Count, text)
	}
	o.Bar.Validators = 2
	r = Proof(p, p.File, o)
	if r.Verdict() != requirement.Unconfirmed || len(r.Failures) != 2 {
		t.Fatalf("want both compiler steps to fail:\n%s", r.Brief("app"))
	}
	says(t, r.Failures[0], short(shift), "it has 2 machines of 1 operator", "gavel confirm FILE")
}

// A revoked key lowered only a release's count.
func TestARevokedKeyDoesNotCount(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, link(sources))
	p := f.prove("app")
	validator := prooftest.Transcript(&p.Builds[0]).Build.Attempts[1].Worker
	must(0, f.World.Revoke(f.World.Worker(validator)))
	o := Options{Cluster: &f.World.Cluster}
	passes(t, p, o) // the proof's own status list is older
	o.StatusLists = [][]byte{f.All().Status}
	fails(t, p, o, "not counting 1 revoked key")
	o.Bar.Validators = 1
	says(t, passes(t, p, o).Brief("app"), "count: 2 machines of 1 operator (not counting 1 revoked key)")
}

func TestAnOutvotedWorkerIsNamedAndNotCounted(t *testing.T) {
	f := newFarm(t)
	forged := link(sources)
	forged.Forged = files{"bazel-out/app": "forged"}
	f.Alone(audittest.Script{Validators: 2, Priced: true}, forged)
	p := f.prove("app")
	record := prooftest.Transcript(&p.Builds[0])
	forger := nameOf(record, record.Build.Attempts[0].Worker)
	r := passes(t, p, Options{Cluster: &f.World.Cluster, Bar: lax})
	says(t, r.Brief("app"), "dissent: "+forger+" got another result")
	if r.Count.Machines != len(record.Build.Agreeing()) {
		t.Errorf("the count is %v, but %d workers agree", r.Count, len(record.Build.Agreeing()))
	}
	for _, checked := range must(Steps(p, Options{Bar: lax})) {
		if len(checked.Outvoted) != 1 || checked.Outvoted[0] != forger {
			t.Errorf("the gate would name %q, want %s", checked.Outvoted, forger)
		}
	}
}
