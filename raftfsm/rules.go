package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// marketRules are the rules of the market that builds are submitted under now.
type marketRules struct {
	*basis
	inUse build.Rules // 0 is build.RulesFirst
}

// stored is the number as the state keeps it: it may be 0 for build.RulesFirst.
func (r *marketRules) stored() build.Rules { return r.inUse }

// newer says that the farm no longer uses the first rules. A farm that does has no
// record of rules, so its state is the same as in earlier releases.
func (r *marketRules) newer() bool { return r.inUse.Has(build.RuleNumberStored) }

// Code is the canonical encoding.
func (r *marketRules) Code(c *wire.Coder) { r.inUse.Code(c) }

func (r *marketRules) record() wire.Record {
	if !r.newer() {
		return nil
	}
	return r
}

// codeIn codes the rules at the end of a snapshot that has them.
func (r *marketRules) codeIn(c *wire.Coder, there bool) {
	if !there {
		if c.Decoding() {
			r.inUse = 0
		}
		return
	}
	r.Code(c)
	if c.Decoding() && c.Err() == nil && (!r.newer() || !r.inUse.Known()) {
		c.Refuse("rules %d, this binary knows 2 to %d", r.inUse, build.NewestRules)
	}
}

func (r *marketRules) rebuild() { r.touch(kindRules, ID{}) }

func (r *marketRules) set(to build.Rules) {
	r.inUse = to
	r.touch(kindRules, ID{})
}

// OtherDraft is what Apply panics with at a switch to a draft of the rules that this binary does not have.
// The log is sound, but the state is of no use from there on.
type OtherDraft struct{ Err error }

func (d OtherDraft) Error() string { return d.Err.Error() }

// setRules switches to newer rules if every coordinator has signed that it knows them.
// Until then a coordinator may still run a release without this command. All must give
// the same outcome, so a refusal has the code and the effect that it has in that
// release.
func (s *State) setRules(c *build.Command) build.Outcome {
	var m build.SetRules
	if c.Sender != s.adminID() || wire.Decode(c.Payload, &m) != nil || !m.Rules.Has(build.RuleNumberStored) || !m.Rules.Known() {
		return s.applyWorker(c)
	}
	if missing := s.unaware(&m); missing != "" {
		out := s.applyWorker(c)
		out.Detail = missing + " has not signed that it knows these rules: start the same new release on every coordinator, and use it for this command"
		return out
	}
	// All coordinators had the command's draft, so the farm went on under it. To refuse the command would
	// give this replica another state.
	if err := m.CheckDraft(); err != nil {
		panic(OtherDraft{err})
	}
	switch {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason has at most %d bytes and no control characters", build.MaxReasonBytes)
	case m.Rules < s.Rules():
		return build.Refuse(build.CodeWrongState, "the farm is under rules %d: it does not go back to %d", s.Rules(), m.Rules)
	case m.Rules > s.Rules():
		s.rules.set(m.Rules)
	}
	return build.Outcome{Subject: s.cluster}
}

// unaware names a coordinator that has not signed that it knows the rules, "" if there
// is none. One whose key was revoked is not asked, because its process was stopped.
func (s *State) unaware(m *build.SetRules) string {
	signed := map[ID][]byte{}
	for i := range m.Known {
		signed[m.Known[i].Coordinator] = m.Known[i].Signature
	}
	msg := m.KnownBytes(s.cluster)
	for _, c := range s.membership.present() {
		if !s.keyrings.revoked(c.ID) && !s.keyrings.signed(c.ID, msg, signed[c.ID]) {
			return c.Name
		}
	}
	return ""
}
