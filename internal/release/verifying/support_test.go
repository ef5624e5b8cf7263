//go:build linux

package verifying

import (
	"cmp"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

const config = `{"architecture":"amd64","os":"linux","config":{"Env":["PATH=/bin"]}}`

var pinned = cas.Of([]byte(config)).OCI().String()

// outputs are what the jobs make. Only build is released; it needs the others.
var outputs = map[string]prooftest.Files{"tool": {"tool": "a tool"}, "test": {}, "build": {"app": "the app", "doc/page": "a page"}}

// project is a clone, and a farm without machines that has built it.
type project struct {
	*testing.T
	*prooftest.Farm
	dir string
}

// newProject commits the jobs as v1. who is the part of [release] that says who orders; by default the first requester.
func newProject(t *testing.T, who string) *project {
	p := &project{t, prooftest.New(t), t.TempDir()}
	proxy := must(packageregistry.NewGo(packageregistry.GoModule{Path: "example.org/lib", Version: "v1.0.0"}))
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOPROXY", server.URL)
	must(0, os.Symlink("main.go", filepath.Join(p.dir, "link")))
	files.GitIn(t, p.dir, "init", "-q")
	p.commit("v1", map[string]string{
		"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n", "go.sum": proxy.Sum, "main.go": "package main\n", "part/check.go": "package part\n",
		"gavel.toml": fmt.Sprintf(`[defaults]
image = "%s"
[jobs.tool]
command = "make tool"
outputs = ["tool"]
[jobs.test]
command = "make test"
[jobs.build]
needs = ["tool", "test"]
env = { MODE = "release" }
command = ["go", "build", "-o", "app"]
outputs = ["app", "doc"]
[release]
jobs = ["build"]
farm = "%x"
%s
`, pinned, p.World.Cluster, cmp.Or(who, fmt.Sprintf("account = '%x'", p.World.Requesters[0].ID))),
	})
	return p
}

func (p *project) commit(tag string, content map[string]string) {
	files.Write(p, p.dir, content)
	files.GitIn(p.T, p.dir, "add", "-A")
	files.GitIn(p.T, p.dir, "commit", "-qm", tag)
	files.GitIn(p.T, p.dir, "tag", tag)
}

func (p *project) open(tag string) *recipe.Commit {
	c := must(recipe.Open(p.Context(), p.dir, tag))
	p.Cleanup(c.Close)
	return c
}

// forgery says how one job is built otherwise than its commit says.
type forgery struct {
	job    string // by default build
	action func(*action.Action)
	inputs func(map[string]tree.Entry) // by path
	script audittest.Script
	exit   uint32
}

// build has the farm build one job.
func (p *project) build(c *recipe.Commit, name string, f forgery) build.ID {
	results := recipe.Results{}
	for _, j := range c.All {
		results[j] = Made(prooftest.Manifest(outputs[j.Name], 0))
		if j.Name != name {
			continue
		}
		honest := must(must(c.Prepare(p.Context(), j, []byte(config))).Action(results))
		p.Blobs.Add(slices.Collect(maps.Values(honest.Blobs))...)
		a := honest.Action
		a.Env, a.Argv, a.Dependencies = slices.Clone(a.Env), slices.Clone(a.Argv), slices.Clone(a.Dependencies)
		if f.action != nil {
			f.action(&a)
		}
		if f.inputs != nil {
			a.InputRoot = p.changed(a.InputRoot, f.inputs)
		}
		f.script.Validators = cmp.Or(f.script.Validators, Validators)
		return p.Alone(f.script, prooftest.Task{Out: outputs[name], Exit: f.exit, Change: func(to *action.Action) { *to = a }})
	}
	panic("no job " + name)
}

// changed returns the root of changed inputs.
func (p *project) changed(root cas.Digest, change func(map[string]tree.Entry)) cas.Digest {
	byPath := map[string]tree.Entry{}
	for _, f := range must(p.Blobs.Inputs(lineage.Digest{SHA256: root.Sum()})) {
		byPath[f.Path] = (tree.Entry{Type: tree.Symlink, Target: f.Target})
		if f.Target == "" {
			byPath[f.Path] = tree.Entry{Type: tree.File, Digest: cas.OfSum(f.SHA256, f.SizeBytes), Executable: f.Executable}
		}
	}
	change(byPath)
	var entries []tree.Entry
	for path, e := range byPath {
		e.Path = path
		entries = append(entries, e)
	}
	root, lists, err := tree.Directories(entries)
	p.Blobs.Add(slices.Collect(maps.Values(must(lists, err)))...)
	return root
}

func file(content string) tree.Entry {
	return tree.Entry{Type: tree.File, Digest: cas.Of([]byte(content))}
}

// builds are those of a release, by job.
type builds map[string]build.ID

// release builds all jobs as the commit says.
func (p *project) release(c *recipe.Commit, by *audittest.Party) builds {
	all := builds{}
	for _, j := range c.All {
		all[j.Name] = p.build(c, j.Name, forgery{script: audittest.Script{By: by}})
	}
	return all
}

// forge returns the builds with one replaced.
func (p *project) forge(c *recipe.Commit, honest builds, f forgery) builds {
	all, name := maps.Clone(honest), cmp.Or(f.job, "build")
	all[name] = p.build(c, name, f)
	return all
}

// proof returns the proof that says that builds, which are among all, are the release of a commit.
func (b builds) proof(all *lineage.Proof, c *recipe.Commit) *lineage.Proof {
	p := *all
	p.Commit, p.Builds, p.Release = c.ID, nil, &lineage.Release{Recipe: c.Version, Tag: c.Tag, Images: [][]byte{[]byte(config)}}
	for name, id := range b {
		p.Release.Jobs = append(p.Release.Jobs, lineage.Job{Name: name, Build: id})
		p.Builds = append(p.Builds, all.Builds[slices.IndexFunc(all.Builds, func(b lineage.Build) bool { return b.ID == id })])
	}
	p.Trim()
	return &p
}

// check checks a file with this content, and a proof as it is read from its file.
func (p *project) check(c *recipe.Commit, proof *lineage.Proof, content string) *check.Report {
	return must(Check(p.Context(), c, must(lineage.Decode(must(lineage.Encode(proof)))), Wanted{File: cas.Of([]byte(content)).Sum()}))
}

// names wants a failure with the words, or no failure if words is empty.
func names(t *testing.T, story string, r *check.Report, words string) {
	t.Helper()
	if r.Verified() != (words == "") || !strings.Contains(strings.Join(r.Failures, "\n"), words) {
		t.Errorf("%s: want %q, got\n%s", story, words, r.Brief("file"))
	}
}
