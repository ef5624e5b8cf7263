//go:build linux

package native

import (
	"archive/tar"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// busyboxImage is the smallest image in which the contract's commands run.
func busyboxImage(t testing.TB) sandbox.Image {
	t.Helper()
	path, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal("a static busybox is needed: apt install busybox-static")
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	applets, err := exec.Command(path, "--list").Output()
	if err != nil {
		t.Fatal(err)
	}
	entries := []sandboxtest.Entry{
		{Header: tar.Header{Name: "bin/busybox", Mode: 0o755}, Content: string(program)},
		{Header: tar.Header{Name: "etc/passwd"}, Content: etcWritten["passwd"]},
		{Header: tar.Header{Name: "etc/hosts"}, Content: "127.0.0.1 localhost\n"},
		{Header: tar.Header{Name: "usr/bin", Typeflag: tar.TypeDir}},
		{Header: tar.Header{Name: "usr/bin/env", Typeflag: tar.TypeSymlink, Linkname: "../../bin/busybox"}},
	}
	for name := range strings.FieldsSeq(string(applets)) {
		if name != "busybox" {
			entries = append(entries, sandboxtest.Entry{Header: tar.Header{Name: "bin/" + name, Typeflag: tar.TypeSymlink, Linkname: "busybox"}})
		}
	}
	return sandboxtest.Image(t, sandboxtest.Archive(t, entries...))
}

// The contract must also hold in an image.
func TestContractInAnImage(t *testing.T) {
	machineneeds.Programs(t, "busybox")
	contractInAnImage(t, sandbox.Profile{})
}

func TestContractWithOneUser(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "busybox")
	contractInAnImage(t, sandbox.Profile{Number: 1, OneUser: true})
}

// profiled runs every command under one profile. A command may ask for a higher number.
type profiled struct {
	*Runner
	profile sandbox.Profile
}

func (p profiled) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s.Profile.OneUser = p.profile.OneUser
	s.Profile.Number = max(s.Profile.Number, p.profile.Number)
	return p.Runner.Run(ctx, s)
}

func contractInAnImage(t *testing.T, p sandbox.Profile) {
	img := busyboxImage(t)
	var r *Runner
	sandboxtest.Contract(t, sandboxtest.Config{
		New: func(t testing.TB) sandbox.Runner {
			r = openRunner(t, Config{ScratchDir: t.TempDir(), ImageDir: t.TempDir()})
			if _, err := r.TakeImage(context.Background(), img); err != nil {
				t.Fatal(err)
			}
			return profiled{r, p}
		},
		Root:            img.Root(),
		ForeignRoot:     "sha256:" + strings.Repeat("0", 64),
		ForeignRootSays: "add the image to the worker first",
		Leftovers:       func(t testing.TB) []string { return held(t, r) },
	})
}

// Commands of an account in the same image share a box, until the image is unpacked anew.
func TestCommandsInAnImageShareABox(t *testing.T) {
	machineneeds.Programs(t, "busybox")
	img := busyboxImage(t)
	r := openRunner(t, Config{ScratchDir: t.TempDir(), ImageDir: t.TempDir()})
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	if !needKept(t, r) {
		return
	}
	take := func() {
		t.Helper()
		if _, err := r.TakeImage(t.Context(), img); err != nil {
			t.Fatal(err)
		}
	}
	take()
	in := func(s *sandbox.Spec) { s.Root = img.Root() }
	first, _ := accountShell(t, r, "a", inBox, in)
	again := ""
	for range 5 { // now and then a box costs a new one: Go's runtime made a thread in it
		if again, _ = accountShell(t, r, "a", inBox+"; ls /tmp; echo x >/tmp/x", in); again == first {
			break
		}
		first = again
	}
	if again != first {
		t.Errorf("the next command says %q, and the one before %q", again, first)
	}
	if own, _ := accountShell(t, r, "a", inBox); own == first {
		t.Error("a command without the image runs in the same box")
	}
	dir, release, err := r.store.Acquire(img.Root())
	if err != nil {
		t.Fatal(err)
	}
	release()
	// As if it had been removed to make room, and taken again.
	if err := os.Rename(dir, dir+"-old"); err != nil {
		t.Fatal(err)
	}
	if err := exec.Command("cp", "-a", dir+"-old", dir).Run(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir + "-old"); err != nil {
		t.Fatal(err)
	}
	if later, res := accountShell(t, r, "a", inBox, in); later == first || res.ExitCode != 0 {
		t.Errorf("in the image that was taken again: %q %+v", later, res)
	}
}
