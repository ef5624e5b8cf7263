package faketime

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Tree is a running command and its descendants. One thread traces them all.
type Tree struct {
	command   int
	face      *simulatedClock
	reach     memoryAccess
	started   bool                  // the command's first instruction was reached
	waits     map[int]savedArgument // by thread: waits whose deadline was translated
	stack     words
	target    remote
	registers registers
	times     [maxFileTimes * timeBytes]byte
}

// traceOptions make the kernel trace every descendant from its first instruction, and kill
// them all when the tracer ends.
const traceOptions = unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK | unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEEXEC |
	unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_EXITKILL

// Wait waits until the command ends, and returns how it ended. Meanwhile it reaps every process that ends, as the first
// process of a PID namespace must. The command's other descendants keep running until the caller exits, which kills
// them.
func (t *Tree) Wait() (syscall.WaitStatus, error) {
	for {
		pid, status, err := t.next()
		if err != nil {
			return 0, err
		}
		if pid == t.command {
			return status, nil
		}
	}
}

// next waits for one event of a tracee. If the tracee stopped, next resumes it and returns
// pid 0. If a process or thread ended, next returns its id and status.
func (t *Tree) next() (pid int, status syscall.WaitStatus, err error) {
	for {
		pid, err = syscall.Wait4(-1, &status, unix.WALL, nil)
		if err != syscall.EINTR {
			break
		}
	}
	if err != nil {
		return 0, 0, err
	}
	if status.Stopped() {
		t.resume(pid, int(status)>>8&0xff, int(status)>>16)
		return 0, 0, nil
	}
	delete(t.waits, pid)
	return pid, status, nil
}

// resume continues a stopped tracee as if there were no tracer. Errors are ignored here: if
// the tracee was killed meanwhile, every request fails with ESRCH, and next collects it.
func (t *Tree) resume(pid, signal, event int) {
	switch {
	case event == unix.PTRACE_EVENT_EXEC:
		t.onExec(pid)
		trace(unix.PTRACE_CONT, pid, 0)
	case event == unix.PTRACE_EVENT_SECCOMP:
		if t.onCallEntry(pid) {
			trace(unix.PTRACE_SYSCALL, pid, 0) // stop again at the end of the call
		} else {
			trace(unix.PTRACE_CONT, pid, 0)
		}
	case event == unix.PTRACE_EVENT_STOP && isStop(unix.Signal(signal)):
		// The whole process is stopped by a signal that was delivered before. It stays
		// stopped, and the kernel reports when it is continued.
		trace(unix.PTRACE_LISTEN, pid, 0)
	case event != 0: // a new descendant, its parent, or a process that was continued
		trace(unix.PTRACE_CONT, pid, 0)
	case signal == int(unix.SIGTRAP)|0x80: // the end of a call
		t.onCallExit(pid)
		trace(unix.PTRACE_CONT, pid, 0)
	default: // a signal is about to be delivered
		trace(unix.PTRACE_CONT, pid, signal)
	}
}

// onCallEntry handles an intercepted system call before the kernel executes it. It reports whether the tracee must stop
// again at the end of the call.
func (t *Tree) onCallEntry(pid int) bool {
	if t.registers.get(pid) != 0 || !t.registers.wide() {
		return false
	}
	if _, _, _, ok := t.registers.fileTimesAddress(); ok {
		return t.started
	}
	return t.translateDeadline(pid)
}

// onCallExit handles the end of a system call for which onCallEntry returned true.
func (t *Tree) onCallExit(pid int) {
	if t.registers.get(pid) != 0 || !t.registers.wide() {
		return // ESRCH: it was killed
	}
	if kept, ok := t.waits[pid]; ok {
		t.restoreArgument(pid, kept)
	} else {
		t.translateFileTimes(pid)
	}
}

// onExec hides the vDSO from a newly executed program, before its first instruction. At the command's own exec, it
// also starts the simulated clock.
func (t *Tree) onExec(pid int) {
	delete(t.waits, pid) // the thread that executed the program took over this id
	if errno := t.registers.get(pid); errno == 0 {
		stack, wordBytes := t.registers.stack()
		t.target = t.reach.memoryOf(pid)
		// This fails if nobody may read the program's memory. Such a program keeps the
		// machine's clock.
		_ = hideVDSO(&t.stack, &t.target, stack, wordBytes)
	}
	if pid == t.command && !t.started {
		t.started = true
		t.face.begin()
	}
}

func isStop(s unix.Signal) bool {
	return s == unix.SIGSTOP || s == unix.SIGTSTP || s == unix.SIGTTIN || s == unix.SIGTTOU
}

func seize(pid int) unix.Errno { return trace(unix.PTRACE_SEIZE, pid, traceOptions) }

// trace makes a ptrace request. Requests never block, so a raw system call is enough.
func trace(request uintptr, pid, data int) unix.Errno {
	_, _, errno := unix.RawSyscall6(unix.SYS_PTRACE, request, uintptr(pid), 0, uintptr(data), 0, 0)
	return errno
}

// registers are the registers of a stopped tracee, as bytes. Their width depends on the
// tracee's program.
type registers struct {
	bytes [max(wideRegisterBytes, narrowRegisterBytes)]byte
	have  int
}

func (r *registers) get(pid int) unix.Errno { return r.move(unix.PTRACE_GETREGSET, pid, len(r.bytes)) }
func (r *registers) set(pid int) unix.Errno { return r.move(unix.PTRACE_SETREGSET, pid, r.have) }

func (r *registers) move(request uintptr, pid, size int) unix.Errno {
	v := unix.Iovec{Base: &r.bytes[0]}
	v.SetLen(size)
	_, _, errno := unix.RawSyscall6(unix.SYS_PTRACE, request, uintptr(pid), unix.NT_PRSTATUS, uintptr(unsafe.Pointer(&v)), 0, 0)
	r.have = int(v.Len)
	return errno
}

// wide reports whether the tracee runs a 64-bit program.
func (r *registers) wide() bool { return r.have == wideRegisterBytes }
