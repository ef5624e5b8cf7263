package members

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func keyOf(name string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed([]byte(strings.Repeat(name, ed25519.SeedSize)))
}

func named(name string) build.Coordinator {
	der, _ := x509.MarshalPKIXPublicKey(keyOf(name).Public()) // it knows Ed25519
	return build.Coordinator{ID: build.AccountID(der), Name: name, Key: der, SealKey: make([]byte, 32)}
}

func at(host string) build.Addresses { return build.Addresses{API: host + ":1", Raft: host + ":2"} }

var genesis = &raftfsm.Genesis{Coordinators: []build.Coordinator{named("a")}}

// succession returns rosters of one member each. The first follows the founder a.
func succession(names ...string) (rs build.Rosters) {
	before := "a"
	for i, name := range names {
		r := build.Roster{Version: uint64(i + 1), Members: []build.Coordinator{named(name)}, Addresses: []build.Addresses{at(name)}}
		r.Endorsements = []build.Vouch{{Coordinator: named(before).ID, Signature: ed25519.Sign(keyOf(before), r.SigningBytes(genesis.Digest()))}}
		rs, before = append(rs, r), name
	}
	return rs
}

func TestChainOnlyGrowsFromItsEnd(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		offered build.Rosters
		refused bool
		newest  string
	}{
		{succession("b", "c")[1:], true, "a"},
		{succession("b"), false, "b"},
		{succession("x", "y", "z"), true, "b"}, // by the founder, after its removal
		{succession("b", "c", "d"), false, "d"},
		{succession("b"), false, "d"},
	} {
		c, err := OpenChain(dir, genesis)
		if err != nil {
			t.Fatal(err)
		}
		err = c.Extend(step.offered)
		if newest := c.Rosters().Newest(genesis.Coordinators)[0].Name; (err != nil) != step.refused || newest != step.newest {
			t.Fatalf("%s is the newest, want %s: %v", newest, step.newest, err)
		}
	}
}

// A write that failed was never repeated, so after a restart the node believed in removed members.
func TestRostersAreStoredOnceTheDiskWorks(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	c, err := OpenChain(dir, genesis)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o644); err != nil { // nothing can be written below a file
		t.Fatal(err)
	}
	rosters := succession("b")
	if err := c.Take(wire.Encode(&rosters)); err != nil || c.Extend(nil) == nil {
		t.Fatalf("Take says %v; only Extend must report the failure", err)
	}
	if err := errors.Join(os.Remove(dir), os.Mkdir(dir, 0o755), c.Extend(nil)); err != nil {
		t.Fatal(err)
	}
	if c, err = OpenChain(dir, genesis); err != nil || len(c.Rosters()) != 1 {
		t.Errorf("after a restart: %v", err)
	}
}

func TestWhomANodeKnows(t *testing.T) {
	listed := func(name, host string, s raftfsm.Standing) raftfsm.Member {
		return raftfsm.Member{Coordinator: named(name), Addresses: at(host), Standing: s}
	}
	leaving := listed("a", "a", raftfsm.StandingLeaving)
	for name, c := range map[string]struct {
		Knowledge
		want string
	}{
		"a state that is behind":      {Knowledge{Listed: []raftfsm.Member{listed("a", "a", raftfsm.StandingMember)}}, "b counts b:2"},
		"a former member in Raft":     {Knowledge{Version: 1, Seated: []string{"a"}}, "b counts b:2, a leaves a:2"},
		"one comes and one leaves":    {Knowledge{Version: 1, Listed: []raftfsm.Member{leaving, listed("c", "c", raftfsm.StandingReady)}}, "b counts b:2, c comes c:2, a leaves a:2"},
		"the address of a former one": {Knowledge{Version: 1, Seated: []string{"a"}, Listed: []raftfsm.Member{leaving, listed("c", "a", raftfsm.StandingCandidate)}}, "b counts b:2, c comes a:2"},
		"the address of a member":     {Knowledge{Version: 1, Listed: []raftfsm.Member{listed("c", "b", raftfsm.StandingCandidate)}}, "b counts b:2"},
	} {
		c.Self, c.Founders, c.Rosters = named("s").ID, genesis.Coordinators, succession("b")
		c.Configured = map[build.ID]build.Addresses{c.Self: at("s"), named("a").ID: at("a")}
		var got []string
		for _, m := range c.Members() {
			got = append(got, fmt.Sprint(m.Name, []string{"", " comes ", " counts ", " leaves "}[m.Standing], m.RaftAddress))
		}
		if !slices.Equal(got, strings.Split(c.want, ", ")) {
			t.Errorf("%s: %q, want %s", name, got, c.want)
		}
	}
}

func TestConnectionLastsAsLongAsItsMember(t *testing.T) {
	s := NewSet(Member{}, func(m Member) (*grpc.ClientConn, error) {
		return grpc.NewClient(m.Address, grpc.WithTransportCredentials(insecure.NewCredentials())) // it never connects
	})
	defer s.Close()
	replace := func(name string, standing Standing) (*grpc.ClientConn, bool) {
		before := s.Changed()
		if err := s.Replace([]Member{{ID: named(name).ID, Address: "127.0.0.1:1", Standing: standing}}); err != nil {
			t.Fatal(err)
		}
		return s.Others()[0].Conn, before != s.Changed()
	}
	first, _ := replace("b", Candidate)
	if _, changed := replace("b", Candidate); changed {
		t.Error("the same members are a change")
	}
	if conn, changed := replace("b", Counting); conn != first || !changed {
		t.Error("a promotion must be a change, and keep the connection")
	}
	if conn, _ := replace("c", Counting); conn == first || first.GetState() != connectivity.Shutdown {
		t.Error("another coordinator at the same address must get its own connection")
	}
}
