package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"

	"gavel/sandbox"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/limithit"
)

// ErrUndead is returned by Watch if the container is still alive some time after SIGKILL.
var ErrUndead = errors.New("the container is still running after SIGKILL")

// Course tracks the progress of one container's command, using PID 1's reports and the clock. The goroutine that reads
// the container's streams writes to Output and Report. All methods must be called from the goroutine of the run.
type Course struct {
	Log *sandbox.CappedLog
	// Output receives PID 1's standard output, and forwards it to Log and to the Spec's streams.
	Output io.Writer
	// Input is PID 1's standard input. It must be set before Watch if the Spec has a Grace.
	Input  io.Writer
	Report pid1.ReportReader // read it only after its stream has ended
	// OutOfMemory is set if the runner itself saw that the kernel killed a process for
	// memory.
	OutOfMemory bool
	// Refused is set if the runner itself saw that a process or thread could not start.
	Refused bool
	// First returns the host PID of the container's PID 1, if the runner knows it. If Spec.Started is set, First must be
	// set before Watch is called.
	First func() (pid int, ok bool)

	began  time.Time
	spec   sandbox.Spec
	starts chan time.Time // receives once, when PID 1 reports the command's start
	ends   chan time.Time // receives once, when PID 1 reports the command's end

	startedAt, endedAt time.Time // zero until known
	timedOut           bool
}

// NewCourse returns a Course for the command of s. s.Limits must have its defaults filled in. began is the start time
// of the run.
func NewCourse(s sandbox.Spec, began time.Time) *Course {
	c := &Course{
		Log: sandbox.NewEndedLog(s.Log, s.Limits.LogBytes), began: began, spec: s,
		starts: make(chan time.Time, 1), ends: make(chan time.Time, 1),
	}
	c.Output = c.Log
	if s.Apart() {
		stdout, stderr := s.Streams(c.Log)
		c.Output = &pid1.Frames{To: [2]io.Writer{stdout, stderr}}
	}
	c.Report.OnLine = recordReportTimes(c.starts, c.ends)
	return c
}

// recordReportTimes returns a callback for PID 1's reports. The callback sends the current time to starts or ends when the
// command's start or end is first reported.
func recordReportTimes(starts, ends chan<- time.Time) func(pid1.Report) {
	var before pid1.Report
	return func(rep pid1.Report) {
		if rep.Started && !before.Started {
			starts <- time.Now()
		}
		if rep.Ended && !before.Ended {
			ends <- time.Now()
		}
		before = rep
	}
}

// Watch waits for a value from ended and returns it. It calls kill when the time limit and grace period have passed,
// when ctx ends, or if the command does not start in time.
func (c *Course) Watch(ctx context.Context, ended <-chan error, kill func()) error {
	deadline := time.NewTimer(LaunchTimeout)
	defer deadline.Stop()
	var undead <-chan time.Time // fires if the container is alive some time after SIGKILL
	killOnce := func() {
		if undead == nil {
			undead = time.After(KillTimeout)
			kill()
		}
	}
	cancelled, starts, ends := ctx.Done(), c.starts, c.ends
	for {
		select {
		case err := <-ended:
			return err
		case c.startedAt = <-starts:
			starts = nil
			deadline.Reset(c.spec.Limits.Timeout())
			if c.spec.Started != nil {
				if pid, ok := c.First(); ok {
					c.spec.Started(pid)
				}
			}
		case c.endedAt = <-ends:
			ends = nil
			deadline.Reset(KillTimeout) // PID 1 is exiting
		case <-cancelled:
			cancelled = nil
			killOnce()
		case <-deadline.C:
			if c.timedOut { // the grace is over
				killOnce()
				continue
			}
			c.timedOut = undead == nil && !c.startedAt.IsZero() && c.endedAt.IsZero()
			if left := c.spec.TimeLeft(c.startedAt); c.timedOut && left > 0 {
				c.timedOut = false
				deadline.Reset(left)
				continue
			}
			if c.timedOut && c.spec.Grace > 0 {
				deadline.Reset(c.spec.Grace)
				go c.Input.Write([]byte{pid1.Terminate}) // if it does not arrive, SIGKILL does
				continue
			}
			killOnce()
		case <-undead:
			return ErrUndead
		}
	}
}

