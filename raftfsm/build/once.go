package build

import (
	"errors"

	"gavel/raftfsm/draw"
)

// This file has RuleTestsOnce and RuleBuildsOnce: terms with a sampling rate of 0 ask for no rebuild. docs/reference/PROTOCOL.md, 7.10, states them.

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
		return errors.New("only a private pool runs a build that is no test without rebuilds, and only at a sampling rate of 0")
	}
	if !t.once() || !rules.Has(RuleTestsOnce) {
		return t.Validate(p, pool)
	}
	if t.ValueAtRisk != 0 || t.Vary != 0 {
		return errors.New("terms that ask for no rebuild can have no value at risk and no varied environment")
	}
	checked := *t
	checked.SamplePPM = draw.PPM
	return checked.Validate(p, pool)
}
