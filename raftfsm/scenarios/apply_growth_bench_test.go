package scenarios

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"

	. "gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// load is how much a farm has to carry beside the builds that are measured.
type load struct{ waiting, workers, settled int }

// grown is a farm under a load: its state, and the entries of some builds from then on.
type grown struct {
	farm     *farm
	snapshot []byte
	first    uint64
	entries  [][]byte
	builds   int
}

// grow makes a private farm and takes builds through it until it has the load.
func grow(b *testing.B, l load) *grown {
	f := newFarm(b, farmOptions{lane: build.LaneHouse, workers: l.workers, replicas: 1, seed: 9, real: true, rules: func(_ *build.Pool, p *build.Params) { p.LeaseMillis = 1 << 30 }})
	g := &grown{farm: f, builds: 30}
	next := 0
	var ids []ID
	submit := func() { ids = append(ids, f.submit(0, f.terms(build.LaneHouse))) }
	finish := func() { // the oldest build
		id := ids[next]
		next++
		f.duties()
		f.run(id, honest)
		f.deliver(id)
	}
	submit()
	for range l.settled {
		submit()
		finish()
	}
	for i := 0; i < l.waiting; i++ {
		submit()
	}
	f.duties()
	_, g.snapshot = f.replicas[0].Snapshot()
	g.first = f.index
	f.replicas[0].Observe(func(a Applied) {
		var e Entry
		if err := wire.Decode(a.Record, &e); err != nil {
			b.Fatal(err)
		}
		g.entries = append(g.entries, e.Data)
	})
	for range g.builds {
		submit()
		finish()
	}
	return g
}

// trusting checks no signature.
type trusting struct{ cheap }

func (trusting) Signature(_, _, _ []byte) error { return nil }

// paying takes as long for every signature as a coordinator does. The signatures of draws are
// stand-ins, so for each one, or each batch, it also checks another: that it is wrong takes as long
// to find out as that one is right.
type paying struct {
	halfReal
	key beacon.GroupKey
	sig beacon.Signature
}

func newPaying() paying {
	_, _, g1, g2 := bls.Generators()
	return paying{key: g2.Bytes(), sig: g1.Bytes()}
}

func (p paying) Beacon(k beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if beacon.Verify(p.key, msg, p.sig) == nil {
		return errors.New("a wrong signature counts as right")
	}
	return p.halfReal.Beacon(k, msg, sig)
}

func (p paying) Beacons(k beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	if beacon.Verify(p.key, msgs[0], p.sig) == nil {
		return errors.New("a wrong signature counts as right")
	}
	return p.halfReal.Beacons(k, msgs, sigs)
}

// cost is what a coordinator does for a build: it applies the entries, looks after each what it
// must do itself, and tells the workers that the entry concerns what is asked of them.
func (g *grown) cost(b *testing.B, v Signatures) time.Duration {
	g.farm.verify = v
	r := g.farm.startReplica()
	r.observe = nil
	check(b, r.Restore(bytes.NewReader(g.snapshot)))
	var workers []ID
	for _, k := range g.farm.workers {
		workers = append(workers, build.AccountID(k))
	}
	self := g.farm.genesis.Coordinators[0].ID
	began := time.Now()
	for i, raw := range g.entries {
		r.Apply(g.first+1+uint64(i), raw)
		s, in := r.State(), r.Internals()
		_, _, _ = s.Demands(), s.AuctioneerDuties(self), s.Openings()
		if in.ConcernsAll {
			for _, id := range workers {
				s.Assignments(id)
			}
			continue
		}
		for id := range in.Concerned {
			s.Assignments(id)
		}
	}
	return time.Since(began) / time.Duration(g.builds)
}

// BenchmarkGrowth compares what a build costs a coordinator on a small farm and on farms with 10
// and 100 times as many builds that wait, workers, and settled builds. The same without signatures
// shows what grows.
func BenchmarkGrowth(b *testing.B) {
	small := load{waiting: 20, workers: 8, settled: 40}
	base := grow(b, small)
	for _, c := range []struct {
		name string
		of   func(n int) load
	}{
		{"waiting", func(n int) load { return load{n * small.waiting, small.workers, small.settled} }},
		{"workers", func(n int) load { return load{small.waiting, n * small.workers, small.settled} }},
		{"settled", func(n int) load { return load{small.waiting, small.workers, n * small.settled} }},
	} {
		for _, n := range []int{10, 100} {
			b.Run(fmt.Sprintf("%s=x%d", c.name, n), func(b *testing.B) {
				large := grow(b, c.of(n))
				var one, other, oneUnsigned, otherUnsigned time.Duration
				for b.Loop() {
					one += base.cost(b, newPaying())
					other += large.cost(b, newPaying())
					oneUnsigned += base.cost(b, trusting{})
					otherUnsigned += large.cost(b, trusting{})
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64(other)/float64(one), "x-small-farm")
				b.ReportMetric(float64(otherUnsigned)/float64(oneUnsigned), "x-unsigned")
				b.ReportMetric(float64(other.Microseconds())/float64(b.N), "us/build")
			})
		}
	}
}
