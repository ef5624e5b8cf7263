package reapi

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

//go:embed testdata/gate
var gateWorkspace embed.FS

// gated is a workspace with C++, Python and shell tests, a generated template, a directory and a stamp.
type gated struct {
	*workspace
	farm   *farmtest.Farm
	forged string // a local run of //:notes copies this file if it exists
	id     string
	ids    int
}

// bazel7 is what Debian's Bazel 7 needs in place of the workspace of testdata/bazel.
const bazel7 = `
[local_repository(name = "rules_" + n, path = "/usr/share/bazel/rules/" + n) for n in ["cc", "java", "python", "proto", "license"]]
[local_repository(name = "bazel_" + n, path = "/usr/share/bazel/tools/" + n) for n in ["skylib", "features"]]
`

// These are lines for .bazelrc. Bazel 4 would look for a program named python. A server that compiles less of its Java starts sooner.
const (
	bazel4Flags = "build --incompatible_use_python_toolchains=false --python_top=//:python\n"
	bazel7Flags = "common --noenable_bzlmod --repository_disable_download\n"
	quickStart  = "startup --host_jvm_args=-XX:TieredStopAtLevel=1\n"
)

func isBazel7(t *testing.T) bool {
	return bytes.HasPrefix(must(exec.Command("bazel", "--version").Output())(t), []byte("bazel 7"))
}

func newGated(t *testing.T, f *farmtest.Farm) *gated {
	w := &gated{workspace: newWorkspace(t, 0), farm: f, forged: filepath.Join(t.TempDir(), "forged")}
	for _, e := range must(gateWorkspace.ReadDir("testdata/gate"))(t) {
		w.replace(e.Name(), string(must(fs.ReadFile(gateWorkspace, "testdata/gate/"+e.Name()))(t)))
	}
	w.edit("BUILD", "FORGED", w.forged)
	flags := quickStart + "build --incompatible_strict_action_env --stamp --embed_label=v1\n"
	if isBazel7(t) {
		w.replace("WORKSPACE", bazel7)
		flags += bazel7Flags
	} else {
		flags += bazel4Flags
	}
	w.replace(".bazelrc", flags)
	w.newID()
	return w
}

// replace writes a new executable file. The old one may be a link, or read-only.
func (w *workspace) replace(name, text string) {
	w.t.Helper()
	path := filepath.Join(w.dir, name)
	if err := errors.Join(os.RemoveAll(path), os.WriteFile(path, []byte(text), 0o755)); err != nil {
		w.t.Fatal(err)
	}
}

func (w *gated) edit(name, old, text string) {
	w.t.Helper()
	was := string(must(os.ReadFile(filepath.Join(w.dir, name)))(w.t))
	if !strings.Contains(was, old) {
		w.t.Fatalf("%s lacks %q", name, old)
	}
	w.replace(name, strings.Replace(was, old, text, 1))
}

func (w *gated) newID() {
	w.ids++
	w.id = fmt.Sprintf("00000000-0000-4000-8000-%012d", w.ids)
}

// remote runs Bazel on the farm.
func (w *gated) remote(command string, args ...string) string {
	w.t.Helper()
	return w.bazel(append([]string{command, "--build_request_id=" + w.id, "--remote_executor=grpc://" + w.farm.File().Endpoints[0]}, args...)...)
}

// gate runs the gate on the graph below some targets. It wants an exit status, and some texts in what the gate prints.
func (w *gated) gate(want int, targets string, args []string, texts ...string) string {
	w.t.Helper()
	graph, err := w.command("aquery", "--output=jsonproto", "deps("+targets+")").Output()
	if err != nil {
		w.t.Fatalf("bazel aquery: %v", err)
	}
	c := farmtest.Play(w.t.Context(), append([]string{"confirm", "--farm", w.farm.Dir, "--invocation", w.id, "--graph", "-"}, args...)...)
	c.Dir = w.dir
	c.Stdin = bytes.NewReader(graph)
	raw, _ := c.CombinedOutput()
	said := string(raw)
	w.t.Logf("the gate of %s %q ends with %d:\n%s", targets, args, c.ProcessState.ExitCode(), said)
	if c.ProcessState.ExitCode() != want {
		w.t.Fatalf("want the status %d", want)
	}
	for _, text := range texts {
		if !strings.Contains(said, text) {
			w.t.Fatalf("want %q", text)
		}
	}
	return said
}

var packageFile = []string{"bazel-bin/package.txt"}

// green builds the package on the farm, under a new id. The gate must pass it.
func (w *gated) green(flags ...string) {
	w.t.Helper()
	w.newID()
	w.remote("build", append(flags, "//:package")...)
	w.gate(client.ExitDone, "//:package", packageFile, "all results held")
}

