package audit

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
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

// A farm of a later release did nothing wrong either, so the audit reports no violation.
func TestLaterRulesAreAnError(t *testing.T) {
	later := append(binary.BigEndian.AppendUint32(nil, uint32(build.NewestRules+1)), "unknown fields"...)
	for name, change := range map[string]func(*attack){
		"from the genesis": func(x *attack) {
			envelope := *x.Genesis
			envelope.Rules, envelope.Founders, envelope.Operators = 0, []raftfsm.Founder{{Key: later, Name: "any words"}}, nil
			envelope.Pools = []build.Pool{{Name: "envelope", Lane: build.LaneHouse, Domain: build.DomainMachine}}
			check(x.t, envelope.Sign(x.World.Admin.Sign))
			x.Files[logleaves.GenesisPath] = wire.Encode(&envelope)
		},
		"after a switch": func(x *attack) {
			i, j := x.command(build.TypeSubmit, new(build.Submit), nil)
			x.rewrite(i, j, func(m *build.Command) {
				m.Type, m.Sender, m.Payload = build.TypeRules, x.World.Admin.ID, later
				m.Signature = must(x.World.Admin.Sign(m.SigningBytes(x.World.Cluster)))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			x, dir := &attack{Served: small().Copy(), t: t}, t.TempDir()
			change(x)
			check(t, x.Write(dir))
			r, err := Run(t.Context(), tlog.DirSource(dir), Options{})
			if !errors.Is(err, ErrUnusable) || !strings.Contains(err.Error(), fmt.Sprintf("rules %d need a newer release", build.NewestRules+1)) {
				t.Errorf("%v, with the report %+v", err, r)
			}
		})
	}
}

// Otherwise whoever serves a log could hide its violations behind the wish for a newer release.
func TestASwitchThatTheAdminDidNotSignIsAViolation(t *testing.T) {
	for _, namesTheAdmin := range []bool{false, true} {
		x, dir := &attack{Served: small().Copy(), t: t}, t.TempDir()
		i, j := x.command(build.TypeSubmit, new(build.Submit), nil)
		x.rewrite(i, j, func(m *build.Command) {
			m.Type, m.Sender, m.Payload = build.TypeRules, x.World.Requesters[0].ID, binary.BigEndian.AppendUint32(nil, uint32(build.NewestRules+1))
			if namesTheAdmin {
				m.Sender = x.World.Admin.ID
			}
			m.Signature = must(x.World.Requesters[0].Sign(m.SigningBytes(x.World.Cluster)))
		})
		check(t, x.Write(dir))
		if r, err := Run(t.Context(), tlog.DirSource(dir), Options{}); err != nil || r.Clean() {
			t.Errorf("the command names the admin: %t: %v, with the report %+v", namesTheAdmin, err, r)
		}
	}
}

// Beacon signatures are verified in batches, so some still wait when the replay stops at a switch.
func TestASwitchToLaterRulesHidesNoForgedDraw(t *testing.T) {
	x, dir := &attack{Served: small().Copy(), t: t}, t.TempDir()
	draw := new(build.Beacon)
	i, j := x.command(build.TypeBeacon, draw, func() bool { return draw.Purpose == build.PurposeSeats })
	swap(x, i, j, draw, x.World.GroupSign([]byte("of another draw")))

	later := build.Command{Version: build.Version, Type: build.TypeRules, Sender: x.World.Admin.ID, Payload: binary.BigEndian.AppendUint32(nil, uint32(build.NewestRules+1))}
	later.Signature = must(x.World.Admin.Sign(later.SigningBytes(x.World.Cluster)))
	var batch build.Batch
	entry := &x.Entries[i]
	check(t, wire.Decode(entry.Data, &batch))
	batch.Commands = append(batch.Commands, later)
	entry.Data, entry.Codes = wire.Encode(&batch), slices.Concat(entry.Codes, []uint32{uint32(build.Done)})
	x.redo()
	check(t, x.Write(dir))

	r, err := Run(t.Context(), tlog.DirSource(dir), Options{})
	if err != nil || !slices.ContainsFunc(r.Deviations, func(d Deviation) bool { return strings.HasSuffix(d.Field, "(beacon) signature") }) {
		t.Errorf("%v, with the report %+v", err, r)
	}
}
