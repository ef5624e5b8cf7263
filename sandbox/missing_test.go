//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
)

// Earlier, if one of three outputs was not made, neither the result nor the log said which
// one.
func TestMissingOutputsAreNamed(t *testing.T) {
	work, input := t.TempDir(), t.TempDir()
	for _, p := range []string{"one", "bin/app", "src/three", "build/Report.PDF", "deep/er/lib.so.1", "app.c"} {
		for _, dir := range []string{work, input} {
			if dir == input && p != "src/three" && p != "app.c" {
				continue
			}
			if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, p)), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, p), []byte(p), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := os.Symlink("/build/one", filepath.Join(work, "link")); err != nil {
		t.Fatal(err)
	}
	dir, err := os.Open(work)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for out, want := range map[string]string{
		"two":             `the output "two" was not made`,
		"app":             `the output "app" was not made; the command made "bin/app"`,
		"three":           `the output "three" was not made`, // there is an input with this name
		"out/report.html": `the output "out/report.html" was not made; the command made "build/Report.PDF"`,
		"lib.so.1":        `the output "lib.so.1" was not made; the command made "deep/er/lib.so.1"`,
		"link":            `"link" is a symlink to "/build/one", an absolute path`,
	} {
		res := Result{Status: Exited}
		s := Spec{Outputs: []string{"one", out}, InputDir: input, OutputDir: t.TempDir()}
		if err := res.Collect(t.Context(), dir, s); err != nil {
			t.Fatal(err)
		}
		if res.Status != MissingOutput || !strings.HasPrefix(res.Detail, want) || !strings.HasPrefix(want, "\"") && res.Detail != want {
			t.Errorf("%s: status %d, says %s\nwant %s", out, res.Status, res.Detail, want)
		}
	}
	failed := Result{Status: Exited, ExitCode: 1}
	if err := failed.Collect(t.Context(), dir, Spec{Outputs: []string{"two"}, InputDir: input, OutputDir: t.TempDir()}); err != nil || failed.Detail != "" {
		t.Errorf("of a failure it says %q, %v", failed.Detail, err)
	}
}

func TestTheSearchForOutputsIsBounded(t *testing.T) {
	longtest.Slow(t)
	dir := manyFiles(t, maxLooked+500) // out/N/…, a thousand in each
	if err := os.MkdirAll(filepath.Join(dir.Name(), "out", "0", "z", "y", "late"), 0o755); err != nil {
		t.Fatal(err)
	}
	var many []string
	for i := range 15 {
		many = append(many, fmt.Sprintf("none-%02d", i))
	}
	res := Result{Status: Exited}
	if err := res.Collect(t.Context(), dir, Spec{Outputs: append(many, "late"), InputDir: t.TempDir(), OutputDir: t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(res.Detail, `"none-09" was not made; 6 more outputs were not made`) || strings.Contains(res.Detail, "late") {
		t.Errorf("says %s", res.Detail)
	}
}

func TestATestKeepsItsStatusAndItsOtherOutputs(t *testing.T) {
	work, out := t.TempDir(), t.TempDir()
	err := errors.Join(os.Mkdir(work+"/d", 0o755), os.WriteFile(work+"/d/kept", nil, 0o644), os.Symlink("gone", work+"/d/dangling"),
		os.Symlink("/usr/bin/python3", work+"/d/python"), os.Symlink("../../x", work+"/d/up"), os.Symlink("/build/d", work+"/l"))
	dir, openErr := os.Open(work)
	if err != nil || openErr != nil {
		t.Fatal(err, openErr)
	}
	defer dir.Close()
	res := Result{Status: Exited}
	err = res.Collect(t.Context(), dir, Spec{Outputs: []string{"d", "l"}, OutputDir: out, Optional: true, Wide: true, Test: true})
	if kept, _ := filepath.Glob(out + "/*/*"); err != nil || res.Status != Exited || strings.Join(kept, " ") != out+"/d/dangling "+out+"/d/kept" {
		t.Errorf("status %d, outputs %q, %v", res.Status, kept, err)
	}
	for _, want := range []string{`"d/python" is a symlink to "/usr/bin/python3"`, `"d/up" is a symlink to "../../x"`, `"l" is a symlink to "/build/d"`} {
		if !strings.Contains(res.Detail, want) {
			t.Errorf("%s lacks %s", res.Detail, want)
		}
	}
}

func TestNoLinkOfTheInputsIsFollowed(t *testing.T) {
	input, outside := t.TempDir(), t.TempDir()
	if err := errors.Join(os.WriteFile(outside+"/f", nil, 0o644), os.Symlink(outside, input+"/l")); err != nil {
		t.Fatal(err)
	}
	if c := (collector{spec: Spec{InputDir: input}}); c.wasInput("l/f") || !c.wasInput("l") {
		t.Error("the link is an input, and the file behind it is none")
	}
}
