package check

import (
	"errors"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/verify/dossier"
)

// A quarter of a pool's workers were left alone with a build. Each checker passed it, and named the number of the others too.
func TestANarrowedDrawFailsEveryStrictCheck(t *testing.T) {
	const number = "came from 6 of the pool's 24 present parties"
	f := newFarm(t)
	f.World = must(audittest.NewNarrowed())
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, link(sources))
	p, o := f.prove("app"), Options{Cluster: &f.World.Cluster, Bar: lax}
	says(t, passes(t, p, o).Brief("app"), "genuine, but checked after a narrowed draw", "among 6 of 24 parties")

	step := must(Steps(p, o))[lineage.Step{Build: id, Row: lineage.Alone}]
	if err := step.Assurance.Meets(assurance.Confirmed()); !errors.Is(err, assurance.ErrNarrowed) {
		t.Errorf("the gate would say %v", err)
	}

	o.Bar = strict
	fails(t, p, o, number)

	b, genesis := p.Builds[0], must(dossier.ReadGenesis(p.Genesis))
	bundle := &dossier.Files{Artifact: sum("app"), Bundle: b.Summary, Transcript: b.Transcript, Manifest: b.Manifest, Status: p.Status}
	r := must(dossier.Check(bundle, &dossier.Trust{Genesis: genesis}))
	if !r.Verified() || r.Confirmed() || r.Eligible != 6 {
		t.Fatalf("the bundle has %d eligible parties, and the failures %q", r.Eligible, r.Failures)
	}
	says(t, r.Assurance.Lacks, number)
}
