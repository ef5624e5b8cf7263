package worker

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"time"

	"gavel/sandbox"
	"gavel/worker/machineload"
)

// neighbourTracker tracks the commands that run on this worker at the same time. It measures how long
// builds in extra slots may have delayed each command (the command's lost time), and decides whether another
// build may have an extra slot.
//
// No command loses time while a processor is idle. If the processors' total idle time during an interval d was i, a
// command lost at most d - i/processors. The worker counts this upper limit, although the real loss is often smaller.
// When shares is set, the worker counts only the extra slots' share of that time, because the kernel divides processor
// time equally among commands. The farm extends the builds' deadlines by the same amount.
type neighbourTracker struct {
	slots      int
	extraSlots int // the number of extra slots
	machine    machine
	budget     *memory // nil if there is none

	mu      sync.Mutex
	running map[*turn]sandbox.Limits // the limits of each running command; guarded by mu
	extra   int                      // builds in extra slots; guarded by mu
	granted int64                    // bytes of memory that builds in extra slots may need; guarded by mu
	closed  bool                     // no new extra slots are granted; guarded by mu
	shares  bool                     // all assignments are under build.RuleSeatsBeside; guarded by mu
	lost    time.Duration            // total time that a command could have lost up to the last measurement; guarded by mu
	since   time.Time                // time of the last measurement; guarded by mu
	idle    time.Duration            // the machine's idle time at the last measurement; guarded by mu
}

// machine reports the machine's free memory and idle time.
type machine interface {
	// FreeBytes returns the memory that new processes can have without swapping.
	FreeBytes() (int64, error)
	// Idle returns the total idle time of all processors. It never decreases.
	Idle() (time.Duration, error)
}

func newNeighbours(slots, extraSlots int) *neighbourTracker {
	return &neighbourTracker{slots: slots, extraSlots: extraSlots, machine: machineload.Machine{}, running: make(map[*turn]sandbox.Limits)}
}

// A turn is the record of one running command. It tracks how long the command has been delayed by builds that run
// beyond the worker's normal number of slots.
type turn struct {
	n     *neighbourTracker
	spare time.Duration // the longest delay that extra slots are allowed to cause to this command
	from  time.Duration // n.lost when the command began
}

// begin registers a running command. The argument `spare` is how long the command may be delayed by builds that run
// beyond the worker's normal slots. The limits l must have their defaults filled in.
func (n *neighbourTracker) begin(l sandbox.Limits, spare time.Duration) *turn {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	t := &turn{n: n, spare: spare, from: n.lost}
	n.running[t] = l
	return t
}

// lost returns an upper bound on how long the command has been delayed so far by builds in extra slots. Those are
// validations that run although all the worker's normal slots are taken.
func (t *turn) lost() time.Duration {
	t.n.mu.Lock()
	defer t.n.mu.Unlock()
	t.n.settle()
	return t.n.lost - t.from
}

func (t *turn) end() {
	t.n.mu.Lock()
	defer t.n.mu.Unlock()
	t.n.settle()
	delete(t.n.running, t)
}

// settle brings n.lost up to date. It adds the delay that builds beyond the worker's normal slots may have caused since
// the last measurement. If no such build is running, no time is lost, so settle does not query the kernel. The caller
// holds n.mu.
func (n *neighbourTracker) settle() {
	if n.extra > 0 {
		n.measure()
	}
}

// measure ends the current measuring interval and starts a new one. If builds are running beyond the worker's normal
// slots, it adds to n.lost the delay that they may have caused in the interval.
func (n *neighbourTracker) measure() {
	now := time.Now()
	idle, err := n.machine.Idle()
	if err != nil {
		idle = n.idle // count no idle time, so the loss is not underestimated
	}
	if n.extra > 0 {
		lost := maxAllBusyTime(now.Sub(n.since), idle-n.idle)
		if n.shares {
			lost = lost * time.Duration(n.extra) / time.Duration(n.slots+n.extra)
		}
		n.lost += lost
	}
	n.since, n.idle = now, idle
}

// maxAllBusyTime returns the longest time that all processors can have been busy at once during an
// interval of length d. The parameter idle is the sum of their idle times in that interval.
func maxAllBusyTime(d, idle time.Duration) time.Duration {
	return max(0, d-max(0, idle/time.Duration(runtime.NumCPU())))
}

// withWait measures the delay of a command that runs at the lowest priority. Such a command may have to wait whenever
// no processor is idle. This waiting is counted from now until the context `until` ends.
//
// The returned function `both` gives the waiting time so far, plus the result of the callback `lost`. The caller must
// call `stop` when it is done.
func (n *neighbourTracker) withWait(lost func() time.Duration, until context.Context) (both func() time.Duration, stop func() bool) {
	begun := time.Now()
	before, unknown := n.machine.Idle()
	measure := func() time.Duration {
		idle, err := n.machine.Idle()
		if unknown != nil || err != nil {
			idle = before // count no idle time, so the loss is not underestimated
		}
		return maxAllBusyTime(time.Since(begun), idle-before)
	}
	inAll := sync.OnceValue(measure)
	return func() time.Duration {
		if until.Err() != nil {
			return lost() + inAll()
		}
		return lost() + measure()
	}, context.AfterFunc(until, func() { inAll() })
}

