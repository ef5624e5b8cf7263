package faketime

import (
	"encoding/binary"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Threads is how many extra threads PID 1 needs to simulate a clock. LauncherThreads is how many threads the launcher
// has; they end before the command starts. Process limits must allow for both.
const (
	Threads         = 1 + spareThreads
	LauncherThreads = 6 // five, as measured
)

// spareThreads is how many idle threads are created before the command starts. The Go runtime needs another thread when
// two are blocked in the kernel. It would crash if the command had used up the process limit by then.
const spareThreads = 3

// Settle makes n spare threads, which the Go runtime uses later instead of new ones.
func Settle(n int) {
	var ready, ended sync.WaitGroup
	release := make(chan struct{})
	for range n {
		ready.Add(1)
		ended.Go(func() {
			runtime.LockOSThread() // a thread of its own, idle afterwards
			defer runtime.UnlockOSThread()
			ready.Done()
			<-release
		})
	}
	ready.Wait()
	close(release)
	ended.Wait()
}

// Command describes the program that Start runs. The program inherits the caller's working directory, umask, limits,
// user and capabilities, and becomes the leader of a new session.
type Command struct {
	Program   string     // the path for execve, which is not looked up in PATH
	Argv, Env []string   // Argv has at least the command's name; Env is the whole environment
	Files     [3]uintptr // standard input, output and error; the command gets no other
	// Filter is an additional seccomp filter for the command. None is installed if it is
	// empty. Calls that it refuses stay refused, whatever this package's own filter does.
	Filter []unix.SockFilter
	// Launcher is the path of a program whose main calls Main when IsRole returns true.
	// Empty means /proc/self/exe, which also works when the program's file is not visible.
	Launcher string
}

// SetupError means that the clock could not be set up. The command did not run.
type SetupError struct {
	What string // what was being done, and how a person can fix it if possible
	Err  error
}

func (e *SetupError) Error() string { return "setting the clock: " + e.What + ": " + e.Err.Error() }

// Unwrap returns the kernel's error.
func (e *SetupError) Unwrap() error { return e.Err }

// Start starts c with a clock that shows s. If c cannot be executed, the error is execve's
// syscall.Errno, as from syscall.ForkExec. Any other error is a *SetupError. The caller
// must be the first process of its PID namespace or a subreaper, must have no other child,
// and must call Wait from the same goroutine, which Start locks to its thread.
func Start(s Setting, c Command) (*Tree, error) {
	runtime.LockOSThread()
	if len(c.Argv) == 0 {
		return nil, &SetupError{"checking the command", unix.EINVAL}
	}
	Settle(spareThreads)
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, &SetupError{"making a socket", err}
	}
	defer unix.Close(pair[0])
	end := uintptr(pair[1])
	program := c.Launcher
	if program == "" {
		program = "/proc/self/exe"
	}
	pid, err := syscall.ForkExec(program, []string{launcherName}, &syscall.ProcAttr{
		// The command's own variables could change how the launcher's Go runtime works.
		Env: []string{"GOGC=off", "GOMAXPROCS=1"},
		// If the launcher crashes, its messages must not get into the command's log.
		Files: []uintptr{end, end, end, end, c.Files[0], c.Files[1], c.Files[2]},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	unix.Close(pair[1])
	if err != nil {
		return nil, &SetupError{"starting " + program + " as launcher", err}
	}
	t := &Tree{command: pid, face: newSimulatedClock(s), waits: map[int]savedArgument{}}
	if err := t.launch(pair[0], launchRequest{c.Program, c.Argv, c.Env, c.Filter}); err != nil {
		return nil, err
	}
	return t, nil
}

// launch drives the newly started launcher until the command is about to execute its first instruction. If that fails,
// the launcher is ended.
func (t *Tree) launch(socket int, o launchRequest) error {
	if err := t.prepare(socket, o); err != nil {
		t.discard()
		return err
	}
	for !t.started {
		pid, _, err := t.next()
		if err != nil {
			return &SetupError{"waiting for the launcher", err}
		}
		if pid == t.command {
			at, errno, _, err := receiveStage(socket)
			if err == nil && at == stageExec {
				return errno
			}
			return launcherFailure(at, errno, err)
		}
	}
	return nil
}

// discard kills the launcher and reaps it.
func (t *Tree) discard() {
	_ = unix.Kill(t.command, unix.SIGKILL) // it may have ended already
	for {
		if pid, _, err := t.next(); err != nil || pid == t.command {
			return
		}
	}
}

// prepare drives the launcher to the point where it only has to install the command's filter and call execve.
func (t *Tree) prepare(socket int, o launchRequest) error {
	if err := sendWhole(socket, o.append(nil)); err != nil {
		return &SetupError{"sending the command to the launcher", err}
	}
	at, errno, listener, err := receiveStage(socket)
	if err != nil || at != stageListening || listener < 0 {
		return launcherFailure(at, errno, err)
	}
	if err := t.attach(); err != nil {
		unix.Close(listener)
		return err
	}
	go serveTime(listener, t.face, t.reach)
	if err := sendWhole(socket, []byte{1}); err != nil {
		return &SetupError{"releasing the launcher", err}
	}
	return nil
}

// attach starts to trace the launcher and finds out how to access its memory.
func (t *Tree) attach() error {
	if errno := seize(t.command); errno != 0 {
		return &SetupError{"tracing the command (this takes kernel.yama.ptrace_scope 0 or 1, an outer filter that allows ptrace, and a readable program file)", errno}
	}
	var errno unix.Errno
	if t.reach, errno = probe(t.command); errno != 0 {
		return &SetupError{"reaching the command's memory (an outer filter must allow process_vm_readv and process_vm_writev, or /proc must belong to this PID namespace)", errno}
	}
	return nil
}

// launcherFailure returns the error for a failure that the launcher reported, or for a launcher that ended without a
// report.
func launcherFailure(at stage, errno unix.Errno, err error) error {
	what := map[stage]string{
		stageRequest:   "reading the order in the launcher",
		stagePrivilege: "giving up new privileges",
		stageNotify:    "installing the filter that notifies gavel of clock calls (this takes Linux 5.5 or later with seccomp filters, and an outer sandbox without a seccomp listener of its own)",
		stageFiles:     "placing the command's descriptors",
		stageFilter:    "installing the command's filter",
	}[at]
	if err == nil && what != "" {
		return &SetupError{what, errno}
	}
	if err == nil { // this was output of the Go runtime as it ended
		err = unix.EPROTO
	}
	return &SetupError{"waiting for the launcher's report", err}
}

// receiveStage receives a message from the launcher. fd is -1 if the message carried no descriptor.
func receiveStage(socket int) (at stage, errno unix.Errno, fd int, err error) {
	var message [messageBytes]byte
	rights := make([]byte, unix.CmsgSpace(4))
	for {
		n, rn, _, _, err := unix.Recvmsg(socket, message[:], rights, unix.MSG_CMSG_CLOEXEC|unix.MSG_WAITALL)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return 0, 0, -1, err
		}
		if n != len(message) {
			return 0, 0, -1, unix.ECONNRESET
		}
		return stage(message[0]), unix.Errno(binary.LittleEndian.Uint32(message[1:])), receivedFD(rights[:rn]), nil
	}
}

func receivedFD(rights []byte) int {
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil || len(messages) == 0 {
		return -1
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) == 0 {
		return -1
	}
	return fds[0]
}

func sendWhole(socket int, b []byte) error {
	for len(b) > 0 {
		n, err := unix.SendmsgN(socket, b, nil, nil, unix.MSG_NOSIGNAL)
		if err != nil && err != unix.EINTR {
			return err
		}
		b = b[max(n, 0):]
	}
	return nil
}
