package process

import (
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/cpus"
	"gavel/sandbox/proc"
)

// killPause is the time between two rounds of SIGKILL. A process that started during one round dies in the next.
const killPause = 2 * time.Millisecond

// supervise starts the launcher, and returns when the command and all its descendants have ended. The supervisor is a
// subreaper, so it adopts every orphan and no process escapes. The command cannot ptrace the supervisor, which is outside
// the command's Landlock domain.
func supervise() report {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return report{Setup: "adopting orphans: " + err.Error()}
	}
	runtime.LockOSThread() // Pdeathsig kills the command when this thread ends, so keep the thread
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT, unix.SIGHUP)
	command, err := syscall.ForkExec(self, []string{launcherName}, &syscall.ProcAttr{
		Files: []uintptr{0, 1, 2, planFD, reportFD}, Sys: &syscall.SysProcAttr{Setsid: true, Pdeathsig: unix.SIGKILL},
	})
	if err != nil {
		return report{Setup: "starting the launcher: " + err.Error()}
	}
	unix.Close(planFD) // so that the runner's write of the plan fails if the launcher has died
	var inGrace, signalled atomic.Bool
	go func() {
		<-signals
		signalled.Store(true)
		killAll()
	}()
	go func() {
		leash := os.NewFile(leashFD, "leash")
		if n, _ := leash.Read(make([]byte, 1)); n > 0 {
			inGrace.Store(true)
			proc.Signal(os.Getpid(), unix.SIGTERM)
			_, _ = io.Copy(io.Discard, leash) // wait for EOF, and treat a read error as EOF
		}
		killAll()
	}()
	var r report
	for {
		var status unix.WaitStatus
		switch pid, err := unix.Wait4(-1, &status, unix.WALL, nil); {
		case err == unix.ECHILD && signalled.Load(): // a sandbox failure: killAll caused the exit status, so other machines would not get it
			return report{Setup: "another process sent the command's supervisor a signal to terminate"}
		case err == unix.ECHILD:
			r.CPUNanos = cpus.ChildrenNanos()
			return r
		case pid == command && !status.Stopped(): // Wait4 also reports stops of a child that called PTRACE_TRACEME
			r.Status = status
			if !inGrace.Load() {
				go killAll()
			}
		}
	}
}

// killAll kills this process's descendants, and never returns. It signals whole process groups, so that a fork bomb
// ends at once. The command has a session of its own, so those groups have no other members.
func killAll() {
	for ; ; time.Sleep(killPause) {
		for _, p := range proc.Descendants(os.Getpid()) {
			if p.Group > 1 { // kill(-1) would mean all processes of the user
				_ = unix.Kill(-p.Group, unix.SIGKILL) // ESRCH means that the group has already exited
			}
		}
	}
}
