//go:build linux

package rebuild

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// If the sandbox or the directories could not be made, a rebuild once ended in a panic and did
// not give the reason.
func TestRebuildThatCannotBeginSaysWhy(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing", "file")
	for says, f := range map[string]LocalFlags{
		"writing the log":              {Sandbox: "native", log: missing},
		"creating a work directory":    {Sandbox: "native", work: "/dev/null"},
		"starting the oci sandbox":     {Sandbox: "oci", runtime: missing},
		`--sandbox "chroot": want one`: {Sandbox: "chroot"},
	} {
		if b, err := f.Open(t.Context()); b != nil || err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("want an error of %q, got %v", says, err)
		}
	}
}

// A job often shares its name with a directory or a script of the project, which gavel rebuild could only refuse.
func TestRebuildPrefersAJobToFilesThatItCannotUse(t *testing.T) {
	t.Chdir(t.TempDir())
	jobs := ""
	for _, name := range []string{"test", "lint", "check", "dist"} {
		jobs += "[jobs." + name + "]\ncommand = 'true'\n"
	}
	proof := []byte("gavel-proof\n\x7f") // the first bytes of a release's proof
	err := errors.Join(os.WriteFile("gavel.toml", []byte(jobs), 0o600), os.WriteFile("check", []byte("#!/bin/sh\n"), 0o700),
		os.Mkdir("test", 0o700), os.Mkdir("dist", 0o700), os.WriteFile("dist/release.proof", proof, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	var f rebuildFlags
	for name, want := range map[string]bool{"test": true, "lint": true, "check": true, "dist": false, "other": false} {
		if f.namesJob(name) != want {
			t.Errorf("%s counts as a job: %v", name, !want)
		}
	}
	f.release.Tag = "v1"
	if f.namesJob("check") {
		t.Error("a file of a release counts as a job")
	}
}
