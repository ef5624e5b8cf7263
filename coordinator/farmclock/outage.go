package farmclock

import (
	"log/slog"
	"sync"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// outageMargin is how much farm time a duty has left when the leader pauses for it. The leader reads its clock twice
	// in that time.
	outageMargin = time.Second
	// retryMargin is how much farm time each duty must have left when a pause ends early. A worker retries each command
	// on its own, so one command may arrive three seconds after another.
	retryMargin = 4 * time.Second
	// scanEvery is the shortest time between two searches for duties near their end. A search reads all live builds.
	scanEvery = 100 * time.Millisecond
	// enoughHeard is the number of operators whose recent commands show that a large farm has no outage. Fewer may be
	// on the coordinators' own machines.
	enoughHeard = 4
	// minSilence is the shortest time without any worker's command that counts as a silence.
	minSilence = 2 * time.Second
	// maxReconnect is the longest that a pause goes on after half of the operators have answered.
	maxReconnect = 15 * time.Second
	// maxPause is the longest that one pause waits for half of the operators.
	maxPause = 5 * time.Minute
	// Such waits draw on a budget of maxWaited. A wait is repaid in repayFactor times its length, which allows ten
	// minutes an hour. Without this limit a coalition could stop the farm again with each assignment that it wins.
	maxWaited   = 10 * time.Minute
	repayFactor = 6
)

// Outage pauses farm time while the workers cannot reach the coordinators, so that nobody is fined for that. When a duty
// nears its end and few workers are heard, the leader pauses and asks all workers for a command. Their answers tell an
// outage from one silent worker. Each duty gets one pause. The pauses are not in the farm state, so a new leader counts anew.
type Outage struct {
	log  *slog.Logger
	asks chan []build.ID

	mu      sync.Mutex             // guards the fields below
	heard   map[build.ID]time.Time // when each worker's last command was applied
	last    time.Time              // the newest time in heard; zero if the farm has been idle since
	silence struct{ from, to time.Time }
	scanned time.Time
	spent   map[duty]bool // the duties that have had their pause
	waits   waitBudget
	pause   *pause // nil while farm time runs
}

// pause is one stop of farm time.
type pause struct {
	began     time.Time
	ends      time.Time
	duties    []duty              // the duties that were near their end
	operators map[build.ID]string // of the workers that were asked
	halfHeard bool                // half of the operators have answered
}

// waitBudget limits how long all pauses together wait for half of the operators.
type waitBudget struct {
	repaid time.Time // when the earlier waits no longer count
}

// next returns how long a pause that begins now may wait.
func (b *waitBudget) next() time.Duration {
	if now := time.Now(); b.repaid.Before(now) {
		b.repaid = now
	}
	return min(maxPause, maxWaited-time.Until(b.repaid)/repayFactor)
}

// charge records how long the last pause has waited.
func (b *waitBudget) charge(waited time.Duration) { b.repaid = b.repaid.Add(waited * repayFactor) }

// NewOutage returns an Outage that has heard no worker.
func NewOutage(log *slog.Logger) *Outage {
	return &Outage{log: log, asks: make(chan []build.ID, 1), heard: map[build.ID]time.Time{}}
}

// Asks yields the workers that the leader must ask for a command, once for each pause.
func (o *Outage) Asks() <-chan []build.ID { return o.asks }

// Hear records which workers have a command in a Raft entry. s is the state after the entry. A refused command does not
// count, because anybody can forge one.
func (o *Outage) Hear(s *raftfsm.State, entry []byte, outcomes []build.Outcome) {
	var batch build.Batch
	if wire.Decode(entry, &batch) != nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	for i := range batch.Commands {
		m := &batch.Commands[i]
		if _, isWorker := s.Worker(m.Sender); !isWorker || !m.Type.Signed() || outcomes[i].Code != build.Done {
			continue
		}
		if !o.last.IsZero() && now.Sub(o.last) >= minSilence {
			o.silence.from, o.silence.to = o.last, now
		}
		o.heard[m.Sender] = now
		o.last = now
	}
	if at, pending := s.NextDeadline(); !pending || at > s.Now()+longestDuty(s) { // idle workers send no commands
		o.last = time.Time{}
	}
	if len(o.heard) > 2*build.MaxWorkers { // most of them have left the farm
		for id := range o.heard {
			if _, registered := s.Worker(id); !registered {
				delete(o.heard, id)
			}
		}
	}
}

// Pauses reports whether farm time must stand still. Only the leader calls it. unwritten is the farm time that the leader
// has counted since the time in s.
func (o *Outage) Pauses(s *raftfsm.State, unwritten time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.scanned) < scanEvery || !s.Rules().Has(build.RuleAttendance) {
		return o.pause != nil
	}
	o.scanned = time.Now()
	if o.pause == nil {
		o.begin(s, s.Now()+(unwritten+outageMargin).Milliseconds())
	} else if o.isOver(s) {
		o.end(s)
	}
	return o.pause != nil
}