// The gate once passed whatever it did not see: the file of a local command, of an earlier build, and of a disk cache.
func TestTheGateKnowsWhoMadeEachFile(t *testing.T) {
	w := newGated(t, farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1"))
	for _, part := range []func(){w.honestBuilds, w.localCommands, w.diskCache, w.oldObject, w.acceptedTargets} {
		part()
	}
}

func (w *gated) honestBuilds() {
	all := []string{"bazel-bin/package.txt", "bazel-bin/app", "bazel-bin/greeting.txt", "bazel-bin/directory", "bazel-bin/packer.runfiles"}
	w.remote("test", "//...")
	w.gate(client.ExitDone, "//...", all, "all results held", " 3 tests")

	w.replace("answer.txt", "43\n") // a warm output base, in which one test stays cached
	w.remote("test", "//...")
	w.gate(client.ExitDone, "//...", all, "all results held")

	w.newID() // Bazel has nothing to do
	w.remote("test", "//...")
	w.gate(client.ExitDone, "//:package + //:packer", all, "all results held", "; 0 answers")
	w.gate(client.ExitUsage, "//...", all, "no passed run of the test //:cc_test", "no passed run of the test //:py_test", "no passed run of the test //:sh_test")

	w.newID()
	w.bazel("clean")
	if said := w.remote("test", "//..."); !strings.Contains(said, "remote cache hit") {
		w.t.Errorf("the farm's cache did not answer:\n%s", said)
	}
	w.gate(client.ExitDone, "//...", all, "all results held")
	w.gate(client.ExitUsage, "//:app", packageFile, "no action of the graph makes bazel-bin/package.txt")
	w.gate(client.ExitUsage, "//:package", []string{"bazel-bin/missing"}, "does not exist")
}

func (w *gated) localCommands() {
	for _, tag := range []string{`"no-remote"`, `"no-remote-exec"`} {
		w.edit("BUILD", "tags = []", "tags = ["+tag+"]")
		w.replace("notes.in", tag+"\n")
		w.newID()
		w.remote("build", "//:package")
		w.gate(client.ExitUnverified, "//:package", packageFile, "//:notes", "locally", "built from these: 1 result", "--modify_execution_info=Genrule=-"+strings.Trim(tag, `"`)+" ")
		w.edit("BUILD", "tags = ["+tag+"]", "tags = []")
	}
	w.bazel("clean") // as the gate advises
	w.green("--noremote_accept_cached")

	w.replace("notes.in", "fallback\n")
	w.newID()
	w.remote("build", "--remote_local_fallback", "--remote_default_exec_properties=Pool=none", "//:notes") // the farm refuses the action
	w.gate(client.ExitUnverified, "//:notes", []string{"bazel-bin/notes.txt"}, "//:notes", "locally")
}

// diskCache has another job put a forged file into a disk cache. The second forgery is a file that the farm has verified for an older commit.
func (w *gated) diskCache() {
	w.replace("notes.in", "old\n")
	w.green()
	cache := "--disk_cache=" + w.t.TempDir()
	for forgery, why := range map[string]string{"forged\n": "no worker made it", "old\n": "from another version of notes.in"} {
		w.replace("notes.in", "new, and not "+forgery)
		if err := os.WriteFile(w.forged, []byte(forgery), 0o644); err != nil {
			w.t.Fatal(err)
		}
		w.bazel("build", cache, "--spawn_strategy=local", "//:notes")
		if err := os.Remove(w.forged); err != nil {
			w.t.Fatal(err)
		}
		w.bazel("clean")
		w.bazel("build", cache, "//:notes") // Bazel 4 has no disk cache beside a remote executor
		w.newID()
		w.remote("build", "//:package")
		if got := w.file("notes.txt"); got != forgery {
			w.t.Fatalf("the disk cache gave %q, and not the forgery", got)
		}
		w.gate(client.ExitUnverified, "//:package", packageFile, "//:notes", why, "--disk_cache")
	}
	w.bazel("clean")
	w.green()
}

// oldObject puts back an object file that the farm has verified, after a header that it includes has changed.
func (w *gated) oldObject() {
	const object = "_objs/lib/lib.pic.o"
	w.newID()
	w.remote("build", "--output_groups=compilation_outputs", "//:lib")
	w.gate(client.ExitDone, "//:lib", []string{"bazel-bin/" + object}, "all results held")
	old := w.file(object)
	w.replace("answer.txt", "44\n")
	w.remote("build", "--output_groups=compilation_outputs", "//:lib")
	w.replace("bazel-bin/"+object, old)
	w.gate(client.ExitUnverified, "//:lib", []string{"bazel-bin/" + object}, "from another version of")
	w.bazel("clean")
}

func (w *gated) acceptedTargets() {
	w.edit("BUILD", `cmd = "echo 'hello, {name}' >$@"`, `cmd = "date +%s%N >$@"`)
	w.newID()
	w.remote("build", "//:package")
	said := w.gate(client.ExitUnverified, "//:package", packageFile, "//:template", "differs from build to build", "--accept //:template")
	if strings.Contains(said, "//:package") || strings.Contains(said, "--verify") {
		w.t.Error("the gate names a healthy target, or advises a flag that is set")
	}
	accepting := append([]string{"--accept", "//:template"}, packageFile...)
	w.gate(client.ExitDone, "//:package", accepting, "accepted: //:template, with 1 result")
	w.newID()
	w.remote("build", "//:package")
	w.gate(client.ExitDone, "//:package", accepting, "accepted: //:template, with 1 result")
	w.gate(client.ExitUnverified, "//:package", append([]string{"--accept", "//:package"}, packageFile...), "//:template")
}
