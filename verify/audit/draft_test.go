package audit

import (
	"encoding/binary"
	"errors"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// A farm that switched to another draft of the rules did nothing wrong, but this binary cannot audit it.
func TestOtherDraftIsAnError(t *testing.T) {
	x := &attack{Served: small().Copy(), t: t}
	var other build.SetRules
	raw := wire.Encode(&build.SetRules{Rules: build.RulesAssured})
	check(t, wire.Decode(binary.BigEndian.AppendUint32(raw[:len(raw)-4], build.RulesAssured.Draft()+1), &other))
	for _, c := range x.World.Coordinators {
		other.Known = append(other.Known, build.Vouch{Coordinator: c.ID, Signature: must(c.Sign(other.KnownBytes(x.World.Cluster)))})
	}
	i, j := x.command(build.TypeSubmit, new(build.Submit), nil)
	x.rewrite(i, j, func(m *build.Command) {
		m.Type, m.Sender, m.Payload = build.TypeRules, x.World.Admin.ID, wire.Encode(&other)
		m.Signature = must(x.World.Admin.Sign(m.SigningBytes(x.World.Cluster)))
	})
	dir := t.TempDir()
	check(t, x.Write(dir))
	if r, err := Run(t.Context(), tlog.DirSource(dir), Options{}); !errors.As(err, new(raftfsm.OtherDraft)) {
		t.Errorf("%v, with the report %+v", err, r)
	}
}
