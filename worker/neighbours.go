package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"gavel/sandbox"
	"gavel/worker/load"
)

// neighbours tracks the commands that run on this worker at the same time. For each it
// knows how much time the command may have lost to builds in extra slots, and it decides
// whether another build may have an extra slot.
//
// No command loses time while a processor is idle. If the machine's processors were idle
// for i in total during a time d, a command lost at most d - i/processors. The worker
// counts this upper limit, although the real loss is often smaller. While it shares, the kernel gives
// each command an equal part of that time, so only the part of those in extra slots counts as lost. The farm adds as much
// to their bounds.
type neighbours struct {
	slots      int
	extraSlots int // extra ones
	machine    machine

	mu      sync.Mutex
	running map[*turn]sandbox.Limits // by the turn of each command; by mu
	extra   int                      // builds in extra slots; by mu
	granted int64                    // bytes of memory that those may need; by mu
	closed  bool                     // no extra slot is given; by mu
	shares  bool                     // all assignments are under build.RuleSeatsBeside; by mu
	lost    time.Duration            // that a command could have lost up to since; by mu
	since   time.Time                // by mu
	idle    time.Duration            // idle time of the machine at since; by mu
}

// machine reads how busy the machine is.
type machine interface {
	// FreeBytes returns the memory that new processes can have without swapping.
	FreeBytes() (int64, error)
	// Idle returns how long the processors have been idle, added up over all. It only
	// grows.
	Idle() (time.Duration, error)
}

func newNeighbours(slots, extraSlots int) *neighbours {
	return &neighbours{slots: slots, extraSlots: extraSlots, machine: load.Machine{}, running: make(map[*turn]sandbox.Limits)}
}

// turn is one running command.
type turn struct {
	n     *neighbours
	spare time.Duration // how much time it may lose
	from  time.Duration // n.lost when it began
}

// begin registers a running command and how much time it may lose to extra slots. The
// limits must be complete.
func (n *neighbours) begin(l sandbox.Limits, spare time.Duration) *turn {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	t := &turn{n: n, spare: spare, from: n.lost}
	n.running[t] = l
	return t
}

// lost returns how much time the command may have lost so far.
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

// settle adds the time lost since the last call; n.mu is held. Without a build in an extra slot
// nothing is lost, and the kernel is not asked.
func (n *neighbours) settle() {
	if n.extra > 0 {
		n.measure()
	}
}

// measure is settle, and always notes from when later losses count.
func (n *neighbours) measure() {
	now := time.Now()
	idle, err := n.machine.Idle()
	if err != nil {
		idle = n.idle // count no idle time, so the loss is not underestimated
	}
	if n.extra > 0 {
		lost := crowded(now.Sub(n.since), idle-n.idle)
		if n.shares {
			lost = lost * time.Duration(n.extra) / time.Duration(n.slots+n.extra)
		}
		n.lost += lost
	}
	n.since, n.idle = now, idle
}

// crowded returns for how much of a time at most no processor was idle, from the idle time of all together.
func crowded(d, idle time.Duration) time.Duration {
	return max(0, d-max(0, idle/time.Duration(runtime.NumCPU())))
}

// withWait adds to a lost time how long at most a command at the lowest priority has waited for a processor, from
// now until the context ends. The caller must call stop in the end.
func (n *neighbours) withWait(lost func() time.Duration, until context.Context) (both func() time.Duration, stop func() bool) {
	begun := time.Now()
	before, unknown := n.machine.Idle()
	measure := func() time.Duration {
		idle, err := n.machine.Idle()
		if unknown != nil || err != nil {
			idle = before // as in measure
		}
		return crowded(time.Since(begun), idle-before)
	}
	inAll := sync.OnceValue(measure)
	return func() time.Duration {
		if until.Err() != nil {
			return lost() + inAll()
		}
		return lost() + measure()
	}, context.AfterFunc(until, func() { inAll() })
}

// total returns the time that a command could have lost since the start. The difference
// between two calls is what a command that ran in between may have lost.
func (n *neighbours) total() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	return n.lost
}

// close forbids new extra slots, or allows them again.
func (n *neighbours) close(closed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = closed
}

// share says whether the farm gives all assignments more time while they run beside each other.
func (n *neighbours) share(shares bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.settle()
	n.shares = shares
}

// extraSlot gives a build with these limits an extra slot for at most the returned time, or with 0 for as long as it
// takes. It returns nil for leave if none is free, or if the machine has too little memory for the limits of all running
// builds. A worker that does not share also refuses a build of several runs, and any if a running build could hit its
// time limit. One that shares lets these and every second extra slot wait for extraPatience, since short builds are done
// sooner one after the other.
func (n *neighbours) extraSlot(l sandbox.Limits, waited time.Duration, oneRun bool) (leave func(), most time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	patient := waited < extraPatience
	if n.closed && !n.shares || n.extra >= n.extraSlots || n.extra > 0 && patient {
		return nil, 0
	}
	n.measure()
	most = extraMost
	own := l.WithDefaults().MemoryBytes
	bytes := own + n.granted // this counts memory that running builds use already, which errs on the safe side
	for t, limits := range n.running {
		most = min(most, t.spare-(n.lost-t.from))
		bytes += limits.MemoryBytes
	}
	if (most < extraLeast || !oneRun) && (patient || !n.shares) {
		return nil, 0
	}
	if n.shares {
		most = 0
	}
	if free, err := n.machine.FreeBytes(); err != nil || free < bytes {
		return nil, 0
	}
	n.extra++
	n.granted += own
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.settle()
		n.extra--
		n.granted -= own
	}), most
}
