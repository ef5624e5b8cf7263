package box

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/sandbox/syscallfilter"
)

// launchCapabilities are the capabilities that the first process keeps, to start a command as another user and to kill its
// leftover processes. The command loses them when its user changes.
const launchCapabilities = 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID | 1<<unix.CAP_KILL

// dropPrivileges drops all capabilities of this thread except those in kept, and blocks every way to gain new ones.
// Commands that the thread forks inherit this.
func dropPrivileges(kept uint32) error {
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return &setupError{"clearing ambient capabilities", err}
	}
	// The loop ends at the first number that this kernel does not know.
	for c := uintptr(0); ; c++ {
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err == unix.EINVAL {
			break
		} else if err != nil {
			return &setupError{"dropping capabilities", err}
		}
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	left := [2]unix.CapUserData{{Effective: kept, Permitted: kept}}
	if err := unix.Capset(&header, &left[0]); err != nil {
		return &setupError{"giving up capabilities", err}
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return &setupError{"giving up new privileges", err}
	}
	return nil
}

// filter blocks the system calls that package syscallfilter does not allow, normally for every thread of this process. The
// argument `polled` says that another thread enforces the memory limit by polling. That thread needs kcmp, which the
// filter blocks. So only the calling thread and its command then get the filter.
func filter(polled bool) error {
	flags := uintptr(unix.SECCOMP_FILTER_FLAG_TSYNC)
	if polled {
		flags = 0
	}
	if _, errno := install(syscallfilter.Program(), flags); errno != 0 {
		return &setupError{"filtering system calls", errno}
	}
	return nil
}

// hideGroups installs a seccomp filter that makes getgroups return 0, for this thread and the commands that it starts.
// The filter need not check a call's architecture, because the sandbox's main filter kills calls of other
// architectures.
func hideGroups() error {
	_, errno := install([]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_GETGROUPS, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}, 0)
	if errno != 0 {
		return &setupError{"hiding the worker's groups", errno}
	}
	return nil
}

func install(filter []unix.SockFilter, flags uintptr) (fd int, errno unix.Errno) {
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	r, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	return int(r), errno
}
