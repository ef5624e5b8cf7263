package pid1

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/cpus"
	"gavel/sandbox/execpath"
	"gavel/sandbox/faketime"
	"gavel/sandbox/limithit"
	"gavel/sandbox/oom"
	"gavel/sandbox/signals"
	"gavel/sandbox/syscallfilter"
)

// exitFault is the container's exit code if this program failed. The report says why. The
// worker reads the report and not the code.
const exitFault = 125

// MaybeRun calls Main if this process was started as a container's PID 1, and faketime.Main if it was started as the
// launcher for a simulated clock. Otherwise it does nothing. A binary that may be mounted at Path must call it first in
// main.
func MaybeRun() {
	if faketime.IsRole() {
		faketime.Main()
	}
	if len(os.Args) > 0 && os.Args[0] == Path && os.Getpid() == 1 {
		Main()
	}
}

// Main carries out the Order on standard input and does not return.
func Main() {
	if faketime.IsRole() {
		faketime.Main() // this process is the launcher of a command with its own clock
	}
	settleThreads()
	// The command runs as the same user. Because this process is undumpable, its
	// descriptors in /proc belong to root, and the command can neither trace it nor write a report.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		fail(fmt.Errorf("making the first process undumpable: %w", err))
	}
	// The kernel delivers to the first process only signals that it handles. With handlers
	// for all of them, no signal of the command ends the sandbox. Unlike ignored signals,
	// handlers do not pass through exec, so the command starts with the defaults.
	signal.Notify(make(chan os.Signal, 1))
	signal.Reset(syscall.SIGCHLD) // ignored by default, and thousands from a fork bomb would keep threads busy

	order, err := ReadOrder(os.Stdin)
	if err != nil {
		fail(err)
	}
	go followWorker()
	streams := [2]uintptr{1, 1} // one pipe keeps the order in which the command wrote
	var frames *relay
	if order.Apart {
		if frames, err = startRelay(); err != nil {
			fail(err)
		}
		streams = frames.theirs
	}

	// What surround sets belongs to a thread, and the command inherits it from the thread
	// that starts it. Afterwards this thread is unlocked, because otherwise the runtime
	// would need more threads than settleThreads made.
	runtime.LockOSThread()
	if err := setProcessAttributes(order); err != nil {
		fail(err)
	}
	wait, err := start(order, streams)
	if !order.Clock { // with a clock, the tracer stays on one thread until the end
		runtime.UnlockOSThread()
	}
	if launch, ok := errors.AsType[launchError](err); ok {
		code, line := sandbox.LaunchFailure(order.Argv[0], launch.err)
		if order.Apart {
			report(unlaunchedLine(sandbox.LaunchDetail(line)))
		} else {
			os.Stdout.WriteString(line)
		}
		report(startedLine() + endedLine(code, 0, 0))
		os.Exit(0)
	}
	if err != nil {
		fail(err)
	}
	report(startedLine())
	status, err := wait()
	if inGrace.Load() {
		_, _ = wait() // it fails when no process is left
	}
	if err == nil && order.Apart {
		err = frames.finish()
	}
	if err != nil {
		fail(err)
	}
	kills := oomKills()
	if kills > 0 && killedAbove() {
		fail(oom.ErrAbove)
	}
	if limithit.Refusals("/sys/fs/cgroup")+limithit.Refusals("/sys/fs/cgroup/pids") > 0 { // version 2, version 1
		report(refusedLine)
	}
	if limithit.Full(order.Dir) {
		report(fullLine)
	}
	report(usedLine(cpus.ChildrenNanos()))
	if status.Signaled() {
		report(endedLine(0, int(status.Signal()), kills))
	} else {
		report(endedLine(status.ExitStatus(), 0, kills))
	}
	os.Exit(0) // when PID 1 ends, the kernel kills all other processes of the container
}

// settleThreads starts every thread that this program will need, in advance. The command may later use up the
// container's limit of threads, and the Go runtime ends the process if it cannot start a thread.
func settleThreads() {
	runtime.GOMAXPROCS(1)  // there is one command to watch
	debug.SetGCPercent(-1) // this program keeps only the order in memory
	faketime.Settle(spareThreads)
}

// setProcessAttributes applies the Order's umask, CPU affinity and other attributes to this thread. The command inherits them,
// because this thread starts it.
func setProcessAttributes(o Order) error {
	unix.Umask(int(o.Umask))
	if len(o.CPUs) > 0 {
		numbers := make([]int, 0, len(o.CPUs))
		for _, n := range o.CPUs {
			numbers = append(numbers, int(n))
		}
		if err := cpus.Bind(numbers); err != nil {
			return fmt.Errorf("choosing the command's CPUs: %w", err)
		}
	}
	if o.FixedAddresses {
		// personality(2) returns the previous value, or -1 for an error.
		if _, _, errno := unix.RawSyscall(unix.SYS_PERSONALITY, addrNoRandomize, 0, 0); errno != 0 {
			return fmt.Errorf("turning address randomisation off: %w", errno)
		}
	}
	if o.OneUser {
		if err := showOneUser(); err != nil {
			return err
		}
	}
	return setLimits()
}

// addrNoRandomize is ADDR_NO_RANDOMIZE of linux/personality.h.
const addrNoRandomize = 0x0040000

