//go:build linux

package verifying

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/proof/check"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func setVariable(a *action.Action, name, value string) {
	a.Env = append(slices.DeleteFunc(a.Env, func(v attest.EnvVar) bool { return v.Name == name }), attest.EnvVar{Name: name, Value: value})
	slices.SortFunc(a.Env, func(x, y attest.EnvVar) int { return strings.Compare(x.Name, y.Name) })
}

const zip = "deps/go/example.org/lib/@v/v1.0.0.zip"

// Each forgery has genuine evidence, and all but one are requested by the right account.
func TestEachForgeryFailsAndIsNamed(t *testing.T) {
	p := newProject(t, "")
	p.commit("v2", map[string]string{"part/fix.go": "package part\n"})
	p.commit("v3", map[string]string{"gavel.toml": strings.Replace(string(must(os.ReadFile(filepath.Join(p.dir, "gavel.toml")))), pinned, "golang", 1)})
	v1, v2, v3 := p.open("v1"), p.open("v2"), p.open("v3")
	honest, other := p.release(v1, nil), cas.Of([]byte("another image")).OCI().String()
	terms := func(change func(*build.Terms)) forgery { return forgery{script: audittest.Script{Change: change}} }
	forged := map[string]builds{}
	for words, f := range map[string]forgery{
		`it has the variable "EXTRA" ("backdoor")`:              {action: func(a *action.Action) { setVariable(a, "EXTRA", "backdoor") }},
		`its command is go build -o app -tags=evil`:             {action: func(a *action.Action) { a.Argv = append(a.Argv, "-tags=evil") }},
		`it lacks the input "src/main.go"`:                      {inputs: func(in map[string]tree.Entry) { delete(in, "src/main.go") }},
		`the input "src/tool" is the file`:                      {inputs: func(in map[string]tree.Entry) { in["src/tool"] = file("not from job tool") }},
		`ran in the image "` + other:                            {action: func(a *action.Action) { a.Root = other }},
		`the setting "memory"`:                                  {action: func(a *action.Action) { a.Limits.MemoryBytes *= 2 }},
		fmt.Sprintf("the account %x", p.World.Requesters[1].ID): {script: audittest.Script{By: p.World.Requesters[1]}},
		"job test, step":                                        {job: "test", exit: 1},
		"1 drawn, 2 required":                                   {script: audittest.Script{Validators: 1}},
		"warm directories":                                      terms(func(t *build.Terms) { t.Warm = []string{".cache"} }),
		"only a chance":                                         terms(func(t *build.Terms) { t.SamplePPM-- }),
		`the package "pkg:golang/example.org/lib@v1.0.0" is sha2`: {
			action: func(a *action.Action) { a.Dependencies[0].Digest.SHA256 = file("evil").Digest.Sum() },
			inputs: func(in map[string]tree.Entry) { in[zip] = file("evil") },
		},
	} {
		forged[words] = p.forge(v1, honest, f)
	}
	withdrawn := p.forge(v1, honest, forgery{job: "tool", script: audittest.Script{Priced: true}})
	must(p.World.Challenge(withdrawn["tool"], audittest.FindsOther))
	forged["withdrawn"], forged["lacks job test"] = withdrawn, builds{"tool": honest["tool"], "build": honest["build"]}
	all := p.All()
	for words, b := range forged {
		names(t, "a forgery", p.check(v1, b.proof(all, v1), "the app"), words)
	}

	proof := honest.proof(all, v1)
	for _, content := range []string{"the app", "a page"} {
		r := p.check(v1, proof, content)
		names(t, "the release", r, "")
		if !strings.HasPrefix(r.Brief(r.OfTag("file")), "verified: file is from tag v1, commit "+v1.ID[:12]+", job build") {
			t.Error(r.Brief(r.OfTag("file")))
		} else if !strings.Contains(r.Brief(""), " go build -o app\n") {
			t.Error("the report shows another job's command:", r.Brief(""))
		}
		names(t, "without --release", check.Proof(proof, cas.Of([]byte(content)).Sum(), check.Options{Cluster: &v1.Farm}), "")
	}
	files.GitIn(t, p.dir, "checkout", "-q", "v1")
	names(t, "with --source", check.Proof(proof, file("the app").Digest.Sum(), check.Options{Cluster: &v1.Farm, Checkout: must(check.OpenCheckout(t.Context(), p.dir))}), "")
	names(t, "a needed job's output", p.check(v1, proof, "a tool"), "output of job tool, which the commit does not release")
	names(t, "another file", p.check(v1, proof, "another"), "no released job of v1 made the file")
	names(t, "the old proof", p.check(v2, proof, "the app"), `the proof is for the tag "v1"`)
	names(t, "the old program with a new label", p.check(v2, honest.proof(all, v2), "the app"), `it lacks the input "src/part/fix.go"`)
	names(t, "an image by name", p.check(v3, honest.proof(all, v3), "the app"), "does not pin that image by its digest")
	names(t, "an older proof", p.check(v1, check.Narrow(all, file("the app").Digest.Sum()), "the app"), "older kind")
	proof.Release.Recipe++
	names(t, "another version", p.check(v1, proof, "the app"), "does not know recipe version 4")
	proof.Release.Recipe--
	files.GitIn(t, p.dir, "tag", "-f", "v1", "v2")
	names(t, "a moved tag", p.check(p.open("v1"), proof, "the app"), "the tag v1 points at commit "+v2.ID)
}

