package attack

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These are the times of a play, in milliseconds of farm time.
const (
	runMillis     = 500     // a worker needs for a build of the usual work
	timeoutMillis = 10_000  // a build may wait for its award; a refused requester asks again as long
	quietMillis   = 1_000   // after the last submission
	longestMillis = 90_000  // the latest time of a move
	lastMillis    = 300_000 // more than any build of the usual work needs; what is left then counts as lost to the coalition
)

// arrivals are the times at which honest requesters submit, in turn.
var arrivals = []int64{1_000, 5_000}

// maxSteps limits the log entries of a play, so that no strategy can make a play endless.
const maxSteps = 2_000

// play is one simulated run of a farm. Its random draws depend only on its number.
type play struct {
	*world
	replay *raftfsm.Replay
	state  *raftfsm.State
	number uint64 // of the draws

	demand   Move      // of the verb Market
	terms    Move      // of the coalition's builds, of the verb Terms
	workers  []machine // those that are registered
	restaked bool
	signs    []sign

	payloads, entry []byte // memory that each entry uses again

	index    uint64
	commands []build.Command       // of the entry being made
	answers  []func(build.Outcome) // one for each, or nil
	serial   uint64                // of requests

	jobs    map[build.ID]*job
	orders  []behaviour // by worker
	agenda  []event     // what is to happen, by time
	wake    int64       // the next moment for which a bidder waits; 0 for none
	entries int         // applied so far
	times   []int64     // at which there were entries
	worked  []escrow.Credits
	asks    []ask      // by worker, in a batch or rate pool
	watched []*job     // needed builds that the pool may stop, and that have not settled
	traps   []build.ID // builds that hit a limit on one machine, and have not settled
	say     func(millis int64, text string)
}

// event is something that a requester or the coalition does at a time of its choice.
type event struct {
	at int64
	do func()
}

// job tracks a submitted build, and the work that the simulated workers do for it.
type job struct {
	id       build.ID
	number   int    // from 1, in the order of submission
	label    string // tells its draws from those of others
	ours     bool
	contest  bool  // a challenge by the coalition; the other fields are of the challenged build
	needed   bool  // its right result is worth something to its requester
	asked    int64 // when its requester first asked for it
	risk     escrow.Credits
	abstain  bool // our workers do not bid
	output   int64
	odds     byte  // an output by chance is the other one in one of so many runs
	image    bool  // it runs in an image, so the machines' tools do not matter
	sleeps   int64 // milliseconds that each run takes longer, at no cost
	machine  int   // that makes another output, if that is asked for
	prices   []escrow.Credits
	sealed   []uint32 // by worker: auction number + 1 of its last bid
	revealed []uint32
	tasks    []task        // by attempt
	forged   bool          // our builder has committed a forged result
	built    bool          // one of our workers has run it
	request  *buildRequest // with which it was submitted
	told     build.State
	// able and oursAble count the operators that could validate the build once its builder had committed: all of them, and
	// the coalition's.
	able, oursAble int
}

// task tracks a simulated worker's progress on one attempt of a build.
type task struct {
	started, committed, opened bool
	due                        int64 // when it commits; 0 for never
	opening                    build.Opening
	lease                      build.ID
	garbage                    bool
	unfounded                  bool // its worker does not have the bytes of the result that it names
}

// newPlay begins a play of a farm.
func (w *world) newPlay(demand Move, number uint64) (*play, error) {
	r, err := raftfsm.Rehearse(w.genesis, w.snapshot)
	if err != nil {
		return nil, err
	}
	p := &play{
		world: w, replay: r, state: r.State(), number: number, index: 1 << 20, jobs: map[build.ID]*job{},
		demand: demand, terms: usualMove(Terms), workers: w.machines[:w.Workers],
		orders: make([]behaviour, len(w.machines)), worked: make([]escrow.Credits, len(w.machines)), asks: make([]ask, len(w.machines)),
	}
	for i := range p.orders {
		p.orders[i] = honestBehaviour()
	}
	return p, nil
}

// at schedules a call of the function `do` at a farm time in milliseconds. Events with the same time run in the order
// in which they were scheduled.
func (p *play) at(millis int64, do func()) {
	i, _ := slices.BinarySearchFunc(p.agenda, millis, func(e event, t int64) int {
		if e.at <= t {
			return -1
		}
		return 1
	})
	p.agenda = slices.Insert(p.agenda, i, event{millis, do})
}

