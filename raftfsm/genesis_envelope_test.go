package raftfsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// asReleased codes a genesis as releases up to beabdd49 do, which know no envelope.
type asReleased struct{ Genesis }

func (r *asReleased) Code(c *wire.Coder) {
	r.codeSigned(c)
	c.Blob(&r.Signature, build.MaxSignatureBytes)
}

// newestGenesis has a rate pool and a treasurer, which the first rules lack, and needs several founders of its envelope.
func newestGenesis(t testing.TB) *Genesis {
	g := sampleGenesis(t)
	treasurer, _ := key(t, "treasurer")
	g.Founders = append(g.Founders, Founder{treasurer, "treasurer", escrow.Treasury})
	return signedGenesis(t, g)
}

func signedGenesis(t testing.TB, g *Genesis) *Genesis {
	_, sign := key(t, "admin")
	check(t, g.Sign(func(msg []byte) ([]byte, error) { return sign(msg), nil }))
	return g
}

// Clients of release c4bcb39 called every new farm an impostor, because they could not read its genesis.
func TestReleasedClientsRecogniseANewFarm(t *testing.T) {
	g := newestGenesis(t)
	var read asReleased
	check(t, wire.Decode(wire.Encode(g), &read))
	if read.Rules.Has(build.RuleNumberStored) {
		t.Fatalf("a released client sees rules %d, and 4ff4668 knows only the first", read.Rules)
	}
	check(t, read.Validate())
	if read.Digest() != g.Digest() || read.Params != g.Params || !reflect.DeepEqual(read.Coordinators, g.Coordinators) || !bytes.Equal(read.ClusterKey, g.ClusterKey) {
		t.Errorf("a released client sees %+v of %+v", read.Genesis, g)
	}
	// A released coordinator or auditor would apply the first rules.
	want := fmt.Sprintf("this farm has rules %d and needs a newer gavel", build.NewestRules)
	if _, err := New(&read.Genesis); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("starting from the envelope: %v", err)
	}
}

func TestEnvelopeOpensWhole(t *testing.T) {
	g := newestGenesis(t)
	if n := len(g.envelope().Founders); n < 3 {
		t.Fatalf("the envelope has only %d parts", n)
	}
	var read Genesis
	check(t, wire.Decode(wire.Encode(g), &read))
	if !reflect.DeepEqual(&read, g) {
		t.Errorf("%+v is read as %+v", g, read)
	}
	read.Pools[0].Rate.ValidatorRate++
	if read.Validate() == nil {
		t.Error("the admin's signature does not cover the enclosed pool")
	}
}

// Each genesis has one encoding, and so one id.
func TestOtherEnvelopesAreRefused(t *testing.T) {
	g := newestGenesis(t)
	for what, change := range map[string]func(e *Genesis){
		"no envelope":   func(e *Genesis) { *e = *g },
		"another pool":  func(e *Genesis) { e.Pools[0].Name = "other" },
		"an operator":   func(e *Genesis) { e.Operators = g.Operators },
		"another note":  func(e *Genesis) { e.Founders[0].Name = "other" },
		"an empty part": func(e *Genesis) { e.Founders = append(e.Founders, Founder{}) },
		"a lost part":   func(e *Genesis) { e.Founders = e.Founders[:len(e.Founders)-1] },
		"another draft": func(e *Genesis) { e.Founders[0].Key[7]++ },
		"rules 9": func(e *Genesis) {
			copy(e.Founders[0].Key, wire.Encode(new(build.RulesAssured)))
		},
	} {
		e := g.envelope()
		change(e)
		if err := wire.Decode(wire.Encode(&asReleased{*e}), new(Genesis)); err == nil {
			t.Errorf("a genesis with %s is read", what)
		}
	}
}

// Today's clients must recognise the farms of later releases, whatever those enclose.
func TestEnvelopeOfLaterRulesStaysClosed(t *testing.T) {
	later := newestGenesis(t).envelope()
	later.Founders = []Founder{{Key: append(binary.BigEndian.AppendUint32(nil, uint32(build.NewestRules+1)), "unknown fields"...), Name: "any words"}}
	var read Genesis
	check(t, wire.Decode(wire.Encode(signedGenesis(t, later)), &read))
	check(t, read.Validate())
	if read.Digest() != later.Digest() {
		t.Errorf("the cluster is %x, want %x", read.Digest(), later.Digest())
	}
	if _, err := NewReplay(&read); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("rules %d need a newer release", build.NewestRules+1)) {
		t.Errorf("replaying a farm of later rules: %v", err)
	}
}

// A released farm's id is the digest of these bytes.
func TestRules9HaveNoEnvelope(t *testing.T) {
	g := newestGenesis(t)
	g.Rules = build.RulesAssured
	if !bytes.Equal(wire.Encode(g), wire.Encode(&asReleased{*g})) {
		t.Error("a genesis of rules 9 has another encoding than in its release")
	}
}

func FuzzGenesis(f *testing.F) {
	f.Add(wire.Encode(newestGenesis(f)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var g Genesis
		if wire.Decode(raw, &g) == nil && !bytes.Equal(wire.Encode(&g), raw) {
			t.Errorf("%x is read, and written as %x", raw, wire.Encode(&g))
		}
	})
}
