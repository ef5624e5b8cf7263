package operating

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/longtest"
)

// jobResults is what gavel run --json prints.
type jobResults struct {
	Jobs []struct {
		Name   string
		Cached bool
		Report *client.Report
	}
}

func decodeJobs(t *testing.T, printed string) (r jobResults) {
	t.Helper()
	if err := json.Unmarshal([]byte(printed), &r); err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	return r
}

// ran returns the names of the jobs that did not come from the cache.
func (r jobResults) ran() (names []string) {
	for _, j := range r.Jobs {
		if !j.Cached {
			names = append(names, j.Name)
		}
	}
	return names
}

// fiveParts has jobs whose output describes all that they can see. The parts a and b also read lib, and e needs a.
const fiveParts = `[defaults]
git = false

[jobs.a]
inputs = ["/a", "/lib", "!*.md"]
command = "SEE >a.out"
outputs = "a.out"

[jobs.b]
inputs = ["b/**", "lib/*", "!*.md"]
command = "SEE >b.out"
outputs = "b.out"

[jobs.c]
dir = "c"
inputs = ["*", "!*.md"]
command = "SEE >c.out"
outputs = "c.out"

[jobs.d]
dir = "d"
command = "SEE >d.out"
outputs = "d.out"

[jobs.e]
needs = "a"
inputs = ["/e", "!*.md"]
command = "SEE >e.out"
outputs = "e.out"
`

const describeSandbox = `{ env | sort; find . -mindepth 1 ! -path './[b-d].out' -printf '%p %y %m\\n' | sort; find . -type f ! -empty | sort | xargs sha256sum; } >/tmp/seen; cat /tmp/seen`

// history makes random commits in a project with five parts.
type history struct {
	t   *testing.T
	dir string
	r   *rand.Rand
}

func (h *history) git(args ...string) string { return files.GitIn(h.t, h.dir, args...) }

func (h *history) pick(all ...string) string { return all[h.r.IntN(len(all))] }

// path returns one of few paths, so that earlier states come back.
func (h *history) path() string {
	return h.pick("a", "b", "c", "d", "e", "lib", "docs") + "/" + h.pick("x.c", "y.c", "sub/z.c", "NOTES.md")
}

func (h *history) commit(message string) {
	h.git("add", "-A")
	h.git("commit", "--allow-empty", "-m", message)
}

func (h *history) edit() {
	files.Write(h.t, h.dir, map[string]string{h.path(): h.pick("1", "2", "3")})
	h.commit("edit")
}

// step adds a commit of a kind.
func (h *history) step(kind string) {
	existing := slices.DeleteFunc(strings.Fields(h.git("ls-files", "*/*")), func(p string) bool { return strings.HasSuffix(p, "/keep") })
	file := h.pick(append(existing, "README.md")...)
	switch kind {
	case "edit":
		h.edit()
	case "revert":
		h.git("read-tree", "--reset", "-u", "HEAD^")
		h.commit(kind)
	case "rename":
		if to := h.path(); to != file && file != "README.md" {
			files.Write(h.t, h.dir, map[string]string{to: ""})
			h.git("mv", "-f", file, to)
		}
		h.commit(kind)
	case "mode":
		info, err := os.Stat(filepath.Join(h.dir, file))
		if err == nil {
			err = os.Chmod(filepath.Join(h.dir, file), info.Mode()^0o111)
		}
		if err != nil {
			h.t.Fatal(err)
		}
		h.commit(kind)
	case "merge":
		h.git("checkout", "-B", "side")
		h.edit()
		h.git("checkout", "-")
		h.edit()
		h.git("merge", "--no-ff", "-X", "theirs", "-m", kind, "side")
	case "amend":
		h.git("commit", "--allow-empty", "--amend", "-m", fmt.Sprint("amended ", h.r.Int()))
	}
}

// inputs returns, for each job, a text that changes exactly if its inputs do. It asks only git.
func (h *history) inputs() map[string]string {
	listing := func(markdown bool, dirs ...string) (text string) {
		for line := range strings.Lines(h.git(append([]string{"ls-tree", "-r", "HEAD", "--"}, dirs...)...)) {
			if markdown || !strings.Contains(line, ".md") {
				text += line
			}
		}
		return text
	}
	return map[string]string{"a": listing(false, "a", "lib"), "b": listing(false, "b", "lib"), "c": listing(false, "c"), "d": listing(true, "d"), "e": listing(false, "a", "lib", "e")}
}