func TestOnlyTheCommitsWorkflowReleasesAndOnlyForTheTag(t *testing.T) {
	p := newProject(t, "repository = 'https://github.com/acme/app'\nworkflow = 'r.yml'")
	c := p.open("v1")
	right := cirun.Run{System: build.GitHub, Issuer: "https://token.actions.githubusercontent.com", Repository: "acme/app", Commit: c.ID, Ref: "refs/tags/v1", Workflow: "acme/app/r.yml@refs/tags/v1"}
	runs, released := map[string]*cirun.Run{}, map[string]builds{}
	for words, change := range map[string]func(*cirun.Run){
		"":                    func(*cirun.Run) {},
		"a pull request":      func(r *cirun.Run) { r.Isolated, r.Event = true, "pull_request" },
		"in the repository":   func(r *cirun.Run) { r.Issuer = "https://token.actions.example.org" },
		"for the ref":         func(r *cirun.Run) { r.Ref = "refs/heads/v1" },
		"for the commit":      func(r *cirun.Run) { r.Commit = strings.Repeat("1", 40) },
		`the workflow "acme/`: func(r *cirun.Run) { r.Workflow = "acme/app/other.yml@refs/tags/v1" },
	} {
		runs[words] = new(right)
		change(runs[words])
		released[words] = p.release(c, must(audittest.StartJob(p.World, runs[words])))
	}
	all := p.All()
	for words, b := range released {
		proof := b.proof(all, c)
		proof.Release.Run = runs[words].Bytes()
		names(t, "a job", p.check(c, proof, "the app"), words)
		if words != "" {
			proof.Release.Run = runs[""].Bytes()
			names(t, "another job's record", p.check(c, proof, "the app"), "does not show that a CI job")
		}
	}
}

func TestTheFarmIsTheCommitsOrThePolicys(t *testing.T) {
	p, dir := newProject(t, ""), t.TempDir()
	c, second := p.open("v1"), &project{t, prooftest.New(t), p.dir}
	second.World = must(audittest.NewScriptedAs("second"))
	stranger := second.World.Requesters[1]
	own, theirs := p.release(c, nil), second.release(c, stranger)
	rules := func(farms string) string {
		return `{"type": "gavel.policy/v1", "simulated": true, "release_farms": [` + farms + `]}`
	}
	files.Write(t, dir, map[string]string{
		"doc/page": "a page", ProofName: string(must(lineage.Encode(own.proof(p.All(), c)))), "second": string(must(lineage.Encode(theirs.proof(second.All(), c)))),
		"both":       rules(fmt.Sprintf(`"%x", "%x/%x"`, p.World.Cluster, second.World.Cluster, stranger.ID)),
		"no account": rules(fmt.Sprintf(`"%x"`, second.World.Cluster)),
	})
	for _, x := range []struct {
		policy string
		proofs []string
		words  string
	}{
		{"", nil, ""},
		{"", []string{"second"}, "belongs to another farm"},
		{"", []string{ProofName, "second"}, "belongs to another farm"},
		{"both", []string{ProofName, "second"}, ""},
		{"both", []string{ProofName, ProofName}, fmt.Sprintf("no proof of the farm %x", second.World.Cluster)},
		{"no account", []string{ProofName}, "release_farms does not name"},
		{"no account", []string{"second"}, "was requested by the account"},
	} {
		r := Request{Tag: "v1", Source: p.dir}
		r.File = filepath.Join(dir, "doc/page")
		if x.policy != "" {
			r.Policy = filepath.Join(dir, x.policy)
		}
		for _, name := range x.proofs {
			r.Proofs = append(r.Proofs, filepath.Join(dir, name))
		}
		checked := must(r.Check(t.Context()))
		checked.Commit.Close()
		names(t, fmt.Sprint(x), checked.Report, x.words)
	}
	plain := check.Request{Proof: filepath.Join(dir, ProofName)}
	plain.File, plain.Policy = filepath.Join(dir, "doc/page"), filepath.Join(dir, "both")
	names(t, "the rule without --release", must(plain.Check(t.Context())), "only gavel verify --release")
}

