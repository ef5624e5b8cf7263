package lineageindex

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/raftfsm/build"
)

// keysOf returns all keys of an index, but those that stay for ever.
func keysOf(x *Index) map[string]bool {
	keys := map[string]bool{}
	return must(keys, x.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(k, _ []byte) error {
				if bucket(name) != bucketBuilds && bucket(name) != bucketExpired {
					keys[string(name)+" "+string(k)] = true
				}
				return nil
			})
		})
	}))
}

// needed reports whether an old step may outlast its expiry. young are the steps that have not expired.
func (f *fakeFarm) needed(old *fakeStep, young []*fakeStep) bool {
	reads := func(s *fakeStep) bool {
		return slices.ContainsFunc(old.outputs, func(out string) bool { return slices.Contains(slices.Collect(maps.Values(s.inputs)), out) })
	}
	disputes := func(s *fakeStep) bool {
		return maps.Equal(s.inputs, old.inputs) && !slices.Equal(s.outputs, old.outputs)
	}
	return slices.ContainsFunc(young, reads) || slices.ContainsFunc(f.steps, disputes)
}

// The oracle is an index that has never had the old builds. Each further key is of an old run that is needed.
func TestOldStepsLeaveTheIndex(t *testing.T) {
	for seed := range uint64(4) {
		rng, f := rand.New(rand.NewPCG(seed, 47)), newFakeFarm(t)
		s := serverOf(t, f)
		x, begins := s.Index, []int{}
		for day := range int64(60) {
			begins = append(begins, len(f.steps))
			randomBuild(f, rng)
			f.builds[day].WallMillis = day * dayMillis
			f.follow(x)
			if day < 20 || day%10 != 9 {
				continue
			}
			first := day - 19
			if err := s.Expire(t.Context(), time.UnixMilli(first*dayMillis+5)); err != nil {
				t.Fatal(err)
			}
			young := f.open(t.TempDir() + "/young")
			if err := young.begin(f).commit(2 * uint64(first)); err != nil {
				t.Fatal(err)
			}
			f.follow(young)
			got := keysOf(x)
			for k := range keysOf(young) {
				if !got[k] {
					t.Fatalf("seed %d, day %d: the index lacks %q", seed, day, k)
				}
				delete(got, k)
			}
			for k := range got {
				key, isRun := strings.CutPrefix(k, "runs ")
				if !isRun {
					continue
				}
				r := must(x.runs([]runKey{runKey([]byte(key))}))[0]
				step := f.steps[slices.IndexFunc(f.steps, func(s *fakeStep) bool { return s.Step == r.Step })]
				inverted := r.key.inverted()
				if r.Refuted || f.needed(step, f.steps[begins[first]:]) {
					maps.DeleteFunc(got, func(k string, _ bool) bool {
						return strings.HasSuffix(k, key) || strings.HasSuffix(k, string(inverted[:]))
					})
				}
			}
			if len(got) > 0 {
				t.Fatalf("seed %d, day %d: the index has %d needless keys", seed, day, len(got))
			}
			since, _, _ := x.unsearched(node{}, false)
			old := f.builds[first-1].Build.ID
			if !must(x.expired(old)) || must(x.expired(f.builds[day].Build.ID)) || since != first*dayMillis {
				t.Errorf("seed %d, day %d: the index does not know what has expired", seed, day)
			}
			if step := f.steps[0].Step; !must(New(Config{Index: x}).Refuted(t.Context(), build.ID{1}, step)) {
				t.Error("a cache may give out an unconfirmed result whose rivals are unknown")
			}
		}
	}
}

// year is a farm whose builds of day 0 expire.
type year struct {
	*fakeFarm
	*Server
}

func newYear(t *testing.T) year {
	s := withPeer(t, func(context.Context) error { return nil })
	f := newFakeFarm(t)
	s.Logged = f
	return year{f, s}
}

func (y year) build(day int64, o order, from, to string) *fakeStep {
	s := &fakeStep{inputs: map[string]string{"in": from}, outputs: []string{to}}
	o.account, o.worker, o.wallMillis = 1, max(1, o.worker), day*dayMillis
	y.settle(o, s)
	y.builds[len(y.builds)-1].Parties = []build.Party{{ID: build.ID{o.worker}, Name: "worker"}}
	return s
}

