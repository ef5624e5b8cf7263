package reapi

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

var keepProof = flag.String("keep-proof", "", "a new directory in which TestFromAProgramToItsSources leaves app, app.proof and clone")

// programBuild takes the numbers of objects of tool and app, and that of other actions. An object is one action, and
// so is a link.
const programBuild = `
[cc_library(name = "f%%d" %% i, srcs = ["f%%d.cc" %% i], hdrs = ["f.h"], linkstatic = True, alwayslink = True) for i in range(%[2]d)]
cc_binary(name = "tool", srcs = ["main.cc"], deps = [":f%%d" %% i for i in range(%[1]d - 1)])
cc_binary(name = "app", srcs = ["main.cc"], deps = [":f%%d" %% i for i in range(%[2]d - 1)])
cc_binary(name = "half", srcs = ["main.cc"], deps = [":f%%d" %% i for i in range(0, %[2]d - 1, 2)])
[genrule(name = "g%%d" %% i, outs = ["g%%d.txt" %% i], cmd = "echo OTHER-ROW %%d > $@" %% i) for i in range(%[3]d)]
filegroup(name = "others", srcs = ["g%%d.txt" %% i for i in range(%[3]d)])
genrule(name = "laptop", srcs = ["f0.cc", "f.h"], outs = ["laptop.o"], cmd = "cc -I. -fPIC -O1 -c prog/f0.cc -o $@", tags = ["no-remote"])
cc_binary(name = "mixed", srcs = ["main.cc", "f.h", "laptop.o"])
`

// program is a repository with two C++ programs, and a team that seldom has its actions built again.
type program struct {
	*workspace
	f                 *farmtest.Farm
	ann, ben          member
	tool, app, others int // actions
}

func newProgram(t *testing.T) *program {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1")
	keys, rate := f.Colleagues("team", "ann", "ben"), "0.0001%" // among few builds, 5 % could take all
	if longtest.Whole() {
		rate = "5%"
	}
	p := &program{workspace: newWorkspace(t, 0), f: f, tool: longtest.Runs(200, 6), app: longtest.Runs(1000, 12), others: longtest.Runs(1000, 8)}
	p.ann = member{key: keys[0], address: f.Proxy("--key", keys[0], "--verify", rate)}
	p.ben = member{key: keys[1], address: f.Proxy("--key", keys[1], "--verify", rate)}
	if err := os.Mkdir(filepath.Join(p.dir, "prog"), 0o755); err != nil {
		t.Fatal(err)
	}
	p.write("prog/BUILD", fmt.Sprintf(programBuild, p.tool-1, p.app-1, p.others))
	p.write("prog/f.h", "extern int sum;\n")
	p.write("prog/main.cc", "extern \"C\" int printf(const char *, ...);\nint sum;\nint main() { printf(\"%d\\n\", sum); }\n")
	for i := range p.app {
		p.write(fmt.Sprintf("prog/f%d.cc", i), adds(i))
	}
	p.write(".bazelrc", "build --jobs=50 --remote_timeout=600\n")
	p.git("init")
	p.git("add", ".")
	p.git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "sources")
	return p
}

func adds(n int) string {
	return fmt.Sprintf("#include \"prog/f.h\"\nstatic int added = sum += %d;\n", n)
}

func (p *program) git(args ...string) {
	p.t.Helper()
	if out, err := exec.Command("git", append([]string{"-C", p.dir}, args...)...).CombinedOutput(); err != nil {
		p.t.Fatalf("git %q: %v: %s", args, err, out)
	}
}

func (p *program) built(name string) string { return filepath.Join(p.dir, "bazel-bin", "prog", name) }

// ask runs a command of ben about a program.
func (p *program) ask(code int, command, name string, flags ...string) string {
	p.t.Helper()
	return p.f.Cli(code, append([]string{command, p.built(name), "--key", p.ben.key, "--source", p.dir}, flags...)...)
}

func (p *program) names(said string, texts ...string) {
	p.t.Helper()
	if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(said, text) }) {
		p.t.Errorf("want %q in:\n%s", texts, said)
	}
}

// Bazel builds a program, half of it from what a colleague built before. Its proof leads back to the commit.
// make lineage runs this with 2,000 actions.
func TestFromAProgramToItsSources(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	p := newProgram(t)
	p.bazel(p.ann.uses("executor", "build", "//prog:half")...)
	p.bazel("clean")
	said := p.bazel(p.ben.uses("executor", "build", "//prog:app", "//prog:tool", "//prog:others")...)
	if hits, _ := strconv.Atoi(counted(said, "remote cache hit")); hits < p.app/2-1 {
		t.Fatalf("%d of %d actions came from the cache:\n%s", hits, p.app, said)
	}
	p.verifiesOffline()
	p.confirmsOnlyItsOwn()

	p.write("prog/f1.cc", adds(-1))
	p.bazel(p.ben.uses("executor", "build", "//prog:tool", "//prog:mixed")...)
	p.names(p.ask(client.ExitFailed, "verify", "tool"), `"prog/f1.cc"`, "differs from the commit")
	p.names(p.ask(client.ExitFailed, "verify", "mixed"), `prog/laptop.o"`, "is unexplained")
}

