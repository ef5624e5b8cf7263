package logleaves

import (
	"encoding/hex"
	"errors"
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// TypeRoster is the type of the leaf that records a change of the coordinators.
const TypeRoster = "gavel.roster/v1"

// maxKeyBytes is the longest key that build.Coordinator encodes.
const maxKeyBytes = 512

// maxRosterCommas limits the number of commas in a roster's JSON, which bounds the length of its lists before it is
// parsed. Commas in names and addresses count too.
const maxRosterCommas = 1024 + build.MaxRosterMembers*(2*build.MaxNameBytes+3*build.MaxAddressBytes)

// Roster is the log leaf that records a change of the coordinators. It contains a build.Roster and the time at which
// the roster took effect. The roster's members cosign each checkpoint in which this is the latest roster leaf.
type Roster struct {
	Type         string        `json:"type"`
	Version      uint64        `json:"version,string"`
	Members      []Member      `json:"members"`
	OldKey       HexString     `json:"old_key"`
	GroupKey     HexString     `json:"group_key"`
	Endorsements []Endorsement `json:"endorsements"`
	Recovery     *Recovery     `json:"recovery,omitempty"`
	Index        uint64        `json:"index,string"`
	FarmMillis   int64         `json:"farm_millis,string"`
	WallMillis   int64         `json:"wall_millis,string"`
}

// Recovery is the JSON form of build.Recovery. It marks a roster that the admin signed after a disaster. The farm's
// history after the Raft index Entry may be lost.
type Recovery struct {
	Entry      uint64    `json:"entry,string"`
	State      Hex       `json:"state"`
	Builds     uint64    `json:"builds,string"`
	KeptMillis int64     `json:"kept_millis,string"`
	WallMillis int64     `json:"wall_millis,string"`
	Earlier    Hex       `json:"earlier"`
	AdminKey   HexString `json:"admin_key"`
	Reason     string    `json:"reason"`
}

// Member is a coordinator in a roster, with its addresses.
type Member struct {
	Name     string    `json:"name"`
	Operator string    `json:"operator"`
	Key      HexString `json:"key"` // PKIX DER
	SealKey  HexString `json:"seal_key"`
	API      string    `json:"api"`
	Raft     string    `json:"raft"`
	Log      string    `json:"log"`
}

// Endorsement is a signature on a roster by a member of the previous roster.
type Endorsement struct {
	Coordinator Hex       `json:"coordinator"`
	Signature   HexString `json:"signature"`
}

// RosterLeaf returns the leaf that records a change of the coordinators.
func RosterLeaf(i *raftfsm.RosterItem) ([]byte, error) {
	text := func(b []byte) HexString { return HexString(hex.EncodeToString(b)) }
	r := &i.Roster
	out := &Roster{
		Type: TypeRoster, Version: r.Version, OldKey: text(r.OldKey[:]), GroupKey: text(r.GroupKey[:]),
		Index: i.Index, FarmMillis: i.FarmMillis, WallMillis: i.WallMillis,
	}
	if v := r.Recovery; v != nil {
		out.Recovery = &Recovery{v.Entry, Hex(v.State), v.Builds, v.KeptMillis, v.WallMillis, Hex(v.Earlier), text(v.AdminKey), v.Reason}
	}
	for n, m := range r.Members {
		at := r.Addresses[n]
		out.Members = append(out.Members, Member{m.Name, m.Operator, text(m.Key), text(m.SealKey), at.API, at.Raft, at.Log})
	}
	for _, v := range r.Endorsements {
		out.Endorsements = append(out.Endorsements, Endorsement{Hex(v.Coordinator), text(v.Signature)})
	}
	return canonical(out)
}

// record converts r to the build.Roster that was signed. It verifies nothing.
func (r *Roster) record() (out build.Roster, err error) {
	raw := func(h HexString) []byte {
		b, bad := hex.DecodeString(string(h))
		err = errors.Join(err, bad)
		return b
	}
	before, after := raw(r.OldKey), raw(r.GroupKey)
	if len(before) != len(out.OldKey) || len(after) != len(out.GroupKey) {
		return out, fmt.Errorf("the roster's old and new group keys have %d and %d bytes, want %d each", len(before), len(after), len(out.GroupKey))
	}
	out = build.Roster{Version: r.Version, OldKey: [96]byte(before), GroupKey: [96]byte(after)}
	if v := r.Recovery; v != nil {
		out.Recovery = &build.Recovery{
			Entry: v.Entry, State: ID(v.State), Builds: v.Builds, KeptMillis: v.KeptMillis, WallMillis: v.WallMillis,
			Earlier: ID(v.Earlier), AdminKey: raw(v.AdminKey), Reason: v.Reason,
		}
		if len(out.Recovery.AdminKey) > maxKeyBytes || !build.ValidReason(v.Reason) {
			return out, errors.New("the roster's recovery record has an invalid admin key or reason")
		}
	}
	for _, m := range r.Members {
		key := raw(m.Key)
		if max(len(m.Name), len(m.Operator)) > build.MaxNameBytes || len(key) > maxKeyBytes || max(len(m.API), len(m.Raft), len(m.Log)) > build.MaxAddressBytes {
			return out, errors.New("a member's name, key or address is too long")
		}
		out.Members = append(out.Members, build.Coordinator{ID: build.AccountID(key), Name: m.Name, Operator: m.Operator, Key: key, SealKey: raw(m.SealKey)})
		out.Addresses = append(out.Addresses, build.Addresses{API: m.API, Raft: m.Raft, Log: m.Log})
	}
	for _, v := range r.Endorsements {
		out.Endorsements = append(out.Endorsements, build.Vouch{Coordinator: ID(v.Coordinator), Signature: raw(v.Signature)})
	}
	return out, err
}