func (y year) expire(day int64) {
	y.follow(y.Index)
	must(0, y.Expire(y.t.Context(), time.UnixMilli(day*dayMillis)))
}

func (y year) question() *question { return y.ask(y.t.Context(), build.ID{1}) }

func (y year) producers(content string) (all []producer) {
	for _, m := range must(y.Index.makers(sumOf(content), build.ID{1}, func(owner) bool { return true })) {
		all = append(all, producer{maker: m})
	}
	return must(y.question().choose(sumOf(content), all))
}

// When the refuting run had expired, caches and proofs took the refuted result again.
func TestARefutationOutlastsItsRuns(t *testing.T) {
	y := newYear(t)
	y.build(0, order{}, "source", "x")
	y.build(0, order{}, "other", "unused")
	y.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"right"}, forged: []string{"forged"}})
	bad := y.build(300, order{warm: true}, "source", "y")
	for _, day := range []int64{1, 301} {
		y.build(400+day, order{}, "young", "young")
		y.expire(day)
		if !must(y.Refuted(t.Context(), build.ID{1}, bad.Step)) {
			t.Errorf("day %d: a cache gives out the refuted result", day)
		}
		for _, file := range []string{"y", "forged"} {
			if p := y.producers(file); len(p) != 1 || !p[0].Refuted {
				t.Errorf("day %d: the producers of %s are %+v", day, file, p)
			}
		}
		if len(y.producers("unused")) > 0 {
			t.Errorf("day %d: a sound step stays", day)
		}
	}
}

// An input whose step had expired passed as a source, whatever lay below it.
func TestAnExpiredInputIsNoSource(t *testing.T) {
	y := newYear(t)
	old := y.build(0, order{}, "source", "library")
	y.build(300, order{}, "library", "program")
	y.expire(1)
	if p := y.producers("library"); len(p) != 1 || p[0].Step != old.Step {
		t.Fatalf("the producers are %+v", p)
	}
	if _, err := y.question().delivered(old.Step); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the evidence of the expired step: %v", err)
	}
	again := y.build(301, order{unsampled: true}, "source", "library")
	y.follow(y.Index)
	if y.producers("library")[0].Step != again.Step {
		t.Error("the expired step comes before one that can be proved")
	}
}

func TestALateWithdrawalBringsItsStepBack(t *testing.T) {
	y := newYear(t)
	old := y.build(0, order{}, "source", "library")
	y.build(300, order{}, "young", "young")
	y.expire(1)
	if len(y.producers("library")) > 0 {
		t.Fatal("the step has not expired")
	}
	y.build(400, order{}, "source", "right")
	challenge := &y.builds[2].Build
	challenge.Contest, challenge.Verdict = &build.Contest{Build: old.Build}, build.Refuted
	y.follow(y.Index)
	if len(y.producers("library")) != 1 {
		t.Error("the withdrawn file has no producer")
	}
}

// Released clients know only UnknownInputs.
func TestARecallReportsExpiredSteps(t *testing.T) {
	y := newYear(t)
	y.build(0, order{worker: 1, image: images[1]}, "source", "old")
	y.build(300, order{worker: 2, image: images[2]}, "young", "young")
	y.expire(1)
	for name, c := range map[string]struct {
		of    node
		inLog bool
		want  uint64
	}{
		"a file":         {blobNode(sumOf("source")), false, 1},
		"an old worker":  {workerNode(build.ID{1}), true, 1},
		"an old image":   {imageNode(images[1]), true, 1},
		"a young worker": {workerNode(build.ID{2}), true, 0},
		"a young image":  {imageNode(images[2]), true, 0},
	} {
		if got := must(y.question().recallGaps(c.of, c.inLog)); got.UnknownInputs != c.want || got.SinceMillis != int64(c.want)*dayMillis {
			t.Errorf("%s: the gaps are %v", name, got)
		}
	}
}
