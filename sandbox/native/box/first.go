package box

import (
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/sandbox/signals"
	"gavel/sandbox/timerslack"
)

// firstName is the name of the first process that commands see.
const firstName = ".gavel-init"

// setupError is a step that failed, described for the operator of the worker.
type setupError struct {
	what string
	err  error
}

func (e *setupError) Error() string { return e.what + ": " + e.err.Error() }

// ended is set by the first goroutine that reports the end: the reaper or the memory watch.
var ended atomic.Bool

// runBox is the main function of a sandbox's first process. It never returns.
func runBox() {
	timerslack.Restore() // this thread starts the commands
	unix.Umask(0o022)    // the other threads would keep the worker's, and some make directories for the command
	plan, err := awaitPlan()
	if err == nil {
		err = buildRoom(plan)
	}
	if err == nil && plan.Kept {
		err = runReusableBox(plan)
	}
	if err == nil {
		err = plan.prepare()
	}
	if err != nil {
		exit(failure(err))
	}
	if len(plan.Argv) == 0 {
		exit(Report{Kind: Exited})
	}
	if plan.PollBytes > 0 {
		go watchMemory(plan)
	}
	kept := uint32(0)
	if plan.User >= 0 {
		kept = launchCapabilities
	}
	if err = dropPrivileges(kept); err == nil && plan.NoGroups {
		err = hideGroups()
	}
	// With its own clock, the command gets the filter from its launcher, because this
	// process has to trace it.
	if err == nil && !plan.Clock {
		err = filter(plan.PollBytes > 0)
	}
	if err != nil {
		exit(failure(err))
	}
	exit(plan.run())
}

// failure returns the Report for a setup step that failed before the command started.
func failure(err error) Report {
	r := Report{Kind: SetupFailed, Text: err.Error()}
	if e, ok := err.(*setupError); ok {
		r.Text = e.what
		r.Errno, _ = e.err.(unix.Errno)
	}
	return r
}

// exit reports the end and ends this process. The kernel then kills every other process in
// the namespace, before the runner sees that this one is dead.
func exit(r Report) {
	if ended.CompareAndSwap(false, true) {
		_ = r.send(controlFD, -1) // if this fails, the runner is gone
		unix.Exit(0)
	}
	select {} // the other goroutine that reports is about to exit
}

// awaitPlan does the setup that needs no plan, and then waits for the plan. Runners start boxes in advance, so that
// commands need not wait for this setup.
func awaitPlan() (*Plan, error) {
	if err := closeOnExec(controlFD); err != nil {
		return nil, &setupError{"closing descriptors", err}
	}
	joins := 0
	if len(os.Args) > 1 {
		joins, _ = strconv.Atoi(os.Args[1]) // the spawner wrote this number
	}
	for fd := joinFD; fd < joinFD+joins; fd++ {
		if _, err := unix.Write(fd, []byte("0")); err != nil {
			return nil, &setupError{"joining the cgroup", err}
		}
		unix.Close(fd)
	}
	return receivePlan()
}

// planBuffer is the receive buffer that is reused for every plan.
var planBuffer [len(PlanMessage) + InlineBytes + 1]byte

// receivePlan waits for the runner's next plan. If the runner does not need this box any
// more, it ends this process.
func receivePlan() (*Plan, error) {
	body := planBuffer[:]
	rights := make([]byte, unix.CmsgSpace(maxFDs*4))
	for {
		n, rn, _, _, err := unix.Recvmsg(controlFD, body, rights, unix.MSG_CMSG_CLOEXEC)
		if err == unix.EINTR {
			continue
		}
		if err != nil || n == 0 {
			unix.Exit(0)
		}
		fds := receivedFDs(rights[:rn])
		if n < len(PlanMessage) || string(body[:len(PlanMessage)]) != PlanMessage || len(fds) == 0 {
			return nil, ErrEncoding
		}
		encoded := body[len(PlanMessage):n]
		if len(encoded) == 0 {
			if encoded, err = readAll(fds[0]); err != nil {
				return nil, &setupError{"reading the plan", err}
			}
			fds = fds[1:]
		}
		p, err := DecodePlan(encoded)
		if err != nil {
			return nil, err
		}
		logs := 1
		if p.Apart {
			logs = 2
		}
		if len(fds) < logs {
			return nil, ErrEncoding
		}
		p.logs, p.trees, p.size = fds[:logs], fds[logs:], len(encoded)
		return p, nil
	}
}

// readAll reads a file from its beginning and closes it.
func readAll(fd int) ([]byte, error) {
	f := os.NewFile(uintptr(fd), "plan")
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, info.Size())
	if _, err := f.ReadAt(b, 0); err != nil && err != io.EOF {
		return nil, err
	}
	return b, nil
}

// buildRoom sets up the part of the sandbox that all its commands share: root file system, host name, loopback interface,
// signals and resource limits.
func buildRoom(p *Plan) error {
	// This comes after joining the cgroup, so that the command sees its own cgroup as the
	// root. The threads of a kept box need directories and umasks of their own.
	if err := unix.Unshare(unix.CLONE_NEWCGROUP | unix.CLONE_FS); err != nil {
		return &setupError{"unsharing the cgroup namespace", err}
	}
	// The first process has the same name as in containers.
	name := append([]byte(firstName), 0)
	if err := unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0, 0, 0); err != nil {
		return &setupError{"naming this process", err}
	}
	// No other process of this user may trace this one, or read or write its memory.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return &setupError{"making this process undumpable", err}
	}
	if err := buildRoot(p); err != nil {
		return err
	}
	if err := unix.Sethostname([]byte(p.Hostname)); err != nil {
		return &setupError{"setting the host name", err}
	}
	if p.Loopback {
		if err := raiseLoopback(); err != nil {
			return &setupError{"raising the loopback interface", err}
		}
	}
	if err := signals.Default(); err != nil {
		return &setupError{"resetting the signals that the worker ignores", err}
	}
	return setLimits(p.Limits)
}

func raiseLoopback() error {
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(s)
	ifr, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	ifr.SetUint16(unix.IFF_UP)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s), unix.SIOCSIFFLAGS, uintptr(unsafe.Pointer(ifr))); errno != 0 {
		return errno
	}
	return nil
}

func setLimits(limits []Limit) error {
	for _, l := range limits {
		var now syscall.Rlimit
		if err := syscall.Getrlimit(l.Resource, &now); err != nil {
			return &setupError{"reading a resource limit", err}
		}
		hard := min(l.Hard, now.Max) // only the machine's root can raise the hard limit
		// Package syscall then does not restore the original limit in children.
		if err := syscall.Setrlimit(l.Resource, &syscall.Rlimit{Cur: min(l.Soft, hard), Max: hard}); err != nil {
			return &setupError{"setting a resource limit", err}
		}
	}
	return nil
}
