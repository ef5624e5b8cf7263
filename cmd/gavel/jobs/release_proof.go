package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/atomicdir"
	"gavel/internal/base/durable"
	"gavel/internal/base/recoveryids"
	"gavel/internal/display/words"
	"gavel/internal/project/detect"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// ReleaseResult is what gavel release and gavel rebuild --farm have written.
type ReleaseResult struct {
	Tag    string   `json:"tag"`
	Commit string   `json:"commit"`
	Folder string   `json:"folder"`
	Proof  string   `json:"proof"`
	Files  []string `json:"files"` // the outputs, by their paths in a release's folder
	// Farm is CLUSTER/ACCOUNT, in the form that the key release_farms of a policy takes.
	Farm string `json:"farm"`
}

// checkFolder returns an error if the release cannot be written into its folder, which is release/TAG by default. That
// is so if the folder is in use, or if a job's output has the name of a file that gavel release itself writes, such as
// SHA256SUMS.
func (rel *release) checkFolder() error {
	rel.folder = cmp.Or(rel.folder, filepath.Join("release", filepath.FromSlash(rel.commit.Tag)))
	own := append([]string{verifying.ProofName, verifying.SumsName, verifying.InputsName}, comparefolder.IgnoreNames...)
	for _, j := range rel.commit.Jobs {
		for _, p := range j.Outputs() {
			if !rel.commit.Flat && placeoutputs.Within(path.Join(j.Dir, p), own) {
				return cli.Refused(rel.commit.Locate(j.Wrong("has the output %s, but gavel release writes a file of that name: rename the output", p)))
			}
		}
	}
	return client.CheckTarget(rel.folder)
}

// checkWritable refuses a folder that cannot be written, before the jobs cost time and money. It leaves nothing behind.
func (rel *release) checkWritable() error {
	probe, err := os.MkdirTemp(atomicdir.NearestExisting(rel.folder), ".gavel-")
	if err != nil {
		return cli.Refused(fmt.Errorf("%s cannot be written, so nothing was built: %w. Choose another directory with -o", rel.folder, cmp.Or(errors.Unwrap(err), err)))
	}
	return os.Remove(probe)
}

// publish gathers the release's proof, verifies it as an outside user would, and only then writes the folder.
func (r *run) publish(ctx context.Context) error {
	rel := r.release
	results := recipe.Results{}
	for _, t := range r.Tasks {
		results[t.Job] = t.Result.Outputs
	}
	layout, err := verifying.Layout(rel.commit, results)
	if err != nil {
		return fmt.Errorf("nothing was written: %w", rel.commit.Locate(err))
	}
	if err := r.checkLinks(); err != nil {
		return err
	}
	if err := r.checkVersions(ctx); err != nil {
		return err
	}
	if len(verifying.Files(layout)) == 0 {
		return errors.New("the released jobs made no file, so there is nothing to publish")
	}
	stop := r.term.During(ctx, "gathering the proof")
	p, farm, err := r.proveRelease(ctx)
	var signed map[string][]byte
	if err == nil && rel.first == nil && rel.commit.Flat && p.Release.Recipe > 1 {
		signed, err = r.signRelease(ctx, p)
	}
	stop()
	if err != nil {
		return err
	}
	var diverted error
	if rel.first == nil {
		diverted = rel.avoidNewFiles(layout)
	}
	result := &ReleaseResult{Tag: rel.commit.Tag, Commit: rel.commit.ID, Folder: rel.folder, Proof: filepath.Join(rel.folder, verifying.ProofName), Farm: farm, Files: rel.report.Release.Files}
	if rel.first == nil {
		err = atomicdir.Write(rel.folder, func(dir string) error { return r.writeFolder(ctx, dir, layout, signed, p) })
	} else if err = os.MkdirAll(rel.folder, 0o777); err == nil {
		result.Proof = filepath.Join(rel.folder, fmt.Sprintf("release-%.12s.proof", farm))
		_, err = fetchproof.Write(result.Proof, p, durable.Ordinary)
	}
	if err != nil {
		return fmt.Errorf("nothing was written to %s: %w", rel.folder, err)
	}
	if rel.first != nil {
		if differences := verifying.Differing(rel.commit, rel.first, p); len(differences) > 0 {
			return fmt.Errorf("this farm got other results than the release has, and %s shows them: %s", result.Proof, strings.Join(differences, "; "))
		}
	}
	for _, dissent := range rel.report.Release.Dissent {
		r.term.Say("warning: %s. Every check of the release will say so", dissent)
	}
	rel.result = result
	return diverted
}

// awaitPrices waits until the tasks' builds in a batch pool are priced and settled. Their results enter the
// transparency log only then.
func (r *run) awaitPrices(ctx context.Context) error {
	for _, t := range r.Tasks {
		if t.Report.State != build.Pricing.String() {
			continue
		}
		r.note(t, "waiting for the end of the pool's epoch, because a proof needs the build's price")
		for b, err := range r.farm.WatchBuild(ctx, t.Step().Build) {
			if err != nil {
				return err
			}
			if b.State == build.Settled.String() {
				break
			}
		}
	}
	return nil
}

