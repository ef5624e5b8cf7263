package transcript

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks the rules for kinds of machines (build.RulesOperated, PROTOCOL 8.3).

// fullPanel returns the full number of extra validators that decide a dispute. It is 2k + 1 for a build with k
// validators.
func (j *judge) fullPanel() int { return 2*int(j.seatCount()) + 1 }

// readKinds checks Build.Kinds, and copies each eligible worker's kind into j.kinds. A kind is the admin's name for a
// worker's hardware and kernel.
func (j *judge) readKinds() {
	b, k := j.b, &j.b.Kinds
	j.kinds = map[[32]byte]string{}
	if len(k.Of) == 0 {
		expect(j, "Build.Kinds.Colluders", 0, k.Colluders)
	} else if expect(j, "Build.Kinds.Of", len(b.Eligible), len(k.Of)) {
		for i, kind := range k.Of {
			if kind != "" {
				j.kinds[b.Eligible[i].Worker] = kind
			}
		}
		if len(j.kinds) == 0 || b.Stake == 0 {
			j.deviate("Build.Kinds.Of", "an empty list, unless the build has a stake and a worker has a kind", "a list")
		}
		j.between("Build.Kinds.Colluders", int64(k.Colluders), int64(j.colluders(int(b.Domains))), build.MaxWorkers)
		j.notChecked("that the kinds of %s are right, and that %d independent parties of the pool are assumed to collude: only an audit of the log can check the admin's commands", plural.Of(len(j.kinds), "worker", "workers"), k.Colluders)
	}
	if asked := j.checkArchitecture(); asked != "" {
		if slices.ContainsFunc(k.Of, func(kind string) bool { return kind != asked }) || b.Stake > 0 && len(k.Of) != len(b.Eligible) {
			j.deviate("Build.Kinds.Of", "only the kind "+show(asked)+", which the build asks for", "another kind, or none")
		}
		j.notChecked("that all eligible workers are of the kind %s: only an audit of the log can check the admin's commands", show(asked))
	}
	for i, kind := range k.LeftOut {
		if kind == "" || b.Stake == 0 || slices.Contains(k.Of, kind) || i > 0 && k.LeftOut[i-1] >= kind {
			j.deviate(fmt.Sprintf("Build.Kinds.LeftOut[%d]", i), "a sorted list of kinds that no eligible worker has (an empty list in a build without a stake)", show(kind))
		}
	}
}

// checkArchitecture checks that each run had the architecture that the terms name, if they name one (PROTOCOL 5.7). A
// recheck is left out, because its worker may have changed since. It returns the rest of the terms' kind.
func (j *judge) checkArchitecture() (kind string) {
	parts := strings.SplitN(j.b.Terms.Kind, "/", 3)
	if len(parts) < 2 || !j.has(build.RuleArchitectures) {
		return j.b.Terms.Kind
	}
	asked := parts[0] + "/" + parts[1]
	for i := range j.b.Attempts {
		if a := &j.b.Attempts[i]; a.State == build.AttemptOpened && a.Round != build.RoundRecheck && !strings.HasPrefix(a.Class+"/", asked+"/") {
			j.deviate(attemptField(i, "Class"), "the architecture "+show(asked)+", which the build asks for", show(a.Class))
		}
	}
	return strings.Join(parts[2:], "")
}

// panelFee returns the fee of an extra validator in a dispute, given the normal validator fee f. It is f, or twice f if
// the requester asked for an extra run in a varied environment (--vary).
func (j *judge) panelFee(f escrow.Credits) escrow.Credits {
	if j.b.Terms.Vary != 0 {
		return 2 * f
	}
	return f
}

// kindStake returns the extra stake that pays for a second panel. That panel repeats a disputed build on machines with
// a dissenting worker's hardware and kernel. The result is 0 unless the admin has recorded the hardware and kernel of
// some eligible worker.
func (j *judge) kindStake() escrow.Credits {
	if len(j.kinds) == 0 {
		return 0
	}
	return escrow.Credits(j.fullPanel()) * j.panelFee(j.t.Params.ValidatorFee)
}

// kindSeat reports whether run a belongs to the second panel. That panel repeats a disputed build on machines with a
// dissenting worker's hardware and kernel, to see whether they get the same result.
func (j *judge) kindSeat(a indexedAttempt) bool {
	return len(j.kinds) > 0 && j.b.Contest == nil && a.Round == build.RoundPanel && int64(a.Seat) > int64(j.fullPanel())
}

