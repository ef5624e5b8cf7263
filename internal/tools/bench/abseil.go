package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// abseilSources matches the files that the build abseil compiles: five of the library's directories, without their tests.
var (
	abseilSources = regexp.MustCompile(`^absl/(base|debugging|hash|numeric|strings)/.*\.cc$`)
	abseilTests   = regexp.MustCompile(`test|benchmark|print_hash_of`)
)

// abseilRules compile a real library with Bazel's own rules for C++. Each object file holds the salt, so the farm
// has none of them yet.
const abseilRules = `genrule(name="salted", srcs=["salt"], outs=["salt.h"], cmd="""printf 'static const char salt[] __attribute__((used)) = "%%s\\\\n";' $$(cat $<) >$@""")
cc_library(name="library", srcs=[%s], textual_hdrs=["salt.h"] + glob(["absl/**/*.h", "absl/**/*.inc"]), copts=["-include", "$(GENDIR)/salt.h"], linkstatic=True)
filegroup(name="objects", srcs=["library"], output_group="compilation_outputs")
genrule(name="abseil", srcs=["objects", "salt"], outs=["abseil.out"], cmd="cat $(SRCS) >$@")
`

// addAbseil adds Debian's source of Abseil and its rules to the files of a workspace. It returns the number of actions.
func addAbseil(ctx context.Context, files map[string]string) (actions int, err error) {
	dir, err := output(command(ctx, "sh", "internal/tools/scripts/abseil"))
	if err != nil {
		return 0, err
	}
	var sources []string
	err = addFiles(files, dir, "absl", func(name string) bool {
		if abseilSources.MatchString(name) && !abseilTests.MatchString(name) {
			sources = append(sources, fmt.Sprintf("%q", name))
			return true
		}
		return path.Ext(name) == ".h" || path.Ext(name) == ".inc"
	})
	if err != nil {
		return 0, err
	}
	files["BUILD"] += fmt.Sprintf(abseilRules, strings.Join(sources, ", "))
	// Bazel 4 would download its rules for C++.
	const stubs = "testdata/bazel"
	workspace, err := os.ReadFile(filepath.Join(stubs, "WORKSPACE"))
	if err != nil {
		return 0, err
	}
	files["WORKSPACE"] = string(workspace)
	return len(sources) + 2, addFiles(files, stubs, "third_party", func(string) bool { return true })
}

// addFiles adds the wanted files below root/dir, by their names below root.
func addFiles(files map[string]string, root, dir string, wanted func(name string) bool) error {
	from := os.DirFS(root)
	return fs.WalkDir(from, dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !wanted(name) {
			return err
		}
		text, err := fs.ReadFile(from, name)
		files[name] = string(text)
		return err
	})
}
