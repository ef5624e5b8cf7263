package bazel

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

func reproduced(by int) assurance.Assurance {
	return assurance.Assurance{Verdict: assurance.Reproduced, Validators: by, Confirmations: by, Count: assurance.Count{Machines: 1 + by, Operators: 1}}
}

func result(digest byte, code uint32) *build.Manifest {
	return &build.Manifest{Status: build.StatusExited, ExitCode: code, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Digest: build.ID{digest}, Size: 1}}}
}

func TestOnlyWeakStepsRunAndEachIsJudged(t *testing.T) {
	cases := map[string]struct {
		run     StepRun
		err     error
		differs bool
		says    string
	}{
		"same":     {run: StepRun{Assurance: reproduced(3), Result: result(1, 0)}},
		"other":    {run: StepRun{Assurance: reproduced(3), Result: result(2, 0)}, differs: true, says: "4 workers agree on another result: out has sha256:02"},
		"fails":    {run: StepRun{Assurance: reproduced(1), Result: result(1, 7)}, differs: true, says: "ends with exited 7"},
		"too few":  {run: StepRun{Assurance: reproduced(2), Result: result(1, 0)}, says: "2 confirm it, 3 required"},
		"unsteady": {run: StepRun{Assurance: assurance.Assurance{Verdict: assurance.NotReproducible}, Result: result(2, 0)}, says: "does not reproduce"},
		"refused":  {err: errors.New("no credits"), says: "not built again: no credits"},
	}
	steps := []check.Step{{ID: "strong", Assurance: reproduced(3)}}
	for id := range cases {
		is := []assurance.Assurance{{Verdict: assurance.Unsampled}, reproduced(2)}[len(steps)%2]
		steps = append(steps, check.Step{ID: id, Assurance: is, Result: result(1, 0)})
	}
	weak := StepDemand{Validators: 3}.Weak(steps)
	if len(weak) != len(cases) {
		t.Fatalf("%d weak steps, want %d", len(weak), len(cases))
	}
	var begun sync.WaitGroup
	begun.Add(len(cases))
	outcomes, err := confirmSteps(t.Context(), weak, 3, func(_ context.Context, s *check.Step) (StepRun, error) {
		begun.Done()
		begun.Wait() // all run side by side
		return cases[s.ID].run, cases[s.ID].err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range outcomes {
		if c, ok := cases[o.Step]; !ok || o.Differs != c.differs || !strings.Contains(o.Failure, c.says) || (o.Failure == "") != (c.says == "") {
			t.Errorf("%+v, want %+v", o, c)
		}
	}
}

func TestWarmStepIsBuiltCold(t *testing.T) {
	warm := reproduced(2)
	warm.Warm = true
	weak := StepDemand{Validators: 2}.Weak([]check.Step{{Assurance: warm, Result: result(1, 0)}})
	outcomes, err := confirmSteps(t.Context(), weak, 2, func(context.Context, *check.Step) (StepRun, error) {
		return StepRun{Assurance: reproduced(2), Result: result(2, 0)}, nil
	})
	if err != nil || len(outcomes) != 1 || !outcomes[0].Differs || !strings.Contains(outcomes[0].Failure, "poisoned") {
		t.Errorf("%+v, %v", outcomes, err)
	}
}

func TestNarrowedStepIsBuiltAgain(t *testing.T) {
	narrowed := reproduced(2)
	narrowed.Draw = assurance.Draw{Parties: 12, Accomplices: 2, AllowedPPM: 100_000, Ordered: 2, Others: 2, Asked: 2, Answered: 2}
	weak := StepDemand{Validators: 2}.Weak([]check.Step{{Assurance: narrowed, Result: result(1, 0)}})
	outcomes, err := confirmSteps(t.Context(), weak, 2, func(context.Context, *check.Step) (StepRun, error) {
		return StepRun{Assurance: narrowed, Result: result(1, 0)}, nil
	})
	if err != nil || len(outcomes) != 1 || !strings.Contains(outcomes[0].Failure, "3 of the pool's 12") {
		t.Errorf("%+v, %v", outcomes, err)
	}
}

// Under rules 11, three liars with a class of their own built their forgery again, and the file was confirmed.
func TestANarrowedStepStaysUnconfirmed(t *testing.T) {
	narrowed := reproduced(2)
	narrowed.Draw = assurance.Draw{Parties: 12, Accomplices: 2, Ordered: 2, Others: 2, Asked: 2, Answered: 2, Older: true}
	outcomes := []StepOutcome{{Action: "a"}, {Action: "b"}}
	outcomes = StepDemand{Validators: 2}.FailWeak(outcomes, []check.Step{{ActionSHA256: "a", Assurance: narrowed}, {ActionSHA256: "b", Assurance: reproduced(2)}})
	if !strings.Contains(outcomes[0].Failure, "3 of the pool's 12") || outcomes[1].Failure != "" {
		t.Errorf("the outcomes are %+v, want only the first to fail", outcomes)
	}
}

// One cold run let three warm ones count, and a proof would prefer the old build to a new one with fewer validators.
func TestAStepWithWarmConfirmationsIsBuiltAgainAsOften(t *testing.T) {
	mostlyWarm := reproduced(3)
	mostlyWarm.Count = assurance.Count{Machines: 1, Operators: 1, Warm: 3}
	steps := []check.Step{{ActionSHA256: "a", Assurance: mostlyWarm}, {ActionSHA256: "b", Assurance: reproduced(2)}}
	demand := StepDemand{Validators: 2}
	weak := demand.Weak(steps)
	if len(weak) != 1 || demand.Ordered(weak) != 3 {
		t.Fatalf("%d steps are weak, and get %d validators; want 1 and 3", len(weak), demand.Ordered(weak))
	}
	outcomes := demand.FailWeak(nil, steps)
	if !strings.Contains(outcomes[0].Failure, "not counting 3 warm runs") {
		t.Errorf("the outcome is %+v", outcomes[0])
	}
}

// store implements Store.
type store map[cas.Digest]bool

func (s store) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(ds, func(d cas.Digest) bool { return s[d] }), nil
}

func (s store) Upload(_ context.Context, blobs []cas.Blob, _ func(cas.Digest)) error {
	for _, b := range blobs {
		r, err := b.Open()
		if err != nil {
			return err
		}
		raw, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil {
			return err
		}
		s[cas.Of(raw)] = true
	}
	return nil
}

func TestInputsComeFromTheDirectoryOrAreGone(t *testing.T) {
	of := func(text string) cas.Digest { return cas.Of([]byte(text)) }
	inputs := &tree.Directory{}
	for _, text := range []string{"changed", "kept", "local"} {
		name, err := tree.NewComponent(text)
		if err != nil {
			t.Fatal(err)
		}
		inputs.Files = append(inputs.Files, tree.FileNode{Name: name, Digest: of(text)})
	}
	root, err := inputs.Encode()
	if err != nil {
		t.Fatal(err)
	}
	dir, farm := t.TempDir(), store{of("kept"): true}
	steps := []check.Step{{Recipe: &lineage.Recipe{InputRoot: lineage.Digest{SHA256: cas.Of(root).Sum(), SizeBytes: int64(len(root))}}}}
	supply := func(changed string) []string {
		err := errors.Join(os.WriteFile(filepath.Join(dir, "local"), []byte("local"), 0o644), os.WriteFile(filepath.Join(dir, "changed"), []byte(changed), 0o644))
		gone, bad := supplyInputs(t.Context(), farm, lineage.NewBlobs([][]byte{root}), steps, dir)
		if err := errors.Join(err, bad); err != nil {
			t.Fatal(err)
		}
		return gone
	}
	if gone := supply("CHANGED"); !slices.Equal(gone, []string{"changed"}) || len(farm) != 1 {
		t.Errorf("gone are %q, and the farm has %v", gone, farm)
	}
	if gone := supply("changed"); gone != nil || !farm[of("changed")] || !farm[of("local")] || !farm[cas.Of(root)] {
		t.Errorf("gone are %q, and the farm has %v", gone, farm)
	}
}

// A colleague's cache hits could not be confirmed: each genrule reads a script below external/, which is not in the workspace.
func TestExternalInputsComeFromBazelsOutputBase(t *testing.T) {
	external, err1 := tree.NewComponent("external")
	name, err2 := tree.NewComponent("setup.sh")
	script := cas.Of([]byte("set -e"))
	below, err3 := (&tree.Directory{Files: []tree.FileNode{{Name: name, Digest: script}}}).Encode()
	root, err4 := (&tree.Directory{Directories: []tree.DirectoryNode{{Name: external, Digest: cas.Of(below)}}}).Encode()
	workspace, base := t.TempDir(), t.TempDir()
	out := filepath.Join(base, "execroot", "__main__", "bazel-out")
	if err := errors.Join(err1, err2, err3, err4, os.MkdirAll(out, 0o755), os.Symlink(out, filepath.Join(workspace, "bazel-out")),
		os.Mkdir(filepath.Join(base, "external"), 0o755), os.WriteFile(filepath.Join(base, "external", "setup.sh"), []byte("set -e"), 0o644)); err != nil {
		t.Fatal(err)
	}
	farm := store{}
	steps := []check.Step{{Recipe: &lineage.Recipe{InputRoot: lineage.Digest{SHA256: cas.Of(root).Sum(), SizeBytes: int64(len(root))}}}}
	if gone, err := supplyInputs(t.Context(), farm, lineage.NewBlobs([][]byte{root, below}), steps, workspace); err != nil || gone != nil || !farm[script] {
		t.Errorf("gone are %q, and the farm has %v: %v", gone, farm, err)
	}
}

// In Bazel's sibling layout the workspace is a directory of the input root, and its files were not found.
func TestSourcesOfTheSiblingLayoutAreFound(t *testing.T) {
	main, err1 := tree.NewComponent("_main")
	name, err2 := tree.NewComponent("a.c")
	source, workspace := cas.Of([]byte("int a;")), t.TempDir()
	below, err3 := (&tree.Directory{Files: []tree.FileNode{{Name: name, Digest: source}}}).Encode()
	root, err4 := (&tree.Directory{Directories: []tree.DirectoryNode{{Name: main, Digest: cas.Of(below)}}}).Encode()
	if err := errors.Join(err1, err2, err3, err4, os.WriteFile(filepath.Join(workspace, "a.c"), []byte("int a;"), 0o644)); err != nil {
		t.Fatal(err)
	}
	farm, recipe := store{}, &lineage.Recipe{WorkDir: "_main", Outputs: []string{"bazel-out/a.o"}, InputRoot: lineage.Digest{SHA256: cas.Of(root).Sum(), SizeBytes: int64(len(root))}}
	if gone, err := supplyInputs(t.Context(), farm, lineage.NewBlobs([][]byte{root, below}), []check.Step{{Recipe: recipe}}, workspace); err != nil || gone != nil || !farm[source] {
		t.Errorf("gone are %q, and the farm has %v: %v", gone, farm, err)
	}
}
