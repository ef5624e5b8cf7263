//go:build linux

package sandboxview

import (
	"fmt"
	"os/exec"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Before Linux 6.6 the native runner shows a copy of the inputs in place of an overlay.
func TestBuildsSeeTheSameOnAnOldKernel(t *testing.T) {
	b, rows := newBench(t), readTable(t)
	tmpfs := fmt.Sprintf("%x", unix.TMPFS_MAGIC)
	for _, p := range profiles(t) {
		if p.Number == 2 { // it shows inputs as number 1 does
			continue
		}
		s := under(p)
		try := func(who string, w worker, specs ...spec) {
			usual := b.look(t, w, specs...)
			w.oldKernel = true
			for i, got := range b.look(t, w, specs...) {
				what := fmt.Sprintf("%s with %v", who, specs[i])
				if copied := got["mount /build type"] == tmpfs; copied == (specs[i]["OnDisk"] == true) {
					t.Fatalf("%s: /build has the type %s. Only a build without a disk must get a copy", what, got["mount /build type"])
				}
				rows.compare(t, what, usual[i], got, oldKernel)
			}
		}
		try("root", worker{kind: "native"}, s, s.onHost().with("Account", "a"), s.with("OnDisk", true))
		if p.OneUser {
			try("a user", worker{kind: "native", user: aUser}, s)
		}
	}
}

// outputOnOldKernel is c.Output under a filter that refuses the attribute with which the runner tries a tmpfs.
// A filter cannot see a file's file system, so it knows that call by its value of one byte. Images on disk keep their attributes.
func outputOnOldKernel(c *exec.Cmd) (out []byte, err error) {
	const (
		load, equal, end = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
		call, size       = 0, 16 + 3*8 // offsets in struct seccomp_data
	)
	filter := []unix.SockFilter{
		{Code: load, K: call}, {Code: equal, K: unix.SYS_FSETXATTR, Jf: 3},
		{Code: load, K: size}, {Code: equal, K: 1, Jf: 1},
		{Code: end, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EOPNOTSUPP)},
		{Code: end, K: unix.SECCOMP_RET_ALLOW},
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // without an end, so that the filter ends with the thread
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
			err = errno
			return
		}
		out, err = c.Output()
	}()
	<-done
	return out, err
}
