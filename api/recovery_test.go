package api

import (
	"errors"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// recoveryOf returns a roster of one member that the admin has signed at a time, and its id.
func recoveryOf(version uint64, member *fakeFarm, wallMillis int64) ([]byte, build.ID) {
	var r build.Roster
	_ = wire.Decode(rosterOf(version, member, member), &r) // it was just encoded
	admin := newSigner(60)
	r.Recovery = &build.Recovery{AdminKey: admin.PublicPKIX(), WallMillis: wallMillis}
	signature, _ := admin.Sign(r.SigningBytes(cluster))
	r.Endorsements = []build.Vouch{{Coordinator: build.AccountID(admin.PublicPKIX()), Signature: signature}}
	return wire.Encode(&r), r.ID(cluster)
}

// The client knows two rosters that a restored farm has lost.
func TestClientsTakeOnlyRecoveriesThatTheyWereGiven(t *testing.T) {
	farms := startFarm(t, 3)
	a, b, c := farms[0], farms[1], farms[2]
	older, olderID := recoveryOf(1, a, 1)
	newer, newerID := recoveryOf(1, b, 2)
	var remembered build.Rosters
	send := func(to *fakeFarm, accepted ...build.ID) error {
		o := foundedBy(a, to.address)
		o.Rosters, o.Remember = remembered, func(chain build.Rosters) { remembered = chain }
		o.Recoveries = func() []build.ID { return accepted }
		return commandTo(t, o)
	}
	all := func(changes ...[]byte) {
		for _, f := range farms {
			f.knows(changes...)
		}
	}
	all(rosterOf(1, b, a), rosterOf(2, c, b))
	if err := send(c); err != nil {
		t.Fatal(err)
	}
	all(newer)
	if err := send(b, olderID); !Unaccepted(err) || len(remembered) != 2 {
		t.Fatalf("with another id: %v, and %d rosters are remembered", err, len(remembered))
	}
	if err := commandTo(t, Options{Endpoints: []string{b.address}}); !Unaccepted(err) {
		t.Errorf("a client without the genesis: %v", err)
	}
	if err := errors.Join(send(b, newerID), send(b)); err != nil || len(remembered) != 1 {
		t.Fatalf("with the id, and then with what is remembered: %v, %d rosters", err, len(remembered))
	}
	for _, lost := range [][]byte{older, rosterOf(1, a, a)} {
		all(lost)
		if err := send(a, olderID, newerID); !errors.Is(err, ErrForked) {
			t.Errorf("the client goes back to a history that the recovery has replaced: %v", err)
		}
	}
}
