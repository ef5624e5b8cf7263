package build

import (
	"errors"

	"gavel/raftfsm/draw"
)

// This file has RuleTestsOnce and RuleBuildsOnce: terms with a sampling rate of 0 ask for no rebuild. docs/spec/PROTOCOL.md, 7.10, states them.

// once says that nobody builds again, whatever the builder's result is.
func (t *Terms) once() bool { return t.SamplePPM == 0 }

// stakedPPM is the sampling rate from which stakes are computed. No stake deters a builder that is never checked, so
// it stakes what it would if it were always checked.
func (t *Terms) stakedPPM() uint64 {
	if t.once() {
		return draw.PPM
	}
	return uint64(t.SamplePPM)
}

// validateUnder is Validate for a farm with these rules.
func (t *Terms) validateUnder(rules Rules, p *Params, pool *Pool) error {
	if err := t.validateWarm(pool); err != nil {
		return err
	}
	if t.Once && (!t.once() || pool.Lane != LaneHouse) {
		return errors.New("a build that is not a test may skip rebuilds only in a private pool, and only with a sampling rate of 0")
	}
	if !t.once() || !rules.Has(RuleTestsOnce) {
		return t.Validate(p, pool)
	}
	if t.ValueAtRisk != 0 || t.Vary != 0 {
		return errors.New("a build that skips rebuilds cannot have a value at risk or a varied environment")
	}
	checked := *t
	checked.SamplePPM = draw.PPM
	return checked.Validate(p, pool)
}