// vote is a result, with the kind of the machine that got it.
type vote struct {
	kind   string
	result [32]byte
}

// poll tallies a build's results, run by run, separately for each kind of machine. Machines of one kind have the same
// hardware and kernel.
type poll struct {
	counted int // number of attempts counted so far
	judged  int // number of runs that got the result which the panel chose, whatever their machine's kind
	odd     []vote
	votes   map[vote]int
	ofKind  map[string]int
	asked   map[[2]string]bool // the pairs of kind and independent party that have had an attempt
}

// addToPoll counts the votes of the runs in Build.Attempts[:end] that p has not counted yet. The argument `judged` is
// the result that the first panel of extra validators chose.
func (j *judge) addToPoll(p *poll, end int, judged [32]byte) {
	for ; p.counted < end; p.counted++ {
		a := indexedAttempt{&j.b.Attempts[p.counted], p.counted}
		v := vote{j.kinds[a.Worker], a.result()}
		p.asked[[2]string{v.kind, a.Domain}] = true
		if a.Round != build.RoundRecheck && a.opened() && v.result == judged {
			p.judged++
		}
		if v.kind == "" || a.Round == build.RoundRecheck || !a.opened() || a.limited() {
			continue
		}
		if p.votes[v] == 0 && v.result != judged {
			p.odd = append(p.odd, v)
		}
		p.votes[v]++
		p.ofKind[v.kind]++
	}
}

// needsMoreVotes reports whether more workers must run the build to decide about the dissenting result v (PROTOCOL
// 8.3). More are needed while workers with the dissenter's hardware and kernel have neither confirmed nor refuted v.
// More are also needed if v is confirmed, but has exactly as many votes as the result that the first panel of
// validators chose.
func (j *judge) needsMoreVotes(p *poll, v vote) bool {
	c, yes := int(j.b.Kinds.Colluders), p.votes[v]
	no := p.ofKind[v.kind] - yes
	return yes <= c && no <= c && no < j.fullPanel()*yes || j.has(build.RuleNeverContradicted) && yes > c && yes == p.judged
}

// checkSecondPanel checks the runs that test whether a dissenting result depends on the machine. This second panel
// consists of workers with the dissenter's hardware and kernel. checkSecondPanel records the dissenting results that
// they confirm. The argument `judged` is the result that the first panel chose.
//
// Each run must still have been needed after all earlier votes were counted, because the farm never starts more runs at
// once than a decision needs.
func (j *judge) checkSecondPanel(judged [32]byte) {
	j.ending.confirmed = map[[32]byte]bool{}
	if len(j.kinds) == 0 {
		return
	}
	p := &poll{votes: map[vote]int{}, ofKind: map[string]int{}, asked: map[[2]string]bool{}}
	var decided int64 // the time of the first panel's last commitment
	for _, a := range j.attempts.panel {
		decided = max(decided, a.CommittedAt)
	}
	for i, a := range j.attempts.kin {
		j.addToPoll(p, a.index, judged)
		expect(j, a.field("Seat"), uint32(j.fullPanel()+1+i), a.Seat)
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the first panel's commitments", decided)
		j.seatOfKind(p, a)
	}
	j.addToPoll(p, len(j.b.Attempts), judged)
	for _, v := range p.odd {
		if int64(p.votes[v]) > int64(j.b.Kinds.Colluders) {
			j.ending.confirmed[v.result] = true
			j.proven("%d parties of kind %q agree on a result that differs from the panel's, and that is more parties than are assumed to collude", p.votes[v], v.kind)
		} else if left := len(j.unasked(p, v.kind)); j.needsMoreVotes(p, v) && left > 0 {
			j.notChecked("that %d more workers of kind %q were offline or short of stake when they were needed to check a dissenting result", left, v.kind)
		}
	}
}

