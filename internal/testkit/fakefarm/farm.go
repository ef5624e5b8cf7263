// Package fakefarm is a farm in memory, for tests of the front end. It has all that a pipeline needs, and runs no
// command: a [Job] says what its action does. It only sleeps and waits on channels, so testing/synctest can be its clock.
// TestTheContractOfAPipelineWithItsFarm in package sim holds it to what real coordinators do.
package fakefarm

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/reapi/dedup"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Settings is how the farm behaves now.
type Settings struct {
	Slots       int
	Rules       build.Rules
	Price       escrow.Credits // of each build, whose budget is twice that; 0 makes the pool private
	Rate        bool           // the pool has the default rules of a rate pool, and needs a Price
	Early       bool           // builders' results are shown before the verdict, whoever asks
	Direct      bool           // a worker is idle for direct answers
	Verify      time.Duration  // from the builder's result to the verdict, unless the build is hurried
	Ends        build.State    // unless 0, builds end so, without a result
	Absent      bool           // all workers are absent
	Interrupted bool           // those builds ended because workers were silent

	Pools     []*gavelv1.Pool // besides the order's; all build alike
	Platforms []byte          // as in the farm's description

	Consensus time.Duration // how long a submission takes
	Sandbox   time.Duration // the part of each job's time that its builder's opening leaves out

	Away       bool  // no coordinator answers
	Unhurried  bool  // the validators take their time even after a Hurry
	Refuse     error // unless nil, the answer to submissions
	NoReceipts bool  // submissions are taken, and their outcome is unknown
	NoRecord   bool  // the record cannot be written
}

// Farm implements pipeline.Farm, and has the other parts of a pipeline.Config.
type Farm struct {
	*Store
	t      testing.TB
	logKey *seal.PrivateKey
	claims atomic.Pointer[dedup.Table]
	times  runTimes

	mu      sync.Mutex // guards what follows, and all builds
	set     Settings
	changed chan struct{} // closed at the next change
	jobs    map[string]*Job
	builds  []*Build
	busy    int // slots
	told    []wire.Record
	kept    map[cacheKey]*kept
	answers []*Answer
}

// New makes a private farm of the newest rules, with four slots. Its builds stop when the test ends.
func New(t testing.TB) *Farm {
	key, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	f := &Farm{
		Store: NewStore(), t: t, logKey: key, set: Settings{Slots: 4, Rules: build.NewestRules, Verify: time.Second},
		changed: make(chan struct{}), jobs: map[string]*Job{}, kept: map[cacheKey]*kept{},
	}
	f.Elect()
	return f
}

// Config returns the parts of a pipeline whose order has two validators and waits for verdicts.
func (f *Farm) Config() pipeline.Config {
	terms := func(_ *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		return &build.Terms{
			Pool: pool, Platform: a.Root, TimeoutMillis: a.TimeoutMillis, Validators: 2, SamplePPM: draw.PPM,
			Budget: 2 * f.settings().Price, LogKey: f.logKey.Public(),
		}, nil
	}
	return pipeline.Config{
		Order: pipeline.Order{Terms: terms, LogKey: f.logKey}, Farm: f, Store: f.Store, Cache: cache{f}, Claims: arbiter{f}, Record: record{f}, Direct: direct{f},
		Recent: f.Recent, Workers: f.workers, RunTimes: &f.times, Log: slog.New(slog.DiscardHandler),
	}
}

const pool, requester = "pool", "requester"

// RatePool is the pool of a farm with Settings.Rate.
var RatePool = build.Pool{Name: pool, Lane: build.LaneRate, Domain: build.DomainOperator, Rate: build.DefaultRateRules()}

// Set changes the settings.
func (f *Farm) Set(do func(*Settings)) { f.change(func() { do(&f.set) }) }

func (f *Farm) settings() Settings {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.set
}

func (f *Farm) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	close(f.changed)
	f.changed = make(chan struct{})
}

// await waits until done, which is called with f.mu held, is true. It reports whether that came before ctx ended.
func (f *Farm) await(ctx context.Context, done func() bool) bool {
	for ctx.Err() == nil {
		f.mu.Lock()
		ok, changed := done(), f.changed
		f.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

// Builds returns copies of all builds, oldest first.
func (f *Farm) Builds() (out []Build) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.builds {
		out = append(out, *b)
	}
	return out
}

// Told returns the commands of one type that the farm has taken.
func Told[R wire.Record](f *Farm) (out []R) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.told {
		if r, ok := r.(R); ok {
			out = append(out, r)
		}
	}
	return out
}

// find returns a build, or nil. f.mu is held.
func (f *Farm) find(id build.ID) *Build {
	if i := slices.IndexFunc(f.builds, func(b *Build) bool { return b.ID == id }); i >= 0 {
		return f.builds[i]
	}
	return nil
}

// Info implements pipeline.Farm.
func (f *Farm) Info(context.Context) (*gavelv1.InfoResponse, error) {
	s, lane := f.settings(), build.LaneHouse
	if s.Away {
		return nil, api.ErrNoCluster
	}
	if s.Price > 0 {
		lane = build.LaneSpot
	}
	var rules []byte
	if s.Rate {
		lane, rules = build.LaneRate, wire.Encode(&RatePool)
	}
	return &gavelv1.InfoResponse{Rules: uint32(s.Rules), Early: s.Early, Platforms: s.Platforms, Pools: append([]*gavelv1.Pool{{Name: pool, Lane: lane.String(), Slots: uint32(s.Slots), Workers: uint32(s.Slots), Domains: uint32(s.Slots), Rules: rules}}, s.Pools...)}, nil
}

