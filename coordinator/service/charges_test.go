package service

import (
	"context"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/scope"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// charged reports whether a blob is charged to the requester.
func (f *farm) charged(raw []byte) bool {
	ok, err := f.server.Blobs.accounts.MayRead(f.t.Context(), chargeID(keyOf("requester").id()), cas.Of(raw))
	check(f.t, err)
	return ok
}

// limitRoom lets the store have room while *fits, and wants all blobs charged to the requester.
func (f *farm) limitRoom(fits *atomic.Bool) {
	f.server.Blobs.RoomFor = func(_ context.Context, payer scope.Family, d cas.Digest, _ bool) error {
		if payer != scope.FamilyOf(keyOf("requester").id()) {
			f.t.Errorf("%v is charged to %x", d, payer)
		}
		if !fits.Load() {
			return status.Error(codes.ResourceExhausted, "no room")
		}
		return nil
	}
}

func TestAJobsBlobsAreChargedToItsPayer(t *testing.T) {
	f, fits := newFarmUnder(t, build.NewestRules), new(atomic.Bool)
	rule := build.CIRule{Name: "app", System: build.GitLab, Payer: keyOf("requester").id(), LifeMillis: 60_000}
	f.must(f.command(keyOf("admin"), build.TypeCIRule, &build.ChangeCIRule{Rule: rule}))
	f.limitRoom(fits)
	job, blob := f.job("push", rule.ID(), false), []byte("a source")
	if err := job.put(t.Context(), blob); err == nil || f.charged(blob) {
		t.Errorf("without room: %v", err)
	}
	fits.Store(true)
	if upload(t, job, blob); !f.charged(blob) || read(f.requester, t.Context(), blob) == nil {
		t.Error("the payer must be charged, and must not get the right to read")
	}
}

// A builder pays a fee if a validator delivers in its place. That must not happen because room came a moment later.
func TestNobodyDeliversInPlaceOfAWorkerThatFoundNoRoom(t *testing.T) {
	for _, refused := range []bool{true, false} {
		f, fits, binary := newFarm(t), new(atomic.Bool), []byte("the binary")
		p, good := newProject(t, "int main(){}"), result(string(binary))
		id := f.submit(p, "house")
		var workers []*party
		var leases []build.ID
		for _, role := range []attest.Role{attest.RoleBuilder, attest.RoleValidator} {
			f.draw()
			holders, assignments := f.assignments(id)
			workers, leases = append(workers, holders[0]), append(leases, assignments[0])
			f.commit(p, holders[0], id, assignments[0], good, role)
		}
		f.openAll()
		f.limitRoom(fits)
		deliver := func(by int) error {
			_, err := workers[by].Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: leases[by][:], Manifest: good.Bytes(), Files: [][]byte{binary}})
			return err
		}
		if refused && status.Code(deliver(0)) != codes.ResourceExhausted {
			t.Error("the builder is not told that there is no room")
		}
		fits.Store(true)
		if upload(t, workers[0], good.Bytes()); !f.charged(good.Bytes()) {
			t.Error("a part of a delivery is charged to nobody")
		}
		f.must(f.command(signer{}, build.TypeTick, &build.Tick{ElapsedMillis: build.DefaultParams().LeaseMillis}))
		if err := deliver(1); refused && status.Code(err) != codes.ResourceExhausted || !refused && err != nil {
			t.Errorf("the builder was refused: %v; the validator's delivery ends with %v", refused, err)
		}
	}
}
