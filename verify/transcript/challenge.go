package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// checkChallenge checks a challenge (PROTOCOL 9.3). A challenge is a build that only a panel runs, so it has no auction and no
// winner.
func (j *judge) checkChallenge() {
	b, x := j.b, j.b.Contest
	id := wire.NewHasher("challenge").Fixed(j.t.Cluster).Fixed(b.Requester).Var(b.Request[:]).Fixed(x.Transcript).Sum()
	expect(j, "Build.ID", id, b.ID)
	j.contestTerms()
	j.checkChallengedBuild()
	j.checkEligible()
	j.collectDraws()
	j.sortAttempts()
	j.checkUnauctioned(0)
	expect(j, "Build.Posted", false, b.Posted)
	expect(j, "Build.Allotted", [32]byte{}, b.Allotted)
	expect(j, "Build.Epoch", 0, b.Epoch)
	expect(j, "Build.Priced", false, b.Priced)
	expect(j, "Build.Share", 0, b.Share)
	expect(j, "Build.Seal", 0, b.Seal)
	expect(j, "Build.Slot", 0, b.Slot)
	expect(j, "Build.AuctionNumber", 0, b.AuctionNumber)
	expect(j, "Build.Sampling", 0, b.Sampling)
	expect(j, "Build.OpenedAt", b.SubmittedAt, b.OpenedAt)
	for _, list := range [][]indexedAttempt{j.attempts.builders, j.attempts.seats, j.attempts.rechecks} {
		j.noMore(list, "a challenge has only a panel")
	}
	j.ending.slashed = map[int]bool{}
	j.slashMismatches()
	j.freshPanel()
}

// contestTerms checks the terms of a challenge, which is a new check of an old result. The budget must equal the
// challenger's deposit (the bond) plus the fees of the workers that repeat the build. A challenge has no builder, so it
// must offer no price.
func (j *judge) contestTerms() {
	b, x, t := j.b, j.b.Contest, &j.b.Terms
	j.between("Build.Terms.Validators", int64(t.Validators), 1, build.MaxSeats)
	j.between("Build.Terms.TimeoutMillis", t.TimeoutMillis, 1, day)
	size := panelSize(t.Validators, int(b.Domains))
	var bond, fees escrow.Credits
	if !j.house {
		bond, fees = j.t.Params.ChallengeBond, escrow.Credits(max(0, size))*j.maxFee()
	}
	expect(j, "Build.Contest.Bond", bond, x.Bond)
	expect(j, "Build.Terms.Budget", bond+fees, t.Budget)
	expect(j, "Build.Terms.SamplePPM", ppm, t.SamplePPM)
	expect(j, "Build.Terms.Reserve", 0, t.Reserve)
	expect(j, "Build.Terms.Value", 0, len(t.Value.Steps))
	expect(j, "Build.Terms.Priority", 0, t.Priority)
	expect(j, "Build.Terms.ValueAtRisk", 0, t.ValueAtRisk)
	expect(j, "Build.Terms.DeadlineMillis", 0, t.DeadlineMillis)
	expect(j, "Build.Terms.LogKey", [32]byte{}, t.LogKey)
	expect(j, "Build.Terms.Vary", 0, t.Vary)
	expect(j, "Build.Terms.Cached", false, t.Cached)
	expect(j, "Build.Terms.Expect", 0, len(t.Expect))
	expect(j, "Build.Terms.Provisional", false, t.Provisional)
	expect(j, "Build.Terms.Warm", 0, len(t.Warm))
	expect(j, "Build.Terms.Once", false, t.Once)
	expect(j, "Build.Terms.Replaces", [32]byte{}, t.Replaces)
	expect(j, "Build.Terms.Builder", [32]byte{}, t.Builder)
}