// proveRelease gathers and verifies the proof for all tasks. It returns the proof, and the farm as CLUSTER/ACCOUNT.
func (r *run) proveRelease(ctx context.Context) (p *lineage.Proof, farm string, _ error) {
	c, claim := r.release.commit, &lineage.Release{Recipe: r.release.commit.Version, Tag: r.release.commit.Tag, Manifests: r.release.manifests}
	var steps []lineage.Producer
	for _, t := range r.Tasks {
		claim.Jobs, steps = append(claim.Jobs, lineage.Job{Name: t.Name, Build: t.Step().Build}), append(steps, lineage.Producer{Step: t.Step()})
	}
	for _, img := range r.release.images {
		claim.Images = append(claim.Images, img.Config)
	}
	account, err := r.farm.Account(ctx)
	if err == nil {
		err = r.awaitPrices(ctx)
	}
	if err == nil {
		p, err = (&lineageclient.Farm{Client: r.farm.Client}).Evidence(ctx, steps)
	}
	if err != nil {
		return nil, "", fmt.Errorf("gathering the proof: %w", refusal.Plain(err))
	}
	p.Trim()
	p.Commit, p.Release = c.ID, claim
	cluster, w := r.farm.Cluster(), verifying.Wanted{Whole: true}
	w.Cluster, w.Trust.Recoveries = &cluster, append(recoveryids.Accepted(), r.newestRecovery())
	w.Trust.AllowTrial = true // the readers of the release decide that
	if r.release.first != nil {
		w.Account = account
	} else if c.Repository != "" {
		if claim.Run, err = r.ciRun(ctx, p); err != nil {
			return nil, "", fmt.Errorf("only a CI job of %s may release, and the farm does not say that one requested these builds: %w", c.Repository, err)
		}
	}
	report, err := verifying.Check(ctx, c, p, w)
	if err == nil && !report.Verified() {
		err = fmt.Errorf("nothing was written, because the release would not be verified: %s", strings.Join(report.Failures, "; "))
	}
	if err != nil && report != nil && len(report.Release.Dissent) > 0 {
		err = fmt.Errorf("%w. Find out which workers are right with gavel diff BUILD, and repair or drain the others. With validators = 3 in the job, one worker cannot stop a release", err)
	}
	r.release.report = report
	return p, fmt.Sprintf("%x/%x", cluster, account), err
}

// ciRun returns the record of the CI job that submitted the builds. It takes the record from the provenance that the
// farm signs for one of the outputs.
func (r *run) ciRun(ctx context.Context, p *lineage.Proof) ([]byte, error) {
	genesis, err := dossier.ReadGenesis(p.Genesis)
	if err != nil {
		return nil, err
	}
	status, err := logleaves.ReadUnverifiedStatus(p.Status) // the log has the record's digest, and the check compares it
	if err != nil {
		return nil, err
	}
	for _, t := range r.Tasks {
		at := slices.IndexFunc(t.Result.Outputs, func(m upload.Made) bool { return m.Digest.Size > 0 })
		if at < 0 {
			continue
		}
		sum := t.Result.Outputs[at].Digest.Sum()
		bundle, err := lineageclient.FetchProvenance(ctx, r.farm.Client, sum, t.Step(), p.Commit)
		if err != nil {
			return nil, refusal.Plain(err)
		}
		claims, err := provenance.Check(bundle, sum, genesis, status.Events)
		if err != nil {
			return nil, err
		}
		if claims.Job != nil {
			return claims.Job.Bytes(), nil
		}
	}
	return nil, errors.New("this key is not that of a job")
}

// showRelease prints what was written, and the next step.
func (r *run) showRelease() {
	x := r.release.result
	recovery := r.newestRecovery()
	if r.release.lacks(recovery) {
		defer r.term.Print("The commit does not accept this farm's recovery, so readers must give gavel verify --recovery %x", recovery)
	}
	r.term.Print("count: %s", r.release.report.Counted())
	if r.release.first != nil {
		r.term.Print("%s  %s: this farm built the same %s, and %s shows that", r.term.Paint(cli.Green, "equal"), x.Tag, words.Count(len(x.Files), "file"), shellPath(x.Proof))
		r.term.Print("A policy demands both farms with \"release_farms\": [\"%x\", \"%s\"]", r.release.commit.Farm, x.Farm)
		return
	}
	r.term.Print("Released %s, commit %.12s: %s, %s and %s in %s", x.Tag, x.Commit, words.Count(len(x.Files), "file"), verifying.ProofName, verifying.SumsName, x.Folder)
	switch {
	case r.release.lacks(recovery):
	case r.release.report.Farm.Simulated:
		r.term.Print("You can check it: %s. For others a trial farm is one machine, so they need gavel rebuild", x.verifyCommand())
	default:
		r.term.Print("Anybody who has that folder and a clone can check it: %s", x.verifyCommand())
	}
}

// shellPath returns a path quoted for a shell. It makes the path relative to the working directory if that is shorter.
func shellPath(name string) string {
	if dir, err := os.Getwd(); err == nil {
		dir, _ = filepath.EvalSymlinks(dir) // .. leads to the real parent; Rel refuses the empty name
		if near, err := filepath.Rel(dir, name); err == nil && filepath.IsAbs(name) && len(near) < len(name) {
			name = near
		}
	}
	return shellquote.Join(name)
}

// verifyCommand returns the line for a shell that checks the folder.
func (x *ReleaseResult) verifyCommand() string {
	return detect.Line([]string{"gavel", "verify", x.Folder})
}
