package sandboxtest

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// debuggerName is the argv[0] with which the test binary is the command of tracing, because no shell can trace.
const debuggerName = "./gavel-test-debugger"

func init() { // it runs on the first thread, and a tracer must keep its thread
	switch {
	case os.Args[0] != debuggerName:
		return
	case len(os.Args) > 1:
		_, _, _ = unix.RawSyscall(unix.SYS_PTRACE, unix.PTRACE_TRACEME, 0, 0)
		_ = unix.Tgkill(os.Getpid(), unix.Gettid(), unix.SIGWINCH) // only a tracee stops for it
	default:
		debug()
	}
	unix.Exit(0)
}

// debug says what a debugger can reach, and leaves its tracee stopped.
func debug() {
	for id := 1; id < os.Getpid(); id++ { // the threads of the first process
		if unix.PtraceSeize(id) == nil {
			fmt.Println("traces", id)
		}
	}
	child, err := syscall.ForkExec("/bin/sh", []string{"sh"}, &syscall.ProcAttr{Sys: &syscall.SysProcAttr{Ptrace: true}})
	if err == nil {
		_, err = unix.Wait4(child, nil, 0, nil)
	}
	maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", child)) // without them nothing is read below
	var program uintptr
	_, _ = fmt.Sscanf(string(maps), "%x", &program)
	var magic [4]byte
	read := func(pid int) error {
		_, err := unix.ProcessVMReadv(pid, []unix.Iovec{{Base: &magic[0], Len: 4}}, []unix.RemoteIovec{{Base: program, Len: 4}}, 0)
		return err
	}
	fmt.Println("child:", err, read(child))
	fmt.Printf("%s\nfirst process: %v\nstop at exit: %v\n", magic[1:], read(1), unix.PtraceSetOptions(child, unix.PTRACE_O_TRACEEXIT))
}

// tracing checks that a command can trace its own processes and no other, and that a stop is not taken for its end.
func tracing(t *testing.T, h *harness) {
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	s := h.spec(t, "", map[string]input{debuggerName: {content: string(self), mode: 0o755}})
	s.Argv = []string{debuggerName}
	h.run(t, s).wantLog(t, "child: <nil> <nil>\nELF\nfirst process: operation not permitted\nstop at exit: operation not permitted\n")
	s.Argv, s.Limits.TimeMillis = []string{debuggerName, "stop"}, 500
	h.run(t, s).want(t, sandbox.Timeout, 0)
}