// total returns the delay that builds beyond the worker's normal slots may have caused since the worker started. To get
// the delay of one command, call total before and after the command and subtract.
func (n *neighbourTracker) total() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	return n.lost
}

// refuseExtraSlots sets whether the worker refuses to start validations beyond its normal slots. It has no effect while
// the farm extends deadlines for such load (n.shares).
func (n *neighbourTracker) refuseExtraSlots(closed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = closed
}

// share sets n.shares. The argument says whether the farm extends the deadlines of all this worker's assignments when
// extra validations slow them down. The worker can then admit more such validations beyond its normal slots.
func (n *neighbourTracker) share(shares bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	n.shares = shares
}

// extraSlot lets a build with the limits l run although all normal slots are taken. The caller gives the extra slot
// back by calling `leave`, which is nil if the request is refused. The result `maximum` is how long the build may keep the
// slot, or 0 for no limit.
//
// The request is refused if no extra slot is free, or if the machine lacks the memory for the limits of all running
// builds. refuseExtraSlots can also forbid extra slots.
//
// The request is also refused if the build needs several runs, or if the added load could make a running build hit its
// time limit. If the farm extends deadlines for such load (n.shares), these two reasons lapse once the build has waited
// for extraTimeout.
//
// If another extra slot is in use, the build must always wait for extraTimeout first. Short builds finish sooner when
// they run one after another.
func (n *neighbourTracker) extraSlot(l sandbox.Limits, waited time.Duration, oneRun bool) (leave func(), maximum time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maximum, ok := n.admits(waited, oneRun)
	own := l.WithDefaults().MemoryBytes
	if !ok || !n.holds(own) {
		return nil, 0
	}
	return n.grant(own), maximum
}

// smallSlot is like extraSlot for a build of one run whose memory limit does not fit into the machine or the budget. The
// build may use `bytes` for at most maxExtra. That is half of the memory that is really free, and at most half of the budget.
func (n *neighbourTracker) smallSlot(l sandbox.Limits, waited time.Duration) (leave func(), maximum time.Duration, bytes int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maximum, ok := n.admits(waited, true)
	own := l.WithDefaults().MemoryBytes
	if !ok || n.holds(own) && (n.budget == nil || n.budget.hasRoom(own)) {
		return nil, 0, 0
	}
	free, err := n.machine.FreeBytes()
	bytes = min(own, (free-n.granted)/2)
	if n.budget != nil {
		bytes = min(bytes, n.budget.total/2)
	}
	if err != nil || bytes < leastMemoryBytes {
		return nil, 0, 0
	}
	return n.grant(bytes), cmp.Or(maximum, maxExtra), bytes
}

// admits checks the conditions of extraSlot other than memory. The caller holds n.mu.
func (n *neighbourTracker) admits(waited time.Duration, oneRun bool) (maximum time.Duration, ok bool) {
	patient := waited < extraTimeout
	if n.closed && !n.shares || n.extra >= n.extraSlots || n.extra > 0 && patient {
		return 0, false
	}
	n.measure()
	maximum = maxExtra
	for t := range n.running {
		maximum = min(maximum, t.spare-(n.lost-t.from))
	}
	if (maximum < extraLeast || !oneRun) && (patient || !n.shares) {
		return 0, false
	}
	if n.shares {
		return 0, true
	}
	return maximum, true
}

// holds reports whether the machine has so many bytes free beside the limits of all running builds. The caller holds n.mu.
func (n *neighbourTracker) holds(bytes int64) bool {
	bytes += n.granted // this also counts memory that running builds already use, which errs on the safe side
	for _, limits := range n.running {
		bytes += limits.MemoryBytes
	}
	free, err := n.machine.FreeBytes()
	return err == nil && free >= bytes
}

// grant takes an extra slot with so many bytes of memory. The caller holds n.mu.
func (n *neighbourTracker) grant(bytes int64) (leave func()) {
	n.extra++
	n.granted += bytes
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.settle()
		n.extra--
		n.granted -= bytes
	})
}

// timeExtendingRunner is a runner that extends a command's time limit by the time that other work has cost the command.
//
// One such cost comes from extra validations, which run while all slots are taken. They must never cause a timeout. The
// farm allows for the extension with a grace period after the limit.
//
// A deferred validation runs at the lowest priority and loses time to every other process. All that time is added too.
// This is safe because the farm's deadline starts only when the farm stops deferring the validation, and restarts when
// the validation gets a slot.
type timeExtendingRunner struct {
	sandbox.Runner
	neighbours *neighbourTracker
}

// Run implements sandbox.Runner. s.Limits must have its defaults filled in.
func (f timeExtendingRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	spare := time.Duration(0) // the delay that this command can afford; 0 holds back new extra slots, but not those already in use
	if s.Limits.Timeout() >= sharedLeast || s.Yield != nil {
		spare = maxLost
	}
	t := f.neighbours.begin(s.Limits, spare)
	defer t.end()
	if waited := s.Lost; waited != nil { // both measure the same delay
		s.Lost = func() time.Duration { return max(t.lost(), waited()) }
	} else {
		s.Lost = t.lost
	}
	if s.Yield != nil {
		var stop func() bool
		s.Lost, stop = f.neighbours.withWait(s.Lost, s.Yield)
		defer stop()
	}
	return f.Runner.Run(ctx, s)
}
