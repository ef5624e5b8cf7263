package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// fines checks the transfers before the settlement: bonds of unopened bids, what defaulters pay
// for their successors, and fines of silent seats. Of earlier auctions the record has only the
// transfers.
func (j *judge) fines(first int, got []build.Transfer) {
	want := j.demanded()
	earlier := len(got) - len(want)
	if earlier < 0 {
		j.compare("Build.Transfers", first, want, got)
		return
	}
	for i := range got[:earlier] {
		j.earlierFine(fmt.Sprintf("Build.Transfers[%d]", first+i), &got[i])
	}
	j.takeSilences(first+earlier, got[earlier:])
	var rest []movement
	for _, m := range want {
		if m.purpose != "silence" {
			rest = append(rest, m)
		}
	}
	j.compare("Build.Transfers", first+earlier, rest, got[earlier:earlier+len(rest)])
}

// demanded returns the transfers that must follow from the last auction or draw.
func (j *judge) demanded() []movement {
	b := j.b
	var out []movement
	add := func(m movement) {
		if m.amount > 0 {
			out = append(out, m)
		}
	}
	if b.RevealsDone {
		for i := range b.Bids {
			if !b.Bids[i].Revealed && !j.owesForfeit(&b.Bids[i]) {
				add(movement{"forfeit", b.Bids[i].Worker, j.treasury, b.Stake, 0})
			}
		}
	}
	for i := range b.Penalties {
		more := b.Penalties[i].Reference
		if i+1 < len(j.awards) {
			more -= j.awards[i+1].reference
		}
		add(movement{"default", b.Penalties[i].Worker, b.Requester, min(b.Stake, max(0, more)), 0})
	}
	return append(out, j.silences()...)
}

// silences returns the fines of workers that let a seat's assignment expire, min(S, f) each, and
// of such builders in lanes that draw them. A house pool has none.
func (j *judge) silences() []movement {
	fine := min(j.b.Stake, j.mostFee())
	if j.house || fine == 0 {
		return nil
	}
	var out []movement
	list := slices.Concat(j.attempts.seats, j.attempts.panel, j.attempts.kin)
	if j.drawLane() && j.b.AuctionNumber == 0 || j.rated() {
		list = append(append([]at(nil), j.attempts.builders...), list...)
	}
	for _, a := range list {
		if a.State == build.AttemptSilent && j.staked(a.index) {
			out = append(out, movement{"silence", a.Worker, j.treasury, fine, a.Round})
		}
	}
	return out
}

// takeSilences matches fines with silent workers, in any order.
func (j *judge) takeSilences(first int, got []build.Transfer) {
	want := j.silences()
	from := len(got) - len(want)
	used := make([]bool, len(want))
	for i := from; i < len(got); i++ {
		field := fmt.Sprintf("Build.Transfers[%d]", first+i)
		at := -1
		for k := range want {
			if !used[k] && want[k].from == got[i].From && j.transferID(want[k]) == got[i].ID {
				at = k
			}
		}
		if at < 0 { // the next missing one
			for k := range want {
				if !used[k] {
					at = k
					break
				}
			}
		}
		used[at] = true
		j.transfer(field, want[at], &got[i])
	}
}

// earlierFine checks the form of a transfer from an earlier auction.
func (j *judge) earlierFine(field string, t *build.Transfer) {
	if j.b.AuctionNumber == 0 || j.rated() {
		j.deviate(field, "no such transfer, because there was no earlier auction", fmt.Sprintf("%s of %v from %s to %s", t.Purpose, t.Amount, show(t.From)[:16], show(t.To)[:16]))
		return
	}
	m := movement{purpose: t.Purpose, from: t.From, to: j.treasury, amount: t.Amount}
	switch t.Purpose {
	case "forfeit":
	case "default":
		m.to = j.b.Requester
	case "silence":
		m.amount = min(t.Amount, j.mostFee())
	default:
		j.deviate(field+".Purpose", "forfeit, default or silence", show(t.Purpose))
		return
	}
	if t.Amount > escrow.MaxCredits {
		m.amount = escrow.MaxCredits
	}
	j.transfer(field, m, t)
}