func TestExactlyTheJobsWithNewInputsRun(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	content := map[string]string{"gavel.toml": strings.ReplaceAll(fiveParts, "SEE", describeSandbox), ".gitignore": "*.out\n", "README.md": "words"}
	for _, dir := range []string{"a", "b", "c", "d", "e", "lib"} {
		content[dir+"/keep"] = dir
		content[dir+"/NOTES.md"] = ""
		content[dir+"/keep.md/keep"] = "" // so that the pattern for Markdown always matches
	}
	h := &history{t: t, dir: projectWith(t, content), r: rand.New(rand.NewPCG(longtest.Seed(t), 0))}
	h.edit()
	file, seen := filepath.Join(h.dir, "gavel.toml"), map[string]bool{}
	kinds := []string{"edit", "merge", "revert", "rename", "mode", "amend", "edit"}
	commits, runs := longtest.Runs(100, len(kinds)), 0
	for n := range commits {
		kind := kinds[n%len(kinds)]
		if n >= len(kinds) {
			kind = h.pick(kinds...)
		}
		h.step(kind)
		var want []string
		inputs := h.inputs()
		for _, job := range slices.Sorted(maps.Keys(inputs)) {
			if !seen[job+inputs[job]] {
				want = append(want, job)
			}
			seen[job+inputs[job]] = true
		}
		got := decodeJobs(t, f.Cli(client.ExitDone, "run", "-f", file, "--json"))
		if !slices.Equal(got.ran(), want) {
			t.Fatalf("commit %d (%s): the jobs %v ran, want %v\n%s", n, kind, got.ran(), want, h.git("show", "--stat"))
		}
		runs += len(want)
		fresh := decodeJobs(t, f.Cli(client.ExitDone, "run", "-f", file, "--json", "--no-cache"))
		for i, j := range fresh.Jobs {
			if outputs := got.Jobs[i].Report.Outputs; j.Cached || len(outputs) != 1 || !slices.Equal(outputs, j.Report.Outputs) {
				t.Fatalf("commit %d (%s): job %s gives %v, and with --no-cache %v", n, kind, j.Name, outputs, j.Report.Outputs)
			}
		}
	}
	t.Logf("%d commits: %d of %d jobs ran", commits, runs, 5*commits)
}

const limitedJobs = `[defaults]
git = false

[jobs.lib]
inputs = ["/lib"]
command = "cat lib/*.c | grep -v '^//' >lib.a"
outputs = "lib.a"

[jobs.test]
needs = "lib"
inputs = []
command = "grep -q code lib.a; echo '<testsuite><testcase name=\"links\"/></testsuite>' >junit.xml"
reports = "junit.xml"

[jobs.app]
needs = ["lib", "test"]
inputs = ["/app"]
command = "cat lib.a app/*.c >program"
outputs = "program"
`

func limitedProject(t *testing.T, more string) string {
	return projectWith(t, map[string]string{"gavel.toml": limitedJobs + more, ".gitignore": "lib.a\nprogram\njunit.xml\n", "README.md": "words", "lib/a.c": "code\n", "app/main.c": "main\n"})
}

func commitFiles(t *testing.T, dir string, content map[string]string) {
	t.Helper()
	files.Write(t, dir, content)
	files.GitIn(t, dir, "add", "-A")
	files.GitIn(t, dir, "commit", "-m", "more")
}

