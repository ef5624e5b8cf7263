package faketime

import (
	"os"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// memoryAccess selects how this process reads and writes the memory of other processes. It normally uses process_vm_readv and
// process_vm_writev, which respect the other process's page permissions. If an outer seccomp filter refuses these
// calls, as Docker's did until version 23, it uses /proc/PID/mem. That file can also write to read-only pages, but only
// within that process's own memory.
type memoryAccess struct{ files bool }

// memoryOf returns the memory of one process, by the id of any of its threads.
func (r memoryAccess) memoryOf(pid int) remote { return remote{pid, r.files} }

// probe finds a way to access the memory of pid, which must be accessible to this user. If there is none, the simulated
// clock cannot work.
func probe(pid int) (memoryAccess, unix.Errno) {
	var last unix.Errno
	for _, r := range []memoryAccess{{files: false}, {files: true}} {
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
	return memoryAccess{}, last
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
		return r.transferByFile(unix.SYS_PREAD64, unix.O_RDONLY, address, b)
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
		n, errno = r.transferByFile(unix.SYS_PWRITE64, unix.O_WRONLY, address, b)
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

// transferByFile reads or writes the process's memory once through /proc/PID/mem. It allocates nothing, because it runs for every
// clock call, in programs without garbage collection.
func (r remote) transferByFile(call uintptr, mode int, address uint64, b []byte) (int, unix.Errno) {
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
