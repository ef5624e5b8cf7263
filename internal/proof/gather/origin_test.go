package gather_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

type files = prooftest.Files

// job is a build of one account. Its command is "make" and its outputs.
type job struct {
	in, out                     files
	limited, withdrawn, expired bool
}

// jobs implements lineage.Farm, and lists earlier elements first. A job's index is the first byte of its build's id.
type jobs []job

func (j job) pathOf(name lineage.Sum) string {
	m := prooftest.Manifest(j.out, 0)
	for _, o := range m.Outputs {
		if o.Digest == name || (lineage.Output{Path: o.Path, Sum: o.Digest}).Name() == name {
			return o.Path
		}
	}
	for _, whole := range lineage.Wholes(m) {
		if slices.Contains(whole.Names(), name) {
			return whole.Path
		}
	}
	return ""
}

func (all jobs) Producers(_ context.Context, names []lineage.Sum, _ ...lineage.Step) (out []lineage.Producer, _ error) {
	for _, name := range names {
		for i, j := range all {
			if path := j.pathOf(name); path != "" {
				out = append(out, lineage.Producer{
					Step: lineage.Step{Build: build.ID{byte(i), 1}, Row: lineage.Alone}, File: name, Path: path, Own: true, Readable: true, Beside: true, Refuted: j.withdrawn,
					Assurance: assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 2, Withdrawn: j.withdrawn},
				})
			}
		}
	}
	return out, nil
}

func (j job) action(blobs lineage.Blobs) lineage.Sum {
	task := prooftest.Task{In: j.in, Out: j.out, Change: func(a *action.Action) {
		if j.limited {
			a.Env = []attest.EnvVar{{Name: lineage.LimitsVariable, Value: lineage.LimitGit}}
		}
	}}
	return task.Action(blobs).Digest.Sum()
}

func (all jobs) Evidence(_ context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	p, blobs := &lineage.Proof{}, lineage.Blobs{}
	for _, asked := range of {
		j := all[asked.Build[0]]
		if j.expired {
			return nil, lineage.ErrExpired
		}
		p.Builds = append(p.Builds, lineage.Build{ID: asked.Build, Actions: []lineage.Action{{Row: lineage.Alone, Digest: j.action(blobs)}}})
	}
	p.Blobs = slices.Collect(maps.Values(blobs))
	return p, nil
}

// prove returns the indexes of the jobs in the proof of the bytes "app", and of those whose actions it shows.
func (all jobs) prove(t *testing.T, o gather.Options) (steps, shown []int) {
	t.Helper()
	p, _, err := gather.File(t.Context(), all, sha256.Sum256([]byte("app")), o)
	if err != nil {
		t.Fatal(err)
	}
	for i, j := range all {
		if slices.ContainsFunc(p.Builds, func(b lineage.Build) bool { return int(b.ID[0]) == i }) {
			steps = append(steps, i)
		}
		if lineage.NewBlobs(p.Blobs)[j.action(lineage.Blobs{})] != nil {
			shown = append(shown, i)
		}
	}
	return steps, shown
}

// at adds the .git of a commit to a job's inputs.
func at(commit string, in files) files {
	out := files{".git/HEAD": commit + "\n"}
	maps.Copy(out, in)
	return out
}