func TestACachedFileVerifiesAtLaterCommitsUntilItsInputsChange(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir := limitedProject(t, "")
	file, program := filepath.Join(dir, "gavel.toml"), filepath.Join(dir, "program")
	run := func(want ...string) (proof string) {
		t.Helper()
		proofs := t.TempDir()
		if ran := decodeJobs(t, f.Cli(client.ExitDone, "run", "-f", file, "--json", "--proofs", proofs)).ran(); !slices.Equal(ran, want) {
			t.Fatalf("the jobs %v ran, want %v", ran, want)
		}
		return filepath.Join(proofs, "program.proof")
	}
	verify := func(code int, proof, words string) {
		t.Helper()
		failsWith(t, code, words, "verify", program, "--source", dir, "--farm", f.Dir)
		failsWith(t, code, words, "verify", program, "--source", dir, "--proof", proof, "--farm", f.Dir)
	}
	first := run("lib", "test", "app")
	commitFiles(t, dir, map[string]string{"README.md": "more words"})
	run()
	verify(client.ExitDone, first, "verified")

	commitFiles(t, dir, map[string]string{"lib/b.c": "// only a comment\n"})
	verify(client.ExitFailed, first, `it lacks the input "lib/b.c"`)
	verify(client.ExitDone, run("lib"), "verified")

	// Each of the two builds of lib is the right one for one commit, whichever the farm lists first.
	files.GitIn(t, dir, "revert", "--no-edit", "HEAD")
	verify(client.ExitDone, run(), "verified")
	files.GitIn(t, dir, "revert", "--no-edit", "HEAD")
	verify(client.ExitDone, run(), "verified")
}

func TestAFailureWithoutACommitRunsAgain(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	file := filepath.Join(projectWith(t, map[string]string{"gavel.toml": "[jobs.with]\ncommand = 'exit 1'\n[jobs.without]\ngit = false\ncommand = 'exit 1'\n"}), "gavel.toml")
	f.Cli(client.ExitFailed, "run", "-f", file)
	if ran := decodeJobs(t, f.Cli(client.ExitFailed, "run", "-f", file, "--json")).ran(); !slices.Equal(ran, []string{"without"}) {
		t.Errorf("the jobs %v ran again", ran)
	}
}

// The farm has three coordinators, because the rights to a cached result must reach each of them.
func TestALaterCIJobDownloadsAndProvesTheResultsOfItsRule(t *testing.T) {
	f, issuer := farmtest.New(t, "--coordinators", "3", "--workers", "3", "--private"), issuertest.New(t)
	settings := accept(f, issuer, "github", "--pull-requests", "--tag", "v*")
	cluster := strings.TrimPrefix(settings[1], "GAVEL_CLUSTER=")
	dir := limitedProject(t, fmt.Sprintf("[release]\njobs = ['app']\nfarm = %q\nrepository = '%s/acme/app'\nworkflow = '.github/workflows/ci.yml'\n", cluster, issuer.URL))
	archive := released(t)
	inCI := func(event, ref string, env ...string) (*job, string) {
		t.Helper()
		runner := issuer.Runner(event, ref)
		runner[len(runner)-1] += "&sha=" + strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
		j := newJob(t, dir, append(runner, env...)...)
		j.action(t.TempDir(), slices.Concat(settings, archive))
		has(t, filepath.Join(j.workspace, "junit.xml"), "links")
		proof := filepath.Join(j.artifact("gavel-proofs"), "program.proof")
		ends(t, client.ExitDone, "verify", filepath.Join(j.workspace, "program"), "--source", dir, "--proof", proof, "--farm", f.Dir)
		summary, err := os.ReadFile(j.env["GITHUB_STEP_SUMMARY"])
		if err != nil {
			t.Fatal(err)
		}
		return j, string(summary)
	}
	inCI("push", "refs/heads/main")
	commitFiles(t, dir, map[string]string{"app/main.c": "changed\n"})
	if _, summary := inCI("push", "refs/heads/main"); !strings.Contains(summary, "2 from the cache") {
		t.Errorf("a later CI job:\n%s", summary)
	}
	if _, summary := inCI("pull_request", "refs/pull/1/merge"); !strings.Contains(summary, "0 from the cache") {
		t.Errorf("an isolated CI job:\n%s", summary)
	}
	files.GitIn(t, dir, "tag", "v1")
	j, summary := inCI("push", "refs/tags/v1", "GITHUB_REF_TYPE=tag", "GITHUB_REF_NAME=v1")
	if !strings.Contains(summary, "3 from the cache") {
		t.Errorf("the CI job of a tag:\n%s", summary)
	}
	ends(t, client.ExitDone, "verify", j.artifact("gavel-release"), "--source", dir, "--farm", f.Dir)
	ends(t, client.ExitDone, "rebuild", j.artifact("gavel-release"), "--source", dir)
}