// verifiesOffline checks app in an empty network namespace, with only its proof and a clone.
func (p *program) verifiesOffline() {
	t, dir := p.t, *keepProof
	if dir == "" {
		dir = t.TempDir()
	}
	dir = must(filepath.Abs(dir))(t)
	p.git("clone", ".", filepath.Join(dir, "clone"))
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write("app", must(os.ReadFile(p.built("app")))(t))
	if got, want := string(must(exec.Command(p.built("app")).Output())(t)), fmt.Sprintln((p.app-2)*(p.app-3)/2); got != want {
		t.Errorf("the program prints %q, want %q", got, want)
	}
	begun := time.Now()
	p.ask(client.ExitDone, "prove", "app", "-o", filepath.Join(dir, "app.proof"), "--validators", "0") // few steps were built again
	proving, raw := time.Since(begun), must(os.ReadFile(filepath.Join(dir, "app.proof")))(t)
	proof := must(lineage.Decode(raw))(t)
	if bytes.Contains(bytes.Join(proof.Blobs, nil), []byte("OTHER-ROW")) {
		t.Error("the proof has the command of another action")
	}
	farm := must(client.ConnectKey(t.Context(), p.f.Dir, p.ben.key))(t)
	defer farm.Close()
	offline := func(code int) string {
		c := exec.Command("unshare", "--net", "--map-root-user", must(os.Executable())(t), "verify", "app", "--proof", "app.proof", "--source", "clone", "--validators", "0", "--cluster", fmt.Sprintf("%x", farm.Cluster()))
		c.Dir, c.Env = dir, []string{farmtest.PlayVariable + "=1", "PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
		out, err := c.CombinedOutput()
		if c.ProcessState.ExitCode() != code {
			t.Fatalf("gavel verify ends with %v, want %d: %s", err, code, out)
		}
		return string(out)
	}
	for _, at := range []int{0, len(raw) / 2, len(raw) - 1} {
		raw[at] ^= 1
		write("app.proof", raw)
		p.names(offline(client.ExitFailed), "NOT verified: app", "not a usable proof")
		raw[at] ^= 1
	}
	write("app.proof", raw)
	begun = time.Now()
	said := offline(client.ExitDone)
	t.Logf("the proof of %d steps in %d builds has %d bytes; prove took %v and verify %v:\n%s", p.app, len(proof.Builds), len(raw), proving, time.Since(begun), said)
	p.names(said, fmt.Sprintf("from: %d source files of commit ", p.app), fmt.Sprintf("steps: %d,", p.app), "which you named")
	if strings.Count(said, "\n") != 7 {
		t.Errorf("the answer has not seven lines:\n%s", said)
	}
}

// confirmsOnlyItsOwn has tool confirmed, and reads from the farm which actions that has run.
func (p *program) confirmsOnlyItsOwn() {
	t := p.t
	policy := filepath.Join(t.TempDir(), "policy.json")
	if err := os.WriteFile(policy, []byte(`{"type": "gavel.policy/v1", "simulated": true, "min_validators": 2, "tool_inputs": ["*"]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	var report check.Report
	if err := json.Unmarshal([]byte(p.ask(client.ExitFailed, "verify", "tool", "--policy", policy, "--json")), &report); err != nil || len(report.Steps) != p.tool {
		t.Fatalf("tool has %d steps, want %d: %v", len(report.Steps), p.tool, err)
	}
	p.names(strings.Join(report.Failures, "\n"), "step "+report.Weakest.ID[:12], "min_validators")
	var own []string
	for _, s := range report.Steps {
		own = append(own, s.ActionSHA256)
	}
	farm := must(client.ConnectKey(t.Context(), p.f.Dir, p.ben.key))(t)
	defer farm.Close()
	newest := listBuilds(t, farm)[0].Id
	refuses(p.f, "nothing was submitted, because these inputs are missing from the farm: prog/f0.cc", "confirm", p.built("tool"), "--key", p.ben.key) // only ann has uploaded it
	p.names(p.ask(client.ExitDone, "confirm", "tool", "--validators", "3"), fmt.Sprintf("each of its %d steps; %[1]d ran again", p.tool))
	p.names(p.ask(client.ExitDone, "confirm", "tool", "--validators", "3"), "; 0 ran again")
	p.names(p.ask(client.ExitDone, "verify", "tool", "--policy", policy), "verified: ", "reproduced by 3 other workers")

	builds := listBuilds(t, farm)
	builds = builds[:slices.IndexFunc(builds, func(b *gavelv1.Build) bool { return bytes.Equal(b.Id, newest) })]
	var ran []string
	for _, b := range builds {
		ran = append(ran, actionsOf(t, farm, b)...)
	}
	t.Logf("after %d actions, confirming %d of them ran %d actions in %d builds", p.app+p.others, p.tool, len(ran), len(builds))
	slices.Sort(own)
	slices.Sort(ran)
	if !slices.Equal(slices.Compact(ran), own) { // a row that its shift leaves out is submitted twice
		t.Errorf("gavel confirm ran the actions %q, want %q", ran, own)
	}
}

func listBuilds(t *testing.T, farm *client.Farm) (newestFirst []*gavelv1.Build) {
	return must(farm.Farm().ListBuilds(t.Context(), &gavelv1.ListBuildsRequest{Limit: 500}))(t).Builds
}

// actionsOf returns the digest of a build's action, or those of its rows.
func actionsOf(t *testing.T, farm *client.Farm, b *gavelv1.Build) (digests []string) {
	store := must(casclient.New([]grpc.ClientConnInterface{farm.CASConn()}, casclient.Options{}))(t)
	read := func(d cas.Digest) ([]byte, error) { return cas.ReadAll(t.Context(), store, d) }
	raw := must(read(cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes))))(t)
	rows := []*action.Action{must(action.Decode(raw, must(read(must(action.CommandDigest(raw))(t)))(t)))(t)}
	if rows[0].Rows() > 0 {
		rows = must(rows[0].ReadRows(read))(t)
	}
	for _, a := range rows {
		digests = append(digests, a.Digest.Hash)
	}
	return digests
}