// checkChallengedBuild checks a challenge, which is a new check of an earlier build's result. The challenge must have
// the same terms and stake as that build, and must name its result. These values are read from the header of the
// earlier build's transcript.
func (j *judge) checkChallengedBuild() {
	b, x, t := j.b, j.b.Contest, &j.b.Terms
	if j.trust.Challenged == nil {
		j.notProven("that this challenge has the same stake, independent parties and result as the challenged transcript %s: that transcript was not given", show(x.Transcript)[:16])
		return
	}
	m, ok := j.trust.Challenged(x.Transcript)
	if !ok {
		j.deviate("Build.Contest.Transcript", "the digest of a transcript that was given to this check", show(x.Transcript))
		return
	}
	if !m.Delivers || m.Verdict != build.Agreed && m.Verdict != build.Judged && m.Verdict != build.Unsampled {
		j.deviatef("Build.Contest.Transcript", "the transcript of a build that delivered a result and has the verdict agreed, judged or unsampled", "%v", m.Verdict)
	}
	expect(j, "Build.Contest.Build", m.Build, x.Build)
	expect(j, "Build.Contest.Requester", m.Requester, x.Requester)
	expect(j, "Build.Contest.Result", m.Result, x.Result)
	expect(j, "Build.LeftOut", m.LeftOut, b.LeftOut)
	expect(j, "Build.Terms.Pool", m.Pool, t.Pool)
	expect(j, "Build.Terms.ActionDigest", m.ActionDigest, t.ActionDigest)
	expect(j, "Build.Terms.ActionBytes", m.ActionBytes, t.ActionBytes)
	expect(j, "Build.Terms.Platform", m.Platform, t.Platform)
	expect(j, "Build.Terms.Kind", m.Kind, t.Kind)
	if m.Profile.Number == 0 && j.has(build.RuleOneProfile) { // older builds had profile 1, with any value of OneUser
		expect(j, "Build.Profile.Number", 1, b.Profile.Number)
	} else {
		expect(j, "Build.Profile", m.Profile, b.Profile)
	}
	expect(j, "Build.Terms.Size", m.Size, t.Size)
	expect(j, "Build.Terms.TimeoutMillis", m.TimeoutMillis, t.TimeoutMillis)
	expect(j, "Build.Terms.InputBytes", m.InputBytes, t.InputBytes)
	expect(j, "Build.Terms.Validators", m.Validators, t.Validators)
	expect(j, "Build.Stake", m.Stake, b.Stake)
	for i, c := range b.Eligible {
		if slices.Contains(m.Took, c.Domain) {
			j.deviate(fmt.Sprintf("Build.Eligible[%d].Domain", i), "an independent party that had no role in the challenged build", show(c.Domain))
		}
	}
}

// freshPanel checks the draw of the workers that repeat a challenged build, and computes the verdict. A challenge is a
// new check of an old result. That result is upheld if two thirds of the revealed results equal it. It is refuted if
// two thirds agree on another result that hit no time or memory limit. Both verdicts need at least three revealed
// results.
func (j *judge) freshPanel() {
	b, x := j.b, j.b.Contest
	j.ending.verdict = build.Undecided
	size := panelSize(b.Terms.Validators, int(b.Domains))
	if size < 3 {
		j.deviatef("Build.Domains", "at least 3 independent parties, because a challenge with fewer is refused", "%d", b.Domains)
	}
	seed, made := j.seed(build.PurposePanel)
	if !made {
		j.deviate("Build.Draws", "the draw of the panel", "none")
		return
	}
	j.expectNames(drawPermutation(seed, b.Eligible))
	var found [32]byte
	if j.seatPanel(-1, size) > 0 {
		opened, count := j.openedPanel()
		for _, a := range opened {
			d := a.result()
			switch {
			case len(opened) < 3 || 3*count[d] < 2*len(opened):
				continue
			case d == x.Result:
				j.ending.verdict = build.Upheld
			case !a.limited():
				j.ending.verdict, found = build.Refuted, d
			default:
				continue
			}
			j.slash(opened, d)
		}
	}
	expect(j, "Build.Contest.Found", found, x.Found)
}

// reimbursed handles a challenge, a new check of an old result, that has refuted the result. The treasury then refunds
// the fees that the challenger paid for the check, and reimbursed adds that transfer to the settlement. The amount is
// read from the record and capped at those fees. It cannot be recomputed, because it depends on the treasury's balance.
func (j *judge) reimbursed(settlement []movement) []movement {
	b := j.b
	if b.Contest == nil || b.Verdict != build.Refuted {
		return settlement
	}
	var fees escrow.Credits
	at := 0
	for i, m := range settlement {
		if m.purpose == "panel" && m.from == j.escrow {
			fees += m.amount
		}
		if m.purpose != "refund" {
			at = i + 1
		}
	}
	for i := range b.Transfers {
		t := &b.Transfers[i]
		if t.Purpose != "reimbursement" {
			continue
		}
		j.notChecked("that the treasury had only %v when it refunded the challenger's fees of %v", t.Amount, fees)
		m := movement{"reimbursement", j.treasury, b.Requester, max(1, min(t.Amount, fees)), 0}
		return append(settlement[:at:at], append([]movement{m}, settlement[at:]...)...)
	}
	if fees > 0 {
		j.notChecked("that the treasury was empty, and so could not refund the challenger's fees of %v", fees)
	}
	return settlement
}
