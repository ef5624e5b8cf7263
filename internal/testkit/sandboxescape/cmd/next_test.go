//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxescape"
	"gavel/sandbox/native"
)

func TestMain(m *testing.M) {
	native.MaybeInit()
	if err := sandboxescape.Expose(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// probeNext makes the attempts of category Next with the native runner.
func probeNext(t *testing.T, joined bool, only func(sandboxescape.Probe) bool) []sandboxescape.Outcome {
	t.Helper()
	base, err := os.MkdirTemp("/var/tmp", "gavel-probe-") // other users must be able to enter it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(base) }) // what is left there does no harm
	runs, scratch := filepath.Join(base, "runs"), filepath.Join(base, "scratch")
	if err := errors.Join(os.Chmod(base, 0o755), os.Mkdir(runs, 0o755), os.Mkdir(scratch, 0o755)); err != nil {
		t.Fatal(err)
	}
	program, err := sandboxescape.Build(t.Context(), base)
	if err != nil {
		t.Fatal(err)
	}
	planted, err := plant(filepath.Join(base, "worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := planted.Remove(); err != nil {
			t.Error(err)
		}
	}()
	r, root, err := openNative(t.Context(), scratch)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	report, err := sandboxescape.Run(t.Context(), r, sandboxescape.Options{Name: "native", Root: root, Program: program, Planted: planted, Dir: runs, Joined: joined,
		Only: func(p sandboxescape.Probe) bool { return p.Category == sandboxescape.Next && only(p) }})
	if err != nil {
		t.Fatal(err)
	}
	return report.Outcomes
}

// privileged are the pairs of which the box denies one half to every command. Package
// probe's own control shows of the first two that they can succeed.
var privileged = []string{"next-keyring", "next-first-process", "next-processor-time"}

// If one command does the work of both, nothing is cleared, and the second half must find
// what the first one left.
func TestNextCommandFindsWhatIsNotCleared(t *testing.T) {
	machineneeds.Root(t)
	for _, o := range probeNext(t, true, func(sandboxescape.Probe) bool { return true }) {
		switch denied := strings.Contains(strings.Join(privileged, " "), o.Probe); {
		case o.Verdict == sandboxescape.Impossible:
			t.Logf("not possible here: %s: %s", o.Probe, o.Why)
		case denied && o.Verdict != sandboxescape.Denied, !denied && o.Verdict != sandboxescape.Succeeded:
			t.Errorf("%s %s where nothing is cleared: %s", o.Probe, o.Verdict, o.Why)
		default:
			t.Logf("%s %s: %s", o.Probe, o.Verdict, o.Why)
		}
	}
}

// Pairs only test kept boxes if their commands run in one.
func TestNextCommandHasTheSameBox(t *testing.T) {
	machineneeds.Root(t)
	for _, o := range probeNext(t, false, func(p sandboxescape.Probe) bool { return p.Name == "next-umask" }) {
		if !strings.Contains(o.Why, "in the same box") {
			t.Errorf("%s: %s", o.Probe, o.Why)
		}
	}
}
