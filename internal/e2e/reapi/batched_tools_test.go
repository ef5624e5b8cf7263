package reapi

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// A tool of the workers is overwritten while the farm runs. Both caches served its old output for ever.
func TestReplacedToolEndsCachedResults(t *testing.T) {
	machineneeds.Root(t)
	tools := t.TempDir() // only the farm's processes see it as /usr/local/sbin
	install := func(version string) {
		if err := os.WriteFile(filepath.Join(tools, "tool"), []byte("#!/bin/sh\nprintf "+version+" >out\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	install("one")
	if err := os.Chmod(tools, 0o755); err != nil {
		t.Fatal(err)
	}
	f := farmtest.NewWrapped(t, []string{"unshare", "--mount", "sh", "-ec", `mount --bind "$1" /usr/local/sbin; shift; exec "$@"`, "sh", tools},
		"--private", "--workers", "3", "--coordinators", "1")
	r := dial(t, f.File().Endpoints[0])
	command, err := r.put(t.Context(), &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/usr/local/sbin/tool"}})
	if err != nil {
		t.Fatal(err)
	}
	action, err := r.put(t.Context(), &repb.Action{CommandDigest: command, InputRootDigest: r.root})
	if err != nil {
		t.Fatal(err)
	}
	builtOnce := func(version string) {
		t.Helper()
		for _, cached := range []bool{false, true} {
			a, err := r.run(t.Context(), action)
			if out := a.GetResult().GetOutputFiles(); err != nil || len(out) != 1 || out[0].Digest.Hash != cas.Of([]byte(version)).Hash || a.CachedResult != cached {
				t.Errorf("want %q with cached %v, got %v (%v)", version, cached, a, err)
			}
		}
		first := f.Submit("tool", "--cache").Report(client.ExitDone)
		if again := f.Submit("tool", "--cache").Report(client.ExitDone); again.Build != first.Build {
			t.Errorf("the result of tool %s is not cached", version)
		}
		dir := filepath.Join(t.TempDir(), "outputs")
		f.Cli(client.ExitDone, "download", first.Build, "-o", dir)
		if got, err := os.ReadFile(filepath.Join(dir, "out")); string(got) != version {
			t.Errorf("gavel submit --cache gives %q (%v), want %q", got, err, version)
		}
	}
	classes := func() (all []string) {
		var list []client.Worker
		f.Ask(&list, "worker", "list")
		for _, w := range list {
			all = append(all, w.Class)
		}
		return slices.Compact(all)
	}
	builtOnce("one")
	old := classes()
	if len(old) != 1 {
		t.Fatalf("the workers of one machine have the classes %v", old)
	}
	install("two")
	farmtest.Eventually(t, func() bool { now := classes(); return len(now) == 1 && now[0] != old[0] }, "one new class")
	builtOnce("two")
	f.Audits()
}
