package clock

import (
	"os"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// reach is how this process accesses the memory of others. It uses process_vm_readv and
// process_vm_writev, which check each access as if the other process made it. If an outer
// filter refuses these, as Docker's own did until version 23, it uses files in /proc. These
// can also write to pages that the other process may only read, but only to that process's
// own memory.
type reach struct{ files bool }

// memoryOf returns the memory of one process, by the id of any of its threads.
func (r reach) memoryOf(pid int) remote { return remote{pid, r.files} }

// probe finds out how to access the memory of pid, which must be accessible to this user.
// If it fails here, every answer would fail.
func probe(pid int) (reach, unix.Errno) {
	var last unix.Errno
	for _, r := range []reach{{files: false}, {files: true}} {
		// The /proc of another namespace numbers other processes.
		if self, err := os.Readlink("/proc/self"); r.files && (err != nil || self != strconv.Itoa(os.Getpid())) {
			break
		}
		var nothing [1]byte // nothing is mapped at address 0
		_, last = r.memoryOf(pid).read(0, nothing[:])
		if isNothingThere(last) {
			last = r.memoryOf(pid).write(0, nothing[:])
		}
		if isNothingThere(last) {
			return r, 0
		}
	}
	return reach{}, last
}

// isNothingThere returns whether errno means that nothing is mapped at an address, rather
// than that access is refused.
func isNothingThere(errno unix.Errno) bool { return errno == unix.EFAULT || errno == unix.EIO }

// remote is the memory of one process.
type remote struct {
	pid   int
	files bool
}

// read fills b from address and returns how many bytes were readable.
func (r remote) read(address uint64, b []byte) (int, unix.Errno) {
	if r.files {
		return r.file(unix.SYS_PREAD64, unix.O_RDONLY, address, b)
	}
	return r.move(unix.SYS_PROCESS_VM_READV, address, b)
}

// write writes all of b to address, or returns an error. EPERM means that no process of
// this user may write to this one. Any other error means that the process itself cannot
// write to the address.
func (r remote) write(address uint64, b []byte) unix.Errno {
	var n int
	var errno unix.Errno
	if r.files {
		n, errno = r.file(unix.SYS_PWRITE64, unix.O_WRONLY, address, b)
	} else {
		n, errno = r.move(unix.SYS_PROCESS_VM_WRITEV, address, b)
	}
	if errno == 0 && n != len(b) { // a part of b would lie where nothing is mapped
		errno = unix.EFAULT
	}
	return errno
}

func (r remote) move(call uintptr, address uint64, b []byte) (int, unix.Errno) {
	here := unix.Iovec{Base: &b[0], Len: uint64(len(b))}
	there := unix.RemoteIovec{Base: uintptr(address), Len: len(b)}
	n, _, errno := unix.Syscall6(call, uintptr(r.pid), uintptr(unsafe.Pointer(&here)), 1, uintptr(unsafe.Pointer(&there)), 1, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// file makes one transfer through the process's /proc/PID/mem. It allocates nothing,
// because it runs at each answer, in programs without garbage collection.
func (r remote) file(call uintptr, mode int, address uint64, b []byte) (int, unix.Errno) {
	var path [32]byte // zeroed, so the path ends with a zero byte
	copy(path[len(strconv.AppendInt(append(path[:0], "/proc/"...), int64(r.pid), 10)):], "/mem")
	at := unix.AT_FDCWD
	fd, _, errno := unix.Syscall6(unix.SYS_OPENAT, uintptr(at), uintptr(unsafe.Pointer(&path[0])), uintptr(mode|unix.O_CLOEXEC), 0, 0, 0)
	if errno == unix.EACCES {
		errno = unix.EPERM
	}
	if errno != 0 {
		return 0, errno
	}
	n, _, errno := unix.Syscall6(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(address), 0, 0)
	unix.Close(int(fd))
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
