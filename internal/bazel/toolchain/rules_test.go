package toolchain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const dependency = `bazel_dep(name = "rules_cc", version = "0.2.17")`

func workspaceWith(t *testing.T, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	check(t, os.CopyFS(dir, tree))
	return dir
}

// Bazel 9 cannot load a package that calls the built-in cc_toolchain, and every build needs the package's platform.
func TestBazel9GetsRulesCCOrARefusal(t *testing.T) {
	const refused = ""
	for _, c := range []struct{ module, want string }{
		{dependency, "rules_cc"},
		{"bazel_dep(\n  repo_name='cc', # (short)\n  name='rules_cc',\n)", "cc"},
		{`bazel_dep(name = "rules_cc", repo_name = "")`, "rules_cc"},
		{"CC = 'rules_' + 'cc'\r\nbazel_dep(name = CC, dev_dependency = True)\r\n", "rules_cc"},
		{`include("//deps:cc.MODULE.bazel")`, "cc"},
		{`include(label = "//deps:cc.MODULE.bazel")`, "cc"},
		{`include("//:nested.MODULE.bazel")`, "cc"},
		{"", refused},
		{"# " + dependency, refused},
		{`'''` + dependency + `'''`, refused},
		{`# include("//deps:cc.MODULE.bazel")`, refused},
		{`include("//:cycle.MODULE.bazel")`, refused},
		{`include("//:missing.MODULE.bazel")` + "\ninclude()", refused},
		{`bazel_dep(name = "rules_cc", repo_name = None)`, refused},
		{`bazel_dep(name = "rules_cc_extra", repo_name = "rules_cc")` + "\n" + `git_override(name = "rules_cc")`, refused},
	} {
		dir := workspaceWith(t, map[string]string{
			".bazelversion":        "9.1.0\n",
			"MODULE.bazel":         c.module,
			"WORKSPACE":            `local_repository(name = "rules_cc", path = "cc")`,
			"deps/cc.MODULE.bazel": `bazel_dep(name = "rules_cc", repo_name = "cc")`,
			"nested.MODULE.bazel":  `include("//deps:cc.MODULE.bazel")`,
			"cycle.MODULE.bazel":   `include("//:cycle.MODULE.bazel")`,
		})
		early := CheckWorkspace(dir, func(text string) { t.Errorf("%q gives the warning %q", c.module, text) })
		_, err := Write(dir, imageTarget(), mustParse(t, gccAnswer))
		if c.want == refused {
			if _, missing := os.Stat(filepath.Join(dir, Dir)); early == nil || err == nil || missing == nil || !strings.Contains(early.Error(), dependency) {
				t.Errorf("%q is not refused before anything is written: %v, %v", c.module, early, err)
			}
			continue
		}
		check(t, early)
		check(t, err)
		if text := filesOf(t, dir)[buildFile]; !strings.Contains(text, `load("@`+c.want+`//cc:defs.bzl", "cc_toolchain")`) {
			t.Errorf("%q does not load the rule from %s:\n%s", c.module, c.want, text)
		}
	}
}

func TestBazelsVersionDecidesAboutBuiltInRules(t *testing.T) {
	for version, want := range map[string]string{
		"4.2.3": "accepted", "8.x\r\n": "accepted",
		"9": "refused", " 9.0.0rc1\n": "refused", "10.0.0-pre.20260101.1": "refused",
		"": "warned", "latest": "warned", "latest-1": "warned", "fork/5.0.0\n9.0.0": "warned", "7a" + strings.Repeat("0", 38): "warned",
	} {
		files := map[string]string{"WORKSPACE": ""}
		if version != "" {
			files[".bazelversion"] = version
		}
		got := "accepted"
		if err := CheckWorkspace(workspaceWith(t, files), func(string) { got = "warned" }); err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("a workspace without rules_cc for Bazel %q is %s, want %s", version, got, want)
		}
	}
}
