package scenarios

import (
	"bytes"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// runAnnexed takes a build to its verdict. All runs have one result, and stdout says what each has printed.
func (f *farm) runAnnexed(id ID, status build.Status, stdout func(a *build.Attempt) byte) {
	f.t.Helper()
	for f.build(id).Verdict == 0 {
		f.duties()
		for _, a := range f.build(id).Clone().Attempts {
			if !a.Active() {
				continue
			}
			w, lease, o := f.workerIndex(a.Worker), a.Lease(id), result("", status)
			o.Annex = build.Annexed{Sum: a.Worker, Bytes: 100, BlobBytes: 1 << 40, Skipped: []byte{0}, Width: 1, Streams: []build.StreamDigest{{Digest: ID{stdout(&a)}}}}
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
			f.must(f.commitCommand(w, id, lease, o))
		}
		f.duties()
		f.open()
	}
}

// judgedAgain waits for the certificate of a settled build, with which the second implementation judges it.
func (f *farm) judgedAgain(log *certified, id ID) {
	f.t.Helper()
	f.tick(5_000)
	f.duties()
	if log.find(id) == nil {
		f.t.Fatal("the build has no certificate")
	}
	f.same()
}

// A worker that forges only a stream convicts nobody. The stream is marked, and an honest one is delivered.
func TestAStreamDecidesNoVerdict(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		for odd, want := range map[uint32]byte{0: 2, 1: 2, 9: 3} { // by the seat of the forger
			f := rowsFarm(t, lane, 8, 1)
			log, id := f.certify(), f.submitRows(lane, 2)
			f.runAnnexed(id, build.StatusExited, func(a *build.Attempt) byte { return map[bool]byte{true: 'f', false: 'h'}[a.Seat == odd] })
			b := f.build(id)
			for i, a := range b.Attempts {
				if i != int(b.Uploader) { // it must not push ahead with its own streams
					f.refused(build.CodeWrongState, f.vouch(build.TypeStored, id, a.Lease(id), b.Delivered, 2))
				} else if given := a.BoundUntil - b.VerdictAt; given > f.genesis.Params.UploadMillis+300*f.genesis.Params.MillisPerMB {
					t.Errorf("%v, seat %d: a size that nobody confirms gives the upload %d ms", lane, odd, given)
				}
			}
			f.deliver(id)
			if b = f.build(id); b.Verdict != build.Agreed || len(b.Attempts) != 3 || !bytes.Equal(b.StreamsCompared(), []byte{want}) || b.DeliveredAnnex().Streams[0].Digest != (ID{'h'}) {
				t.Errorf("%v, seat %d: %v after %d runs, with %v and %+v", lane, odd, b.Verdict, len(b.Attempts), b.StreamsCompared(), b.DeliveredAnnex())
			}
			b.Points(nil, func(worker ID, points int) {
				if points > 0 {
					t.Errorf("%v, seat %d: %d points", lane, odd, points)
				}
			})
			for _, x := range b.Transfers {
				if x.From != b.Requester && x.From != build.EscrowID(id) {
					t.Errorf("%v, seat %d: a worker pays: %+v", lane, odd, x)
				}
			}
			f.judgedAgain(log, id)
		}
	}
}

func TestTermsThatAskForNoRebuild(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		for _, c := range []struct {
			status   build.Status
			delivers bool
			want     build.State
		}{{build.StatusExited, true, build.Unsampled}, {build.StatusTimeout, true, build.Unsampled}, {build.StatusExited, false, build.Failed}} {
			f := rowsFarm(t, lane, 8, 1)
			log, terms := f.certify(), f.terms(lane)
			terms.SamplePPM, terms.ValueAtRisk = 0, 0
			id := f.submit(0, terms)
			if lane != build.LaneHouse {
				f.auctioned(id, prices(8)...)
			}
			f.runAnnexed(id, c.status, func(*build.Attempt) byte { return 1 })
			if c.delivers {
				f.deliver(id)
			} else {
				f.uploadEnds(id)
			}
			b := f.build(id)
			if b.State != build.Settled || b.Verdict != c.want || len(b.Attempts) != 1 || bytes.ContainsAny(b.StreamsCompared(), "\x01\x02\x03") {
				t.Errorf("%v, %+v: %v as %v after %d runs", lane, c, b.State, b.Verdict, len(b.Attempts))
			}
			if priced := lane != build.LaneHouse; (b.Stake > 0) != priced || (b.Payment > 0) != (priced && c.delivers) {
				t.Errorf("%v, %+v: a stake of %v and a payment of %v", lane, c, b.Stake, b.Payment)
			}
			f.judgedAgain(log, id)
		}
	}
	f := rowsFarm(t, build.LaneSpot, 8, 1)
	terms := f.terms(build.LaneSpot)
	terms.SamplePPM, terms.ValueAtRisk = 0, credit
	f.refused(build.CodeRefused, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
}

func TestRules8KnowNoAnnexAndNoBuildWithoutRebuilds(t *testing.T) {
	f := houseFarm(t, build.RulesGuarded, 3)
	terms := f.terms(build.LaneHouse)
	terms.SamplePPM = 0
	if why := f.refused(build.CodeRefused, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})); why != "the sampling rate is 0 ppm, want 1 to 1000000" {
		t.Errorf("rules 8 say %q", why)
	}
	f.refused(build.CodeMalformed, f.command(nil, build.TypeOpening, &build.OpeningOf{Opening: build.Opening{Annex: build.Annexed{Bytes: 1, Width: 1}}}))
}
