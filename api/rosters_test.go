package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// fakeHistory serves the changes of members of a fake coordinator, which never has a leader.
type fakeHistory struct {
	gavelv1.UnimplementedHistoryServer
	of *fakeFarm
}

func (h fakeHistory) Rosters(_ context.Context, in *gavelv1.RostersRequest) (*gavelv1.RostersResponse, error) {
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	return &gavelv1.RostersResponse{Changes: h.of.changes[min(int(in.Known), len(h.of.changes)):]}, nil
}

func (f *fakeFarm) knows(changes ...[]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes = changes
}

// rosterOf returns a roster of one member, which by has signed.
func rosterOf(version uint64, member, by *fakeFarm) []byte {
	key := member.signer.PublicPKIX()
	r := build.Roster{
		Version: version, Members: []build.Coordinator{{ID: build.AccountID(key), Key: key, SealKey: make([]byte, 32)}},
		Addresses: []build.Addresses{{API: member.address}},
	}
	signature, _ := by.signer.Sign(r.SigningBytes(cluster))
	r.Endorsements = []build.Vouch{{Coordinator: build.AccountID(by.signer.PublicPKIX()), Signature: signature}}
	return wire.Encode(&r)
}

// foundedBy returns options for a farm whose genesis names one coordinator.
func foundedBy(founder *fakeFarm, endpoints ...string) Options {
	return Options{Endpoints: endpoints, Signer: newSigner(50), Cluster: cluster, ReadGenesis: func([]byte) ([32]byte, [][]byte, error) {
		return cluster, [][]byte{founder.signer.PublicPKIX()}, nil
	}}
}

// commandTo sends one command over a new connection.
func commandTo(t *testing.T, o Options) error {
	c, err := Dial(t.Context(), o)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(t.Context(), build.TypeStake, payload)
	return err
}

func TestClientsFollowTheSignedRosters(t *testing.T) {
	farms := startFarm(t, 3)
	a, b, c := farms[0], farms[1], farms[2]
	first, second := rosterOf(1, b, a), rosterOf(2, c, b)
	a.knows(first)
	b.knows(first, second)
	c.knows(first, second)
	var remembered build.Rosters
	o := foundedBy(a, a.address)
	o.Remember = func(chain build.Rosters) { remembered = chain }
	if err := commandTo(t, o); err != nil || len(remembered) != 2 {
		t.Fatalf("from the removed founder on: %v, and %d rosters", err, len(remembered))
	}
	a.knows() // it hides its removal
	for _, endpoint := range []string{a.address, deadEndpoint(t)} {
		o = foundedBy(a, endpoint)
		o.Rosters = remembered
		if err := commandTo(t, o); err != nil {
			t.Errorf("with what was remembered: %v", err)
		}
	}
	if a.sends != 0 || b.sends != 0 || c.sends != 3 {
		t.Errorf("the removed coordinators got %d and %d commands, the member %d", a.sends, b.sends, c.sends)
	}
	for what, changes := range map[string][][]byte{
		"no roster":                           nil,
		"a roster that it signed itself":      {rosterOf(1, c, c)},
		"a roster by a removed member":        {first, rosterOf(2, c, a)},
		"a roster in the place of another":    {rosterOf(2, c, a)},
		"a roster with its last byte missing": {first, second[:len(second)-1]},
	} {
		c.knows(changes...)
		if err := commandTo(t, foundedBy(a, c.address)); !errors.Is(err, ErrStranger) {
			t.Errorf("a server with %s: %v", what, err)
		}
	}
	if _, err := extendRosters(cluster, nil, remembered, 0, [][]byte{rosterOf(1, a, a)}); !errors.Is(err, ErrForked) {
		t.Errorf("another roster 1 by the founder: %v", err)
	}
}

// A stream leaves a coordinator that was removed, also if that one runs on and does not know it.
func TestARunningClientLeavesARemovedCoordinator(t *testing.T) {
	t.Parallel()
	farms := startFarm(t, 2)
	a, b := farms[0], farms[1]
	a.watch = func(_ int, s grpc.ServerStreamingServer[gavelv1.Build]) error {
		b.knows(rosterOf(1, b, a))
		<-s.Context().Done()
		return nil
	}
	b.watch = func(_ int, s grpc.ServerStreamingServer[gavelv1.Build]) error {
		return s.Send(&gavelv1.Build{Version: 9})
	}
	o := foundedBy(a, a.address, b.address)
	o.Follow = true
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := Dial(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got *gavelv1.Build
	for got, err = range c.WatchBuild(ctx, [32]byte{1}) {
	}
	if got.GetVersion() != 9 {
		t.Errorf("the stream ended with %v, %v", got, err)
	}
}

func TestNewAddressesReplaceOldOnes(t *testing.T) {
	f := newFailover([]string{"given:1"}, time.Second, nil, nil)
	for i := range 2 * MaxEndpoints {
		named := []string{fmt.Sprint("a:", i), fmt.Sprint("a:", i+1)}
		f.addEndpoints(named)
		if f.known() > MaxEndpoints || f.endpoints[0] != "given:1" || !slices.Contains(f.endpoints, named[0]) || !slices.Contains(f.endpoints, named[1]) {
			t.Fatalf("after %v: %v", named, f.endpoints)
		}
	}
}

func FuzzRosterChanges(f *testing.F) {
	a, b := &fakeFarm{signer: newSigner(1)}, &fakeFarm{signer: newSigner(2)}
	key, signed := a.signer.PublicPKIX(), rosterOf(1, b, a)
	f.Add(signed)
	f.Add(rosterOf(1, b, b))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, err := extendRosters(cluster, []build.Coordinator{{ID: build.AccountID(key), Key: key}}, nil, 0, [][]byte{raw})
		if (err == nil) != bytes.Equal(raw, signed) {
			t.Errorf("%x: %v", raw, err)
		}
	})
}
