package raftfsm

import (
	"bytes"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func FuzzProfileRecords(f *testing.F) {
	owners1, oneUser1 := build.Profile{Number: 1}, build.Profile{Number: 1, OneUser: true}
	for _, r := range []wire.Record{
		&build.Register{Sandbox: build.Sandbox{Profiles: []build.Profile{owners1, oneUser1}, Release: "v1"}}, &build.SetPool{Profile: oneUser1},
		&build.Claim{Profile: owners1}, &build.Claim{Profile: oneUser1, Size: build.Size{Millis: 1}},
	} {
		f.Add(wire.Encode(r))
	}
	f.Add([]byte("1-one-user"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, r := range []wire.Record{new(build.Register), new(build.SetPool), new(build.Claim), new(poolProfile)} {
			if wire.Decode(raw, r) == nil && !bytes.Equal(wire.Encode(r), raw) {
				t.Errorf("%T has two encodings", r)
			}
		}
		if m, err := build.DecodeClaim(raw, build.RulesTolerant); err == nil && m.Profile != (build.Profile{}) {
			t.Error("rules 10 take a claim with a profile")
		}
		if p, err := build.ParseProfile(string(raw)); err == nil && p.String() != string(raw) {
			t.Errorf("%q is read as %v", raw, p)
		}
	})
}
