// Package releasetest publishes the folders of releases that a farm of prooftest has built. Only tests import it. It
// panics if the farm does not do as it is told.
package releasetest

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Config is the configuration of the image of all jobs.
const Config = `{"architecture":"amd64","os":"linux","config":{"Env":["PATH=/bin"]}}`

// Outputs are what the job of a project makes.
var Outputs = prooftest.Files{"out/debug/app": "with symbols", "out/linux/app": "the app", "out/install.sh": "the script", "out/latest": "-> linux/app"}

// Flat are the lines of [release] for a flat folder.
const Flat = "flat = true\nnames = '{path}'\n"

// Project is a clone with one job, and the farm that its commits name.
type Project struct {
	*prooftest.Farm
	Clone string
	t     *testing.T
}

// New returns a project without commits.
func New(t *testing.T, f *prooftest.Farm) *Project {
	p := &Project{f, t.TempDir(), t}
	files.GitIn(t, p.Clone, "init", "-q")
	return p
}

// Order says how a release is made. The zero value is an honest release.
type Order struct {
	Dir     string            // of the project in the clone
	Files   map[string]string // by their paths in the clone
	Job     string            // further lines of the job
	Release string            // further lines of [release]
	Recipe  uint8             // by default the newest
	Script  audittest.Script
	Forged  prooftest.Files // what the builder gives
}

// Release is a tag whose job has been built.
type Release struct {
	Commit *recipe.Commit
	Build  build.ID
	p      *Project
}

// Release commits the project as v1, and has the farm build it.
func (p *Project) Release(o Order) *Release {
	files.Write(p.t, p.Clone, o.Files)
	files.Write(p.t, filepath.Join(p.Clone, o.Dir), map[string]string{"gavel.toml": fmt.Sprintf(
		"[jobs.build]\nimage = '%s'\ncommand = 'make'\noutputs = 'out'\n%s\n[release]\njobs = 'build'\nfarm = '%x'\naccount = '%x'\n%s",
		cas.Of([]byte(Config)).OCI(), o.Job, p.World.Cluster, p.World.Requesters[0].ID, o.Release)})
	for _, command := range []string{"add -A", "commit -qm release", "tag v1"} {
		files.GitIn(p.t, p.Clone, strings.Fields(command)...)
	}
	return p.Build(o)
}

// Build has the farm build v1. It reads only the order's terms.
func (p *Project) Build(o Order) *Release {
	c := must(recipe.Open(p.t.Context(), filepath.Join(p.Clone, o.Dir), "v1"))
	p.t.Cleanup(c.Close)
	must(0, c.Use(cmp.Or(o.Recipe, c.Version)))
	a := must(must(c.Prepare(p.t.Context(), c.Jobs[0], []byte(Config))).Action(nil))
	p.Blobs.Add(slices.Collect(maps.Values(a.Blobs))...)
	o.Script.Validators = cmp.Or(o.Script.Validators, verifying.Validators)
	return &Release{c, p.Alone(o.Script, prooftest.Task{Out: Outputs, Forged: o.Forged, Change: func(to *action.Action) { *to = a.Action }}), p}
}

// Proof returns the release's proof. all is the result of the farm's All.
func (r *Release) Proof(all *lineage.Proof) *lineage.Proof {
	p, b := *all, all.Builds[slices.IndexFunc(all.Builds, func(b lineage.Build) bool { return b.ID == r.Build })]
	b.Actions = slices.DeleteFunc(slices.Clone(b.Actions), func(a lineage.Action) bool { return len(a.Refuted) > 0 })
	p.Commit, p.Builds = r.Commit.ID, []lineage.Build{b}
	p.Release = &lineage.Release{Recipe: r.Commit.Version, Tag: "v1", Images: [][]byte{[]byte(Config)}, Jobs: []lineage.Job{{Name: "build", Build: r.Build}}}
	p.Trim()
	return &p
}

// Publish writes the release's folder with a result of Proof, and returns its path.
func (r *Release) Publish(p *lineage.Proof) string {
	dir, result := r.p.t.TempDir(), prooftest.Manifest(Outputs, 0)
	layout := must(verifying.Layout(r.Commit, recipe.Results{r.Commit.Jobs[0]: verifying.Made(result)}))
	content := map[string]string{verifying.SumsName: string(verifying.Sums(layout))}
	for _, f := range verifying.Files(layout) {
		content[f.Path] = Outputs[f.Output[strings.Index(f.Output, "out/"):]]
	}
	p.Release.Attached = nil
	if r.Commit.Flat {
		content[verifying.BundleName], content[verifying.KeyName] = string(r.Bundle(r.p.World.ClusterKey, Outputs)), string(keys.PEM(r.p.World.ClusterKey.PKIX))
		for _, name := range []string{verifying.BundleName, verifying.KeyName} {
			p.Release.Attached = append(p.Release.Attached, lineage.Attached{Name: name, SHA256: sha256.Sum256([]byte(content[name]))})
		}
	}
	content[verifying.ProofName] = string(must(lineage.Encode(p)))
	files.Write(r.p.t, dir, content)
	for _, l := range layout {
		if l.Type == tree.Symlink {
			must(0, os.Symlink(l.Target, filepath.Join(dir, l.Path)))
		}
	}
	return dir
}

// Bundle returns the statement about the release, as a party signs it.
func (r *Release) Bundle(signer *audittest.Party, subjects prooftest.Files) []byte {
	a := must(must(r.Commit.Prepare(r.p.t.Context(), r.Commit.Jobs[0], []byte(Config))).Action(nil))
	statement := must(provenance.Release([]*provenance.Facts{{
		Of:  a.Provenance(action.Author{Cluster: r.p.World.Cluster, Build: r.Build, Worker: new(build.Worker)}, prooftest.Manifest(subjects, 0)),
		Row: lineage.Alone, Salt: a.Silo, Assurance: assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 2},
	}}))
	return must(attest.Assemble(statement, must(signer.Sign(attest.Payload(statement))), must(keys.ParsePKIX(signer.PKIX))))
}
