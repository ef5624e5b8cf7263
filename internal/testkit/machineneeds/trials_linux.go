package machineneeds

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Namespaces begins a test that needs the namespaces of the sandbox native.
func Namespaces(tb testing.TB) {
	tb.Helper()
	dependOnMachine()
	skipUnless(tb, "user namespaces", namespaces())
}

// HasNamespaces reports whether Namespaces would let a test go on. It is for a test that has another way. In CI that
// test fails without them too.
func HasNamespaces(tb testing.TB) bool {
	tb.Helper()
	dependOnMachine()
	return has(tb, "user namespaces", namespaces())
}

// Landlock begins a test of the sandbox process.
func Landlock(tb testing.TB) {
	tb.Helper()
	var refused error
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION); errno != 0 {
		refused = errno
	}
	dependOnMachine()
	skipUnless(tb, "Landlock", refused)
}

// FixedAddresses begins a test that turns the randomisation of addresses off, which Docker's filter refuses.
func FixedAddresses(tb testing.TB) {
	tb.Helper()
	const addrNoRandomize = 0x40000
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var refused error
	if before, _, errno := unix.RawSyscall(unix.SYS_PERSONALITY, addrNoRandomize, 0, 0); errno != 0 {
		refused = errno
	} else {
		_, _, _ = unix.RawSyscall(unix.SYS_PERSONALITY, before, 0, 0) // the thread had that one
	}
	dependOnMachine()
	skipUnless(tb, "fixed addresses", refused)
}

// SysNice begins a test that changes how other threads are scheduled. Root in a container lacks that capability too.
func SysNice(tb testing.TB) {
	tb.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	other := make(chan int)
	go func() { other <- unix.Gettid() }()
	_, refused := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", <-other))
	dependOnMachine()
	skipUnless(tb, "CAP_SYS_NICE", refused)
}

// trialName is the name under which a test's binary is the trial of namespaces.
const trialName = "gavel-test-trial"

// The trial mounts a /proc, because some machines allow the namespaces and refuse their use. Ubuntu takes the
// capabilities away, and a container may hide parts of /proc.
func init() {
	if os.Args[0] != trialName {
		return
	}
	if err := syscall.Mount("proc", "/proc", "proc", syscall.MS_NOSUID|syscall.MS_NODEV|syscall.MS_NOEXEC, ""); err != nil {
		fmt.Fprint(os.Stderr, ": mounting /proc: ", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// namespaces runs the trial. It uses no code of the sandboxes, so a fault in them fails their tests and skips none.
var namespaces = sync.OnceValue(func() error {
	trial := &exec.Cmd{Path: "/proc/self/exe", Args: []string{trialName}, SysProcAttr: &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
	}}
	if said, err := trial.CombinedOutput(); err != nil {
		return fmt.Errorf("%w%s", err, said)
	}
	return nil
})
