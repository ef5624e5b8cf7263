package worker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/worker/engine"
	"gavel/worker/machineload"
)

// These are the smallest limits that a sandbox runs with. A smaller declared
// size is raised to them.
const (
	leastCPUMillis   = 10
	leastMemoryBytes = 16 << 20
)

// allowance is the time, processor share and memory that one run may use in a pool that charges by the core-second. A
// zero field means no limit.
type allowance struct{ millis, cpuMillis, memoryBytes int64 }

func allowanceOf(m *gavelv1.Lease) allowance {
	return allowance{
		millis: max(0, m.LimitMillis), cpuMillis: int64(min(m.Size.GetCpuMillis(), build.MaxCPUMillis)),
		memoryBytes: int64(min(m.Size.GetMemoryBytes(), build.MaxMemoryBytes)),
	}
}

// lower returns the lower of two limits. 0 means no limit.
func lower(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// narrow lowers the limits l to the time, processor share and memory that the pool pays for. The command still sees the
// same number of processors, so its result does not change unless it hits a limit.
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

// limits returns the limits of an action's command, with the defaults filled in.
func (a allowance) limits(of *action.Action) sandbox.Limits {
	return a.narrow(engine.Spec(of, "", "").Limits)
}

// sizedRunner is the sandbox runner of one job. It keeps each command within the resources allowed to the job, and
// records each command's run time.
//
// In a pool that charges by the core-second, time spent waiting for a processor does not count as run
// time. That holds for both the recorded time and the time in the Result.
type sizedRunner struct {
	sandbox.Runner
	allowance    allowance
	machineBytes func(limit int64) int64 // see Config.machineBytesFor; may be nil
	profile      sandbox.Profile
	// heldUp returns how long other load has delayed the job's commands so far. It is set only for a build of many short
	// actions, which share one time limit.
	heldUp func() time.Duration

	mu    sync.Mutex
	ran   map[string]time.Duration // run times, by the command's output directory; guarded by mu
	spent time.Duration            // total run time of a shift's rows, without sandbox setup and delays; guarded by mu
	until time.Time                // when the job must end however long it has waited, apart from heldUp; guarded by mu
}

// Run implements sandbox.Runner.
func (r *sizedRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	own := s.Limits.WithDefaults()
	own.CPUMillis = cmp.Or(own.CPUMillis, r.profile.DefaultCPUMillis())
	s.Limits, s.Profile = r.allowance.narrow(own), r.profile
	if r.machineBytes != nil {
		s.Limits.MachineBytes = r.machineBytes(s.Limits.MemoryBytes)
	}
	before := r.delays()
	var watch *machineload.Stopwatch
	if r.allowance.millis > 0 {
		watch = r.discountWaiting(&s)
	}
	res, err := sandbox.Result{Status: sandbox.Timeout, Detail: "the time of the shift was over before this action began"}, error(nil)
	if s.Limits.TimeMillis > 0 {
		res, err = r.Runner.Run(ctx, s)
	}
	undelayed := max(0, time.Duration(res.RunNanos)-(r.delays()-before))
	if watch != nil {
		res.RunNanos = int64(watch.Stop(time.Duration(res.RunNanos), time.Duration(res.CPUNanos)))
	}
	if res.Status == sandbox.OOM && s.Limits.MachineBytes > 0 {
		res.Detail += "; this worker's machine has no more memory"
	} else if res.Status == sandbox.Timeout && s.Limits.TimeMillis < own.TimeMillis || res.Status == sandbox.OOM && s.Limits.MemoryBytes < own.MemoryBytes {
		res.Detail += "; this limit follows from the size that the build declares"
	}
	if res.Status == sandbox.Timeout && s.Limits.Quota() != own.Quota() {
		res.Detail += fmt.Sprintf("; its limit of CPUs in this pool was %g: ask for more with --cpus, or the platform property cpus", float64(s.Limits.Quota())/1000)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ran[s.OutputDir] = time.Duration(res.RunNanos)
	r.spent += min(time.Duration(res.RunNanos), undelayed)
	return res, err
}

// delays returns how long other load has delayed the job's commands so far. It returns 0 unless the job is a shift,
// which is one build that contains many short actions.
func (r *sizedRunner) delays() time.Duration {
	if r.heldUp == nil {
		return 0
	}
	return r.heldUp()
}

// discountWaiting adjusts a command's time limit so that waiting for a processor does not count. It is for pools that
// charge by the core-second. The farm does not extend its own deadline for such waiting. So the job may exceed its
// allowed time only by the duration maxLost.
func (r *sizedRunner) discountWaiting(s *sandbox.Spec) *machineload.Stopwatch {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now().Add(-r.delays()) // the farm does give time for builds in extra slots
	if r.until.IsZero() {
		r.until = now.Add(time.Duration(r.allowance.millis)*time.Millisecond + maxLost)
	}
	left := r.until.Sub(now)
	if r.heldUp != nil {
		s.Limits.TimeMillis = min(s.Limits.TimeMillis, r.allowance.millis-r.spent.Milliseconds(), left.Milliseconds())
	}
	watch, spare := &machineload.Stopwatch{Cores: float64(cmp.Or(s.Limits.Quota(), 1000)) / 1000}, max(0, left-s.Limits.Timeout())
	s.Started, s.Lost = watch.Start, func() time.Duration { return min(watch.Waited(), spare) }
	return watch
}

// runTime returns how long the command with this output directory ran.
func (r *sizedRunner) runTime(outputs string) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ran[outputs]
}

// rowTimes holds the run time of each action in a build of many short actions, by the action's number. The times are
// stored with the build's result. If the worker must repeat the build, it may skip some actions, and then needs their
// earlier times.
type rowTimes map[int]time.Duration

// ofRows returns the run time of each action (row) in a job that contains many short actions. An action that did not
// run in this job keeps its earlier time, from a direct answer or from this worker's first run of the build.
func (r *sizedRunner) ofRows(j *Job, rows int, given rowTimes) rowTimes {
	out := rowTimes{}
	maps.Copy(out, given)
	for i := range rows {
		if took := r.runTime(filepath.Join(j.Outputs(), action.RowOutputs(i))); took > 0 {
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

func (t rowTimes) encode() []byte {
	var r rowTimesRecord
	for i, took := range t {
		r.Nanos = append(r.Nanos, make([]int64, max(0, i+1-len(r.Nanos)))...)
		r.Nanos[i] = int64(took)
	}
	return wire.Encode(&r)
}

// decodeRowTimes decodes the stored run times of the actions (rows) in a build of many short actions. It returns nil if
// they cannot be decoded. If the worker then has to repeat the build, it reports times only for the actions that it
// runs again.
func decodeRowTimes(raw []byte) rowTimes {
	var r rowTimesRecord
	if wire.Decode(raw, &r) != nil {
		return nil
	}
	out := rowTimes{}
	for i, n := range r.Nanos {
		out[i] = time.Duration(n)
	}
	return out
}

// workMillis converts a command's run time to the value that the worker reveals with its result: rounded to
// milliseconds, and at least 1. It returns 0 if the farm's protocol rules are too old to record that time.
func workMillis(rules build.Rules, ran time.Duration) uint32 {
	if !rules.Has(build.RuleDeclaredSize) {
		return 0
	}
	return uint32(min(max(1, ran.Round(time.Millisecond).Milliseconds()), build.MaxTimeoutMillis))
}

// ranFor returns a command's run time according to o, the data that a worker reveals after its commitment. Under older
// protocol rules o has no run time, so ranFor subtracts the start time from the finish time.
func ranFor(o *build.Opening) time.Duration {
	if o.Work.Millis > 0 {
		return time.Duration(o.Work.Millis) * time.Millisecond
	}
	return time.Duration(o.FinishedWallMillis-o.StartedWallMillis) * time.Millisecond
}