// The right account changes one thing that the build can see. GAVEL_TEST_SEED repeats a run.
func TestAnyVisibleChangeFails(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv("GAVEL_TEST_SEED"), 10, 64)
	if err != nil {
		seed = uint64(time.Now().UnixNano())
	}
	t.Log("GAVEL_TEST_SEED", seed)
	p, random := newProject(t, ""), rand.New(rand.NewPCG(seed, 46))
	c, word := p.open("v1"), func() string { return fmt.Sprint("w", random.Uint32()) }
	var changed string // what the report must name
	input := func(of tree.Type, below string, change func(in map[string]tree.Entry, path string, e tree.Entry)) forgery {
		return forgery{inputs: func(in map[string]tree.Entry) {
			paths := slices.DeleteFunc(slices.Sorted(maps.Keys(in)), func(p string) bool { return in[p].Type != of || !strings.HasPrefix(p, below) })
			changed = paths[random.IntN(len(paths))]
			change(in, changed, in[changed])
		}}
	}
	command := func(change func(*action.Action) string) forgery {
		return forgery{action: func(a *action.Action) { changed = change(a) }}
	}
	changes := []forgery{
		input(tree.File, "src/", func(in map[string]tree.Entry, path string, _ tree.Entry) { in[path] = file(word()) }),
		input(tree.File, "deps/", func(in map[string]tree.Entry, path string, _ tree.Entry) { in[path] = file(word()) }),
		input(tree.File, "", func(in map[string]tree.Entry, path string, _ tree.Entry) { in[path+word()] = file("") }),
		input(tree.File, "", func(in map[string]tree.Entry, path string, e tree.Entry) {
			delete(in, path)
			in[filepath.Dir(path)] = tree.Entry{Type: tree.Dir}
		}),
		input(tree.File, "", func(in map[string]tree.Entry, path string, e tree.Entry) { e.Executable = !e.Executable; in[path] = e }),
		input(tree.File, "", func(in map[string]tree.Entry, path string, e tree.Entry) {
			e.OffsetSeconds = 1 + random.Int64N(100)
			in[path], changed = e, "the inputs differ in their timestamps"
		}),
		input(tree.Symlink, "", func(in map[string]tree.Entry, path string, e tree.Entry) { e.Target = word(); in[path] = e }),
		input(tree.Symlink, "", func(in map[string]tree.Entry, path string, e tree.Entry) { in[path] = in["src/"+e.Target] }),
		command(func(a *action.Action) string { a.Argv[random.IntN(len(a.Argv))] = word(); return "its command" }),
		command(func(a *action.Action) string { name := word(); setVariable(a, name, ""); return name }),
		command(func(a *action.Action) string {
			v := &a.Env[random.IntN(len(a.Env))]
			v.Value += word()
			return v.Name
		}),
		command(func(a *action.Action) string { a.Dependencies[0].URL += word(); return "the package" }),
		command(func(a *action.Action) string { a.Root = file(word()).Digest.OCI().String(); return a.Root }),
		command(func(a *action.Action) string { a.Limits.CPUMillis = 1000 * (1 + random.Int64N(8)); return "cpus" }),
	}
	honest := p.release(c, nil)
	forged, words := []builds{p.forge(c, honest, forgery{inputs: func(map[string]tree.Entry) {}})}, []string{""} // the test's own rewriting changes nothing
	for _, f := range slices.Repeat(changes, 3) {
		forged = append(forged, p.forge(c, honest, f))
		words = append(words, changed)
	}
	all := p.All()
	for i, b := range forged {
		names(t, fmt.Sprint("change ", i), p.check(c, b.proof(all, c), "the app"), words[i])
	}
}

// A pipe was read twice, so the check was of an empty file, which a release may have among its outputs.
func TestOnlyThePolicyChoosesTheKindOfCheck(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		"policy": `{"type": "gavel.policy/v1", "release_repository": "https://github.com/acme/app", "release_ref": "refs/tags/v*", "release_workflow": "r.yml"}`,
	})
	for rules, want := range map[string]bool{"": false, filepath.Join(dir, "policy"): true} {
		var r Request
		r.File, r.Policy = filepath.Join(dir, "must not be opened"), rules
		if got, err := r.ByWorkflow(); got != want || err != nil {
			t.Errorf("the policy %q: %v, %v", rules, got, err)
		}
	}
}

// A header that was copied over the library of the same release passed as that library.
func TestAnOutputFailsUnderTheNameOfAnother(t *testing.T) {
	p := newProject(t, "")
	c := p.open("v1")
	honest := p.release(c, nil)
	proof := honest.proof(p.All(), c)
	for name, words := range map[string]string{
		"page": "", "page (1)": "", "doc": "", "tool": "", "app": "the name of the released file app, but the content of doc/page",
	} {
		names(t, name, must(Check(t.Context(), c, proof, Wanted{File: cas.Of([]byte("a page")).Sum(), Name: name})), words)
	}
}

func TestAMistakenRequestGetsTheNextStep(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"v1/bin/app": "the app", "v1/" + ProofName: "gavel-proof\n\x02", "plain/" + ProofName: "gavel-proof\n\x01"})
	for file, words := range map[string]string{".": "is not the folder of a release", "v1/bin/app": "needs a clone of its project"} {
		r := Request{Tag: "v1", Source: dir}
		r.File = filepath.Join(dir, file)
		if _, err := r.Check(t.Context()); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: want %q, got %v", file, words, err)
		}
	}
	if !InFolder(filepath.Join(dir, "v1/bin/app")) || InFolder(filepath.Join(dir, "app")) || InFolder(filepath.Join(dir, "plain/app")) {
		t.Error("InFolder must hold only below the proof")
	}
}
