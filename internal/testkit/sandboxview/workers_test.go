//go:build linux

package sandboxview

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
)

// repository is the root of this module.
const repository = "../../.."

// view maps the names of facts to their values.
type view map[string]string

// spec has the fields of sandbox.Spec and inputcache.Options in which a run differs from the usual one.
type spec map[string]any

// worker says how the driver is started.
type worker struct {
	kind, runtime string
	user          uint32
	groups        []uint32
	habits        string // shell commands that run first
	driver        string // empty means today's
	oldKernel     bool   // a tmpfs takes no user attributes, as before Linux 6.6
}

// aUser has no privilege.
const aUser = 1000

// oddHabits change all that a worker inherits from the shell or unit that starts it.
const oddHabits = `umask 077; trap '' HUP INT QUIT PIPE USR1 TERM; exec 7</dev/null; export LANG=de_DE TZ=Asia/Tokyo
ulimit -S -n 1024; ulimit -S -s 4096; ulimit -S -t 9000; ulimit -S -f 9000000; ulimit -S -v 900000000; ulimit -S -d 900000000; ulimit -S -m 9000000; ulimit -S -l 32`

// bench is a directory that every user may read, with the driver, the inputs and the image.
type bench string

func (b bench) path(names ...string) string {
	return filepath.Join(string(b), filepath.Join(names...))
}

func newBench(t *testing.T) bench {
	t.Helper()
	machineneeds.Docker(t)
	machineneeds.Programs(t, "busybox", "runc", "crun")
	defer syscall.Umask(syscall.Umask(0o022))
	b := bench(must(os.MkdirTemp("", "gavel-view-")))
	t.Cleanup(func() { os.RemoveAll(string(b)) })
	check(os.Chmod(string(b), 0o755))
	write := func(name, content string, mode os.FileMode) {
		check(os.MkdirAll(filepath.Dir(b.path(name)), 0o755))
		check(os.WriteFile(b.path(name), []byte(content), mode))
	}
	for _, name := range []string{"in/data", "in/dir/file", "moved/file"} {
		write("inputs/"+name, "data\n", 0o644)
	}
	write("inputs/in/run", "#!/bin/sh\n", 0o755)
	check(os.Symlink("data", b.path("inputs/in/link")))
	for n := range 600 { // root's worker makes a volume of so many files
		write(fmt.Sprint("inputs/many/", n), "", 0o644)
	}
	layer := imageLayer(t)
	write("layer", string(layer), 0o644)
	write("config", string(sandboxtest.Image(t, layer).Config), 0o644)
	compile(t, ".", "./inside", b.path("inputs/inside"))
	compile(t, ".", "./driver", b.path("driver"))
	return b
}

func compile(t *testing.T, dir, program, to string) {
	t.Helper()
	c := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w", "-o", to, program)
	c.Dir, c.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", program, err, out)
	}
	check(os.Chmod(to, 0o755))
}

// imageLayer returns busybox, and below /srv a file of each kind, owner and mode.
func imageLayer(t *testing.T) []byte {
	t.Helper()
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatalf("needs busybox-static: %v", err)
	}
	var entries []sandboxtest.Entry
	add := func(name string, kind byte, mode int64, owner int, text string, attributes ...string) {
		e := sandboxtest.Entry{Header: tar.Header{Name: name, Typeflag: kind, Mode: mode, Uid: owner, Gid: owner, ModTime: time.Unix(1_600_000_000, 0), Linkname: text}}
		if kind == tar.TypeReg {
			e.Linkname, e.Content = "", text
		}
		if len(attributes) > 0 {
			e.PAXRecords = map[string]string{"SCHILY.xattr." + attributes[0]: attributes[1]}
		}
		entries = append(entries, e)
	}
	for _, dir := range []string{"bin", "etc", "srv", "srv/files"} {
		add(dir, tar.TypeDir, 0o755, 0, "")
	}
	add("bin/busybox", tar.TypeReg, 0o755, 0, string(must(os.ReadFile(busybox))))
	for _, tool := range []string{"sh", "cat", "cp", "id", "ls", "md5sum", "mkdir", "stat", "tar", "true"} {
		add("bin/"+tool, tar.TypeSymlink, 0o777, 0, "busybox")
	}
	const netRaw = "\x01\x00\x00\x02\x00\x20\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" // as setcap writes it
	add("etc/passwd", tar.TypeReg, 0o644, 0, "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")
	add("etc/hosts", tar.TypeReg, 0o644, 0, "127.0.0.1 image\n")
	add("srv/files/root", tar.TypeReg, 0o644, 0, "root\n", "user.note", "kept")
	add("srv/files/twin", tar.TypeLink, 0o644, 0, "srv/files/root")
	add("srv/files/link", tar.TypeSymlink, 0o777, 33, "root")
	add("srv/files/other", tar.TypeReg, 0o664, 1000, "other\n")
	add("srv/files/own", tar.TypeReg, 0o200, 65534, "own\n")
	add("srv/files/secret", tar.TypeReg, 0o640, 0, "secret\n", "user.note", "secret")
	add("srv/files/suid", tar.TypeReg, 0o6755, 0, "suid\n")
	add("srv/files/capable", tar.TypeReg, 0o755, 0, "capable\n", "security.capability", netRaw)
	add("srv/closed", tar.TypeDir, 0o050, 0, "")
	add("srv/closed/file", tar.TypeReg, 0o644, 0, "closed\n")
	add("srv/shared", tar.TypeDir, 0o3775, 50, "", "user.note", "directory")
	add("srv/shared/file", tar.TypeReg, 0o644, 0, "shared\n")
	return sandboxtest.Archive(t, entries...)
}

// look starts a worker, and returns the view of each run.
func (b bench) look(t *testing.T, w worker, specs ...spec) []view {
	t.Helper()
	dir := must(os.MkdirTemp(string(b), "worker-"))
	check(os.Chown(dir, int(w.user), int(w.user)))
	request := must(json.Marshal(spec{
		"Runner": spec{"Kind": w.kind, "Runtime": w.runtime, "Dir": dir},
		"Inputs": b.path("inputs"), "Config": b.path("config"), "Layer": b.path("layer"), "Specs": specs,
	}))
	if w.driver == "" {
		w.driver = b.path("driver")
	}
	c := exec.Command("sh", "-ec", "umask 022\n"+w.habits+"\nexec \"$0\"", w.driver)
	var complaints bytes.Buffer
	c.Dir, c.Stdin, c.Stderr = dir, bytes.NewReader(request), &complaints
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: w.user, Gid: w.user, Groups: w.groups}}
	output := c.Output
	if w.oldKernel {
		output = func() ([]byte, error) { return outputOnOldKernel(c) }
	}
	out, err := output()
	var views []view
	if err != nil || json.Unmarshal(out, &views) != nil || len(views) != len(specs) {
		t.Fatalf("%+v: %v\n%s", w, err, &complaints)
	}
	return views
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
