package needs

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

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
