package service

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/storage"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// charged reports whether a blob is charged to the requester.
func (f *farm) charged(raw []byte) bool {
	ok, err := f.server.Blobs.accounts.MayRead(f.t.Context(), storage.ChargeOwn.ID(fsmtest.Key("requester").ID()), cas.Of(raw))
	check(f.t, err)
	return ok
}

// limitRoom lets the store have room while *fits, and wants all blobs charged to the requester.
func (f *farm) limitRoom(fits *atomic.Bool) {
	f.server.Blobs.RoomFor = func(_ context.Context, payer visibility.Family, d cas.Digest, _ bool) error {
		if payer != visibility.FamilyOf(fsmtest.Key("requester").ID()) {
			f.t.Errorf("%v is charged to %x", d, payer)
		}
		if !fits.Load() {
			return status.Error(codes.ResourceExhausted, "no room")
		}
		return nil
	}
}

func TestAJobsBlobsAreChargedToItsPayer(t *testing.T) {
	f, fits := newFarm(t), new(atomic.Bool)
	rule := build.CIRule{Name: "app", System: build.GitLab, Payer: fsmtest.Key("requester").ID(), LifeMillis: 60_000}
	f.Do(fsmtest.Admin, build.TypeCIRule, &build.ChangeCIRule{Rule: rule})
	f.limitRoom(fits)
	job, blob := f.job("push", rule.ID(), false), []byte("a source")
	if err := job.put(t.Context(), blob); err == nil || f.charged(blob) {
		t.Errorf("without room: %v", err)
	}
	fits.Store(true)
	upload(t, job, blob)
	if !f.charged(blob) || read(f.requester, t.Context(), blob) == nil {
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
		upload(t, workers[0], good.Bytes())
		if !f.charged(good.Bytes()) {
			t.Error("a part of a delivery is charged to nobody")
		}
		f.Tick(build.DefaultParams().LeaseMillis)
		if err := deliver(1); refused && status.Code(err) != codes.ResourceExhausted || !refused && err != nil {
			t.Errorf("the builder was refused: %v; the validator's delivery ends with %v", refused, err)
		}
	}
}

// reporter is a worker whose annex has one stream.
type reporter struct {
	*party
	lease         build.ID
	annex, stream []byte
}

const reportedOutput = "the binary"

// reported returns a build with prices and a verdict. Its builder and its two validators have streams of these sizes.
// change alters what the builder says of its annex.
func reported(t *testing.T, sizes [3]int, change func(*build.Annexed)) (f *farm, id build.ID, all []reporter) {
	f, p, id := awardedFor(t, annexedProject(t, false))
	for i, size := range sizes {
		r := reporter{stream: bytes.Repeat([]byte{byte(i)}, size)}
		sealed := sideoutputs.BlobOf(cas.Of(r.stream))
		x := &sideoutputs.Annex{Runs: []sideoutputs.Run{{Stdout: sideoutputs.Stream{Plain: sideoutputs.Blob{Sum: build.ID{1}, Size: sealed.Size - 48}, Sealed: sealed}, TookMillis: 1}}}
		r.annex, p.annex = wire.Encode(x), x.Claim([]*action.Action{&p.action}, []*build.Manifest{result(reportedOutput)}, func(int) bool { return true })
		if i == 0 && change != nil {
			change(&p.annex)
		}
		r.party, r.lease = f.commitSalted(p, id, reportedOutput, itself)
		all = append(all, r)
	}
	f.openAll()
	return f, id, all
}

// deliver uploads the blobs one by one, and delivers them.
func (r reporter) deliver(ctx context.Context, id build.ID) error {
	for _, raw := range [][]byte{result(reportedOutput).Bytes(), r.annex, r.stream, []byte(reportedOutput)} {
		if err := r.put(ctx, raw); err != nil {
			return err
		}
	}
	_, err := r.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: id[:], Lease: r.lease[:]})
	return err
}

func TestABuilderCannotBlockDeliveryWithItsAnnex(t *testing.T) {
	const large = 400 << 10
	for name, c := range map[string]struct {
		sizes     [3]int
		change    func(*build.Annexed)
		delivered bool
	}{
		"all have large annexes":        {sizes: [3]int{large, large - 1000, large}},
		"only the builder has one":      {sizes: [3]int{large, 100, 100}, delivered: true},
		"the builder conceals its size": {[3]int{large, 100, 100}, func(x *build.Annexed) { x.BlobBytes = 100 }, true},
	} {
		f, id, all := reported(t, c.sizes, c.change)
		f.server.Blobs.RoomFor = func(_ context.Context, _ visibility.Family, d cas.Digest, _ bool) error {
			if d == cas.Of(all[0].stream) {
				return status.Error(codes.ResourceExhausted, "no room")
			}
			return nil
		}
		_, err := all[0].Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{
			Build: id[:], Lease: all[0].lease[:], Manifest: result(reportedOutput).Bytes(), Annex: all[0].annex, Files: [][]byte{all[0].stream},
		})
		if err == nil || all[0].deliver(t.Context(), id) == nil {
			t.Fatalf("%s: the builder was not refused", name)
		}
		f.Tick(build.DefaultParams().LeaseMillis)
		if err := all[1].deliver(t.Context(), id); c.delivered && err != nil || !c.delivered && status.Code(err) != codes.ResourceExhausted {
			t.Errorf("%s: the validator's delivery ends with %v", name, err)
		}
	}
}

func TestOnlyAConfirmedAnnexCountsAgainstItsRequester(t *testing.T) {
	const large = 400 << 10
	own := visibility.FamilyOf(fsmtest.Key("requester").ID())
	for sizes, want := range map[[3]int]visibility.Family{{large, 100, 100}: storage.ChargeReports(own), {large, 100, large / 2}: own, {1000, 100, 100}: own} {
		f, id, all := reported(t, sizes, nil)
		stream, output := cas.Of(all[0].stream), cas.Of([]byte(reportedOutput))
		f.server.Blobs.RoomFor = func(_ context.Context, holder visibility.Family, d cas.Digest, _ bool) error {
			if d == stream && holder != want || d == output && holder != own {
				t.Errorf("%v: %v takes the room of %x", sizes, d, holder)
			}
			return nil
		}
		holds := func(when string, d cas.Digest, want visibility.Family) {
			var got []visibility.Family
			count := storage.ChargeCount(func(h visibility.Family, held cas.Digest) {
				if held == d && (h == own || h == storage.ChargeReports(own)) {
					got = append(got, h)
				}
			})
			check(t, f.server.Blobs.accounts.Access.(*visibility.Accounts).Each(t.Context(), func(id [32]byte, d cas.Digest) error { count(id, d); return nil }))
			if !slices.Equal(slices.Compact(got), []visibility.Family{want}) {
				t.Errorf("%v, %s: %x hold %v, want %x", sizes, when, got, d, want)
			}
		}
		upload(t, all[0].party, all[0].annex, all[0].stream)
		holds("before the delivery", stream, want)
		check(t, all[0].deliver(t.Context(), id))
		holds("after it", stream, want)
		holds("after it", output, own)
		check(t, read(f.requester, t.Context(), all[0].stream))
	}
}
