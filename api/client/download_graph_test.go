package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// stepsOf implements lineage.Farm with the builds of a proof. It prefers later builds.
type stepsOf struct {
	all     *lineage.Proof
	pending build.ID
}

func (s stepsOf) Producers(_ context.Context, files []lineage.Sum, _ ...lineage.Step) (found []lineage.Producer, _ error) {
	for _, b := range slices.Backward(s.all.Builds) {
		var m build.Manifest
		if err := wire.Decode(b.Manifest, &m); err != nil {
			return nil, err
		}
		is := assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 1}
		if b.ID == s.pending {
			is.Verdict = assurance.Pending
		}
		for _, o := range m.Outputs {
			if o.Type == build.OutputFile && slices.Contains(files, o.Digest) {
				step := lineage.Step{Build: b.ID, Row: lineage.Alone}
				found = append(found, lineage.Producer{Step: step, File: o.Digest, Path: o.Path, Assurance: is, Own: true, Readable: true})
			}
		}
	}
	return found, nil
}

func (s stepsOf) Evidence(context.Context, []lineage.Producer) (*lineage.Proof, error) {
	return s.all, nil
}

// save calls saveGraph for a build, and then writes its transcript as saveAttestationsTo does.
func (s stepsOf) save(t *testing.T, id build.ID, dir string) error {
	b := s.all.Builds[slices.IndexFunc(s.all.Builds, func(b lineage.Build) bool { return b.ID == id })]
	got := &gavelv1.AttestationsResponse{SummaryBundle: string(b.Summary), Manifest: b.Manifest, Transcript: b.Transcript}
	err := saveGraph(t.Context(), s, &gavelv1.Build{Id: id[:]}, got, dir)
	return errors.Join(err, os.WriteFile(filepath.Join(dir, dossier.FileTranscript), b.Transcript, 0o600))
}

// A build whose only output was empty got no graph, and a file that a better build had made too got that build's graph.
func TestTheSavedGraphIsThatOfTheBundlesBuild(t *testing.T) {
	for _, output := range []string{"app", ""} {
		f := prooftest.New(t)
		script := audittest.Script{Validators: 1}
		lib := f.Alone(script, prooftest.Task{In: prooftest.Files{"in": "source"}, Out: prooftest.Files{"lib": "lib"}})
		app := f.Alone(script, prooftest.Task{In: prooftest.Files{"lib": "lib"}, Out: prooftest.Files{"app": output}})
		f.Alone(script, prooftest.Task{In: prooftest.Files{"in": "other source"}, Out: prooftest.Files{"app": output}})
		all := f.All()
		for i := range all.Builds {
			sum := sha256.Sum256(all.Builds[i].ID[:])
			all.Builds[i].Provenances = [][]byte{sum[:]}
		}
		dir := t.TempDir()
		if err := (stepsOf{all: all}).save(t, app, dir); err != nil {
			t.Fatal(err)
		}
		raw, err := os.ReadFile(filepath.Join(dir, lineage.GraphFile))
		if err != nil {
			t.Fatalf("the output %q: %v", output, err)
		}
		graph, err := lineage.Decode(raw)
		if err != nil || len(graph.Builds) != 2 {
			t.Fatalf("the output %q: want a graph of two builds (%v)", output, err)
		}
		for _, b := range graph.Builds {
			if b.ID != lib && b.ID != app || len(b.Provenances) != 1 {
				t.Errorf("the output %q: the graph has build %.4x, with %d provenances", output, b.ID, len(b.Provenances))
			}
		}
	}
}

func TestOnlyTheGraphOfAnotherBuildIsRemoved(t *testing.T) {
	f := prooftest.New(t)
	script := audittest.Script{Validators: 1}
	lib := f.Alone(script, prooftest.Task{In: prooftest.Files{"in": "source"}, Out: prooftest.Files{"lib": "lib"}})
	app := f.Alone(script, prooftest.Task{In: prooftest.Files{"lib": "lib"}, Out: prooftest.Files{"app": "app"}})
	all := f.All()
	dir := t.TempDir()
	for i, c := range []struct {
		saved, pending build.ID
		fails          error
		hasGraph       bool
	}{
		{saved: app, pending: lib, fails: gather.ErrPending},
		{saved: app, hasGraph: true},
		{saved: app, pending: lib, fails: gather.ErrPending, hasGraph: true},
		{saved: lib},
	} {
		err := stepsOf{all, c.pending}.save(t, c.saved, dir)
		_, missing := os.Stat(filepath.Join(dir, lineage.GraphFile))
		if !errors.Is(err, c.fails) || errors.Is(missing, fs.ErrNotExist) == c.hasGraph {
			t.Errorf("save %d returns %v, and the graph's file gives %v", i, err, missing)
		}
	}
}
