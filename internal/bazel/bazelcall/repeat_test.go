//go:build unix

package bazelcall

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/bazel/resultcheck"
)

// twoTests is a graph in which the test //:reader reads app, and the test //:other does not.
const twoTests = `{
"pathFragments": [{"id": 1, "label": "bazel-out"}, {"id": 2, "label": "app", "parentId": 1},
 {"id": 3, "label": "reader.log", "parentId": 1}, {"id": 4, "label": "other.log", "parentId": 1}],
"artifacts": [{"id": 2, "pathFragmentId": 2}, {"id": 3, "pathFragmentId": 3}, {"id": 4, "pathFragmentId": 4}],
"targets": [{"id": 2, "label": "//:app"}, {"id": 3, "label": "//:reader"}, {"id": 4, "label": "//:other"}],
"depSetOfFiles": [{"id": 1, "directArtifactIds": [2]}],
"actions": [{"targetId": 2, "mnemonic": "Make", "arguments": ["make"], "outputIds": [2]},
 {"targetId": 3, "mnemonic": "TestRunner", "inputDepSetIds": [1], "outputIds": [3]}, {"targetId": 4, "mnemonic": "TestRunner", "outputIds": [4]}]}`

// fakeBazel notes its command and targets. As Bazel's server does, it notices a deleted output only if it checks output files.
const fakeBazel = `#!/bin/sh
cd "$(dirname "$0")"
echo $1 $(cat targets) >>calls
case "$*" in *" --experimental_check_output_files"*) [ -e bazel-out/app ] || echo farm >bazel-out/app ;; esac
cp sample.json events.json
`

// A repair repeated the whole command line, and so each test whose result Bazel does not keep.
func TestARepairRunsOnlyTheTestsThatItConcerns(t *testing.T) {
	const buildAll = "build //:other //:reader\n"
	for name, c := range map[string]struct {
		app, deleted, want string
		readers            []string
	}{
		"a report":                     {"farm\n", "other.log", "test //:other\n", nil},
		"a file that comes back equal": {"farm\n", "app", buildAll, nil},
		"a file that changes":          {"local\n", "app", buildAll + "test //:reader\n", []string{"//:reader"}},
	} {
		dir := t.TempDir()
		at := func(name string) string { return filepath.Join(dir, name) }
		graph, err := resultcheck.ReadRunGraph(strings.NewReader(twoTests))
		err = errors.Join(err, os.Mkdir(at("bazel-out"), 0o755), os.WriteFile(at("bazel-out/app"), []byte(c.app), 0o644),
			os.WriteFile(at("sample.json"), []byte(sampleEvents), 0o644), os.WriteFile(at("bazel"), []byte(fakeBazel), 0o755))
		if err != nil {
			t.Fatal(err)
		}
		made := &Made{Events: &Events{Targets: []string{"//:other", "//:reader"}}, graph: graph}
		made.Run = resultcheck.Run{ExecRoot: dir, Tests: map[string][]string{"//:other": nil, "//:reader": nil}}
		b := &Bazel{Program: at("bazel"), Line: Line{Command: "test"}, Dir: dir, Stderr: t.Output()}
		done, err := b.Repeat(t.Context(), made, Again{Delete: []string{"bazel-out/" + c.deleted}})
		calls, _ := os.ReadFile(at("calls"))
		app, _ := os.ReadFile(at("bazel-out/app"))
		if err != nil || done.Status != 0 || string(calls) != c.want || !slices.Equal(done.Readers, c.readers) || string(app) != "farm\n" {
			t.Errorf("%s: the repair gives %+v and %v, with the file %q and the calls %q", name, done, err, app, calls)
		}
	}
}
