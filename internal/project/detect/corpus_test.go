//go:build linux

package detect_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// The commands that gavel proposes work with the real tools: the build makes its outputs, and the
// tests pass in a fresh copy and write their reports.
func TestCorpusBuilds(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "cargo", "cmake", "meson", "automake", "npm", "bazel")
	for _, e := range readExamples(t, "testdata/corpus.txtar") {
		t.Run(e.name, func(t *testing.T) {
			t.Parallel()
			build, test := t.TempDir(), t.TempDir()
			files.Write(t, build, e.files)
			files.Write(t, test, e.files)
			p, err := detect.Look(build)
			if err != nil || p.Test == nil {
				t.Fatalf("found %+v, %v; want a project with tests", p, err)
			}
			makes(t, build, p.Command, p.Outputs)
			makes(t, test, p.Test.Command, p.Test.Reports)
		})
	}
}

// makes runs a command in dir, and fails unless it leaves the paths.
func makes(t *testing.T, dir string, command, paths []string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), command[0], command[1:]...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", detect.Line(command), err, out)
	}
	for _, p := range paths {
		if _, err := os.Stat(filepath.Join(dir, p)); err != nil {
			t.Errorf("after %s: %v", detect.Line(command), err)
		}
	}
}
