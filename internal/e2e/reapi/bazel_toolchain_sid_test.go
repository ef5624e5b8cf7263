package reapi

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

var (
	clientRoot  = flag.String("client-root", "", "the folder of clients-root, in which the clients of TestTheClientsCompilerDoesNotMatter run")
	debianImage = flag.String("debian-image", "debootstrap:bookworm?include=g++", "the source of that test's image; a copy in dir:DIR saves minutes")
)

// The farm has this machine's compiler, and an image with that of Debian 12. The clients have Bazel 7, and the compiler of
// sid or none.
func TestTheClientsCompilerDoesNotMatter(t *testing.T) {
	longtest.OnlyIn(t, "bazel7", *clientRoot != "")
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
		c.replace("MODULE.bazel", `include("//:cc.MODULE.bazel")`+"\n")
		c.replace("cc.MODULE.bazel", `bazel_dep(name = "rules_cc", version = "0.0.11", repo_name = "cc")`+"\n")
		if said := c.says("bazelrc --toolchain", 0); strings.Contains(said, "rules_cc") {
			t.Errorf("gavel does not find the included dependency: %s", said)
		}
		c.useToolchain()
		c.greenTwice("", onWorkers)
	})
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
