package e2e

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/longtest"
)

// The seed chooses so many pairs of a kind and a change, besides those that every run tries.
const (
	fewPairs  = 12
	manyPairs = 400 // if tests run completely
)

func TestCheckDerivesWhatIsSubmitted(t *testing.T) {
	w := newWorld(t)
	t.Run("changes", w.testChanges)
	t.Run("honest", w.testHonestFiles)
	t.Run("unused lock", w.testStepWithoutPackages)
}

// testStepWithoutPackages checks a file that was built without the packages of its job's lock file. Such a file passed
// with status 0. After a run with the packages the same bytes must pass, although the farm still has the wrong step.
func (w *world) testStepWithoutPackages(t *testing.T) {
	names := []string{"named", "named, with a download", "found"}
	sideBySide(t, names, func(t *testing.T, i int) {
		p := w.newProject(t, t.TempDir(), "unused lock: "+names[i])
		p.set("dir", `"sub"`)
		p.set("git", "false")
		p.set("command", `"cat in.txt >app; exit; pip install -r requirements.txt"`)
		if strings.Contains(names[i], "download") {
			p.set("fetch", "[%q]", p.download("a/one", "got.txt"))
		}
		p.set("lock", `["none"]`)
		p.build()
		proof := p.prove(t.TempDir())
		p.set("lock", `["requirements.txt"]`)
		if names[i] == "found" {
			delete(p.tables["jobs.app"], "lock")
		}
		p.commit()
		for _, a := range []answer{p.verify(), p.verify(proof...)} {
			p.fails(a)
			if !strings.Contains(a.stdout, `it ran without the packages that "requirements.txt" pins`) {
				t.Errorf("the report must name the cause: %v", a)
			}
		}
		p.build()
	})
}

// baseline is a project of one kind, after its first run.
type baseline struct {
	*sourceProject
	kind
	ran   actions
	proof []string // the flags for its saved proof
	// blind says that the actions stay the same after a commit that changes another part of gavel.toml.
	blind bool
}

// trial is one change of one project.
type trial struct {
	*baseline
	change
	changed         *sourceProject
	byFarm, byProof answer // the checks of the old file
}

// testChanges commits a change, and checks the old file. It must pass exactly if gavel run then submits the same actions.
// The new file must always pass. To repeat the cases of one kind, give -run /changes/^KIND.
func (w *world) testChanges(t *testing.T) {
	trials := chooseTrials(t, w.baselines(t))
	var names, firstNames []string
	for _, x := range trials {
		name := x.kind.name + ": " + x.change.name
		names, firstNames = append(names, name), append(firstNames, name+", before the run")
	}
	// All old files are checked before any new run, because a new run may make the same bytes.
	outer := t
	sideBySide(t, firstNames, func(t *testing.T, i int) {
		x := trials[i]
		p := x.copyTo(t, outer.TempDir())
		x.apply(p)
		p.commit()
		x.changed, x.byFarm, x.byProof = p, p.verify(), p.verify(x.proof...)
	})
	sideBySide(t, names, func(t *testing.T, i int) {
		if x := trials[i]; x.changed != nil {
			x.judge(t)
		}
	})
	t.Logf("%d changes of projects", len(trials))
}

func (x *trial) judge(t *testing.T) {
	p := x.changed
	p.t = t
	ran := p.run()
	wants := p.fails
	if ran == x.ran || x.blind && x.isOpen(x.kind) {
		wants = p.passes
	}
	t.Logf("the actions were %v, and are %v", x.ran, ran)
	wants(x.byFarm)
	wants(x.byProof)
	if p.tables["jobs.app"]["warm"] != "" { // a warm run vouches for nothing
		p.wants(client.ExitDone, "confirm", p.at(p.output), "--source", ".")
	}
	p.passes(p.verify())
}

func (w *world) baselines(t *testing.T) []*baseline {
	all, outer := make([]*baseline, len(kinds)), t
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	sideBySide(t, names, func(t *testing.T, i int) {
		b := &baseline{sourceProject: w.newProject(t, outer.TempDir(), names[i]), kind: kinds[i]}
		b.shape(b.sourceProject)
		b.commit()
		b.ran, b.proof = b.run(), b.prove(outer.TempDir())
		b.passes(b.verify(b.proof...))
		control := b.copyTo(t, t.TempDir())
		unrelated.apply(control)
		control.commit()
		b.blind = control.run() == b.ran
		all[i] = b
	})
	if t.Failed() {
		t.FailNow()
	}
	return slices.DeleteFunc(all, func(b *baseline) bool { return b == nil }) // -run may leave kinds out
}

func chooseTrials(t *testing.T, baselines []*baseline) []*trial {
	var fitting, others []*trial
	for _, b := range baselines {
		for _, c := range slices.Concat(fieldChanges, fileChanges) {
			if b.kind.name == limited && c.about == nil || slices.Contains(c.about, b.kind.name) {
				fitting = append(fitting, &trial{baseline: b, change: c})
			} else {
				others = append(others, &trial{baseline: b, change: c})
			}
		}
	}
	rand.New(rand.NewPCG(longtest.Seed(t), 0)).Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return append(fitting, others[:min(len(others), longtest.Runs(manyPairs, fewPairs))]...)
}
