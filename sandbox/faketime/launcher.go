package faketime

import (
	"encoding/binary"
	"math"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// launcherName is the argv[0] by which a process knows that it is the launcher.
const launcherName = "gavel-launch"

// The launcher's descriptors: its end of the socket to PID 1, and then the command's three,
// from firstFile on.
const (
	launcherFD = 3
	firstFile  = 4
)

// stage is the setup step that the launcher has reached. It is the first byte of a message to PID 1, and none of its
// values is a printable character.
type stage byte

const (
	stageRequest   stage = 1 // the request did not arrive completely
	stagePrivilege stage = 2 // no_new_privs could not be set
	stageNotify    stage = 3 // the notifying filter was not installed
	stageListening stage = 4 // the notifying filter is installed; the message carries the listener, and PID 1 answers with one byte
	stageFiles     stage = 5 // the command's descriptors could not be put in place
	stageFilter    stage = 6 // the caller's filter was not installed
	stageExec      stage = 7 // the command could not be executed
)

// messageBytes is the length of a message: a stage and an errno.
const messageBytes = 5

// IsRole returns whether this process was started as the launcher.
func IsRole() bool { return len(os.Args) > 0 && os.Args[0] == launcherName }

// init keeps the launcher on its first thread, because PID 1 traces only that one.
// The lock in Main is too late for that, because Go may move main to another thread before it.
func init() {
	if IsRole() {
		runtime.LockOSThread()
	}
}

// Main runs the launcher, which becomes the command, and does not return. Call it only if
// IsRole returns true, from the main goroutine, before the program does anything else.
func Main() {
	// Filters and tracing belong to a thread, and exec keeps those of the thread that calls
	// it.
	runtime.LockOSThread()
	at, errno := launch()
	// If nobody reads this, PID 1 is gone, and this process ends with it.
	_ = reportStage(at, errno, -1)
	unix.Exit(1)
}

// launch receives a command from PID 1, installs the seccomp filters, and replaces this process with the command. It
// returns only if it fails, with the step that failed and the error.
func launch() (stage, unix.Errno) {
	// The command must not inherit any other descriptor that PID 1 left open.
	if unix.CloseRange(launcherFD, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) != nil { // before Linux 5.11
		for fd := launcherFD; fd < firstFile+3; fd++ {
			unix.CloseOnExec(fd)
		}
	}
	o, err := receiveRequest()
	if err != nil {
		return stageRequest, errnoOf(err)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return stagePrivilege, errnoOf(err)
	}
	listener, errno := listen()
	if errno != 0 {
		return stageNotify, errno
	}
	// From here until the command starts, nothing may ask for the time, because PID 1 may
	// not answer yet.
	if err := reportStage(stageListening, 0, listener); err != nil {
		return stageNotify, errnoOf(err)
	}
	unix.Close(listener)
	var goAhead [1]byte
	if err := readWhole(goAhead[:]); err != nil {
		return stageRequest, errnoOf(err)
	}
	for fd := range 3 {
		if err := unix.Dup3(firstFile+fd, fd, 0); err != nil {
			return stageFiles, errnoOf(err)
		}
	}
	if len(o.filter) > 0 {
		if _, errno := installFilter(o.filter, 0); errno != 0 {
			return stageFilter, errno
		}
	}
	// Package syscall restores the limit of open files, which Go raises.
	return stageExec, errnoOf(syscall.Exec(o.program, o.argv, o.env))
}

// listen installs the notifying filter on this thread and returns its listener.
func listen() (int, unix.Errno) {
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	// With this flag, only a fatal signal interrupts a call once PID 1 has received its
	// notification.
	listener, errno := installFilter(notifyFilter(), flags|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if errno == unix.EINVAL { // before Linux 5.19; there, an interrupted call asks again
		listener, errno = installFilter(notifyFilter(), flags)
	}
	return listener, errno
}

func installFilter(f []unix.SockFilter, flags uintptr) (int, unix.Errno) {
	program := unix.SockFprog{Len: uint16(len(f)), Filter: &f[0]}
	n, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	return int(n), errno
}

func receiveRequest() (launchRequest, error) {
	var head [4]byte
	if err := readWhole(head[:]); err != nil {
		return launchRequest{}, err
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > maxRequestBytes {
		return launchRequest{}, unix.E2BIG
	}
	body := make([]byte, n)
	if err := readWhole(body); err != nil {
		return launchRequest{}, err
	}
	return decodeRequest(body)
}

func readWhole(b []byte) error {
	for len(b) > 0 {
		n, err := unix.Read(launcherFD, b)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return err
		}
		if n == 0 {
			return unix.ECONNRESET
		}
		b = b[n:]
	}
	return nil
}

// reportStage tells PID 1 which setup step the launcher has reached, and its errno. It also sends the descriptor fd, unless
// that is -1.
func reportStage(at stage, errno unix.Errno, fd int) error {
	message := binary.LittleEndian.AppendUint32([]byte{byte(at)}, uint32(errno))
	var rights []byte
	if fd >= 0 {
		rights = unix.UnixRights(fd)
	}
	for {
		if err := unix.Sendmsg(launcherFD, message, rights, nil, unix.MSG_NOSIGNAL); err != unix.EINTR {
			return err
		}
	}
}

// errnoOf returns the errno in err, or EINVAL if err contains no errno.
func errnoOf(err error) unix.Errno {
	if errno, ok := err.(unix.Errno); ok {
		return errno
	}
	return unix.EINVAL
}
