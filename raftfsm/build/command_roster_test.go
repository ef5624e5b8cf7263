package build

import (
	"crypto/ed25519"
	"crypto/x509"
	"slices"
	"testing"

	"gavel/raftfsm/wire"
)

// sampleRosters is a chain from three founders to two, and then to another two.
func sampleRosters(t testing.TB) (founders []Coordinator, chain Rosters, sign func(*Roster, ...Coordinator)) {
	var all []Coordinator
	keys := map[ID]ed25519.PrivateKey{}
	for i := range byte(4) {
		seed := fill(i)
		private := ed25519.NewKeyFromSeed(seed[:])
		der, err := x509.MarshalPKIXPublicKey(private.Public())
		if err != nil {
			t.Fatal(err)
		}
		keys[AccountID(der)] = private
		all = append(all, Coordinator{ID: AccountID(der), Name: "c", Key: der, SealKey: seed[:]})
	}
	slices.SortFunc(all, func(a, b Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	sign = func(r *Roster, by ...Coordinator) {
		r.Endorsements = nil
		for _, m := range by {
			r.Endorsements = append(r.Endorsements, Vouch{m.ID, ed25519.Sign(keys[m.ID], r.SigningBytes(fill(3)))})
		}
	}
	for v := 1; v <= 2; v++ {
		r := Roster{Version: uint64(v), Members: slices.Clone(all[v : v+2]), Addresses: []Addresses{{API: "a:1"}, {Raft: "b:2"}}}
		sign(&r, all[1:3]...)
		chain = append(chain, r)
	}
	return all[:3], chain, sign
}

func TestChainOfRosters(t *testing.T) {
	founders, chain, sign := sampleRosters(t)
	if err := chain.Check(fill(3), founders); err != nil {
		t.Fatal(err)
	}
	if chain.Check(fill(4), founders) == nil || chain[1:].Check(fill(3), founders) == nil {
		t.Error("accepted the chain of another cluster, or one with a gap")
	}
	for name, change := range map[string]func(*Roster){
		"another address":     func(r *Roster) { r.Addresses[0].API = "z:1" },
		"another sealing key": func(r *Roster) { r.Members[1].SealKey = founders[0].SealKey },
		"another group key":   func(r *Roster) { r.GroupKey[95]++ },
		"half of the members": func(r *Roster) { sign(r, founders[1]) },
		"one member twice":    func(r *Roster) { sign(r, founders[1], founders[1]) },
		"a removed member":    func(r *Roster) { sign(r, founders[:2]...) },
		"its own members":     func(r *Roster) { sign(r, r.Members...) },
		"no members":          func(r *Roster) { r.Members, r.Addresses = nil, nil; sign(r, founders[1:]...) },
		"a member twice":      func(r *Roster) { r.Members[1] = r.Members[0]; sign(r, founders[1:]...) },
	} {
		_, chain, _ := sampleRosters(t)
		change(&chain[1])
		if chain.Check(fill(3), founders) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func FuzzRosters(f *testing.F) {
	founders, chain, _ := sampleRosters(f)
	f.Add(wire.Encode(&chain))
	f.Add(wire.Encode(&Join{Key: founders[0].Key, Name: "c"}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var got Rosters
		for _, r := range []wire.Record{&got, &Join{}, &Ready{}, &Remove{}, &Endorse{}, &Recover{}, &Reconcile{}} {
			roundTrip(t, raw, r)
		}
		if got.Check(fill(3), founders) != nil {
			return
		}
		for i := range got {
			if !slices.Equal(got[i].SigningBytes(fill(3)), chain[i].SigningBytes(fill(3))) {
				t.Errorf("accepted a roster %d that nobody has signed", i+1)
			}
		}
	})
}