// The proof of an open project had the command, the variables and the file names of a closed one, whose job had written
// the bytes of a source.
func TestWithoutACommitAnInputComesOnlyFromAStepOfItsProjectAtItsPath(t *testing.T) {
	app := files{"app": "app"}
	const bin = "bazel-out/k8/bin/"
	for name, c := range map[string]struct {
		jobs jobs
		want []int
	}{
		"the same path":               {jobs{{in: files{"v": "1"}, out: app}, {out: files{"v": "1"}}}, []int{0, 1}},
		"another path":                {jobs{{in: files{"v": "1"}, out: app}, {out: files{"w": "1"}}}, []int{0}},
		"both paths":                  {jobs{{in: files{"v": "1"}, out: app}, {out: files{"w": "1"}}, {out: files{"v": "1"}}}, []int{0, 2}},
		"the second of two outputs":   {jobs{{in: files{"w": "1"}, out: app}, {out: files{"v": "1", "w": "1"}}}, []int{0, 1}},
		"a part of a directory":       {jobs{{in: files{"d/v": "1"}, out: app}, {out: files{"d/": "", "d/v": "1", "d/w": "2"}}}, []int{0, 1}},
		"a source is copied":          {jobs{{in: files{"v": "app"}, out: app}, {out: files{"w": "app"}}}, []int{0}},
		"another commit":              {jobs{{in: at("a", files{"v": "1"}), out: app}, {in: at("b", nil), out: files{"v": "1"}}}, []int{0}},
		"an empty file of another":    {jobs{{in: at("a", files{"v": ""}), out: app}, {in: at("b", nil), out: files{"v": ""}}}, []int{0}},
		"an empty file of this one":   {jobs{{in: at("a", files{"v": ""}), out: app}, {in: at("a", nil), out: files{"v": ""}}}, []int{0, 1}},
		"another gavel.toml":          {jobs{{in: files{"gavel.toml": "a", "v": "1"}, out: app}, {in: files{"gavel.toml": "b"}, out: files{"v": "1"}}}, []int{0}},
		"two commits":                 {jobs{{in: at("a", files{"v": "1"}), out: app}, {in: at("b", nil), out: files{"v": "1"}}, {in: at("a", nil), out: files{"v": "1"}}}, []int{0, 2}},
		"an old step has expired":     {jobs{{in: at("a", files{"v": "1"}), out: app}, {in: at("b", nil), out: files{"v": "1"}}, {out: files{"v": "1"}, expired: true}}, []int{0}},
		"below a job without git":     {jobs{{in: at("a", files{"v": "1"}), out: app}, {in: files{"w": "2"}, out: files{"v": "1"}}, {in: at("b", nil), out: files{"w": "2"}}}, []int{0, 1}},
		"a job with a dir":            {jobs{{in: at("a", files{"lib/v": "1"}), out: app}, {in: at("a", nil), out: files{"v": "1"}}}, []int{0, 1}},
		"a job with a dir and no git": {jobs{{in: files{"lib/v": "1", "lib/c": "c"}, out: app}, {in: files{"c": "c"}, out: files{"v": "1"}}}, []int{0, 1}},
		"the reader has a dir":        {jobs{{in: files{"v": "1", "c": "c"}, out: app}, {in: files{"lib/c": "c"}, out: files{"lib/v": "1"}}}, []int{0, 1}},
		"the reader has inputs":       {jobs{{in: files{"lib/v": "1"}, out: app, limited: true}, {in: files{"c": "c"}, out: files{"v": "1"}}}, []int{0, 1}},
		"only the path's end":         {jobs{{in: files{"v": "1", "c": "c"}, out: app}, {in: files{"plan": "p"}, out: files{"dist/v": "1"}}}, []int{0}},
		"a source of Bazel":           {jobs{{in: files{"v": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "v": "1"}}}, []int{0}},
		"Bazel's link to a source":    {jobs{{in: files{"v": "1", bin + "link": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "w": "1"}}}, []int{0}},
		"Bazel's copy of a source":    {jobs{{in: files{"v": "1", bin + "w": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "w": "1"}}}, []int{0, 1}},
		"Bazel's link to an output":   {jobs{{in: files{bin + "link": "1"}, out: files{bin + "app": "app"}}, {out: files{"link": "1"}}, {out: files{bin + "w": "1"}}}, []int{0, 2}},
		"Bazel's output":              {jobs{{in: files{bin + "v": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "w": "1"}}, {out: files{bin + "v": "1"}}}, []int{0, 2}},
		"a runfile that is a source":  {jobs{{in: files{bin + "t.runfiles/m/v": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "w": "1"}}}, []int{0}},
		"a renamed shared library":    {jobs{{in: files{bin + "t.runfiles/m/_solib_k8/liba_Sv.so": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "a/v.so": "1"}}}, []int{0, 1}},
		"a runfile that is an output": {jobs{{in: files{bin + "t.runfiles/m/v": "1"}, out: files{bin + "app": "app"}}, {out: files{bin + "v": "1"}}}, []int{0, 1}},
	} {
		if steps, shown := c.jobs.prove(t, gather.Options{}); !slices.Equal(steps, c.want) || !slices.Equal(shown, c.want) {
			t.Errorf("%s: the proof has the steps %v and the actions of %v, want %v", name, steps, shown, c.want)
		}
	}
}

func TestARenamedForgeryIsInTheProofWithoutItsCommand(t *testing.T) {
	all := jobs{{in: files{"v": "1"}, out: files{"app": "app"}}, {out: files{"w": "1"}, withdrawn: true}}
	if steps, shown := all.prove(t, gather.Options{}); !slices.Equal(steps, []int{0, 1}) || !slices.Equal(shown, []int{0}) {
		t.Errorf("the proof has the steps %v and the actions of %v", steps, shown)
	}
}

func TestTheLastStepIsThatOfTheFilesNameAndClone(t *testing.T) {
	all := jobs{{in: at("a", nil), out: files{"x": "app"}}, {in: at("b", nil), out: files{"y": "app"}}, {in: at("c", nil), out: files{"y": "app"}}}
	for _, c := range []struct {
		name, head string
		want       int
	}{{"", "", 0}, {"y", "", 1}, {"y", "c", 2}, {"y", "later", 1}, {"renamed", "c", 2}} {
		if steps, _ := all.prove(t, gather.Options{Name: c.name, Head: c.head}); !slices.Equal(steps, []int{c.want}) {
			t.Errorf("%+v: the proof has the steps %v", c, steps)
		}
	}
}

// counted counts the steps whose evidence a walk fetches.
type counted struct {
	jobs
	fetched int
}

func (c *counted) Evidence(ctx context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	c.fetched += len(of)
	return c.jobs.Evidence(ctx, of)
}

// A job that generates a committed file reads the output of its run at the commit before. So each commit added a step.
func TestAProofDoesNotGrowWithTheCommitsOfAGeneratedFile(t *testing.T) {
	for _, kind := range []string{"git", "no git", "git, and an output that stays", "no git, and an output that stays"} {
		table := func(commit int) string {
			if strings.HasSuffix(kind, "stays") {
				commit = 0
			}
			return fmt.Sprint("table ", commit)
		}
		sources := func(commit int, table string) files {
			in := files{"gavel.toml": "jobs", "spec": fmt.Sprint(commit), "table": table}
			if strings.HasPrefix(kind, "git") {
				return at(fmt.Sprint(commit), in)
			}
			return in
		}
		farm := &counted{jobs: jobs{{in: sources(100, table(100)), out: files{"app": "app"}}}}
		for commit := 100; commit > 0; commit-- {
			farm.jobs = append(farm.jobs, job{in: sources(commit, table(commit-1)), out: files{"table": table(commit)}})
		}
		if strings.HasSuffix(kind, "stays") {
			farm.jobs = farm.jobs[:17] // a farm lists 16 steps for a file
		}
		p, _, err := gather.File(t.Context(), farm, sha256.Sum256([]byte("app")), gather.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Builds) != 2 || p.Builds[1].ID[0] != 1 || farm.fetched > 17 {
			t.Errorf("%s: the proof has %d builds, and the walk fetched %d", kind, len(p.Builds), farm.fetched)
		}
	}
}
