// Package containertest has what tests of container runners have in common: images that are
// made during the test, and the cgroups that crun needs. It starts no engine, downloads
// nothing and knows no runner. Its images contain busybox's tools.
package containertest

import (
	"archive/tar"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// Busybox returns an image with this machine's static busybox and the entries in more. It
// has none of the directories on which a runner mounts.
func Busybox(tb testing.TB, more ...sandboxtest.Entry) sandbox.Image {
	tb.Helper()
	machineneeds.Programs(tb, "busybox")
	path, err := exec.LookPath("busybox")
	if err != nil {
		tb.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	applets, err := exec.Command(path, "--list").Output()
	if err != nil {
		tb.Fatal(err)
	}
	entries := []sandboxtest.Entry{
		directory("bin"), directory("root"), directory("usr"), directory("usr/bin"), directory("var"),
		{Header: tar.Header{Name: "bin/busybox", Mode: 0o755}, Content: string(program)},
	}
	for applet := range strings.FieldsSeq(string(applets)) {
		if applet != "busybox" {
			entries = append(entries, Symlink("bin/"+applet, "busybox"))
		}
	}
	return sandboxtest.Image(tb, sandboxtest.Archive(tb, append(entries, more...)...))
}

// Hostile returns a Busybox image that has obstacles in the places where a runner mounts:
// links out of the root, files instead of directories, and directories with files.
func Hostile(tb testing.TB) sandbox.Image {
	tb.Helper()
	return Busybox(tb, Symlink("proc", "/etc"), Symlink("tmp", "../../../tmp"), Symlink("build", "/root"),
		sandboxtest.Entry{Header: tar.Header{Name: "dev", Mode: 0o644}, Content: "a file\n"},
		directory("sys"), sandboxtest.Entry{Header: tar.Header{Name: "sys/of-the-image"}, Content: "x"},
		directory("etc"), Symlink("etc/resolv.conf", "/root/nowhere"), Symlink(".gavel-init", "/bin/false"))
}

func directory(name string) sandboxtest.Entry {
	return sandboxtest.Entry{Header: tar.Header{Typeflag: tar.TypeDir, Name: name + "/"}}
}

// Symlink returns an entry for a symlink.
func Symlink(name, target string) sandboxtest.Entry {
	return sandboxtest.Entry{Header: tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target, Mode: 0o777}}
}
