//go:build itest

package bazel

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

var (
	clientRoot  = flag.String("client-root", "", "the folder of clients-root, in which the clients of TestTheClientsCompilerDoesNotMatter run")
	debianImage = flag.String("debian-image", "debootstrap:bookworm?include=g++", "the source of that test's image; a copy in dir:DIR saves minutes")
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

// The farm has this machine's compiler, and an image with that of Debian 12. The clients have Bazel 7, and the compiler of
// sid or none.
func TestTheClientsCompilerDoesNotMatter(t *testing.T) {
	if *clientRoot == "" {
		t.Skip("this test needs Debian sid: make bazel7 runs it")
	}
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	f.AddImage("cc:12", *debianImage)
	version := gccVersion(t, onThisMachine)
	onWorkers, inImage := "42 "+version+" redacted", "42 12.2.0 redacted"
	const withoutMake = " without make" // only the image lacks it

	t.Run("with sid's compiler and WORKSPACE", func(t *testing.T) {
		c := newClientInSid(t, f, "")
		c.useBazel7("/tmp")
		if own := gccVersion(t, c.on); own == version {
			t.Fatalf("the client and the workers both have gcc %s, so this test would show nothing", own)
		}
		c.says("bazel build //:sum", 1, "absolute path inclusion(s)", "the compilers differ", toolchainAdvice)
		c.useToolchain()
		c.greenTwice("", onWorkers)
		c.greenTwice("-c opt", onWorkers+" optimized")
		c.blamesNoCompiler()
		c.useToolchain("--image", "cc:12")
		c.greenTwice("-c dbg", inImage+withoutMake)
	})
	t.Run("without a compiler and with Bzlmod", func(t *testing.T) {
		c := newClientInSid(t, f, "gcc* g++* cc c++ cpp* as ar ld ld.bfd x86_64-linux-gnu-* aarch64-linux-gnu-*")
		c.useBzlmod()
		c.says("bazel build //:sum", 1, "has found none", toolchainAdvice)
		c.useToolchain("--image", "cc:12")
		f.AddImage("cc:12", farmtest.Busybox(t, "")) // the platform keeps the image that was asked
		c.greenTwice("-c opt", inImage+" optimized"+withoutMake)
		c.replace("MODULE.bazel", `bazel_dep(name = "rules_cc", version = "0.0.11")`+"\n")
		c.useToolchain()
		c.greenTwice("", onWorkers)
	})
}

func (c *compilingClient) useBazel7(home string) {
	c.replace("WORKSPACE", bazel7+`local_repository(name = "remote_coverage_tools", path = "third_party/coverage")`)
	c.configure(home, bazel7Flags)
}

// useBzlmod makes the workspace a module without dependencies. Debian's bazelrc has the modules that Bazel itself needs,
// except those that can be empty.
func (c *compilingClient) useBzlmod() {
	if err := os.Remove(filepath.Join(c.dir, "WORKSPACE")); err != nil {
		c.t.Fatal(err)
	}
	c.replace("MODULE.bazel", "")
	rc := "common --noenable_workspace --registry=file://%workspace%/third_party --lockfile_mode=off --repository_disable_download\n" +
		"common --override_repository=bazel_tools~remote_coverage_tools_extension~remote_coverage_tools=%workspace%/third_party/coverage\n"
	for _, name := range []string{"apple_support", "buildozer", "protobuf", "zlib"} {
		if err := os.Mkdir(filepath.Join(c.dir, "third_party", name), 0o755); err != nil {
			c.t.Fatal(err)
		}
		c.replace("third_party/"+name+"/MODULE.bazel", fmt.Sprintf("module(name = %q)\n", name))
		rc += fmt.Sprintf("common --override_module=%s=%%workspace%%/third_party/%[1]s\n", name)
	}
	c.configure("/tmp", rc)
}

// mountSid prepares the client's root in $2/root, and keeps its mounts until its input ends. The client's /tmp is $2, and its
// /mnt is the farm. Its /usr/bin lacks the files that match $4.
const mountSid = `
root=$1 home=$2 farm=$3 removed=$4
mkdir "$home/root"
cp "$0" "$home/gavel"
mount --bind -o ro "$root" "$home/root"
cd "$home/root"
mount --bind "$home" tmp
mount --bind "$farm" mnt
for dir in dev proc sys; do mount --rbind /$dir $dir; done
if [ -n "$removed" ]; then
	cp -a usr/bin "$home/bin"
	(cd "$home/bin" && rm -f $removed)
	mount --bind "$home/bin" usr/bin
fi
echo ready
read -r _ || true
`

// newClientInSid returns a client in the folder of -client-root. It shares this machine's network, and so reaches the farm.
// All its commands have one namespace for mounts, because Bazel would otherwise start a new server for each.
func newClientInSid(t *testing.T, f *farmtest.Farm, removed string) *compilingClient {
	c := newCompilingClient(t, f)
	holder := exec.Command("unshare", "--mount", "sh", "-euc", mountSid, c.gavel, *clientRoot, c.home, f.Dir, removed)
	holder.Stderr = os.Stderr
	in, out := must(holder.StdinPipe())(t), must(holder.StdoutPipe())(t)
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := holder.Wait(); err != nil {
			t.Errorf("mounting the client's folder: %v", err)
		}
	})
	must(bufio.NewReader(out).ReadString('\n'))(t)
	c.farm = "/mnt"
	c.gavel = "/tmp/gavel"
	c.enter = []string{
		"nsenter", "--mount", "--target", fmt.Sprint(holder.Process.Pid), "chroot", filepath.Join(c.home, "root"),
		"env", "-i", "-C", "/tmp/workspace", "PATH=/usr/bin", "HOME=/tmp", "USER=root",
	}
	return c
}