// begin starts a pause if a duty ends before the farm time `soon`, and an outage may be the cause.
func (o *Outage) begin(s *raftfsm.State, soon int64) {
	var near []duty
	for d, until := range finedDuties(s) {
		if until <= soon && !o.spent[d] && !s.Presence(d.worker).Goodbye {
			near = append(near, d)
		}
	}
	if len(near) == 0 {
		return
	}
	now := time.Now()
	p := &pause{began: now, duties: near, operators: presentOperators(s)}
	lately := min(outageMargin, time.Duration(s.LeaseMillis())*time.Millisecond/4)
	heard, all := o.countHeard(p, now.Add(-lately))
	if all == 0 || (2*heard >= all || heard >= enoughHeard) && o.silenceBefore(p) == 0 {
		return
	}
	p.ends = now.Add(o.waits.next())
	o.pause = p
	o.log.Info("farm time stands still while the workers are asked", "silent", s.Name(near[0].worker), "operators", all, "heard", heard)
	ids := wire.SortedKeys(p.operators, wire.Compare32)
	select {
	case o.asks <- ids:
	default: // the last request is still waiting to be sent
	}
}

// isOver reports whether the pause has ended. The other workers get time to reconnect after half of the operators have
// answered. That time grows with the outage, as the pauses between a worker's tries do.
func (o *Outage) isOver(s *raftfsm.State) bool {
	p, now := o.pause, time.Now()
	if heard, all := o.countHeard(p, p.began); !p.halfHeard && now.Before(p.ends) && 2*heard >= all {
		waited := now.Sub(p.began)
		o.waits.charge(waited)
		p.halfHeard = true
		p.ends = now.Add(min(maxReconnect, max(waited, o.silenceBefore(p))*3/2))
	}
	return !now.Before(p.ends) || o.allDone(s, p)
}

// allDone reports whether the pause has nothing left to wait for: every worker has answered, and no duty is near its
// end any more.
func (o *Outage) allDone(s *raftfsm.State, p *pause) bool {
	for id := range p.operators {
		if o.heard[id].Before(p.began) {
			return false
		}
	}
	for d, until := range finedDuties(s) {
		if until <= s.Now()+retryMargin.Milliseconds() && !o.spent[d] {
			return false
		}
	}
	return true
}

// end ends the pause. It has served the duties that began it, and the duties of all workers that stayed silent.
func (o *Outage) end(s *raftfsm.State) {
	p := o.pause
	if !p.halfHeard {
		o.waits.charge(p.ends.Sub(p.began))
	}
	spent := map[duty]bool{} // a new map, so that finished duties are dropped
	for d := range finedDuties(s) {
		if o.spent[d] || o.heard[d.worker].Before(p.began) && time.Since(p.began) >= minSilence {
			spent[d] = true
		}
	}
	for _, d := range p.duties {
		spent[d] = true
	}
	o.spent, o.pause = spent, nil
	heard, all := o.countHeard(p, p.began)
	o.log.Info("farm time goes on", "paused", time.Since(p.began).Round(time.Millisecond), "operators", all, "heard", heard)
}

// countHeard counts the operators that p asks, and how many of them have been heard since a time.
func (o *Outage) countHeard(p *pause, since time.Time) (heard, all int) {
	operators := map[string]bool{}
	for id, operator := range p.operators {
		operators[operator] = operators[operator] || !o.heard[id].Before(since)
	}
	for _, isHeard := range operators {
		if isHeard {
			heard++
		}
	}
	return heard, len(operators)
}

// silenceBefore returns the length of a silence of all workers that has just ended, if a worker for which p began has not
// been heard since. Otherwise it returns 0.
func (o *Outage) silenceBefore(p *pause) time.Duration {
	for _, d := range p.duties {
		if !o.heard[d.worker].After(o.silence.from) && time.Since(o.silence.to) < maxReconnect {
			return o.silence.to.Sub(o.silence.from)
		}
	}
	return 0
}

// presentOperators returns the operator of each present worker. An outage may have made all workers miss a roll call. In
// that case it returns the workers that went last.
func presentOperators(s *raftfsm.State) map[build.ID]string {
	present, missed := map[build.ID]string{}, map[build.ID]string{}
	lately := s.Now() - longestDuty(s)
	for _, w := range s.Workers() {
		switch p := s.Presence(w.ID); {
		case p.Expired || p.Goodbye:
		case !p.Gone:
			present[w.ID] = w.Operator
		case p.Since >= lately:
			missed[w.ID] = w.Operator
		}
	}
	if len(present) == 0 {
		return missed
	}
	return present
}