// Result returns how the command of a dead container ended, according to PID 1's report. It calls oomKilled only if
// there is no report, or if PID 1 could not read the OOM count. drained is the error with which the container's streams
// ended. how describes the container's exit, for error messages.
func (c *Course) Result(oomKilled func() bool, drained error, how string) (sandbox.Result, error) {
	rep := c.Report.Report()
	res := sandbox.Result{LogTruncated: c.Log.Truncated(), CPUNanos: rep.CPUNanos}
	c.setDurations(&res)
	switch {
	case c.OutOfMemory, rep.Ended && rep.OOMKills > 0:
		c.outOfMemory(&res)
	case c.timedOut && (!rep.Ended || c.spec.Grace > 0):
		res.Status, res.Detail = sandbox.Timeout, c.spec.TimeoutDetail()
	case rep.Ended && drained != nil && c.spec.Apart():
		return sandbox.Result{}, Unavailable(fmt.Errorf("part of the command's output is lost: %w", drained))
	case rep.Ended && rep.Signal != 0:
		if rep.OOMKills < 0 && rep.Signal == int(syscall.SIGKILL) && oomKilled() {
			c.outOfMemory(&res)
			break
		}
		res.Status, res.Signal = sandbox.Signaled, rep.Signal
	case rep.Ended:
		res.Status, res.ExitCode, res.Detail = sandbox.Exited, rep.Code, rep.Unlaunched
	case rep.Failure != "":
		return sandbox.Result{}, Unavailable(errors.New("the container's first process (PID 1) failed: " + rep.Failure))
	case oomKilled():
		c.outOfMemory(&res)
	case drained != nil:
		return sandbox.Result{}, Unavailable(fmt.Errorf("the connection to the container broke: %w", drained))
	default:
		return sandbox.Result{}, Unavailable(fmt.Errorf("the container was stopped from outside before its command ended (it exited %s)%s", how, c.strayOutput()))
	}
	if c.Refused || rep.Refused {
		res.Note(limithit.Pids(c.spec.Limits.Pids))
	}
	if rep.Full {
		res.Note(limithit.Disk(c.spec.Limits.DiskBytes))
	}
	return res, nil
}

// strayOutput returns any output of PID 1 that is not a report, such as a crash message. The text is formatted for appending
// to an error message.
func (c *Course) strayOutput() string {
	text := strings.Join(strings.Fields(c.Report.Stray()), " ")
	if text == "" {
		return ""
	}
	return "; its first process printed: " + text[:min(len(text), maxStray)]
}

// maxStray is how many bytes of PID 1's unexpected output an error message shows.
const maxStray = 1000

func (c *Course) outOfMemory(res *sandbox.Result) {
	res.Status = sandbox.OOM
	res.Detail = limithit.Memory(c.spec.Limits.Memory())
	if !c.spec.OnDisk {
		res.Detail += fmt.Sprintf(", which what it writes to %s and /tmp counts against", sandbox.WorkRoot)
	}
}

// setDurations sets the setup time and the run time in res. It first drains the channels, because reports may have arrived
// together with the container's exit.
func (c *Course) setDurations(res *sandbox.Result) {
	end := time.Now()
	select {
	case c.startedAt = <-c.starts:
	default:
	}
	select {
	case c.endedAt = <-c.ends:
	default:
	}
	if c.startedAt.IsZero() {
		c.startedAt = end
	}
	if c.endedAt.IsZero() {
		c.endedAt = end
	}
	res.SetupNanos = c.startedAt.Sub(c.began).Nanoseconds()
	res.RunNanos = c.endedAt.Sub(c.startedAt).Nanoseconds()
}
