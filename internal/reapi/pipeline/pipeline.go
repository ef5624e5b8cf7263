// Package pipeline executes the actions of one order. Each stage is an [Executor] around the next:
//
//	cache( translate( provisional( resume( batch( farm )))))
//
// The order and its pool decide which stages apply, never the way by which a client came. Only farm submits and waits.
// No answer leaves before its verdict unless the [Record] has it.
package pipeline

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/semaphore"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/annex"
	"gavel/internal/assurance"
	"gavel/internal/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Executor is a stage. If ctx ends with the cause ErrCancelled, the farm gives the action up.
type Executor interface {
	Execute(ctx context.Context, a Action) (Answer, error)
}

// Action is what a client wants executed. Stages fill in what the next ones need.
type Action struct {
	Name     cas.Digest // as the client has it, by SHA-256
	Blake3   cas.Digest // the client's own name of it, if that is by BLAKE3
	Instance string     // the client's instance name; each has its own cached results
	User     *User      // nil for a caller with all rights of the account
	Fresh    bool       // no result from before counts
	Resumed  bool       // the client waits for an execution that this process does not know, so any result of it counts
	Priority int32
	Metadata *repb.RequestMetadata
	Progress func(Progress) // may be nil

	*Prepared
	provisional bool          // an answer before the verdict is welcome
	verified    bool          // others build it again, however seldom the order has them do it
	tests       bool          // it is a shift of tests
	given       *Given        // the answer that its client has already
	builder     build.ID      // the worker that has run it, or zero
	earlier     build.ID      // a build to follow in place of a new one, or zero
	kept        chan struct{} // closed when the cache has been offered its result

	rows     []*action.Action // of a shift
	expected sizing.Estimate  // how long its build will run
	outran   time.Duration    // unless 0, a run of it was stopped after this time
}

// Progress says where an action is.
type Progress struct {
	Stage  repb.ExecutionStage_Value
	Build  build.ID // zero until it is submitted
	Shared bool     // the build is a shift
}

func (a Action) report(p Progress) {
	if a.Progress != nil {
		a.Progress(p)
	}
}

// Answer is the result of an action.
type Answer struct {
	Result    *repb.ActionResult
	Cached    bool // then only Result is set
	Of        *Prepared
	Assurance assurance.Assurance
	Manifest  *build.Manifest
	Build     *gavelv1.Build // nil for a direct answer
	Row       int            // its number in a shift, or -1
	// Final waits for the answer that has a verdict. It is nil if this one has. All calls return the same.
	Final func() (Answer, error)
	// Refuted says that the answer that came before this one did not hold.
	Refuted bool
	// Remarks are gavel's own lines about the run, and RemarksDigest names them.
	Remarks       []byte
	RemarksDigest cas.Digest
	// Sealed are the streams that the store has only encrypted, by their digests.
	Sealed map[cas.Digest]Opener

	run     *annex.Run  // nil under rules without an annex, which have log instead
	runs    []annex.Run // of a shift's rows
	log     []byte
	cut     bool   // a part of the log did not come
	direct  *Given // in place of Build
	earlier bool   // another process submitted its build
}

// Order is what all actions of a pipeline are built under.
type Order struct {
	// Terms returns pool, validators and prices of an action. Its digest and its size are filled in later.
	Terms       func(*gavelv1.InfoResponse, *action.Action) (*build.Terms, error)
	Caps        sizing.Caps      // of one build in a rate pool, whose amounts follow from each build's size
	Total       escrow.Credits   // the most that all actions may cost together; 0 is no limit
	Until       time.Time        // when it expires; zero is never
	LogKey      *seal.PrivateKey // opens the logs of its builds
	Alone       bool             // no actions share a shift
	Provisional bool             // it takes answers before the verdict, where the pool gives them
	TestsOnce   bool             // nobody runs a test again
	// Validators, unless nil, fits the validators of a routed action to the number of domains that can build it.
	Validators func(domains uint32) uint32
}

// Farm builds for the order's account. api.Client implements it, and so does a coordinator for itself.
type Farm interface {
	Info(ctx context.Context) (*gavelv1.InfoResponse, error)
	// Do sends a command. After an *api.RefusedError nothing has changed.
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error]
	ReadLog(ctx context.Context, id [32]byte, follow bool) iter.Seq2[*gavelv1.LogChunk, error]
}

