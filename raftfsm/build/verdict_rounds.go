package build

// A round is one set of runs of a build: the first runs, the rechecks or the panel. Its results stay sealed until all its
// workers have committed. The functions here reveal them, and then hand the round to the comparison in verdict.go.

// advance moves the build on after an attempt has changed. It does nothing while a worker of the current round is active.
// Then it waits for the sealed results to be revealed, and once all are, it decides the round.
func (b *Build) advance(e *Env) {
	round, ok := b.currentRound()
	if !ok {
		return
	}
	sealed := false
	for _, a := range b.Round(round) {
		if a.Active() {
			return
		}
		sealed = sealed || a.State == AttemptCommitted
	}
	if sealed {
		if b.State == Drawn || b.State == Validating {
			b.State = Unsealing
		}
		return
	}
	switch round {
	case RoundFirst:
		b.decideFirst(e)
	case RoundRecheck:
		b.decideRecheck(e)
	case RoundPanel:
		if b.Contest != nil {
			b.decideContest(e)
			return
		}
		b.decidePanel(e)
	}
}

// currentRound returns the build's current round. The bool is false if no round is under way, or the round's seats are not yet assigned.
func (b *Build) currentRound() (Round, bool) {
	switch b.State {
	case Drawn, Validating, Unsealing:
		return RoundFirst, !b.awaitsSeats()
	case Recheck:
		return RoundRecheck, true
	case Panel:
		return RoundPanel, b.Panelled
	}
	return 0, false
}

// OpenNow lists the attempts whose sealed results may be decrypted now. The list is empty while any worker of the
// current round is still active.
func (b *Build) OpenNow() []*Attempt {
	round, ok := b.currentRound()
	if !ok {
		return nil
	}
	var sealed []*Attempt
	for _, a := range b.Round(round) {
		if a.Active() {
			return nil
		}
		if a.State == AttemptCommitted {
			sealed = append(sealed, a)
		}
	}
	return sealed
}

// attemptToReveal returns the attempt with the assignment id `lease`. It returns a refusal instead if the attempt's result may not be revealed now.
func (b *Build) attemptToReveal(lease ID) (*Attempt, Outcome) {
	for _, a := range b.OpenNow() {
		if a.Lease(b.ID) == lease {
			return a, Outcome{}
		}
	}
	if a := b.Attempt(lease); a != nil && (a.State == AttemptOpened || a.State == AttemptMismatched) {
		return nil, Outcome{Code: CodeStale, Detail: "already opened", Subject: lease}
	}
	return nil, Refuse(CodeWrongState, "this assignment's result cannot be revealed now")
}

// Open publishes the result behind a commitment. It refuses a result that does not match the commitment.
func (b *Build) Open(e *Env, m *OpeningOf) Outcome {
	a, out := b.attemptToReveal(m.Lease)
	if a == nil {
		return out
	}
	if m.Opening.Commitment(e.Cluster, a.Worker, b.ID) != a.Commitment {
		return Refuse(CodeNoMatch, "the revealed result does not match the commitment")
	}
	if what := m.Opening.Unknown(b.Rules); what != "" {
		return Refuse(CodeMalformed, "the revealed result has %s, which the build's rules do not allow", what)
	}
	a.State, a.Opening, a.Lodged = AttemptOpened, m.Opening, nil
	b.advance(e)
	return Outcome{Subject: m.Lease}
}

// Mismatch records that a sealed result does not match its commitment. A threshold of coordinators has signed that finding,
// and the caller has checked the signatures. The worker is slashed, and its result counts as different from all others.
func (b *Build) Mismatch(e *Env, m *Vouched) Outcome {
	a, out := b.attemptToReveal(m.Lease)
	if a == nil {
		return out
	}
	if a.Commitment != m.Digest {
		return Refuse(CodeNoMatch, "the coordinators signed for a different commitment")
	}
	a.State, a.Lodged = AttemptMismatched, nil
	b.slash(a.Worker)
	b.advance(e)
	return Outcome{Subject: m.Lease}
}

// slash marks a worker's attempt as slashed. The worker loses its stake at the settlement.
func (b *Build) slash(worker ID) {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Worker == worker && a.Round != RoundRecheck && a.State != AttemptSilent && a.State != AttemptLimited {
			a.Slashed = true
			return
		}
	}
}

// parties returns the builder and the validators of the first round, in seat order.
func (b *Build) parties() []*Attempt {
	var out []*Attempt
	for seat := uint32(0); seat <= b.seats()+1; seat++ { // +1: since RulesSecured, an extra validator replaces a builder that hit a limit
		for _, a := range b.Round(RoundFirst) {
			if a.Seat == seat && a.State != AttemptSilent && a.State != AttemptLimited {
				out = append(out, a)
			}
		}
	}
	return out
}

// decideUnsampled ends a build that was not picked for validation, and accepts the builder's result unchecked.
//
// Since RulesOperated there is an exception in pools with prices: if the run hit a time or memory limit, validators are
// drawn after all. Otherwise a builder could claim a timeout, and be paid without building. The exception does not
// apply if the terms ask for one run only.
func (b *Build) decideUnsampled(e *Env, builder *Attempt) {
	switch {
	case builder.State != AttemptOpened:
		b.conclude(e, Failed, "the builder lodged no opening that matches its commitment")
	case b.Terms.once():
		b.deliver(e, Unsampled, builder.Result(), "the terms ask for one run only: nobody repeated it")
	case builder.limited() && b.Rules.Has(RuleLimitAlwaysValidated) && !e.house():
		b.State, b.Sampling, b.Seal = Committed, Sampled, 0
	default:
		b.deliver(e, Unsampled, builder.Result(), "the beacon did not sample this build: nobody rebuilt it")
	}
}
