package transcript

import (
	"fmt"
	"math/big"
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// This file checks from how many parties the validators were drawn. It follows PROTOCOL 8.9, and does not call the state machine.

// accomplices returns the number of parties that are assumed to collude with the builder: c = ⌈γN⌉ − 1 for a
// pool of N parties.
func (j *judge) accomplices(parties int) int { return max(0, j.colluders(parties)-1) }

// seatCount returns the number of validators' seats. If it exceeds the number that the terms order, j.countSeats checks
// it.
func (j *judge) seatCount() uint32 {
	return min(max(j.b.Terms.Validators, j.b.Odds.Seats), build.MaxSeats)
}

// allCollude returns the chance that k validators from m parties are all among the builder's accomplices, in parts per million, rounded up.
func (j *judge) allCollude(m, k int) int64 {
	c := j.accomplices(int(j.b.Odds.Parties))
	if k > c {
		return 0
	}
	if m <= c {
		return ppm
	}
	ways, all := big.NewInt(ppm), big.NewInt(1)
	for i := range k {
		ways.Mul(ways, big.NewInt(int64(c-i)))
		all.Mul(all, big.NewInt(int64(m-i)))
	}
	chance, rest := new(big.Int).QuoRem(ways, all, new(big.Int))
	return chance.Int64() + int64(rest.Sign())
}

// meetsOdds reports whether it is safe enough to draw k validators from m independent parties. The measure is the
// chance that all k collude with the builder. That chance must not exceed the higher of two limits. One is the farm's
// setting p_max. The other is the same chance for a normal draw, with the requested number of validators from the whole
// pool.
func (j *judge) meetsOdds(m, k int) bool {
	whole := j.allCollude(int(j.b.Odds.Parties)-1, int(min(j.b.Terms.Validators, build.MaxSeats)))
	return k <= m && j.allCollude(m, k) <= max(int64(j.t.Params.PMaxPPM), whole)
}

// firstSeats returns the number of validators that are seated immediately after the draw, before any seat is refilled
// or added.
func (j *judge) firstSeats() int {
	ordered := int(min(j.b.Terms.Validators, build.MaxSeats))
	for k := ordered; k <= build.MaxSeats && j.house && j.has(build.RuleOddsKept); k++ {
		if j.meetsOdds(int(j.b.Odds.Others), k) {
			return k
		}
	}
	return ordered
}

// checkOdds checks the fields of Build.Odds that describe the pool, such as its numbers of parties and of assumed
// accomplices.
func (j *judge) checkOdds() {
	b, o := j.b, &j.b.Odds
	if !j.has(build.RuleOddsKept) || b.Contest != nil || len(b.Eligible) == 0 {
		expect(j, "Build.Odds", build.Odds{}, *o)
		return
	}
	j.between("Build.Odds.Parties", int64(o.Parties), int64(max(b.Domains+o.Unlisted, b.Classes.Domains, b.Present)), build.MaxAttempts)
	expect(j, "Build.Odds.Accomplices", j.accomplices(int(o.Parties)), int(o.Accomplices))
	expect(j, "Build.Odds.AllowedPPM", j.t.Params.PMaxPPM, o.AllowedPPM)
	if !j.shortlisted() {
		expect(j, "Build.Odds.Unlisted", 0, o.Unlisted)
	}
	if !j.attempts.drawn {
		expect(j, "Build.Odds.Others", 0, o.Others)
		expect(j, "Build.Odds.Seats", 0, o.Seats)
	}
	expect(j, "Build.Odds.Asked", j.namesAsked(), int(o.Asked))
	j.checkSmallClasses()
	j.notChecked("that the pool had %d present parties: only an audit of the log can check this", o.Parties)
}

// shortlisted reports whether the record's list of eligible workers may be only a random sample of a large private pool
// (PROTOCOL 10.2).
func (j *judge) shortlisted() bool {
	b := j.b
	return j.has(build.RuleShortlist) && j.house && len(b.Classes.Of) < 2 && int64(b.Domains) == max(64, 4*(int64(b.Terms.Validators)+1))
}

// checkSmallClasses checks the groups (classes) of eligible workers with the same installed tools, in a private pool. A
// class may be too small for a safe draw of validators; see meetsOdds. Such a class is allowed only if no other class
// is larger.
func (j *judge) checkSmallClasses() {
	if !j.house || j.mixesClasses() {
		return
	}
	groups := map[string][]build.Candidate{}
	for _, c := range j.b.Eligible {
		if !slices.Contains(j.b.Suspended, c.Worker) {
			groups[j.classes[c.Worker]] = append(groups[j.classes[c.Worker]], c)
		}
	}
	smallest, largest := build.MaxWorkers, 0
	for _, group := range groups {
		smallest = min(smallest, domainsOf(group))
		largest = max(largest, domainsOf(group))
	}
	if smallest < largest && !j.meetsOdds(smallest-1, int(min(j.b.Terms.Validators, build.MaxSeats))) {
		j.deviatef("Build.Classes.Of", "only classes that meet the odds, or else the largest", "a class of %d independent parties beside one of %d", smallest, largest)
	}
}

// namesAsked returns how far the farm went through the drawn order of workers. It counts the entries of Build.Names up
// to the last worker that became a validator or joined the first panel.
func (j *judge) namesAsked() (n int) {
	if j.attempts.late > 0 {
		return len(j.b.Names)
	}
	for _, a := range slices.Concat(j.attempts.seats, j.attempts.panel) {
		n = max(n, indexInPermutation(j.b.Names, a.Attempt)+1)
	}
	return n
}

// countOthers checks Build.Odds.Others, the number of independent parties from which validators could be drawn. It must
// count the workers in `drawn`, except those that are suspended or gave up as the builder, plus Build.Odds.Unlisted.
func (j *judge) countOthers(drawn []build.Candidate) {
	j.attempts.drawn = true
	if j.has(build.RuleOddsKept) {
		trusted := slices.DeleteFunc(slices.Clone(drawn), func(c build.Candidate) bool {
			return slices.Contains(j.b.Suspended, c.Worker) || j.gaveUpBuilding(c.Worker)
		})
		expect(j, "Build.Odds.Others", len(trusted)+int(j.b.Odds.Unlisted), int(j.b.Odds.Others))
	}
}

// countSeats checks Build.Odds.Seats, the number of validators. In a private pool, that number may grow when drawn
// workers are skipped; `passed` says how many were. `opened` is true if some were skipped after the results were
// revealed, which adds no validator. countSeats reports whether the farm ran out of drawn workers while it tried to add
// a validator.
func (j *judge) countSeats(passed int, opened bool) (usedUp bool) {
	if !j.has(build.RuleOddsKept) {
		return false
	}
	b, least := j.b, j.firstSeats()
	maximum := least
	if j.house {
		maximum = max(least, min(least+2*passed, j.accomplices(int(b.Odds.Parties))+1, build.MaxSeats))
	}
	j.between("Build.Odds.Seats", int64(b.Odds.Seats), int64(least), int64(maximum))
	if int(b.Odds.Seats) >= maximum || opened {
		return false
	}
	if b.Panelled || int(b.NextName) != len(b.Names) {
		j.deviatef("Build.Odds.Seats", fmt.Sprintf("%d, because %d drawn workers were passed over and others were left", maximum, passed), "%d", b.Odds.Seats)
	}
	return true
}

// draw describes the set of parties from which the validators were drawn. It returns the zero value if no validators
// were drawn.
func (j *judge) draw() assurance.Draw {
	b := j.b
	if !j.attempts.drawn {
		return assurance.Draw{}
	}
	d := assurance.Draw{AllowedPPM: int(j.t.Params.PMaxPPM), Ordered: int(b.Terms.Validators), Older: !j.has(build.RuleOddsKept)}
	refused := 0
	for _, a := range slices.Concat(j.attempts.seats, j.attempts.panel, j.attempts.kin) {
		switch {
		case a.opened():
			d.Answered++
		case a.GaveUp, a.State == build.AttemptLimited:
			refused++
		}
	}
	switch {
	case !d.Older:
		d.Parties = int(b.Odds.Parties)
		d.Others = int(b.Odds.Others)
		d.Asked = j.namesAsked() + len(j.attempts.kin)
		if !j.house && d.Asked-d.Answered > refused { // one party may have failed by chance
			d.Others--
			d.Asked--
		}
	case j.shortlisted(): // the record does not say how large the class was
		d.Parties = int(b.Domains)
		d.Others = d.Parties - 1
		d.Asked = d.Answered
	default:
		d.Parties = int(max(b.Domains, b.Classes.Domains))
		d.Others = domainsOf(j.peers()) - 1
		d.Asked = d.Answered
	}
	d.Accomplices = j.accomplices(d.Parties)
	return d
}
