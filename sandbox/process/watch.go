package process

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/retry"
	"gavel/sandbox"
	"gavel/sandbox/limithit"
	"gavel/sandbox/proc"
)

const (
	// pollInterval is the usual pause between polls, so a command may exceed a limit for that long. After a slow poll,
	// the pause is pollShare times the poll's duration, which limits the CPU time that polling uses.
	pollInterval = 25 * time.Millisecond
	pollShare    = 5
	// entryBytes is the minimum number of bytes that each file counts towards the disk limit.
	entryBytes = 512
)

// A watch monitors a command, and kills it when it reaches a limit.
type watch struct {
	spec       sandbox.Spec
	dir        string // the directory with all of the command's files
	inputBytes int64
	launched   bool // the launcher has exec'd the command
	memory     proc.MemoryMeter

	mu      sync.Mutex
	reached *sandbox.Result // the result for the first limit that was reached; guarded by mu
}

func newWatch(s sandbox.Spec, dir string) *watch {
	return &watch{spec: s, dir: dir, inputBytes: diskBytes(dir)}
}

// start monitors the supervisor's descendants until stop is called. It kills them by closing the pipe `leash`.
func (w *watch) start(ctx context.Context, supervisor *os.Process, leash *os.File) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() {
		leash.Close()
		_ = supervisor.Signal(unix.SIGCONT) // before Linux 6.12 a command can suspend the supervisor; an error means that the supervisor has exited
	})
	inTime := w.spec.AtTimeLimit(func() {
		w.note(&sandbox.Result{Status: sandbox.Timeout, Detail: w.spec.TimeoutDetail()})
		if w.spec.Grace > 0 {
			_, _ = leash.Write([]byte{0}) // fails only if the command has ended
		}
		time.AfterFunc(w.spec.Grace, cancel)
	})
	var polls sync.WaitGroup
	for _, look := range []func() *sandbox.Result{func() *sandbox.Result { return w.processes(supervisor.Pid) }, w.disk} {
		polls.Go(func() {
			if res := poll(ctx, look); res != nil {
				w.note(res)
				cancel()
			}
		})
	}
	return func() {
		inTime()
		cancel()
		polls.Wait()
	}
}

// poll calls the function `look` repeatedly, and returns its first non-nil result. It returns nil when ctx ends.
func poll(ctx context.Context, look func() *sandbox.Result) *sandbox.Result {
	for pause := pollInterval; retry.Pause(ctx, pause); {
		began := time.Now()
		if res := look(); res != nil {
			return res
		}
		pause = min(time.Second, max(pollInterval, pollShare*time.Since(began)))
	}
	return nil
}

func (w *watch) note(res *sandbox.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reached == nil {
		w.reached = res
	}
}

// judge returns the result for the first limit that the command reached, or else the command's own result. It measures disk
// usage once more, so that a command that exceeds the disk limit after the last poll gets the same result on every machine.
func (w *watch) judge(own sandbox.Result) sandbox.Result {
	w.note(w.disk())
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reached != nil {
		return *w.reached
	}
	return own
}

func (w *watch) processes(supervisor int) *sandbox.Result {
	var pids []int
	var threads int64
	// The launcher must not count against the limits, so check nothing until it has exec'd the command. The loop below lists
	// the processes anew, because `all` may predate the exec.
	if !w.launched {
		all := proc.Descendants(supervisor)
		if w.launched = len(all) > 1 || len(all) == 1 && !isLauncher(all[0].ID); !w.launched {
			return nil
		}
	}
	for _, p := range proc.Descendants(supervisor) {
		pids, threads = append(pids, p.ID), threads+p.Threads
	}
	switch limits := w.spec.Limits; {
	case threads > limits.Pids:
		return killed(limithit.Pids(limits.Pids))
	case w.memory.Exceeds(pids, 0, limits.Memory()):
		return &sandbox.Result{Status: sandbox.OOM, Detail: limithit.Memory(limits.Memory())}
	}
	return nil
}

// isLauncher reports whether a process is the launcher before its exec, that is, whether it still runs this executable.
func isLauncher(pid int) bool {
	own, err := os.Stat(self)
	theirs, theirErr := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil && theirErr == nil && os.SameFile(own, theirs)
}

func (w *watch) disk() *sandbox.Result {
	if limit := w.spec.Limits.DiskBytes; diskBytes(w.dir)-w.inputBytes > limit {
		return killed(limithit.Disk(limit))
	}
	return nil
}

func killed(detail string) *sandbox.Result {
	return &sandbox.Result{Status: sandbox.Signaled, Signal: int(unix.SIGKILL), Detail: detail}
}

// diskBytes returns the disk usage of the files below dir. It skips files that vanish or cannot be listed.
func diskBytes(dir string) (total int64) {
	const blockBytes = 512 // stat(2) counts blocks of this size
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := e.Info(); err == nil {
			total += max(entryBytes, info.Sys().(*syscall.Stat_t).Blocks*blockBytes)
		}
		return nil
	})
	return total
}
