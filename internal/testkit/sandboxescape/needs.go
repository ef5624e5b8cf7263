package sandboxescape

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// need checks whether the machine has what an attempt needs. It returns a sentence about
// what is missing, or "".
type need func() string

// path needs a file or device that only some kernels have.
func path(p string) need {
	return func() string {
		if _, err := os.Lstat(p); err != nil {
			return "this machine has no " + p
		}
		return ""
	}
}

// family needs a kind of socket that only some kernels have.
func family(f, kind, protocol int) need {
	return func() string {
		fd, err := unix.Socket(f, kind|unix.SOCK_CLOEXEC, protocol)
		if err == nil {
			unix.Close(fd)
			return ""
		}
		switch err {
		case unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT, unix.ESOCKTNOSUPPORT:
			return "this kernel has no sockets of that family"
		}
		return ""
	}
}

// fileSystem needs a kind of file system that only some kernels have.
func fileSystem(kind string) need {
	return func() string {
		b, err := os.ReadFile("/proc/filesystems")
		if err == nil && !strings.Contains(string(b), "\t"+kind+"\n") {
			return "this kernel has no " + kind
		}
		return ""
	}
}

// known needs a system call that only some kernels have. It makes the call to find out. The
// calls that are tested here do nothing with these arguments.
func known(number uintptr, arguments ...uintptr) need {
	return func() string {
		var a [3]uintptr
		copy(a[:], arguments)
		if _, _, errno := unix.Syscall(number, a[0], a[1], a[2]); errno == unix.ENOSYS {
			return "this kernel does not know the call"
		}
		return ""
	}
}

// hugePages needs huge pages, which few machines reserve.
func hugePages() string {
	b, err := os.ReadFile("/proc/sys/vm/nr_hugepages")
	if err != nil || strings.TrimSpace(string(b)) == "0" {
		return "this machine has no huge pages reserved"
	}
	return ""
}

// asRoot needs root, who must prepare the attempt.
func asRoot() string {
	if os.Getuid() != 0 {
		return fmt.Sprintf("user %d cannot prepare it", os.Getuid())
	}
	return ""
}
