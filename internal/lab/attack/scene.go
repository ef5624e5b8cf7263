package attack

import (
	"encoding/binary"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// scene holds the settings of a simulated run that are not part of the attack. It has one move for each of three verbs:
// market, work and pool.
type scene [numVerbs - Market]Move

func (c *scene) moveFor(v Verb) *Move { return &c[v-Market] }

// scene merges the moves of a strategy that set the circumstances of a play. The strategy is compared with an honest
// play in the same scene, so a scene alone gains nothing.
func (s Strategy) scene() (out scene) {
	for v := Market; v < numVerbs; v++ {
		*out.moveFor(v) = usualMove(v)
	}
	for _, m := range s {
		for i, a := range verbs[m.Verb].args {
			if m.Verb.setsScene() && m.Args[i] != a.usual && m.matters(a.name) {
				out.moveFor(m.Verb).Args[i] = m.Args[i]
			}
		}
	}
	return out
}

// moves returns the moves of a scene that differ from the defaults.
func (c scene) moves() Strategy {
	return slices.DeleteFunc(c[:], func(m Move) bool { return m == usualMove(m.Verb) })
}

// oneScene returns s in a normal form. The moves that set up the simulated market (the scene) come first, merged into
// at most one move for each verb. The other moves follow in their old order.
func (s Strategy) oneScene() Strategy {
	scene := s.scene().moves()
	return append(scene, slices.DeleteFunc(s, func(m Move) bool { return m.Verb.setsScene() })...)
}

// strangersRisk returns the value at risk that honest requesters declare in the market that m sets up. That value is
// what a forgery would gain, and it raises the stake that workers must lock. If only a sample of the builds is
// validated, the result is 40 times lower, because no worker would have enough stake otherwise.
func (m Move) strangersRisk() escrow.Credits {
	if m.arg("sampled") == Yes {
		return escrow.Credits(m.arg("risk")) / 40
	}
	return escrow.Credits(m.arg("risk"))
}

// These are the number of lease bids and the rent that an honest requester offers, if the market has such a requester.
const (
	strangersLeases = 3
	strangersRent   = 2 * credit
)

// scheduleMarket sets up the workers and schedules the honest requesters' activity, which does not depend on the coalition's
// moves.
func (p *play) scheduleMarket() {
	m := p.demand
	if m.arg("twins") == Yes {
		p.workers = p.machines
		for _, w := range p.machines[p.Workers:] {
			p.command(w.id, build.TypeRegister, &w.offer, nil)
		}
		p.apply()
	}
	// Workers have the stake that their market needs, or merely depositing more would pay.
	builds := p.strangersBuilds(m)
	need := p.stake * escrow.Credits(builds+m.arg("needs")) * max(1, escrow.Credits(m.arg("risk"))/valueAtRisk)
	if need > p.stake {
		for _, w := range p.workers {
			p.command(w.id, build.TypeStake, &build.Stake{Amount: min(need, p.budget) - p.stake}, nil)
		}
		p.apply()
	}
	p.priceOutDearest()
	if m.arg("leases") == Yes {
		for i := range int64(strangersLeases) {
			p.at(100*(i+1), func() {
				p.command(p.strangers[0], build.TypeLeaseBid, &build.LeaseBid{Pool: poolName, First: 1, Last: 1, PerPeriod: strangersRent}, nil)
			})
		}
	}
	for i, t := range arrivals {
		o := buildRequest{by: p.strangers[i%len(p.strangers)], risk: m.strangersRisk(), validators: uint32(m.arg("validators")), sampled: m.arg("sampled") == Yes}
		o.declaredMillis, o.guessed = p.strangersMillis(), p.firstBuilds()
		for k := range int(builds) {
			label := fmt.Sprintf("stranger %d", i+k*len(arrivals))
			p.scheduleNeeded(t+p.lag(label, builds), o, label)
		}
		if m.arg("needs") == Yes {
			o.by = p.ours
			p.scheduleNeeded(t+2*timeStep, o, fmt.Sprintf("needed %d", i))
		}
	}
}

// lag returns the delay with which an honest requester submits one of n builds. It is 0 except in a rush. There it is
// random, because regular arrivals would always find the same workers busy.
func (p *play) lag(label string, n int64) int64 {
	if !p.rushed() {
		return 0
	}
	seed := p.random("lag", label, 0)
	return int64(binary.BigEndian.Uint32(seed[:])) % (n * rushGapMillis)
}

// restake makes the honest workers deposit more stake. It is called after the farm has refused an honest requester's
// build for lack of workers, and acts only once in a simulated run. More stake helps because a build demands more of
// each worker when fewer operators take part.
func (p *play) restake() {
	if p.restaked {
		return
	}
	p.restaked = true
	for _, i := range p.rivals {
		a, _ := p.state.Ledger().Account(p.workers[i].id)
		p.command(a.ID, build.TypeStake, &build.Stake{Amount: min(a.Available, 3*(a.Stake+a.Held))}, nil)
	}
}

// scheduleNeeded schedules the submission of a build whose result is worth something to its requester.
func (p *play) scheduleNeeded(at int64, o buildRequest, label string) {
	o.price, o.job = maxPrice*p.scale, job{label: label, ours: o.by == p.ours, needed: true, asked: at, risk: o.risk}
	p.at(at, func() {
		if o.job.ours {
			o.declaredMillis, o.guessed = p.declare(p.terms.arg("declares")), false
		}
		p.submit(o, at+timeoutMillis)
	})
}
