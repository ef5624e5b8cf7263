package build

// A run that hit a limit, or was said to, is set aside if all other runs have one result (RuleLimitedRunsSetAside). Otherwise
// everybody would have to build again, and a claimed timeout would cost the requester many fees and its author nothing.

// firstLimits handles a first round in which some runs hit a limit and all other results are equal. Each validator that
// hit a limit is replaced by the next drawn worker. If the builder hit a limit, one extra validator is added. ok is
// false if no worker was asked and nothing was decided.
func (b *Build) firstLimits(e *Env, parties []*Attempt) (ok bool) {
	if result, only := b.withoutBuilder(parties); only {
		b.deliver(e, Judged, result, "the builder's run hit a limit, and one validator more than were asked for have one result")
		return true
	}
	var ended *Attempt
	var seats []uint32 // that others must take
	for _, a := range parties {
		switch {
		case a.State != AttemptOpened || !a.limited() && ended != nil && a.Result() != ended.Result():
			return false
		case !a.limited():
			ended = a
		case a.Seat != 0 && e.Pool.PaysByTime():
			return false // true limits are common there, and passing them over would seat a forger's accomplices
		case a.Seat != 0:
			seats = append(seats, a.Seat)
		}
	}
	if ended == nil {
		return false
	}
	if parties[0].limited() && len(parties) == int(b.seats())+1 {
		seats = append(seats, b.seats()+1)
	}
	for _, seat := range seats {
		if !b.replaceLimited(e, seat) {
			break
		}
		ok = true
	}
	if ok {
		b.State = Validating
	}
	return ok
}

// withoutBuilder returns the result on which all validators agree, if the builder's own run hit a time or memory limit.
// The argument lists the builder's attempt first, and then the validators'.
//
// ok is true only if there is one more validator than usual. A builder risks little by falsely claiming a limit.
// Without the extra validator, that claim would be a cheap way to let accomplices forge the result.
func (b *Build) withoutBuilder(parties []*Attempt) (result ID, ok bool) {
	if !b.Rules.Has(RuleLimitedRunsSetAside) || len(parties) < int(b.seats())+2 || !parties[0].limited() {
		return ID{}, false
	}
	for _, a := range parties[1:] {
		if a.State != AttemptOpened || a.limited() || a.Result() != parties[1].Result() {
			return ID{}, false
		}
	}
	return parties[1].Result(), true
}

// replaceLimited asks the next drawn worker to validate, in place of a run that hit a time or memory limit. The
// argument `seat` is the number of the validator that is replaced, or a new number if the builder hit the limit.
//
// A build with k validators may replace at most k+1 validators. After that the result is false, and a panel must judge
// the build. The result is also false if no worker can take the seat, or if the remaining drawn workers are needed for
// a panel.
func (b *Build) replaceLimited(e *Env, seat uint32) bool {
	at, before := -1, 0
	for i := range b.Attempts {
		switch a := &b.Attempts[i]; {
		case a.State == AttemptLimited:
			before++
		case a.Round == RoundFirst && a.Seat == seat && a.State == AttemptOpened:
			at = i
		}
	}
	if before > int(b.Terms.Validators) || len(b.Names)-int(b.NextName) <= leastPanel || !b.fillSeat(e, RoundFirst, seat) {
		return false
	}
	if at >= 0 {
		a := &b.Attempts[at]
		a.State = AttemptLimited
		b.void(e, &a.Hold)
	}
	return true
}

// limited reports whether the run hit a time or memory limit. The result of such a run says nothing about the build.
func (a *Attempt) limited() bool {
	return a.State == AttemptOpened && a.Opening.Summary.Status.ResourceLimit()
}

// isLimitResult reports whether a result comes from a run that hit a time or memory limit.
func (b *Build) isLimitResult(result ID) bool {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.limited() && a.Result() == result {
			return true
		}
	}
	return false
}
