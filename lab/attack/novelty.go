package attack

import (
	"slices"

	"gavel/raftfsm/build"
)

// sign is a kind of thing that happened in a play: an answer to a command, a verdict, the end of
// an assignment or a payment, and to which side.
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

// answered marks the farm's answer to a command that was refused or is the coalition's.
func (p *play) answered(m *build.Command, out build.Outcome) {
	if ours := p.colludes(m.Sender); ours || out.Code != build.Done {
		p.mark(sign{"answer", [3]uint8{uint8(m.Type), uint8(out.Code)}, [2]bool{ours}})
	}
}

// allSigns are the signs of a play that has ended.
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

// novelties are the strategies that were the first to bring a sign about, or did it with less than
// any before. Most of them lose money. They are the halves of moves that pay only together.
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
