package raftfsm

import (
	"cmp"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// marketRules holds the market rules that apply to new builds.
type marketRules struct {
	*basis
	inUse build.Rules // 0 means build.RulesFirst
	// leaseMillis is how long a worker may send nothing before it counts as silent. 0 means the value from the genesis. It
	// can be set only under build.RuleWorkerTimeout.
	leaseMillis int64
}

// LeaseMillis returns the worker timeout for new builds: how long a worker may send no heartbeat before it loses its
// assignment.
func (s *State) LeaseMillis() int64 { return cmp.Or(s.rules.lease(), s.genesis.Params.LeaseMillis) }

func (r *marketRules) lease() int64 { return r.leaseMillis }

// setLease changes the worker timeout, unless millis is 0. The caller must then call set, which marks the record as
// changed.
func (r *marketRules) setLease(millis int64) { r.leaseMillis = cmp.Or(millis, r.leaseMillis) }

// stored returns the rules version as it is stored in the state. It may be 0, which means build.RulesFirst.
func (r *marketRules) stored() build.Rules { return r.inUse }

// laterThanFirst reports whether the farm uses rules later than build.RulesFirst. Only such a farm stores its rules
// version. Under the first rules the version is omitted, so that the state is identical to that of earlier
// releases.
func (r *marketRules) laterThanFirst() bool { return r.inUse.Has(build.RuleNumberStored) }

// Code encodes or decodes the value in its canonical form.
func (r *marketRules) Code(c *wire.Coder) {
	r.inUse.Code(c)
	if r.inUse.Has(build.RuleWorkerTimeout) {
		c.I64(&r.leaseMillis)
	}
}

func (r *marketRules) record() wire.Record {
	if !r.laterThanFirst() {
		return nil
	}
	return r
}

// codeIn encodes or decodes the rules at the end of a snapshot, if the snapshot has them (`there` is true).
func (r *marketRules) codeIn(c *wire.Coder, there bool) {
	if !there {
		if c.Decoding() {
			r.inUse = 0
		}
		return
	}
	r.Code(c)
	if c.Decoding() && c.Err() == nil && (!r.laterThanFirst() || !r.inUse.Known()) {
		c.Refuse("the farm state uses rules %d, but this binary knows only rules 2 to %d", r.inUse, build.NewestRules)
	}
}

func (r *marketRules) rebuild() { r.touch(kindRules, ID{}) }

func (r *marketRules) set(to build.Rules) {
	r.inUse = to
	r.touch(kindRules, ID{})
}

// OtherDraft is the value that Apply panics with when the farm switches to a draft (a development revision) of the
// rules that this binary does not implement. The log is valid, but this node's state is unusable from that point on.
type OtherDraft struct{ Err error }

func (d OtherDraft) Error() string { return d.Err.Error() }

// setRules switches the farm to a newer version of the rules, or changes its worker timeout. Every current coordinator
// whose key is not revoked must have signed that it supports that version.
//
// If a signature is missing, a coordinator may be running an older release. That release does not know this command,
// and passes it to applyWorker, which refuses it. All coordinators must reach the same outcome, so in this case
// setRules calls applyWorker too.
func (s *State) setRules(c *build.Command) build.Outcome {
	var m build.SetRules
	if c.Sender != s.adminID() || wire.Decode(c.Payload, &m) != nil || !m.Rules.Has(build.RuleNumberStored) || !m.Rules.Known() {
		return s.applyWorker(c)
	}
	if missing := s.coordinatorWithoutRules(&m); missing != "" {
		out := s.applyWorker(c)
		out.Detail = missing + " has not signed that it knows these rules: start the same new release on every coordinator, and use it for this command"
		return out
	}
	// The command names a draft of the rules that all coordinators signed, so the farm has switched to that
	// draft. If this binary has a different draft, it must stop. Refusing the command instead would make this
	// replica's state differ from the others.
	if err := m.CheckDraft(); err != nil {
		panic(OtherDraft{err})
	}
	switch {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case m.Rules < s.Rules():
		return build.Refuse(build.CodeWrongState, "the farm is under rules %d and cannot go back to %d", s.Rules(), m.Rules)
	case m.LeaseMillis != 0 && !s.Rules().Has(build.RuleWorkerTimeout):
		return build.Refuse(build.CodeWrongState, "the farm must switch to rules %d before its worker timeout can change", build.RuleWorkerTimeout.Since())
	case m.LeaseMillis != 0 && !build.ValidTimeout(m.LeaseMillis):
		return build.Refuse(build.CodeMalformed, "a worker timeout of %d ms is out of range: want 2 seconds to 10 minutes", m.LeaseMillis)
	case m.Rules > s.Rules() || m.LeaseMillis != 0:
		s.keepProfilesAtSwitch(m.Rules)
		s.rules.setLease(m.LeaseMillis)
		s.rules.set(m.Rules)
	}
	return build.Outcome{Subject: s.cluster}
}

// coordinatorWithoutRules returns the name of a coordinator that has not signed a statement that it supports the rules, or
// "". Coordinators with revoked keys are skipped, because their processes were stopped.
func (s *State) coordinatorWithoutRules(m *build.SetRules) string {
	signed := map[ID][]byte{}
	for i := range m.Known {
		signed[m.Known[i].Coordinator] = m.Known[i].Signature
	}
	msg := m.KnownBytes(s.cluster)
	for _, c := range s.membership.currentMembers() {
		if !s.keyrings.revoked(c.ID) && !s.keyrings.signed(c.ID, msg, signed[c.ID]) {
			return c.Name
		}
	}
	return ""
}
