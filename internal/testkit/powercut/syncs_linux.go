package powercut

import (
	"fmt"
	"runtime"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// syncCalls are the system calls that wait for the disk. Pebble's sync_file_range only starts a write, and promises nothing.
var syncCalls = []uint32{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS}

// notification and response are struct seccomp_notif and struct seccomp_notif_resp of seccomp_unotify(2).
type (
	notification struct {
		id         uint64
		pid, flags uint32
		call, arch uint32
		pointer    uint64
		args       [6]uint64
	}
	response struct {
		id           uint64
		value        int64
		errno, flags uint32
	}
)

// WatchSyncs calls synced before each sync of this process returns, whichever library asks for it. The argument is a
// link to the open file or directory. The calls come one after the other, from a goroutine of their own.
//
// The watch cannot be ended, so the test needs a process of its own. Start it outside a bubble of testing/synctest.
// It needs Linux 5.19.
func WatchSyncs(synced func(link string)) error {
	listener, err := filterSyncs()
	if err != nil {
		return fmt.Errorf("watching the syncs of this process with seccomp: %w", err)
	}
	go func() {
		for {
			var n notification
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
			if errno == unix.EINTR || errno == unix.ENOENT { // a signal has come first, and the call is made again
				continue
			}
			if errno == 0 {
				synced("/proc/self/fd/" + strconv.Itoa(int(n.args[0])))
				r := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
				errno = respond(listener, &r)
			}
			if errno != 0 {
				panic(fmt.Errorf("watching the syncs of this process: %w", errno))
			}
		}
	}()
	return nil
}

func respond(listener uintptr, r *response) unix.Errno {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(r))); errno != unix.EINTR {
			return errno
		}
	}
}

// filterSyncs makes the syncs of all threads wait for an answer on the descriptor that it returns.
func filterSyncs() (listener uintptr, _ error) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the number of the call
	for i, call := range syncCalls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jt: uint8(len(syncCalls) - i)})
	}
	for _, action := range []uint32{unix.SECCOMP_RET_ALLOW, unix.SECCOMP_RET_USER_NOTIF} {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action})
	}
	runtime.LockOSThread() // both calls must come from one thread
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH |
		unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV // so that no signal makes a sync count twice
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}
