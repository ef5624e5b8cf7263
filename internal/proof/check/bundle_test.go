package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// saved writes the attestations of a build and its file into a new working directory.
func (f *farm) saved(t *testing.T, id build.ID, file string) *Request {
	t.Chdir(t.TempDir())
	all := f.All()
	b := buildOf(all, id)
	for name, content := range map[string][]byte{
		"app": []byte(file), dossier.FileSummary: b.Summary, dossier.FileTranscript: b.Transcript,
		dossier.FileManifest: b.Manifest, dossier.FileGenesis: all.Genesis, dossier.FileStatus: all.Status,
	} {
		must(0, os.WriteFile(name, content, 0o600))
	}
	return &Request{Request: dossier.Request{Bundle: dossier.FileSummary, File: "app", Validators: 1, Known: []dossier.ID{f.World.Cluster}}}
}

func TestABuildIsOnlyGenuineIfItsInputsAreInDoubt(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, task{In: sources, Out: files{"half": "half"}, Exit: 2})
	r := f.saved(t, f.Alone(once, task{In: files{"in": "half"}, Out: files{"app": "app"}}), "app")
	for headline, today := range map[string]Today{
		"verified, but you have turned --strict off, and only the last step is counted": func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) {
			return nil, "an earlier release", nil
		},
		"genuine, but its inputs are not checked": func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) {
			return nil, "", errors.New("away")
		},
		"genuine, but an input is not explained": func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) { return f.All(), "", nil },
	} {
		r.Lax, r.Validators = true, 0
		report := must(r.CheckBundle(t.Context(), today))
		r.Lax, r.Validators = false, 1
		if !strings.HasPrefix(report.Headline(), headline) || must(r.CheckBundle(t.Context(), today)).Verdict() != requirement.Unconfirmed {
			t.Errorf("want %s, and a strict check to find too little evidence:\n%s: %s", headline, report.Headline(), report)
		}
		says(t, report.String(), "the account "+requester(f.All())+" chose")
	}
}

// --witness without a quorum demanded nothing.
func TestEveryNamedWitnessMustHaveSigned(t *testing.T) {
	f := newFarm(t)
	r := f.saved(t, f.Alone(once, compileA), "A")
	must(0, os.WriteFile("witness", keys.PEM(f.World.Admin.PKIX), 0o600))
	must(0, os.WriteFile("cluster", keys.PEM(f.World.ClusterKey.PKIX), 0o600))
	r.Witnesses = []string{"example.org/witness=witness"}
	alone, proof := *r, Request{Request: dossier.Request{File: "app", Witnesses: r.Witnesses}, Gathered: f.prove("A")}
	alone.Alone, alone.Key = true, "cluster"
	for _, failures := range [][]string{must(r.CheckBundle(t.Context(), nil)).Failures, must(alone.CheckBundle(t.Context(), nil)).Failures, must(proof.Check(t.Context())).Failures} {
		says(t, strings.Join(failures, "\n"), "witness")
	}
}

func TestAPinCountsBelowABuild(t *testing.T) {
	f := newFarm(t)
	r := f.saved(t, f.Alone(once, link(files{"bazel-out/config.h": "expanded"})), "app")
	today := func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) { return f.All(), "", nil }
	r.Genesis = dossier.FileGenesis
	_, line, _ := strings.Cut(strings.Join(must(r.CheckBundle(t.Context(), today)).Failures, ""), "pins it: ")
	r.Policy = piped(t, []byte(`{"type": "gavel.policy/v1", "simulated": true, `+line+`}`))
	if report := must(r.CheckBundle(t.Context(), today)); !report.Confirmed() {
		t.Error(report)
	}
}

// piped returns the path that a shell gives for <(…).
func piped(t *testing.T, content []byte) string {
	out, in, err := os.Pipe()
	must(0, err)
	t.Cleanup(func() { out.Close() })
	go func() {
		_, _ = in.Write(content)
		in.Close()
	}()
	return fmt.Sprint("/dev/fd/", out.Fd())
}

// gavel verify reads its flags before it asks the farm, and again for each check. A pipe was empty by then.
func TestFilesOfFlagsMayBePipes(t *testing.T) {
	f := newFarm(t)
	r := f.saved(t, f.Alone(once, compileA), "A")
	r.Genesis, r.Status = piped(t, f.All().Genesis), piped(t, f.All().Status)
	r.Policy = piped(t, []byte(`{"type": "gavel.policy/v1", "simulated": true, "min_validators": 2}`))
	r.ReadOnce()
	proof := Request{Request: r.Request, Gathered: f.prove("A")}
	proof.Bundle = ""
	must(proof.Demands())
	for _, failures := range [][]string{must(proof.Check(t.Context())).Failures, must(r.CheckBundle(t.Context(), nil)).Failures} {
		if len(failures) != 1 || !strings.Contains(failures[0], "min_validators") {
			t.Errorf("want only the policy's rule to fail, got %q", failures)
		}
	}
}

// A policy applied only to a bundle's own build, although the report counted the weaker step below it.
func TestAPolicyHoldsForEveryStepBelowABundle(t *testing.T) {
	f := newFarm(t)
	weak := f.Alone(once, task{In: sources, Out: files{"banned": ""}})
	r := f.saved(t, f.Alone(twice, task{In: files{"banned": ""}, Out: files{"app": ""}}), "")
	today := func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) { return f.All(), "", nil }
	r.Genesis = dossier.FileGenesis
	for validators, passes := range map[int]bool{1: true, 2: false} {
		r.Policy = piped(t, fmt.Appendf(nil, `{"type": "gavel.policy/v1", "simulated": true, "min_validators": %d}`, validators))
		report := must(r.CheckBundle(t.Context(), today))
		if report.Verified() != passes || !passes && !strings.Contains(report.Failures[0], short(weak)) {
			t.Errorf("with min_validators %d:\n%s", validators, report)
		}
	}
	r.Policy = piped(t, []byte(`{"type": "gavel.policy/v1", "simulated": true}`))
	away := func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) {
		return nil, "", errors.New("away")
	}
	says(t, strings.Join(must(r.CheckBundle(t.Context(), away)).Failures, ""), "the steps", "away")
}
