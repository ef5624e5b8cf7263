package verifying

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"gavel/api/client/deps/fetch"
	"gavel/api/client/farmdir"
	"gavel/internal/base/checkout"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// Request is a check as a command line describes it.
type Request struct {
	dossier.Request
	Tag, Source string
	Proofs      []string // without any, the one of the file's folder
}

// Checked is a release whose proofs were checked.
type Checked struct {
	Report *check.Report
	Commit *recipe.Commit
	Proof  *lineage.Proof // the first one; nil if it is damaged
	Folder string         // in which that proof lies
}

// ByWorkflow reports whether the policy trusts a workflow in place of a recipe. It does not read the file, which may
// be a pipe.
func (r *Request) ByWorkflow() (bool, error) {
	asked := r.Request
	asked.File = os.DevNull
	d, err := asked.Demands()
	return err == nil && d.Policy != nil && d.Policy.Workflow != nil, err
}

// Check reads the files and checks them. The caller closes the commit unless there is an error. The error wraps
// recipe.ErrNoRelease if the commit has no recipe. The file is then not verified.
func (r *Request) Check(ctx context.Context) (_ *Checked, err error) {
	if info, err := os.Stat(r.File); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory: name one of the release's files. Its %s lists them", r.File, SumsName)
	}
	d, err := r.Demands()
	if err != nil {
		return nil, err
	}
	out := &Checked{}
	if out.Commit, err = recipe.Open(ctx, cmp.Or(r.Source, "."), r.Tag); errors.Is(err, recipe.ErrNoRelease) {
		return nil, fmt.Errorf("%w, so it has no recipe to compare with. `gavel init --write` writes one, also for Bazel. If you trust the CI job that built the file, give a --policy with release_workflow", err)
	} else if err != nil && !checkout.InWorkTree(cmp.Or(r.Source, ".")) {
		return nil, fmt.Errorf("%w. The check needs a clone of the project: run it in one, or name its directory with --source", err)
	} else if err != nil {
		return nil, err
	}
	proofs := r.Proofs
	if len(proofs) == 0 {
		proofs, err = proofAbove(r.File)
	}
	if err == nil {
		out.Folder = filepath.Dir(proofs[0])
		out.Commit.Packages = fetch.Release{Copies: filepath.Join(out.Folder, PackagesDir), Foreign: true}
		err = out.check(ctx, proofs, d, filepath.Base(r.File))
	}
	if err != nil {
		out.Commit.Close()
		return nil, err
	}
	return out, nil
}

// InFolder reports whether a file lies in the folder of a release.
func InFolder(file string) bool {
	proofs, err := proofAbove(file)
	if err != nil {
		return false
	}
	f, err := os.Open(proofs[0])
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 64)) // gavel prove may have written another proof under that name
	return lineage.IsRelease(start)
}

// proofAbove finds the proof of the folder in which a file lies.
func proofAbove(file string) ([]string, error) {
	at, err := filepath.Abs(file)
	for ; err == nil && at != filepath.Dir(at); at = filepath.Dir(at) {
		name := filepath.Join(filepath.Dir(at), ProofName)
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			return []string{name}, nil
		}
	}
	return nil, fmt.Errorf("there is no %s beside %s or in a directory above it: name the proof with --proof", ProofName, file)
}

// check wants each proof to pass, and one proof of each farm that the policy names.
func (out *Checked) check(ctx context.Context, proofs []string, d *dossier.Demands, name string) error {
	w := Wanted{File: d.Artifact, Name: name, Options: check.Options{Trust: d.Trust, Cluster: d.Cluster, Status: d.Status, Now: cmp.Or(d.Trust.AsOf, time.Now())}}
	if w.Cluster == nil && d.Trust.Genesis != nil {
		w.Cluster = new(d.Trust.Genesis.Digest())
	}
	var farms []policy.ReleaseFarm
	if d.Policy != nil {
		w.Policy = new(*d.Policy)
		farms, w.Policy.ReleaseFarms = w.Policy.ReleaseFarms, nil
	}
	var passed []string
	for i, path := range proofs {
		p, report, err := out.checkOne(ctx, path, w, farms)
		if err != nil {
			return err
		}
		if report.Verified() && !slices.Contains(passed, report.Farm.Cluster) {
			passed = append(passed, report.Farm.Cluster)
		}
		if i == 0 {
			out.Proof, out.Report = p, report
			continue
		}
		for _, failure := range report.Failures {
			out.Report.Failures = append(out.Report.Failures, path+": "+failure)
		}
		out.Report.Violations = append(out.Report.Violations, report.Violations...)
	}
	if !out.Report.Verified() {
		return nil
	}
	out.Report.Release.Farms = passed
	for _, f := range farms {
		if !slices.Contains(passed, fmt.Sprintf("%x", f.Cluster)) {
			v := policy.Violation{Rule: "release_farms", Why: fmt.Sprintf("no proof of the farm %x was given: add it with another --proof", f.Cluster)}
			out.Report.Violations, out.Report.Failures = append(out.Report.Violations, check.Violation{Violation: v}), append(out.Report.Failures, "the release breaks the policy's "+v.String())
		}
	}
	return nil
}

func (out *Checked) checkOne(ctx context.Context, path string, w Wanted, farms []policy.ReleaseFarm) (*lineage.Proof, *check.Report, error) {
	raw, err := farmdir.ReadFile(path, lineage.MaxProofBytes)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the proof: %w", err)
	}
	p, err := lineage.Decode(raw)
	if err != nil {
		return nil, check.Failed(w.File, err), nil
	}
	if len(farms) > 0 {
		var says build.ID // it only chooses among the policy's farms, and the check compares it again
		if g, err := dossier.ReadGenesis(p.Genesis); err == nil {
			says = g.Digest()
		}
		at := slices.IndexFunc(farms, func(f policy.ReleaseFarm) bool { return f.Cluster == says })
		if at < 0 {
			return p, check.Failed(w.File, fmt.Errorf("the proof is of the farm %x, which the policy's release_farms does not name", says)), nil
		}
		w.Cluster, w.Account = cmp.Or(w.Cluster, &says), farms[at].Account
	}
	report, err := Check(ctx, out.Commit, p, w)
	return p, report, err
}
