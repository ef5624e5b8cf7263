package execution

import "time"

// To agree on a shift costs the farm as much as some twenty short actions, however few it has. So
// actions wait for one another where more are likely to come.
const (
	// shiftPause is how long the first of several actions waits for others. Clients send many at
	// a time.
	shiftPause = 3 * time.Millisecond
	// lull is how long an idle farm, or a shift that is nearly full, waits for the next action of a client
	// that has just had many answers.
	lull = 30 * time.Millisecond
	// patienceEach is how long an action waits for its shift to fill, for each row of a full one. In all
	// it waits half the length of a shift at most.
	patienceEach = 20 * time.Millisecond
	// wholeUpTo is how long a shift of a cramped farm may take that has all actions in flight.
	wholeUpTo = shiftLength / 2
)

// share returns how many rows fill a shift if each usually takes so long; g.mu is held. It is half of what the
// account keeps in flight, so that one shift can be built while another is agreed on. On a cramped farm a second
// short shift costs more than that gains.
func (g *gatherer) share(each time.Duration) int {
	all := g.inFlight()
	if g.server.config.Cramped && time.Duration(all)*each <= wholeUpTo {
		return max(1, all)
	}
	return max(1, (all+1)/2)
}

// inFlight returns how many actions the account keeps in flight; g.mu is held.
func (g *gatherer) inFlight() int { return max(g.crowd, len(g.waiting)+g.rows) }

// length returns how long a shift may take whose rows usually take so long; g.mu is held. It is up to
// twice shiftLength if rows would otherwise wait for other shifts to end, as they do on a cramped farm.
func (g *gatherer) length(each time.Duration) time.Duration {
	if g.server.config.Cramped {
		return 2 * shiftLength
	}
	rows := (g.inFlight() + shiftsAtOnce - 1) / shiftsAtOnce
	return min(max(shiftLength, time.Duration(rows)*each), 2*shiftLength)
}

// due returns when the next shift begins unless more rows come; g.mu is held, and some row waits.
func (g *gatherer) due() time.Time {
	first, last := g.waiting[0], g.waiting[len(g.waiting)-1]
	took, _ := g.fits(first.kind, nameOf(first.kind, first.Action))
	took = max(took, time.Millisecond)
	length := g.length(took)
	full := min(g.share(took), first.most, int(length/took))
	if len(g.waiting) >= full {
		return first.came.Add(shiftPause)
	}
	patience := min(time.Duration(full)*patienceEach, length/2)
	// The other shift may have had a few more. Those that are still coming would make a small shift.
	if g.under == 0 || len(g.waiting) >= full-full/8 {
		patience = min(patience, last.came.Sub(first.came)+lull)
	}
	return first.came.Add(patience)
}

// beginAt has begin called at a time, instead of the time that was set before; g.mu is held.
func (g *gatherer) beginAt(t time.Time) {
	if g.alarm == nil {
		g.alarm = time.AfterFunc(time.Until(t), g.begin)
	} else {
		g.alarm.Reset(time.Until(t))
	}
}
