package execution

import "time"

// To agree on a shift costs the farm as much as some twenty short actions, however few it has. So
// actions wait for one another where more are likely to come.
const (
	// shiftPause is how long the first of several actions waits for others. Clients send many at
	// a time.
	shiftPause = 3 * time.Millisecond
	// lull is how long an idle farm waits for the next action of a client that has just had many
	// answers.
	lull = 30 * time.Millisecond
	// patienceEach is how long an action waits for its shift to fill, for each row of a full one, and
	// maxPatience how long in all.
	patienceEach = 20 * time.Millisecond
	maxPatience  = shiftLength / 2
)

// share returns how many rows fill a shift; g.mu is held. It is half of what the account keeps in
// flight, so that one shift can be built while another is agreed on.
func (g *gatherer) share() int {
	return max(1, (max(g.crowd, len(g.waiting)+g.rows)+1)/2)
}

// due returns when the next shift begins unless more rows come; g.mu is held, and some row waits.
func (g *gatherer) due() time.Time {
	first, last := g.waiting[0], g.waiting[len(g.waiting)-1]
	took, _ := g.fits(first.kind, nameOf(first.kind, first.Action))
	full := min(g.share(), first.most, int(shiftLength/max(took, time.Millisecond)))
	if len(g.waiting) >= full-full/8 { // the other half may have had a few more
		return first.came.Add(shiftPause)
	}
	patience := min(time.Duration(full)*patienceEach, maxPatience)
	if g.under == 0 {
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
