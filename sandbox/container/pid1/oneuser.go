package pid1

import (
	"fmt"
	"math"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// In a user namespace with one user, the kernel refuses every other user and group as invalid. An engine's container has
// no such namespace, so a filter of system calls gives the same answers.

// idCall is a system call with arguments that are ids of users or groups.
type idCall struct {
	number uint32
	ids    []uint32 // the positions of those arguments
}

var idCalls = append([]idCall{
	{unix.SYS_FCHOWN, []uint32{1, 2}}, {unix.SYS_FCHOWNAT, []uint32{2, 3}},
	{unix.SYS_SETUID, []uint32{0}}, {unix.SYS_SETREUID, []uint32{0, 1}}, {unix.SYS_SETRESUID, []uint32{0, 1, 2}},
	{unix.SYS_SETGID, []uint32{0}}, {unix.SYS_SETREGID, []uint32{0, 1}}, {unix.SYS_SETRESGID, []uint32{0, 1, 2}},
}, nativeIDCalls...)

// oneUserFilter returns a seccomp filter that simulates a system with one user. getgroups returns no groups, and calls
// with a user or group id other than `own` fail with EINVAL. It relies on the container's filter to check the
// architecture.
func oneUserFilter(own uint32) []unix.SockFilter {
	const (
		numberAt, argumentsAt = 0, 16          // in struct seccomp_data; an id is the low half of its argument, which comes first
		unchanged             = math.MaxUint32 // the id -1
	)
	load := func(at uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: at}
	}
	answer := func(k uint32) unix.SockFilter { return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: k} }
	skip := func(k uint32, ifEqual, otherwise int) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: k, Jt: uint8(ifEqual), Jf: uint8(otherwise)}
	}
	allow := answer(unix.SECCOMP_RET_ALLOW)
	filter := []unix.SockFilter{load(numberAt), skip(unix.SYS_GETGROUPS, 0, 1), answer(unix.SECCOMP_RET_ERRNO)}
	for _, call := range idCalls {
		var checks []unix.SockFilter
		for _, at := range call.ids {
			checks = append(checks, load(argumentsAt+8*at), skip(own, 2, 0), skip(unchanged, 1, 0), answer(unix.SECCOMP_RET_ERRNO|uint32(unix.EINVAL)))
		}
		checks = append(checks, allow)
		filter = slices.Concat(filter, []unix.SockFilter{skip(call.number, 0, len(checks))}, checks)
	}
	return append(filter, allow)
}

// showOneUser installs oneUserFilter on this thread.
func showOneUser() error {
	filter := oneUserFilter(uint32(os.Getuid()))
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("hiding other users and groups: %w", errno)
	}
	return nil
}
