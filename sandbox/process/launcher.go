package process

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/execpath"
	"gavel/sandbox/signals"
	"gavel/sandbox/syscallfilter"
)

// init keeps the launcher on its first thread. Only that thread has the parent death signal, and the command must inherit it.
// The lock in launch is too late for that, because Go may move main to another thread before it.
func init() {
	if len(os.Args) > 0 && os.Args[0] == launcherName {
		runtime.LockOSThread()
	}
}

// launch drops this process's privileges and execs the command. It returns only if that fails.
func launch() report {
	runtime.LockOSThread() // the restrictions apply only to this thread, so the same thread must call execve, which ends all other threads
	var p plan
	err := gob.NewDecoder(os.NewFile(planFD, "plan")).Decode(&p)
	if err == nil {
		err = p.confine()
	}
	if err != nil {
		return report{Setup: err.Error()}
	}
	program, err := execpath.Find(p.Argv[0], p.Env)
	if err == nil {
		err = unix.Exec(program, p.Argv, p.Env)
	}
	errno := unix.EACCES
	if !errors.As(err, &errno) && errors.Is(err, fs.ErrNotExist) {
		errno = unix.ENOENT
	}
	return report{Launch: errno}
}

// confine applies the sandbox to this thread. The seccomp filter comes last, because it may block system calls that the other steps need.
func (p *plan) confine() error {
	unix.Umask(sandbox.Umask)
	for _, step := range []struct {
		what string
		do   func() error
	}{
		{"closing inherited descriptors", func() error { return unix.CloseRange(planFD, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) }},
		{"resetting signals", signals.Default},
		{"setting resource limits", setLimits},
		{"giving up capabilities", dropCapabilities},
		{"entering " + p.Dir, func() error { return unix.Chdir(p.Dir) }},
		{"starting Landlock", func() error { return restrict(p.Landlock, p.Readable, p.Writable) }},
		{"filtering system calls", filter},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
	}
	return nil
}

func setLimits() error {
	for _, l := range sandbox.ResourceLimits() {
		var now unix.Rlimit
		if err := unix.Getrlimit(l.Resource, &now); err != nil {
			return err
		}
		if err := unix.Setrlimit(l.Resource, &unix.Rlimit{Cur: min(l.Soft, now.Max), Max: min(l.Hard, now.Max)}); err != nil {
			return err
		}
	}
	return nil
}

// dropCapabilities drops all capabilities, so that root has no special privileges. A failure to clear the bounding set
// is harmless, because no_new_privs keeps programs from regaining a capability.
func dropCapabilities() error {
	for c := uintptr(0); unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0) == nil; c++ {
	}
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		return err
	}
	return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
}

func filter() error {
	code := syscallfilter.ProcessProgram()
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}
