package reapi

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// toolchainAdvice is the end of the advice after a build that has failed because the compilers differ.
const toolchainAdvice = "gavel bazelrc --toolchain >> .bazelrc"

// compilingClient is a user's machine with a copy of testdata/toolchain.
type compilingClient struct {
	*workspace
	farm, gavel string   // the paths of the farm's directory and of the program, as the client sees them
	enter       []string // runs a command in the client's workspace; empty if the client is this machine
	rc          string   // the lines of .bazelrc that are not about the compiler
}

func newCompilingClient(t *testing.T, f *farmtest.Farm) *compilingClient {
	machineneeds.Programs(t, "bazel", "gcc")
	c := &compilingClient{workspace: &workspace{t: t, home: t.TempDir()}, farm: f.Dir, gavel: must(os.Executable())(t)}
	c.dir = filepath.Join(c.home, "workspace")
	const script = `cp -R testdata/toolchain "$1" && cp -R "$2/WORKSPACE" "$2/third_party" "$1"`
	must(exec.Command("sh", "-c", script, "sh", c.dir, filepath.Join(farmtest.Root(t), "testdata", "bazel")).Output())(t)
	return c
}

// configure writes a .bazelrc without a toolchain. home is the client's own path of c.home.
func (c *compilingClient) configure(home, more string) {
	c.rc = quickStart + "startup --output_user_root=" + home + "/bazel\nbuild --nosandbox_debug\n" + more
	c.replace(".bazelrc", c.rc)
	c.t.Cleanup(func() {
		if out, err := c.on("sh", "-c", `bazel shutdown && chmod -R u+w "$0"`, home).CombinedOutput(); err != nil {
			c.t.Errorf("stopping Bazel: %v: %s", err, out)
		}
	})
}

// on returns a command that runs on the client.
func (c *compilingClient) on(args ...string) *exec.Cmd {
	args = slices.Concat(c.enter, []string{"env", farmtest.PlayVariable + "=1", "GAVEL_FARM=" + c.farm, "GAVEL_KEY=" + c.farm + "/keys/requester"}, args)
	call := exec.Command(args[0], args[1:]...)
	call.Dir = c.dir
	return call
}

// says runs gavel. It wants an exit status and some texts, and returns all that gavel has printed.
func (c *compilingClient) says(line string, status int, texts ...string) string {
	c.t.Helper()
	got, said := statusOf(c.t, c.on(slices.Concat([]string{c.gavel}, strings.Fields(line))...))
	if got != status {
		c.t.Fatalf("gavel %s ends with %d, want %d:\n%s", line, got, status, said)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(said), " "), text) {
			c.t.Errorf("gavel %s does not say %q:\n%s", line, text, said)
		}
	}
	return said
}

// useToolchain appends to .bazelrc as a user does, so a second call repeats the lines.
func (c *compilingClient) useToolchain(flags ...string) {
	c.t.Helper()
	args := slices.Concat([]string{"sh", "-c", `"$0" bazelrc --toolchain "$@" >>.bazelrc`, c.gavel}, flags)
	if out, err := c.on(args...).CombinedOutput(); err != nil {
		c.t.Fatalf("gavel bazelrc --toolchain %s: %v: %s", flags, err, out)
	}
}

// greenTwice tests all targets, and then again with nothing to do. The programs must print the given line.
func (c *compilingClient) greenTwice(flags, report string) {
	c.t.Helper()
	line := "bazel test " + flags + " //:all //gavel_toolchain/..."
	c.says(line, 0, "2 tests pass", "all results held")
	c.says(line, 0, "2 tests pass", "all results held")
	tool := strings.Replace(strings.Replace(report, " optimized", "", 1), "redacted", "redacted optimized", 1) // Bazel optimizes tools
	if got := string(must(c.on("cat", "bazel-bin/reports.txt").Output())(c.t)); got != report+"\n"+tool+"\n" {
		c.t.Errorf("with the flags %q the programs print\n%swant\n%s\n%s", flags, got, report, tool)
	}
}

// blamesNoCompiler wants no advice for a mistake in a source.
func (c *compilingClient) blamesNoCompiler() {
	c.t.Helper()
	if said := c.says("bazel build //:broken", 1, "undeclared"); strings.Contains(said, "--toolchain") {
		c.t.Errorf("gavel blames the compiler for a mistake in a source:\n%s", said)
	}
}

func gccVersion(t *testing.T, gcc func(...string) *exec.Cmd) string {
	return strings.TrimSpace(string(must(gcc("gcc", "-dumpfullversion").Output())(t)))
}

func onThisMachine(args ...string) *exec.Cmd { return exec.Command(args[0], args[1:]...) }

// The client is this machine. The variable CC makes Bazel find no compiler, or one that the workers lack.
func TestBazelUsesTheFarmsCompiler(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	c := newCompilingClient(t, f)
	if isBazel7(t) {
		c.useBazel7(c.home)
	} else {
		c.configure(c.home, "")
	}
	own := filepath.Join(c.home, "gcc-99")
	if err := os.Symlink(must(exec.LookPath("gcc"))(t), own); err != nil {
		t.Fatal(err)
	}
	c.says("bazel build --repo_env=CC="+own+" //:sum", 1, "the compilers differ", toolchainAdvice)
	c.says("bazel build --repo_env=CC=none //:sum", 1, "has found none", toolchainAdvice)

	f.AddImage("bare", farmtest.Busybox(t, ""))
	c.says("bazelrc --toolchain --image bare", client.ExitUsage, "no usable C compiler in the image bare")
	c.says("bazelrc --toolchain --image unknown", client.ExitUsage, "the farm has no image unknown")
	c.says("bazelrc --toolchain --property tools=cc", client.ExitUsage, "gavel platform set tools")
	f.Cli(client.ExitDone, "platform", "set", "tools=cc", "kind=cc")
	c.says("bazelrc --toolchain --property tools=cc", client.ExitUsage, `of the kind "cc"`)
	if _, err := os.Stat(filepath.Join(c.dir, "gavel_toolchain")); err == nil {
		t.Error("a command that has failed has written the package")
	}
	c.says("bazelrc --toolchain --proxy", 0, "--remote_executor=grpc://", "--extra_toolchains=")
	if said := c.says("bazelrc --toolchain", 0, "--extra_toolchains="); strings.Contains(said, "--remote_executor") {
		t.Errorf("the lines for the toolchain name a farm:\n%s", said)
	}

	f.Cli(client.ExitDone, "worker", "kind", "worker-1", "worker-2", "worker-3", "cc")
	c.useToolchain("--property", "tools=cc")
	c.greenTwice("--repo_env=CC=none", "42 "+gccVersion(t, onThisMachine)+" redacted")
	c.blamesNoCompiler()

	const guard = "gavel_toolchain/compiler.sh"
	text := string(must(os.ReadFile(filepath.Join(c.dir, guard)))(t))
	c.replace(guard, strings.Replace(text, "wanted='", "wanted='an older ", 1)) // as if the workers were upgraded
	c.says("bazel build //:sum", 1, "a worker has another compiler", "gavel bazelrc --toolchain --property tools=cc")
	c.says("bazelrc --toolchain", client.ExitUsage, "compiler.sh was edited")
}

func (c *compilingClient) useBazel7(home string) {
	c.replace("WORKSPACE", bazel7+`local_repository(name = "remote_coverage_tools", path = "third_party/coverage")`)
	c.configure(home, bazel7Flags)
}
