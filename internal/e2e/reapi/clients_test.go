//lint:file-ignore SA1019 clients still send the fields of version 2.0

package reapi

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

const (
	imageName = "registry.example/team/tools:1"
	// unique prints something else in each run, as the duration of a test is.
	unique = "cat /proc/sys/kernel/random/uuid"
)

// toolsImage returns the OCI layout of an image with busybox, whose config sets PATH and TOOLS.
func toolsImage(t *testing.T) string {
	root, dir := strings.TrimPrefix(farmtest.Busybox(t, "the image\n"), "dir:"), t.TempDir()
	archive := filepath.Join(t.TempDir(), "layer.tar")
	must(exec.Command("tar", "-C", root, "-cf", archive, ".").Output())(t)
	base := must(mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: "amd64", RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{Env: []string{"PATH=/bin", "TOOLS=one"}},
	}))(t)
	image := must(mutate.AppendLayers(base, must(tarball.LayerFromFile(archive))(t)))(t)
	if err := must(layout.Write(dir, empty.Index))(t).AppendImage(image); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Each client builds for one account, and a colleague's takes the results from the cache. One of the two
// has a proxy and the other a token, and then they change places.
func TestClients(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1")
	f.Cli(client.ExitDone, "image", "add", imageName, toolsImage(t))
	keys := f.Colleagues("team", "ann", "ben")
	ways := []way{
		{name: "through a proxy", address: f.Proxy("--key", keys[0])},
		{name: "with a token", address: f.File().Endpoints[0], token: strings.TrimSpace(f.Cli(client.ExitDone, "keys", "token", "--key", keys[1]))},
	}
	var running sync.WaitGroup // t.Parallel would run only as many as there are processors
	for name, c := range map[string]struct {
		habits
		play func(first, colleague *user, own string)
	}{
		"reclient": {habits{instance: "projects/p/instances/default_instance", batchDigests: 4000, entryBytes: 80}, reclient},
		"Buck2":    {habits{instance: "main", zstd: true, metadata: true}, buck2},
		"Pants":    {habits{streamAbove: 1 << 20}, pants},
	} {
		running.Go(func() {
			for i, w := range ways {
				t.Run(name+" "+w.name, func(t *testing.T) {
					c.play(connect(t, w, c.habits), connect(t, ways[1-i], c.habits), t.Name())
				})
			}
		})
	}
	running.Wait()
	for _, key := range keys {
		f.Cli(client.ExitDone, "flaky", "--key", key) // no test counts as an action that does not reproduce
	}
	f.Audits()
}

// reclient compiles in a directory below the input root, names its compiler relative to that, and sends no
// environment. It reads all small outputs in full batches.
func reclient(first, colleague *user, own string) {
	const compiler = `#!/bin/sh
cat $1 > obj/a.o || exit 1
echo "$TOOLS $(cat /which)" > ../../gen/a.h
mkdir -p parts; for i in 1 2 3 4 5 6 7 8; do busybox yes $i | busybox head -c $2 > parts/$i; done
echo 'a.cc:1: warning' >&2
`
	part := int(first.batchBytes/8 - first.entryBytes)
	compile := func(source, silo string) clientAction {
		p := platform("OSFamily=Linux", "Pool=default", "cache-silo="+silo, "reproxy-version=0.185.0", "dockerReuse=true", "label:action_default=1")
		return newJob(&repb.Action{Platform: p, Timeout: durationpb.New(time.Hour)}, &repb.Command{
			Arguments: []string{"../../tools/cc", source, fmt.Sprint(part)}, WorkingDirectory: "out/Default", Platform: p,
			OutputPaths: []string{"../../gen/a.h", "obj/a.dwo", "obj/a.o", "parts"},
		}, fileSet{"tools/cc": compiler, "a.cc": own, "out/Default": nil})
	}
	want := seen{stderr: "a.cc:1: warning\n", outputs: fileSet{"obj/a.o": own, "../../gen/a.h": "one the image\n"}}
	for i := 1; i <= 8; i++ {
		want.outputs[fmt.Sprint("parts/", i)] = strings.Repeat(fmt.Sprintln(i), part)[:part]
	}
	first.sees(first.build(compile("../../a.cc", "main")), want)
	colleague.sees(colleague.hit(compile("../../a.cc", "main")), want)
	colleague.misses(compile("../../a.cc", "release"), "of another silo")

	broken := compile("b.cc", "main")
	first.sees(first.build(broken), seen{exit: 1, stderr: "cat: can't open 'b.cc': No such file or directory\n", outputs: fileSet{"obj/a.o": ""}})
	colleague.misses(broken, "of a command that failed")
}

