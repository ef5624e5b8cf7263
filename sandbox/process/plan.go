package process

import (
	"encoding/gob"
	"os"

	"golang.org/x/sys/unix"
)

// The names with which this program is started as a helper.
const (
	supervisorName = "gavel-process-supervisor"
	launcherName   = "gavel-process-launcher"
)

// self is this program, also after an upgrade has replaced its file.
const self = "/proc/self/exe"

// The helpers' descriptors. The launcher gets the first two.
const (
	planFD   = 3 + iota // the plan, from the runner to the launcher
	reportFD            // reports, to the runner
	leashFD             // a byte from the runner grants a grace; the end of the pipe kills the command
)

// plan is what the launcher must do. It travels as gob, which keeps strings that are not UTF-8.
type plan struct {
	Argv, Env          []string
	Dir                string
	Readable, Writable []string
	Landlock           int
}

// report says how a command ended. Only the first report counts, so the launcher's failure comes before its exit.
type report struct {
	Setup    string          // why the sandbox has failed
	Launch   unix.Errno      // why the program could not be started
	Status   unix.WaitStatus // of the command, if it has run
	CPUNanos int64
}

// send reports to the runner. It fails only if the runner is gone.
func (r report) send() { _ = gob.NewEncoder(os.NewFile(reportFD, "report")).Encode(r) }

// MaybeInit runs a helper if this process was started as one, and then never returns. A program that uses New must
// call it at the beginning of main. So must its tests.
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
