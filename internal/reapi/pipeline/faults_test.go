package pipeline_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// watchedStore is a store whose reads first pass a function.
type watchedStore struct {
	pipeline.Store
	before func() error
}

func (s watchedStore) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	if err := s.before(); err != nil {
		return err
	}
	return s.Store.Fetch(ctx, ds, sink)
}

func (r *rig) beforeReads(before func() error) {
	r.config.Store = watchedStore{r.config.Store, before}
	r.restart()
}

// All actions of a client read their input trees at once, however many they were.
func TestOnlySomeActionsAreTranslatedAtOnce(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		var reading atomic.Int64
		goOn := make(chan struct{})
		r.beforeReads(func() error { reading.Add(1); <-goOn; return nil })
		calls := r.beginAll(jobs("a", 3*pipeline.TranslationsAtOnce, short))
		if n := reading.Load(); n != pipeline.TranslationsAtOnce {
			r.Errorf("%d actions are read at once", n)
		}
		close(goOn)
		r.right(calls...)
	})
}

// A shift whose manifest, or whose list of the rows' ends, could not be read for a moment was halved and paid again.
func TestAStoreThatFailsForAMomentCostsNoSecondBuild(t *testing.T) {
	for _, good := range []int64{0, 1} {
		onFarm(t, nil, func(r *rig) {
			var reads atomic.Int64 // it fails at -1, -2 and -3
			reads.Store(1 << 30)
			r.beforeReads(func() error {
				if n := reads.Add(-1); -3 <= n && n < 0 {
					return status.Error(codes.Unavailable, "the store is away")
				}
				return nil
			})
			before := r.learn()
			calls := r.beginAll(jobs("a", rows, short))
			reads.Store(good)
			r.right(calls...)
			r.built(before, rows)
			if reads.Load() > -4 {
				r.Error("the store has not failed")
			}
		})
	}
}

func TestAStoreThatStaysAwayEndsTheAction(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		var away atomic.Bool
		r.beforeReads(func() error {
			if away.Load() {
				return status.Error(codes.Unavailable, "the store is away")
			}
			return nil
		})
		c := r.beginAll(jobs("a", 1, short))[0]
		away.Store(true)
		r.fails(c, codes.Unavailable, "reading the manifest")
		if c.took > 2*pipeline.StoreTimeout {
			r.Errorf("it fails after %v", c.took)
		}
	})
}

// deafFarm answers the first three refutations with an error.
type deafFarm struct {
	pipeline.Farm
	err   error
	tries atomic.Int64
}

func (f *deafFarm) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if kind == build.TypeRefuteAnswer && f.tries.Add(1) <= 3 {
		return nil, f.err
	}
	return f.Farm.Do(ctx, kind, payload)
}

// A refutation was sent once, so a worker that forged an answer kept its record if the farm had no leader just then.
func TestARefutationIsSentUntilTheFarmDecides(t *testing.T) {
	for _, c := range []struct {
		err          error
		tries, taken int
	}{
		{api.ErrNoCluster, 4, 1}, {api.ErrOutcomeUnknown, 4, 1}, {&api.RefusedError{Code: build.CodeBusy}, 4, 1},
		{&api.RefusedError{Code: build.CodeUnknownBuild}, 1, 0},
	} {
		onFarm(t, early, func(r *rig) {
			deaf := &deafFarm{Farm: r.farm, err: c.err}
			r.config.Farm = deaf
			r.restart()
			r.learnDirect()
			r.ended(r.run(job{Name: "a", Forged: 1}).job, false)
			if tries, taken := int(deaf.tries.Load()), len(fakefarm.Told[*build.RefuteAnswer](r.farm)); tries != c.tries || taken != c.taken {
				r.Errorf("%v: the farm takes %d of %d refutations, want %d of %d", c.err, taken, tries, c.taken, c.tries)
			}
		})
	}
}

// farStore and farCache take a round trip for each write and each lookup.
type (
	farStore struct{ pipeline.Store }
	farCache struct{ pipeline.Claims }
)

const roundTrip = 100 * time.Millisecond

func (s farStore) PutAll(ctx context.Context, blobs map[cas.Digest][]byte) error {
	if !retry.Pause(ctx, roundTrip) {
		return ctx.Err()
	}
	return s.Store.PutAll(ctx, blobs)
}

func (c farCache) Ask(ctx context.Context, a pipeline.Action, o assurance.Order, claim *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error) {
	time.Sleep(roundTrip)
	return c.Claims.Ask(ctx, a, o, claim)
}

func TestAFarActionIsStoredDuringItsLookup(t *testing.T) {
	took := map[bool]time.Duration{}
	for _, far := range []bool{false, true} {
		onFarm(t, nil, func(r *rig) {
			r.config.Store, r.config.Claims, r.config.Far = farStore{r.config.Store}, farCache{r.config.Claims}, far
			r.restart()
			c := r.run(job{Name: "a", Takes: short})
			r.right(c)
			took[far] = c.took
			if again := r.run(c.job); !again.Cached || again.took != roundTrip || len(r.farm.Builds()) != 1 {
				r.Errorf("the second time takes %v, and is cached: %t", again.took, again.Cached)
			}
		})
	}
	if took[false]-took[true] != roundTrip {
		t.Errorf("an action takes %v, and %v if it is stored ahead", took[false], took[true])
	}
}
