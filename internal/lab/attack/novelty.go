package attack

import (
	"slices"

	"gavel/raftfsm/build"
)

// sign is a kind of event in a play, together with the side that it affected. It is an answer to a command, a verdict,
// the end of an assignment or a payment. The search uses signs to detect new behaviour.
type sign struct {
	what string
	how  [3]uint8
	ours [2]bool
}

// colludes says whether an account is the coalition's.
func (p *play) colludes(id build.ID) bool {
	i, ok := p.byID[id]
	return id == p.ours || ok && p.machines[i].ours
}

func (p *play) mark(s sign) {
	if !slices.Contains(p.signs, s) {
		p.signs = append(p.signs, s)
	}
}

// markAnswer notes the farm's answer to a command as a kind of event (a sign), by which the search detects new
// behaviour. It ignores the accepted commands of honest parties.
func (p *play) markAnswer(m *build.Command, out build.Outcome) {
	if ours := p.colludes(m.Sender); ours || out.Code != build.Done {
		p.mark(sign{"answer", [3]uint8{uint8(m.Type), uint8(out.Code)}, [2]bool{ours}})
	}
}

// allSigns returns the distinct kinds of events that occurred in a play that has ended.
func (p *play) allSigns() []sign {
	for _, b := range p.state.Builds() {
		j := p.jobs[b.ID]
		p.mark(sign{"verdict", [3]uint8{uint8(b.Verdict), uint8(min(1, len(b.Unstaked))), uint8(min(1, b.AuctionNumber))}, [2]bool{j.ours, j.forged}})
		for i := range b.Attempts {
			a := &b.Attempts[i]
			p.mark(sign{"attempt", [3]uint8{uint8(knownRole(a)), uint8(a.State), uint8(j.whose())}, [2]bool{p.colludes(a.Worker), a.Slashed}})
		}
		for _, t := range b.Transfers {
			p.mark(sign{t.Purpose, [3]uint8{uint8(j.whose())}, [2]bool{p.colludes(t.From), p.colludes(t.To)}})
		}
	}
	return p.signs
}

// novelties contains the strategies that first caused some kind of event (a sign), or caused it with fewer moves and
// builds than before. Most of them lose money, but they are building blocks for moves that pay only in combination.
type novelties struct {
	kept  []candidate
	least map[sign]int64 // the moves and builds that it took
}

func (n *novelties) add(c candidate) {
	if n.least == nil {
		n.least = map[sign]int64{}
	}
	novel, size := false, int64(len(c.strategy))+c.strategy.builds()
	for _, s := range c.signs {
		if least, ok := n.least[s]; !ok || size < least {
			novel, n.least[s] = true, size
		}
	}
	if novel {
		n.kept = append(n.kept, candidate{strategy: c.strategy, times: c.times})
	}
}
