//go:build linux

package whyfailed

import (
	"slices"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

func TestExplain(t *testing.T) {
	for log, want := range map[string]string{
		"curl: (6) Could not resolve host: example.org":                                         "--fetch",
		"npm error code EAI_AGAIN":                                                              "--lock",
		"go: example.org/a@v1.0.0: dial tcp: lookup example.org on [::1]:53: refused":           "--lock",
		"Err:1 http://example.org/debian stable\n  Temporary failure resolving 'example.org'":   "--image",
		"go: go.mod requires go >= 1.99.0 (running go 1.26.8; GOTOOLCHAIN=local)":               "needs go 1.99.0 or newer",
		"go: download go1.99.1 for linux/amd64: dial tcp: lookup example.org":                   "needs go 1.99.1 or newer",
		"  CMake 9.1 or higher is required.  You are running version 3.25.1":                    "needs CMake 9.1 or newer",
		"meson.build:1:0: ERROR: Meson version is 1.0.1 but project requires >= 1.4":            "needs Meson 1.4 or newer",
		"configure.ac:1: error: Autoconf version 2.99 or higher is required":                    "needs Autoconf 2.99 or newer",
		"cc: error: unrecognized command-line option ‘-std=c2y’":                                "a newer compiler",
		"The source directory\n /build/third/zip\ndoes not contain a CMakeLists.txt file.":      "empty: third/zip. Run",
		"a.c:1:10: fatal error: unknown.h: No such file or directory":                           "empty: other/json, third/zip. Run",
		"fatal: not a git repository: /home/me/main/.git/worktrees/a":                           "--git",
		"fatal: unable to read " + strings.Repeat("a", 40):                                      "!/.git",
		"ld: final link failed: No space left on device":                                        "--disk",
		"sh: can't fork: Resource temporarily unavailable":                                      "--pids",
		"go: fork/exec /usr/bin/gcc: resource temporarily unavailable":                          "--pids",
		"gavel: the command reached its limit of 512 processes and threads":                     "--pids",
		"gavel: the command reached its disk limit of 1048576 bytes":                            "--disk",
		"cp: cannot stat 'x': No such file or directory":                                        "",
		"--- FAIL: TestServe\n dial tcp 127.0.0.1:80: connect: connection refused\nFAIL zip 1s": "",
	} {
		got := Explain(log, func() []string { return []string{"other/json", "third/zip"} })
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q is explained by %q, want %q", log, got, want)
		}
	}
}

func TestEmptySubmodules(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		".gitmodules":      "[submodule \"a\"]\r\n\tpath = full\r\n[submodule \"b\"]\r\n\tpath = third/zip\r\n",
		"full/.gitmodules": "[submodule \"c\"]\n\tpath = inner\n",
	})
	local, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	store := cas.InProcess{Store: local}
	root, _, err := tree.Upload(t.Context(), store, dir, tree.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := EmptySubmodules(t.Context(), store, root), []string{"inner", "third/zip"}; !slices.Equal(got, want) {
		t.Errorf("empty are %q, want %q", got, want)
	}
}