// setLimits lowers this process's resource limits, which the command inherits. The engine
// does not set them, because it fails if its own limits are lower.
func setLimits() error {
	for _, l := range sandbox.ResourceLimits() {
		var now syscall.Rlimit
		if err := syscall.Getrlimit(l.Resource, &now); err != nil {
			return fmt.Errorf("reading a resource limit: %w", err)
		}
		hard := min(l.Hard, now.Max)
		// Package syscall is needed here: with package unix, the command would get back the
		// limit of open files with which this process started.
		if err := syscall.Setrlimit(l.Resource, &syscall.Rlimit{Cur: min(l.Soft, hard), Max: hard}); err != nil {
			return fmt.Errorf("setting a resource limit: %w", err)
		}
	}
	return nil
}

// launchError means that the command itself cannot be started: its file does not exist or
// cannot be executed.
type launchError struct{ err error }

func (e launchError) Error() string { return e.err.Error() }

// start starts the command with these two output streams. wait returns how the command ended.
func start(o Order, streams [2]uintptr) (wait func() (syscall.WaitStatus, error), err error) {
	if err := signals.Default(); err != nil {
		return nil, fmt.Errorf("resetting the signals that the worker ignores: %w", err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	if err := os.Chdir(o.Dir); err != nil {
		return nil, fmt.Errorf("entering the working directory: %w", err)
	}
	file, err := execpath.Find(o.Argv[0], o.Env)
	if err != nil {
		return nil, launchError{err}
	}
	files := [3]uintptr{null.Fd(), streams[0], streams[1]}
	if o.Clock {
		wait, err = startWithClock(o, file, files)
	} else {
		wait, err = startPlainly(o, file, files)
	}
	var setup *faketime.SetupError
	switch {
	case err == nil:
		return wait, nil
	case errors.As(err, &setup), errors.Is(err, unix.EAGAIN), errors.Is(err, unix.ENOMEM):
		return nil, fmt.Errorf("starting the command: %w", err) // the machine or a limit is at fault, not the command
	}
	return nil, launchError{err}
}

func startPlainly(o Order, file string, files [3]uintptr) (func() (syscall.WaitStatus, error), error) {
	pid, err := syscall.ForkExec(file, o.Argv, &syscall.ProcAttr{
		Env:   o.Env,
		Files: files[:],
		// With a session of its own, signals to the command's process group do not reach
		// this process.
		Sys: &syscall.SysProcAttr{Setsid: true},
	})
	return func() (syscall.WaitStatus, error) { return reap(pid) }, err
}

// startWithClock starts the command with a simulated clock, and returns a function that waits for its end. It also
// installs the usual seccomp filter for the command. The container's own filter is looser, because PID 1 must trace the
// command.
func startWithClock(o Order, file string, files [3]uintptr) (func() (syscall.WaitStatus, error), error) {
	tree, err := faketime.Start(o.Time, faketime.Command{
		Program: file, Argv: o.Argv, Env: o.Env, Files: files, Filter: syscallfilter.Program(),
	})
	if err != nil {
		return nil, err
	}
	return func() (syscall.WaitStatus, error) {
		status, err := tree.Wait()
		if err != nil {
			err = fmt.Errorf("waiting for the command: %w", err)
		}
		return status, err
	}, nil
}

// reap collects every child that ends, until the process pid ends, and returns that process's status. If a child has
// called PTRACE_TRACEME, wait4 also reports when it stops. reap ignores such reports, so the child stays stopped, as it
// would under any parent that is not a debugger.
func reap(pid int) (syscall.WaitStatus, error) {
	for {
		var status syscall.WaitStatus
		got, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 0, fmt.Errorf("waiting for the command: %w", err)
		case got == pid && !status.Stopped():
			return status, nil
		}
	}
}

// inGrace is set once the worker has sent Terminate.
var inGrace atomic.Bool

// followWorker reads the worker's messages on standard input. It sends SIGTERM to all processes on Terminate, and exits
// when standard input ends. The engine closes standard input when the worker's connection closes, for any reason.
func followWorker() {
	for b := make([]byte, 1); ; {
		if _, err := os.Stdin.Read(b); err != nil {
			os.Exit(exitFault)
		}
		if b[0] == Terminate {
			inGrace.Store(true)
			_ = unix.Kill(-1, unix.SIGTERM) // ESRCH means that the command has ended
		}
	}
}

// killedAbove reports whether the kernel killed a process because of a memory limit above this container's cgroup,
// which other processes share.
func killedAbove() bool {
	for _, dir := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/memory"} {
		if kills, err := oom.In(dir); err == nil {
			return kills == oom.Above
		}
	}
	return false
}

// oomKills returns how many processes of this container the kernel killed for memory, or -1
// if that is unknown.
func oomKills() int64 {
	for _, file := range []string{
		"/sys/fs/cgroup/memory.events",             // version 2
		"/sys/fs/cgroup/memory/memory.oom_control", // version 1
	} {
		text, err := os.ReadFile(file)
		if err == nil {
			return parseOOMKills(text)
		}
	}
	return -1
}

func parseOOMKills(text []byte) int64 {
	for line := range bytes.Lines(text) {
		if count, ok := bytes.CutPrefix(line, []byte("oom_kill ")); ok {
			n, err := strconv.ParseInt(string(bytes.TrimSpace(count)), 10, 64)
			if err != nil || n < 0 {
				return -1
			}
			return n
		}
	}
	return -1
}

func fail(err error) {
	report(failedLine(err))
	os.Exit(exitFault)
}

// report writes whole lines in one call. The error is ignored: if nobody reads any more,
// followWorker ends the sandbox.
func report(lines string) { os.Stderr.WriteString(lines) }