// Config is what New needs.
type Config struct {
	Order  Order
	Farm   Farm
	Store  Store
	Cache  Cache
	Record Record
	Direct Direct // nil if there are no direct answers
	Demand Demand // may be nil
	// OwnKey says that the coordinators lack the order's LogKey, so the store must not get what it opens.
	OwnKey bool
	// Recent lists the account's newest builds, with all whose submission the farm has taken.
	Recent func(context.Context) ([]*gavelv1.Build, error)
	Log    *slog.Logger
}

// Pipeline is all stages of an order.
type Pipeline struct {
	first   Executor
	batcher *batcher
	farm    *farm
	tasks   *tasks
}

// New makes a pipeline, and has the answers confirmed that the record has open.
func New(ctx context.Context, c Config) (*Pipeline, error) {
	t := new(tasks)
	t.ctx, t.stop = context.WithCancel(context.Background())
	store := &blobs{Store: c.Store}
	f := newFarm(c, store, t)
	if _, err := f.info(ctx); err != nil {
		t.stop()
		return nil, err
	}
	b := newBatcher(f, f.standing, store, t, c)
	var next Executor = &resume{next: b, farm: f, recent: c.Recent, order: f.order, store: store, tasks: t, turn: semaphore.NewWeighted(1)}
	refuted, _ := lru.New[cas.Digest, build.ID](maxRefuted) // it fails only without a size
	next = &provisional{next: next, refuted: refuted, record: c.Record, direct: c.Direct, quiet: b.quiet, farm: f, store: store, tasks: t, log: c.Log}
	next = &translate{next: next, store: store, info: f.info, key: c.Order.LogKey, ownKey: c.OwnKey, tasks: t, turns: semaphore.NewWeighted(translationsAtOnce)}
	p := &Pipeline{first: &cache{next: next, results: c.Cache, order: f.order, tasks: t, log: c.Log}, batcher: b, farm: f, tasks: t}
	for _, g := range c.Record.Unconfirmed() {
		t.run(func() { p.reconfirm(g, c) })
	}
	return p, nil
}

// Execute implements Executor.
func (p *Pipeline) Execute(ctx context.Context, a Action) (Answer, error) {
	p.tasks.active.Add(1)
	defer p.tasks.active.Add(-1)
	a.provisional = p.farm.givesEarly()
	return p.first.Execute(ctx, a)
}

// Order returns how well a cached result must be checked.
func (p *Pipeline) Order() assurance.Order { return p.farm.order() }

// ReadLog calls take with all that the command of a build prints, as it comes. anew says that the text is the
// first of another worker, which replaces one that died.
func (p *Pipeline) ReadLog(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error {
	return p.farm.logs.follow(ctx, id, take)
}

// Idle reports whether no action is under way and no answer waits for its verdict.
func (p *Pipeline) Idle() bool { return p.tasks.active.Load() == 0 }

// Close stops the work in the background. The farm goes on with its builds. Calls of Execute must have ended.
func (p *Pipeline) Close() {
	p.tasks.stop()
	p.tasks.all.Wait()
}

// tasks is the work that outlasts a client's call.
type tasks struct {
	ctx    context.Context // ends with the pipeline
	stop   context.CancelFunc
	all    sync.WaitGroup
	active atomic.Int64
}

func (t *tasks) run(task func()) {
	t.active.Add(1)
	t.all.Go(func() {
		defer t.active.Add(-1)
		task()
	})
}

// wait calls a function in the background, and returns when that or ctx has ended.
func wait[T any](ctx context.Context, t *tasks, f func() (T, error)) (none T, _ error) {
	var value T
	ended := make(chan error, 1)
	t.run(func() {
		var err error
		value, err = f()
		ended <- err
	})
	select {
	case err := <-ended:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// once is sync.OnceValues for a function that waits long. Its callers wait on a channel, because the clock of
// testing/synctest stands still while one waits for a mutex.
func once[T any](f func() (T, error)) func() (T, error) {
	turn, first := make(chan struct{}, 1), sync.OnceValues(f)
	return func() (T, error) {
		turn <- struct{}{}
		defer func() { <-turn }()
		return first()
	}
}