// Do implements pipeline.Farm.
func (f *Farm) Do(ctx context.Context, _ build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if f.settings().Away {
		return nil, api.ErrNoCluster
	}
	if submit, ok := payload.(*build.Submit); ok {
		return f.submit(ctx, submit.Terms)
	}
	var err error
	about := func(id build.ID, do func(*Build)) {
		if b := f.find(id); b != nil {
			do(b)
		} else {
			err = &api.RefusedError{Code: build.CodeUnknownBuild, Detail: "the farm has no such build"}
		}
	}
	f.change(func() {
		f.told = append(f.told, payload)
		switch m := payload.(type) {
		case *build.Cancel:
			about(m.Build, func(b *Build) { b.cancel() })
		case *build.Hurry:
			about(m.Build, func(b *Build) { b.hurried = true })
		}
	})
	return &gavelv1.Receipt{}, err
}

// submit checks the inputs of a build as a coordinator does, and starts it.
func (f *Farm) submit(ctx context.Context, terms build.Terms) (*gavelv1.Receipt, error) {
	s := f.settings()
	time.Sleep(s.Consensus)
	if s.Refuse != nil {
		return nil, s.Refuse
	}
	a, rows, err := f.readAction(cas.OfSum(terms.ActionDigest, int64(terms.ActionBytes)))
	if err != nil {
		return nil, &api.RefusedError{Code: build.CodeRefused, Detail: err.Error()}
	}
	inputs, err := tree.Load(ctx, f.Store, a.InputRoot, tree.Limits{})
	if gone, _ := tree.Missing(ctx, f.Store, a.InputRoot); err != nil || len(gone) > 0 {
		return nil, &api.RefusedError{Code: build.CodeRefused, Detail: "an input is missing"}
	}
	if uint64(inputs.Totals.Bytes) != terms.InputBytes {
		f.t.Errorf("terms name %d bytes of inputs, and the action has %d", terms.InputBytes, inputs.Totals.Bytes)
	}
	life, cancel := context.WithCancel(f.t.Context())
	b := &Build{Terms: terms, Shift: a.Rows() > 0, annexed: a.Annexed, cancel: cancel}
	for _, row := range rows {
		b.Jobs = append(b.Jobs, row.Argv[1])
	}
	f.change(func() {
		b.ID = cas.Of(fmt.Append(nil, "build", len(f.builds))).Sum()
		b.View = &gavelv1.Build{
			Id: b.ID[:], State: build.Queued.String(), Pool: terms.Pool, Platform: terms.Platform, RequesterName: requester, Winner: "builder",
			ActionDigest: terms.ActionDigest[:], ActionBytes: terms.ActionBytes, Validators: terms.Validators, SubmittedMillis: time.Now().UnixMilli(),
		}
		f.builds = append(f.builds, b)
	})
	go f.run(life, b)
	if s.NoReceipts {
		return nil, api.ErrOutcomeUnknown
	}
	return &gavelv1.Receipt{Subject: b.ID[:]}, nil
}

// follow calls next, with f.mu held, until it has a message of a build. It yields that, and goes on unless it was the last.
func follow[M any](ctx context.Context, f *Farm, id build.ID, next func(*Build) (m *M, last bool)) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		for last := false; !last; {
			var m *M
			var err error
			if !f.await(ctx, func() bool {
				b := f.find(id)
				if f.set.Away {
					err = api.ErrNoCluster
				} else if b == nil {
					err = status.Error(codes.NotFound, "there is no such build")
				} else {
					m, last = next(b)
				}
				return m != nil || last || err != nil
			}) {
				err = ctx.Err()
			}
			if (m != nil || err != nil) && !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// WatchBuild implements pipeline.Farm.
func (f *Farm) WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error] {
	var seen *gavelv1.Build
	return follow(ctx, f, id, func(b *Build) (*gavelv1.Build, bool) {
		if b.View == seen {
			return nil, false
		}
		seen = b.View
		return proto.CloneOf(seen), b.settled()
	})
}

// ReadLog implements pipeline.Farm. A log is one chunk.
func (f *Farm) ReadLog(ctx context.Context, id [32]byte, _ bool) iter.Seq2[*gavelv1.LogChunk, error] {
	return follow(ctx, f, id, func(b *Build) (*gavelv1.LogChunk, bool) {
		return b.log, b.log != nil || b.settled()
	})
}

// workers lists one worker for each slot.
func (f *Farm) workers(context.Context) ([]*gavelv1.Worker, error) {
	s := f.settings()
	return slices.Repeat([]*gavelv1.Worker{{Pool: pool, Absent: s.Absent}}, s.Slots), nil
}

// Recent is for pipeline.Config.
func (f *Farm) Recent(context.Context) (out []*gavelv1.Build, err error) {
	if f.settings().Away {
		return nil, api.ErrNoCluster
	}
	for _, b := range slices.Backward(f.Builds()) {
		v := b.View
		out = append(out, &gavelv1.Build{
			Id: v.Id, State: v.State, Pool: v.Pool, Terms: wire.Encode(&b.Terms), ActionDigest: v.ActionDigest, ActionBytes: v.ActionBytes,
			SubmittedMillis: v.SubmittedMillis, SettledMillis: v.SettledMillis, Delivered: v.Delivered,
		})
	}
	return out[:min(len(out), pipeline.MaxRecent)], nil
}