// seatOfKind checks one run on the second panel, which repeats a disputed build on machines with a dissenting worker's
// hardware and kernel. The dissenting result must still have been undecided, and the run must have gone to the next
// such machine in the drawn order.
func (j *judge) seatOfKind(p *poll, a indexedAttempt) {
	kind := j.kinds[a.Worker]
	if !slices.ContainsFunc(p.odd, func(v vote) bool { return v.kind == kind && j.needsMoreVotes(p, v) }) {
		j.deviate(a.field("Worker"), "a worker of a kind whose dissenting result is still undecided", j.who(a.Worker))
	}
	switch skipped := slices.Index(j.unasked(p, kind), build.Candidate{Domain: a.Domain, Worker: a.Worker}); {
	case skipped < 0:
		j.deviate(a.field("Domain"), "an independent party that has not yet run this build on a machine of this kind", show(a.Domain))
	case skipped > 0:
		j.notChecked("that the %d workers of kind %q drawn before %s were offline or short of stake at their turn", skipped, kind, j.who(a.Worker))
	}
	if !a.opened() && a.State != build.AttemptMismatched && a.State != build.AttemptSilent {
		j.deviate(a.field("State"), "the state \"opened\", \"mismatched\" or \"silent\"", stateName(a.State))
	}
}

// unasked returns the workers that may still join the second panel, in the order in which they are asked. That panel
// repeats a disputed build on machines like the dissenting worker's. Only workers with the given kind of hardware and
// kernel are returned.
func (j *judge) unasked(p *poll, kind string) []build.Candidate {
	turn := map[string]int{j.attempts.winner.Domain: len(j.b.Names)}
	for i, c := range j.b.Names {
		turn[c.Domain] = i
	}
	left := slices.DeleteFunc(j.peers(), func(c build.Candidate) bool {
		return j.kinds[c.Worker] != kind || p.asked[[2]string{kind, c.Domain}]
	})
	slices.SortStableFunc(left, func(a, b build.Candidate) int { return turn[a.Domain] - turn[b.Domain] })
	return left
}

// dependsOnKind sets the verdict to environment-dependent if a dissenting result was confirmed by other workers with
// the same hardware and kernel.
func (j *judge) dependsOnKind() {
	e, w := &j.ending, j.attempts.winner
	if len(e.confirmed) == 0 {
		return
	}
	e.verdict = build.EnvironmentDependent
	if w.opened() && e.confirmed[w.result()] && !e.slashed[w.index] {
		e.result = w.result()
	}
}

// kindFee returns the fee of one validator on the second panel (φ in PROTOCOL 8.3). That panel repeats a disputed
// build on machines with the same hardware and kernel as the dissenting worker. The fee is reduced if the rest of the
// build's budget cannot pay every member in full.
func (j *judge) kindFee() escrow.Credits {
	t, p, w := &j.b.Terms, &j.t.Params, j.attempts.winner
	if len(j.attempts.kin) == 0 || w == nil {
		return 0
	}
	k := escrow.Credits(t.Validators)
	seat := j.maxFee()
	if t.Vary != 0 {
		seat *= 2
	}
	if j.timedSpot() { // the budget sets nothing aside for a dispute, so fitFees lowers all its fees alike
		return seat
	}
	others := p.AuctioneerFee + (k+1)*j.maxFee() + (3*k+1)*seat
	spare := t.Budget - others - max(0, j.earned(*w), j.bidPrice())
	return min(seat, max(0, spare)/escrow.Credits(len(j.attempts.kin)))
}

// kindCosts returns the part of a worker's fine that pays for the second panel. That panel repeats a disputed build on
// machines with the dissenting worker's hardware and kernel.
func (j *judge) kindCosts(a indexedAttempt) escrow.Credits {
	if j.kinds[a.Worker] == "" {
		return 0
	}
	return escrow.Credits(min(len(j.attempts.kin), j.fullPanel())) * min(j.ending.kindFee, j.panelFee(j.finedFee(a)))
}

// excused reports whether a worker pays no fine for dissenting in a challenge, which is a new check of an old result.
// The worker's machine may explain the dissent. So the worker is excused if the admin has recorded its kind of hardware
// and kernel, and no worker of that kind got the winning result in the challenge.
func (j *judge) excused(a indexedAttempt) bool {
	kind := j.kinds[a.Worker]
	return j.b.Contest != nil && kind != "" && !slices.ContainsFunc(j.attempts.panel, func(o indexedAttempt) bool {
		return j.kinds[o.Worker] == kind && o.opened() && o.result() == j.ending.found
	})
}