// Buck2 has the platform only in the command, and does not sort outputs. It fills a batch by the sizes of
// its blobs alone, and compresses what is larger than a batch. Its outputs are often trees of links to inputs.
func buck2(first, colleague *user, own string) {
	const size = 1024
	small := blobs{}
	for i := range first.batchBytes/size + 1 {
		small.add(fmt.Appendf(nil, "%*s", size, fmt.Sprint(own, i)))
	}
	first.upload(small)

	const out = "buck-out/v2/gen/root/"
	large := strings.Repeat(own, int(first.batchBytes)/len(own)+1)
	action := func(script string, outputs ...string) clientAction {
		return newJob(&repb.Action{}, &repb.Command{
			Arguments: []string{"sh", "-c", script}, OutputPaths: outputs, Platform: platform("OSFamily=linux"),
			EnvironmentVariables: environment("BUCK_SCRATCH_PATH=buck-out/v2/tmp/root", "TOOLS=two"),
		}, fileSet{"src/large": large, out + "headers/large": link("../../../../../src/large")})
	}
	copies := action("cd "+out+"; cat headers/large > z; mkdir tree; busybox ln -s ../z tree/z; busybox ln -s z last; echo $TOOLS", out+"z", out+"tree", out+"last")
	want := seen{stdout: "two\n", outputs: fileSet{out + "z": large, out + "tree/z": link("../z"), out + "last": link("z")}}
	first.sees(first.build(copies), want)
	colleague.sees(colleague.hit(copies), want)

	// A test is an action without outputs.
	if got := first.see(first.build(action(unique + "; echo FAILED >&2; exit 101"))); got.exit != 101 || len(got.stdout) != 37 || got.stderr != "FAILED\n" {
		first.t.Errorf("of a failing test the client sees %#v", got)
	}

	// With allow_cache_upload it stores what it has built itself.
	local, made := action("cat src/large > o", "o"), blobs{}
	result := &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: "o", Digest: made.add([]byte(own))}}, ExecutionMetadata: &repb.ExecutedActionMetadata{}}
	first.upload(made)
	must(first.cache.UpdateActionResult(first.ctx, &repb.UpdateActionResultRequest{InstanceName: first.instance, ActionDigest: local.digest, ActionResult: result}))(first.t)
	first.sees(first.hit(local), seen{outputs: fileSet{"o": own}})
}

// Pants looks up first, and then always executes with skip_cache_lookup. It starts commands through a script
// among the inputs, takes the whole input root as an output, and parses standard output.
func pants(first, colleague *user, own string) {
	const wrapper = "#!/bin/sh\nexec \"$@\"\n"
	process := func(name, tool string, outputs []string, args ...string) clientAction {
		return newJob(&repb.Action{}, &repb.Command{
			Arguments: append([]string{"./__pants_wrapper__", "./" + name}, args...), OutputPaths: outputs, Platform: platform("OSFamily=linux"),
			EnvironmentVariables: environment("PANTS_CACHE_KEY_EXECUTION_STRATEGY=remote_execution", "PANTS_CACHE_KEY_TARGET_PLATFORM=linux_x86_64"),
		}, fileSet{"__pants_wrapper__": wrapper, name: tool, "src/a.py": own})
	}
	run := func(j clientAction) *repb.ActionResult {
		first.misses(j, "of a new action")
		return first.result(first.start(first.ctx, j, true))
	}
	const parser = "#!/bin/sh\necho 'a warning' >&2; printf '{\"imports\": []}'; echo made > src/b.py\n"
	parse := process("tool", parser, []string{"."})
	want := seen{stdout: `{"imports": []}`, stderr: "a warning\n", outputs: fileSet{"__pants_wrapper__": wrapper, "tool": parser, "src/a.py": own, "src/b.py": "made\n"}}
	first.sees(run(parse), want)
	colleague.sees(colleague.hit(parse), want)

	const report = "src.a_test.py.tests.xml"
	pytest := process("pytest_runner.pex_pex_shim.sh", "#!/bin/sh\nprintf '\"1 passed in %s\"' $("+unique+") | busybox tee "+report+"\n", []string{"extra-output", report}, "--junit-xml="+report)
	got := first.see(run(pytest))
	if got.exit != 0 || !json.Valid([]byte(got.stdout)) || got.outputs[report] != got.stdout {
		first.t.Errorf("of a test the client sees %#v", got)
	}
	cached := colleague.hit(pytest)

	// A report that was left at the farm is an input of a later action. Nobody has compared it, and nobody uploads it.
	summary := newJob(&repb.Action{}, &repb.Command{Arguments: []string{"cat", report}, Platform: platform()}, fileSet{report: cached.OutputFiles[0].Digest})
	colleague.sees(colleague.build(summary), seen{stdout: got.stdout})
	colleague.sees(cached, got)
}
