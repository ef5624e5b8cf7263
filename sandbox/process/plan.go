package process

import (
	"encoding/gob"
	"os"

	"golang.org/x/sys/unix"
)

// These are the values of argv[0] that make this program run as a helper.
const (
	supervisorName = "gavel-process-supervisor"
	launcherName   = "gavel-process-launcher"
)

// self is the path of the running executable. The path stays valid even after an upgrade has replaced the file.
const self = "/proc/self/exe"

// These are the file descriptors that the helpers inherit. The launcher gets only the first two.
const (
	planFD   = 3 + iota // carries the plan from the runner to the launcher
	reportFD            // carries the helpers' reports to the runner
	leashFD             // controls the supervisor: a byte from the runner sends SIGTERM to the command and starts its grace period; EOF kills it
)

// plan holds the launcher's instructions. It is encoded as gob, because gob preserves strings that are not UTF-8.
type plan struct {
	Argv, Env          []string
	Dir                string
	Readable, Writable []string
	Landlock           int
}

// A report says how a command ended. Both helpers write reports to the same pipe, and the runner reads only the first. So an
// error from the launcher takes precedence over the supervisor's later report that the launcher exited.
type report struct {
	Setup    string          // why the sandbox failed
	Launch   unix.Errno      // why the program could not be started
	Status   unix.WaitStatus // the command's wait status, if it ran
	CPUNanos int64
}

// send writes the report to the runner. It ignores errors, which occur only if the runner is gone.
func (r report) send() { _ = gob.NewEncoder(os.NewFile(reportFD, "report")).Encode(r) }

// MaybeInit runs a helper if this process was started as one, and then never returns. A program or test that uses New
// must call MaybeInit at the start of main or TestMain.
func MaybeInit() {
	switch os.Args[0] {
	case supervisorName:
		supervise().send()
	case launcherName:
		launch().send()
	default:
		return
	}
	unix.Exit(0)
}
