//go:build itest

package bazel

import (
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

// imageRules are the rules of a workspace whose actions say which root they see.
const imageRules = `[genrule(
    name = "g%%d" %% i,
    outs = ["%%d.txt" %% i],
    cmd = "(cat /which; ls /usr 2>/dev/null || echo no usr; echo %%d) > $@" %% i,
) for i in range(%d)]
`

// Bazel's genrules run in the image that container-image names, alone and in shifts. The terms once lacked the
// image's bytes, so that the farm refused every such action.
func TestBazelInAnImage(t *testing.T) {
	const rules = 24
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1")
	image, _ := f.AddImage("tools", farmtest.Busybox(t, "the image\n"))
	w := newWorkspace(t, 0)
	if err := os.Mkdir(filepath.Join(w.dir, "in"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(w.dir, "in", "BUILD"), fmt.Appendf(nil, imageRules, rules), 0o644); err != nil {
		t.Fatal(err)
	}
	round := 0
	build := func(image string) *exec.Cmd {
		return w.command("build", "--jobs=24", "--shell_executable=/bin/sh", "--remote_executor=grpc://"+f.File().Endpoints[0],
			"--remote_default_exec_properties=container-image=docker://"+image, fmt.Sprint("--action_env=ROUND=", round), "//in:all")
	}
	unknown := "sha256:" + strings.Repeat("7", 64)
	if out, err := build(unknown).CombinedOutput(); err == nil || !strings.Contains(string(out), "image "+unknown+" is not in the farm's store") {
		t.Errorf("with an unknown image Bazel ended with %v:\n%s", err, out)
	}
	// On a busy machine the first action takes too long for the others to be put into a shift.
	farmtest.Eventually(t, func() bool {
		round++
		if out, err := build(image).CombinedOutput(); err != nil || counted(string(out), "remote") != fmt.Sprint(rules) {
			t.Fatalf("%v:\n%s", err, out)
		}
		for i := range rules {
			if got, want := w.file(fmt.Sprintf("in/%d.txt", i)), fmt.Sprintf("the image\nno usr\n%d\n", i); got != want {
				t.Fatalf("action %d saw %q, want %q", i, got, want)
			}
		}
		var builds []client.Recent
		f.Ask(&builds, "status", "--key", filepath.Join(f.Dir, "keys", "local"))
		return slices.ContainsFunc(builds, func(b client.Recent) bool { return slices.Contains(b.Command, "gavel-shift") && b.Verdict == "agreed" })
	}, "no action was built in a shift")
}
