package worker

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// The least that a sandbox runs with. A smaller declaration gets this much.
const (
	leastCPUMillis   = 10
	leastMemoryBytes = 16 << 20
)

// allowance is how much of the machine a run is paid for in a rate pool. A zero field bounds nothing.
type allowance struct{ millis, cpuMillis, memoryBytes int64 }

func allowanceOf(m *gavelv1.Lease) allowance {
	return allowance{
		millis: max(0, m.LimitMillis), cpuMillis: int64(min(m.Size.GetCpuMillis(), build.MaxCPUMillis)),
		memoryBytes: int64(min(m.Size.GetMemoryBytes(), build.MaxMemoryBytes)),
	}
}

// lower returns the lower of two bounds, of which 0 is none.
func lower(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// narrow returns limits that are within the allowance. The command sees as many processors as without it, so its
// result is the same unless it hits a limit.
func (a allowance) narrow(l sandbox.Limits) sandbox.Limits {
	l = l.WithDefaults()
	l.TimeMillis = lower(l.TimeMillis, a.millis)
	if a.cpuMillis > 0 {
		l.QuotaMillis = max(a.cpuMillis, leastCPUMillis)
	}
	if a.memoryBytes > 0 {
		l.MemoryBytes = min(l.MemoryBytes, max(a.memoryBytes, leastMemoryBytes))
	}
	return l
}

// limits returns the complete limits of an action's command.
func (a allowance) limits(of *action.Action) sandbox.Limits {
	return a.narrow(engine.Spec(of, "", "").Limits)
}

// sized is the runner of one job. It keeps each command within the job's allowance, and notes how long it ran.
type sized struct {
	sandbox.Runner
	allowance allowance
	// heldUp is set for a shift, whose rows share the allowed time. It is how long commands were held up so far.
	heldUp func() time.Duration

	mu    sync.Mutex
	ran   map[string]time.Duration // by the command's output directory; by mu
	spent time.Duration            // by the rows of a shift, without their sandboxes and what held them up; by mu
}

// Run implements sandbox.Runner.
func (r *sized) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	own := s.Limits.WithDefaults()
	s.Limits = r.allowance.narrow(own)
	var before time.Duration
	shared := r.heldUp != nil && r.allowance.millis > 0
	if shared {
		before = r.heldUp()
		r.mu.Lock()
		s.Limits.TimeMillis = min(s.Limits.TimeMillis, r.allowance.millis-r.spent.Milliseconds())
		r.mu.Unlock()
	}
	res, err := sandbox.Result{Status: sandbox.Timeout, Detail: "the time of the shift was over before this action began"}, error(nil)
	if s.Limits.TimeMillis > 0 {
		res, err = r.Runner.Run(ctx, s)
	}
	if res.Status == sandbox.Timeout && s.Limits.TimeMillis < own.TimeMillis || res.Status == sandbox.OOM && s.Limits.MemoryBytes < own.MemoryBytes {
		res.Detail += "; this limit follows from the size that the build declares"
	}
	if res.Status == sandbox.Timeout && s.Limits.Quota() != own.Quota() {
		res.Detail += fmt.Sprintf("; its limit of CPUs in this rate pool was %g: ask for more with --cpus, or the platform property cpus", float64(s.Limits.Quota())/1000)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ran[s.OutputDir] = time.Duration(res.RunNanos)
	if shared {
		r.spent += max(0, time.Duration(res.RunNanos)-(r.heldUp()-before))
	}
	return res, err
}

// took returns how long the command with this output directory ran.
func (r *sized) took(outputs string) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ran[outputs]
}

// rowTimes are how long the commands of a shift's rows ran, by row. They are kept beside the shift's result, for a
// recheck that does not run all rows again.
type rowTimes map[int]time.Duration

const rowTimesName = "times"

// ofRows returns the times of a job's rows: those that ran now, and the earlier ones of the others.
func (r *sized) ofRows(j *Job, rows int, given rowTimes) rowTimes {
	out := rowTimes{}
	maps.Copy(out, given)
	for i := range rows {
		if took := r.took(filepath.Join(j.Outputs(), action.RowOutputs(i))); took > 0 {
			out[i] = took
		} else if j.rows.plan.Keeps(i) && len(j.rows.first) == rows {
			out[i] = j.rows.firstTimes[i]
		}
	}
	return out
}

func (t rowTimes) sum() (all time.Duration) {
	for _, d := range t {
		all += d
	}
	return all
}

type rowTimesRecord struct{ Nanos []int64 }

func (r *rowTimesRecord) Code(c *wire.Coder) {
	wire.List(c, &r.Nanos, build.MaxRows, func(c *wire.Coder, v *int64) { c.I64(v) })
}

// write stores the times of so many rows in a job's directory.
func (t rowTimes) write(dir string, rows int) error {
	r := rowTimesRecord{make([]int64, rows)}
	for i := range r.Nanos {
		r.Nanos[i] = int64(t[i])
	}
	if err := os.WriteFile(filepath.Join(dir, rowTimesName), wire.Encode(&r), 0o600); err != nil {
		return fmt.Errorf("keeping the times of the rows: %w", err)
	}
	return nil
}

// readRowTimes returns none if the file is lost. The recheck then reports only the rows that it runs.
func readRowTimes(dir string) rowTimes {
	var r rowTimesRecord
	if raw, err := os.ReadFile(filepath.Join(dir, rowTimesName)); err != nil || wire.Decode(raw, &r) != nil {
		return nil
	}
	out := rowTimes{}
	for i, n := range r.Nanos {
		out[i] = time.Duration(n)
	}
	return out
}

// workMillis is a command's time as an opening states it under some rules: rounded, and at least 1.
func workMillis(rules build.Rules, ran time.Duration) uint32 {
	if !rules.Has(build.RuleDeclaredSize) {
		return 0
	}
	return uint32(min(max(1, ran.Round(time.Millisecond).Milliseconds()), build.MaxTimeoutMillis))
}

// ranFor returns how long the run of an opening took. Under older rules it has only the wall clock.
func ranFor(o *build.Opening) time.Duration {
	if o.Work.Millis > 0 {
		return time.Duration(o.Work.Millis) * time.Millisecond
	}
	return time.Duration(o.FinishedWallMillis-o.StartedWallMillis) * time.Millisecond
}