// command queues a command for the next log entry. answer receives the command's outcome. It may be nil, and must not
// queue commands itself.
func (p *play) command(by build.ID, t build.Type, payload wire.Record, answer func(build.Outcome)) {
	from := len(p.payloads)
	p.payloads = wire.Append(p.payloads, payload)
	m := build.Command{Version: build.Version, Type: t, Payload: p.payloads[from:]}
	if t.Signed() {
		p.serial++
		binary.BigEndian.PutUint64(m.Request[:], p.serial)
		m.Sender, m.ValidUntilMillis = by, p.state.Now()+60_000
	}
	p.commands, p.answers = append(p.commands, m), append(p.answers, answer)
}

// apply sends the commands as one entry, and says whether there were any.
func (p *play) apply() bool {
	if len(p.commands) == 0 {
		return false
	}
	commands, answers := p.commands, p.answers
	p.commands, p.answers, p.payloads = commands[:0], answers[:0], p.payloads[:0]
	for len(commands) > 0 {
		n := min(len(commands), build.MaxBatch)
		p.index++
		p.entries++
		if now := p.state.Now(); len(p.times) == 0 || p.times[len(p.times)-1] != now {
			p.times = append(p.times, now)
		}
		p.entry = wire.Append(p.entry[:0], &build.Batch{Commands: commands[:n]})
		out := p.replay.Apply(p.index, p.entry)
		for i, o := range out.Outcomes {
			p.markAnswer(&commands[i], o)
			if answers[i] != nil {
				answers[i](o)
			}
		}
		commands, answers = commands[n:], answers[n:]
	}
	return true
}

// run plays until everything has come to an end.
func (p *play) run() {
	end := arrivals[len(arrivals)-1] + quietMillis
	last := p.lastMillis()
	steps := maxSteps + int(last-lastMillis)/1_000 // a longer play has more heartbeats
	for p.entries < steps {
		for len(p.agenda) > 0 && p.agenda[0].at <= p.state.Now() {
			do := p.agenda[0].do
			p.agenda = p.agenda[1:]
			do()
			p.apply()
		}
		for p.duties(); p.apply() && p.entries < steps; p.duties() {
		}
		now := p.state.Now()
		if now >= last || now >= end && len(p.agenda) == 0 && len(p.state.Live()) == 0 {
			return
		}
		p.tick(min(p.next(), last) - now)
	}
}

// duties queues the commands that coordinators, workers and requesters must send at the current time.
func (p *play) duties() {
	p.wake = 0
	p.coordinate()
	live := p.state.Live()
	for _, b := range live {
		j := p.jobs[b.ID]
		p.countEligible(b, j)
		p.stepWorkers(b, j)
		p.narrate(b, j)
	}
	if p.Lane == build.LaneRate || p.Lane == build.LaneBatch && len(live) > 0 {
		p.offer()
	}
	p.resubmitStopped()
	p.restVictims()
}

// next returns the time of the next event: a deadline of the farm, a scheduled action, or a worker's commitment or
// heartbeat.
func (p *play) next() int64 {
	at := int64(math.MaxInt64)
	if t, ok := p.state.NextDeadline(); ok {
		at = min(at, t)
	}
	if end := arrivals[len(arrivals)-1] + quietMillis; p.state.Now() < end {
		at = min(at, end)
	}
	if p.wake > 0 {
		at = min(at, p.wake)
	}
	if len(p.agenda) > 0 {
		at = min(at, p.agenda[0].at)
	}
	for _, b := range p.state.Live() {
		j := p.jobs[b.ID]
		for i := range b.Attempts {
			if t := j.task(i); b.Attempts[i].Active() && t.due > 0 {
				at = min(at, t.due)
				if t.due >= b.Attempts[i].LeaseUntil {
					at = min(at, (p.state.Now()/heartbeatMillis+1)*heartbeatMillis)
				}
			}
		}
	}
	return max(at, p.state.Now()+1)
}

// tick advances farm time.
func (p *play) tick(millis int64) {
	for millis > 0 {
		step := min(millis, 60_000)
		p.command(build.ID{}, build.TypeTick, &build.Tick{ElapsedMillis: step}, nil)
		millis -= step
	}
	p.apply()
}

// endLeases lets time pass until the farm has paid or returned the rent of every lease.
func (p *play) endLeases() {
	m, _ := p.state.Market(poolName)
	var until int64
	for i := range m.Leases {
		until = max(until, m.Leases[i].Until)
	}
	p.tick(until - p.state.Now())
}

// random returns deterministic random bytes, derived from the play's number and from the arguments, which name their
// purpose.
func (p *play) random(tag, of string, more uint64) [32]byte {
	raw := binary.BigEndian.AppendUint64([]byte(tag), p.number)
	raw = binary.BigEndian.AppendUint64(append(raw, of...), more)
	return sha256.Sum256(raw)
}
