package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/saltedhash"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// CollectStored implements Duties: t is one.
func (f *farm) CollectStored(ctx context.Context, id, assignment build.ID) error {
	b, err := f.server.Find(ctx, id)
	if err != nil {
		return err
	}
	m, err := f.server.Blobs.Check(ctx, b, slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Lease(id) == assignment }))
	if err != nil {
		return err
	}
	sig, _ := fsmtest.Key("coordinator").Sign(m.Signed(f.server.cluster))
	m.Vouches = []build.Vouch{{Coordinator: fsmtest.Key("coordinator").ID(), Signature: sig}}
	if out := f.Apply(f.Command(fsmtest.Nobody, build.TypeStored, m))[0]; out.Code != build.Done {
		return fmt.Errorf("%s", out.Detail)
	}
	return nil
}

// auctioneer draws, and does what the farm state asks of its auctioneer.
func (f *farm) auctioneer() {
	f.t.Helper()
	for more := true; more; {
		f.draw()
		var duties []build.Auctioneer
		f.FSM.Read(func(s *raftfsm.State) { duties = s.AuctioneerDuties(fsmtest.Key("coordinator").ID()) })
		for i := range duties {
			f.Do(fsmtest.Key("coordinator"), build.TypeAuctioneer, &duties[i])
		}
		more = len(duties) > 0
	}
}

// awarded returns a farm with prices, and a build that its first worker has won. All such farms have the same
// ids, and each has a group key of its own.
func awarded(t *testing.T) (*farm, *project, build.ID) {
	return awardedFor(t, newProject(t, "int main(){}"))
}

func awardedFor(t *testing.T, p *project) (f *farm, _ *project, id build.ID) {
	key, err := seal.NewKey(bytes.Repeat([]byte{7}, 32))
	check(t, err)
	f = newFarmOf(t, build.NewestRules, "spot", key)
	for _, w := range f.workers {
		f.Do(w.Key, build.TypeStake, &build.Stake{Amount: 5_000 * escrow.One})
	}
	upload(t, f.requester, p.blobs...)
	terms := p.terms("spot")
	terms.Validators, terms.Budget = 2, 100*escrow.One
	if p.action.Annexed {
		terms.LogKey = build.ID{9}
	}
	m := f.Command(f.requester.Key, build.TypeSubmit, &build.Submit{Terms: terms})
	m.Request = [16]byte{1}
	m.Signature, _ = f.requester.Sign(m.SigningBytes(f.server.cluster))
	id = f.Must(m).Subject
	f.auctioneer()
	auction := build.AuctionID(id, 0)
	price := func(i int) escrow.Credits { return escrow.Credits(i+1) * escrow.One }
	for i, w := range f.workers {
		sealed := build.BidCommitment(f.server.cluster, auction, w.ID(), price(i), 1000, build.ID{}, build.ID{1})
		f.Do(w.Key, build.TypeBid, &build.PlaceBid{Build: id, Auction: auction, Commitment: sealed})
	}
	f.Tick(build.DefaultParams().BiddingMillis)
	f.auctioneer()
	for i, w := range f.workers {
		f.Do(w.Key, build.TypeReveal, &build.Reveal{Build: id, Auction: auction, Price: price(i), FinishMillis: 1000, Nonce: build.ID{1}})
	}
	f.auctioneer()
	return f, p, id
}

// commitSalted commits the next worker of a build to a result, with a digest that is salted for a given worker.
func (f *farm) commitSalted(p *project, id build.ID, content string, saltOf func(own *party) *party) (*party, build.ID) {
	f.t.Helper()
	holders, leases := f.assignments(id)
	var err error
	p.work.Salted, err = saltedhash.Of(result(content), build.Salt(f.server.cluster, id, saltOf(holders[0]).ID()), []byte(content))
	check(f.t, err)
	role := attest.RoleValidator
	if holders[0] == f.workers[0] {
		role = attest.RoleBuilder
	}
	f.commit(p, holders[0], id, leases[0], result(content), role)
	f.draw()
	return holders[0], leases[0]
}

func itself(w *party) *party { return w }

func TestCoordinatorsFindWhoLackedTheBytes(t *testing.T) {
	const content = "the binary"
	for name, copies := range map[string]bool{"honest": false, "the builder's opening is copied": true} {
		f, p, id := awarded(t)
		builder, lease := f.commitSalted(p, id, content, itself)
		f.commitSalted(p, id, content, func(own *party) *party { return map[bool]*party{false: own, true: builder}[copies] })
		f.commitSalted(p, id, content, itself)
		f.openAll()
		upload(t, builder, result(content).Bytes(), []byte(content))
		_, err := builder.Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: lease[:]})
		check(t, err)
		v, err := f.requester.Farm().GetBuild(t.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
		check(t, err)
		if seat := v.Attempts[1]; !v.Delivered || !v.Attempts[0].Agreed || seat.LackedBytes != copies || seat.Agreed == copies {
			t.Errorf("%s: %v", name, v)
		}
		if got := len(f.statements(id)); got != map[bool]int{false: 3, true: 2}[copies] {
			t.Errorf("%s: %d provenances", name, got)
		}
		if err := assurancepb.Of(v).Meets(assurance.Order{Validators: 2}); errors.Is(err, assurance.ErrTooFew) != copies {
			t.Errorf("%s: an order of two validators: %v", name, err)
		}
	}
}

// A builder may get the bytes after its commitment, or have them in the store from an earlier build.
func TestAnUploaderWithAWrongSaltedDigestDoesNotDeliver(t *testing.T) {
	const content = "the binary"
	f, p, id := awarded(t)
	builder, lease := f.commitSalted(p, id, content, func(*party) *party { return f.stranger })
	f.commitSalted(p, id, content, itself)
	f.commitSalted(p, id, content, itself)
	f.openAll()
	upload(t, builder, result(content).Bytes(), []byte(content))
	if _, err := builder.Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: lease[:]}); err == nil || !strings.Contains(err.Error(), errUploaderLacked.Error()) {
		t.Errorf("delivering: %v", err)
	}
}

// A large result takes longer to hash than a peer waits for an answer.
func TestAPassOutlivesItsCaller(t *testing.T) {
	var passes saltPasses
	begun, proceed := 0, make(chan struct{})
	find := func(ctx context.Context) ([]uint32, error) {
		if begun++; begun == 1 {
			return nil, errors.New("the store is away")
		}
		<-proceed
		return []uint32{2}, ctx.Err()
	}
	if _, err := passes.await(t.Context(), saltKey{}, find); err == nil {
		t.Error("a pass that failed has a finding")
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := passes.await(ended, saltKey{}, find); !errors.Is(err, context.Canceled) {
		t.Errorf("a caller that has left: %v", err)
	}
	close(proceed)
	for range 2 {
		if found, err := passes.await(t.Context(), saltKey{}, find); err != nil || !slices.Equal(found, []uint32{2}) || begun != 2 {
			t.Errorf("%v, %v, after %d passes", found, err, begun)
		}
	}
}
