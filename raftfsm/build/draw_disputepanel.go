package build

// A panel decides a dispute. Its members are the next names of the draw that chose the validators.

// leastPanel is the smallest number of workers in a panel that can decide a dispute by itself. A smaller panel can only
// add votes (see needsSmallPanel). replaceLimited keeps this many drawn workers in reserve for a panel.
const leastPanel = 3

// callPanel forms a panel from the next workers in the drawn order. With k validators, the panel has an odd size from 3 to 2k+1. A panel that
// only adds votes has 1 or 2 seats. The seats are filled no earlier than PanelGapMillis after the first round's last run started.
func (b *Build) callPanel(e *Env) {
	left := len(b.Names) - int(b.NextName)
	seats := panelOf(b.seats(), left)
	if b.needsSmallPanel(e, left) {
		seats = left
	} else if seats < leastPanel {
		b.noPanel(e)
		return
	}
	b.State, b.PanelSeats = Panel, uint32(seats)
	var last int64
	for _, a := range b.Round(RoundFirst) {
		last = max(last, a.StartedAt)
	}
	b.Deadline = last + e.Params.PanelGapMillis
	if e.Now >= b.Deadline {
		b.seatPanel(e)
	}
}

func (b *Build) seatPanel(e *Env) {
	b.Panelled, b.Deadline = true, 0
	seated := uint32(0)
	for seated < b.PanelSeats && b.fillSeat(e, RoundPanel, seated+1) {
		seated++
	}
	if b.needsSmallPanel(e, int(seated)) {
		b.PanelSeats = seated
		return
	}
	if seated < leastPanel {
		b.dismiss(e)
		b.noPanel(e)
		return
	}
	if seated%2 == 0 { // the size must be odd, so the last seat is released
		a := &b.Attempts[len(b.Attempts)-1]
		a.State = AttemptReleased
		e.release(a.Worker)
		b.void(e, &a.Hold)
		seated--
	}
	b.PanelSeats = seated
}

// noPanel ends a build whose results differ, when too few workers are left for a panel.
func (b *Build) noPanel(e *Env) {
	if b.Contest != nil {
		b.conclude(e, Undecided, "fewer than three of those that were drawn were there")
		return
	}
	if b.deliverMajority(e) {
		return
	}
	if e.house() {
		reason := "results differ between machines, and too few other machines are left to decide"
		if b.Rules.Has(RuleFlakyWithoutPanel) {
			reason = b.flakyReason(reason)
		}
		b.deliverUnconfirmed(e, EnvironmentDependent, reason)
		return
	}
	b.conclude(e, Unverified, "results differ, and fewer than three other workers could decide")
}
