// Package pipeline executes the actions of one [Order]. Each stage is an [Executor] that wraps the next:
//
//	cache( translate( provisional( resume( batch( farm )))))
//
// Only the order and its pool decide which stages apply, no matter how the client connected. Only the farm stage
// submits builds and waits for them. An answer is returned before its verdict only after the [Record] has stored it.
package pipeline

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/store/memcache"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Executor is one stage of the pipeline. If ctx ends with the cause ErrCancelled, the farm cancels the action.
type Executor interface {
	Execute(ctx context.Context, a Action) (Answer, error)
}

// Action is a client's request to execute an action. Each stage fills in the fields that later stages need.
type Action struct {
	Name     cas.Digest // the SHA-256 digest of the client's action
	Blake3   cas.Digest // the client's own digest of the action, if it uses BLAKE3
	Instance string     // the client's instance name; each instance has its own cached results
	User     *User      // nil for a caller with all rights of the account
	Fresh    bool       // do not reuse any earlier result
	Resumed  bool       // the client resumes an execution that this process did not start; even a failed result is reused
	Priority int32
	Metadata *repb.RequestMetadata
	Progress func(Progress) // may be nil

	*Prepared
	provisional bool                      // an answer before the verdict is acceptable
	verified    bool                      // validators must check the action, whatever the order's sampling rate
	tests       bool                      // the action is a shift of tests
	given       *Given                    // a provisional answer that an earlier process gave to the client
	builder     build.ID                  // the worker that gave a direct answer, or zero
	earlier     build.ID                  // an existing build to follow instead of submitting a new one, or zero
	claim       *claim                    // nil for a shift, and in Pipeline.Repeat
	kept        chan struct{}             // closed when the result has been offered to the cache
	ahead       func() (*Prepared, error) // waits for a translation that was started early; may be nil

	rows     []*action.Action   // the rows, if the action is a shift
	expected buildsize.Estimate // how long the build is expected to run
	recalled bool               // expected rests on times that another pipeline has measured
	outran   time.Duration      // if not 0, an earlier run was stopped after this time
}

// Progress describes an action's current execution stage.
type Progress struct {
	Stage  repb.ExecutionStage_Value
	Build  build.ID // zero until the action is submitted
	Shared bool     // the build is a shift
}

func (a Action) report(p Progress) {
	a.claim.advance(p)
	if a.Progress != nil {
		a.Progress(p)
	}
}

// Answer is the result of an action.
type Answer struct {
	Result    *repb.ActionResult
	Cached    bool // the result came from the action cache; then only Result and Followed are set
	Followed  bool // this request waited while another request built the action
	Of        *Prepared
	Assurance assurance.Assurance
	Manifest  *build.Manifest
	Build     *gavelv1.Build // nil for a direct answer
	Row       int            // the action's number in a shift, or -1
	// Final waits for the final answer, which has a verdict. It is nil if this answer is final. All calls return the same
	// answer.
	Final func() (Answer, error)
	// Refuted is true in a final answer if the provisional answer for the same action was wrong.
	Refuted bool
	// Remarks are gavel's own messages about the run. RemarksDigest is their digest.
	Remarks       []byte
	RemarksDigest cas.Digest
	// Sealed maps the plaintext digest of a stream, such as stdout, to a function that decrypts the stream. It has only the
	// streams that the store does not hold as plaintext.
	Sealed map[cas.Digest]Opener

	run     *sideoutputs.Run  // the side outputs; nil if the action has none, or an earlier process gave the answer
	runs    []sideoutputs.Run // the side outputs of each row of a shift
	direct  *Given            // set instead of Build for a direct answer
	earlier bool              // another process submitted the build

	early *gavelv1.InvocationAnswer // a provisional answer's entry in the invocation's record, which Noted returns; otherwise nil
}

// Order holds the terms and limits for all actions of a pipeline.
type Order struct {
	// Terms returns the pool, validators and prices for an action. The action's digest and size are filled in later.
	Terms       func(*gavelv1.InfoResponse, *action.Action) (*build.Terms, error)
	Caps        buildsize.Caps   // limits for one build in a rate pool, where amounts depend on the build's size
	Total       escrow.Credits   // the most that all actions may cost together; 0 is no limit
	Until       time.Time        // when the order expires; zero means never
	LogKey      *seal.PrivateKey // decrypts the logs of the order's builds
	Alone       bool             // build each action alone, never in a shift
	Provisional bool             // accept answers before the verdict, if the pool gives them
	TestsOnce   bool             // do not have validators rerun tests
	// Validators, unless nil, returns the number of validators for an action whose platform asks for a pool or a worker kind.
	// `domains` counts the independent operators or machines that can build the action.
	Validators func(domains uint32) uint32
	// Spent, unless nil, is called when a build is refused because too little of Total is left for a typical build.
	Spent func(left escrow.Credits)
}

// Farm runs builds for the order's account. api.Client implements it, and so does a coordinator for its own front end.
type Farm interface {
	Info(ctx context.Context) (*gavelv1.InfoResponse, error)
	// Do sends a command. An *api.RefusedError means that the command changed nothing.
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error]
	ReadLog(ctx context.Context, id [32]byte, follow bool) iter.Seq2[*gavelv1.LogChunk, error]
}

// Config holds the arguments of New.
type Config struct {
	Order  Order
	Farm   Farm
	Store  Store
	Cache  Cache
	Claims Claims
	Record Record
	Note   Note   // may be nil
	Direct Direct // nil if there are no direct answers
	Demand Demand // may be nil
	// RunTimes, unless nil, stores how long actions took. The pipeline reads from it the times that earlier pipelines
	// measured, and adds its own.
	RunTimes RunTimes
	// OwnKey is true if the coordinators do not have Order.LogKey. Command output that was encrypted for this key is then
	// not stored as plaintext, unless the action cache needs it (see addStreams).
	OwnKey bool
	// Far is true if calls to the farm go over the network. To save time, an action is then uploaded while it is being
	// looked up in the cache.
	Far bool
	// Recent lists the order's newest builds, newest first. The list must include every recent build whose submission the farm has
	// accepted. Each entry has the build's id, state, action, submission and settlement times, and whether it was delivered. An entry
	// also has the pool and terms, unless the farm runs an earlier release.
	Recent func(context.Context) ([]*gavelv1.Build, error)
	// RecentHere, unless nil, is like Recent, but reads only local state. It may miss the newest builds.
	RecentHere func() []*gavelv1.Build
	// Workers lists the farm's workers. Each entry must have the worker's pools and whether it is absent or draining.
	Workers func(context.Context) ([]*gavelv1.Worker, error)
	Log     *slog.Logger
}

// Pipeline is the chain of stages that executes an order's actions.
type Pipeline struct {
	first   Executor
	batcher *batcher
	farm    *farm
	note    Note
	tasks   *tasks
}

// New creates a pipeline, and starts to confirm the provisional answers that an earlier process left unconfirmed
// in c.Record.
func New(ctx context.Context, c Config) (*Pipeline, error) {
	t := new(tasks)
	t.ctx, t.stop = context.WithCancel(context.Background())
	store := &blobs{Store: c.Store, known: memcache.NewShrinking(minKnownBytes)}
	f := newFarm(c, store, t)
	if _, err := f.info(ctx); err != nil {
		t.stop()
		return nil, err
	}
	b := newBatcher(f, f.liveOrder, store, t, c)
	earlier := &resume{next: b, farm: f, recent: c.Recent, recentHere: c.RecentHere, store: store, tasks: t, turn: semaphore.NewWeighted(1)}
	refuted := caches.NewLRU[cas.Digest, build.ID](maxRefuted)
	next := &provisional{next: earlier, refuted: refuted, record: c.Record, note: c.Note, direct: c.Direct, quiet: b.worthDirectAnswer, farm: f, store: store, tasks: t, log: c.Log}
	translator := &translate{next: next, store: store, info: f.info, key: c.Order.LogKey, ownKey: c.OwnKey, tasks: t, turns: semaphore.NewWeighted(translationsAtOnce)}
	first := &cache{next: translator, far: c.Far, results: c.Cache, note: c.Note, claims: newClaimer(c.Claims, f, t), earlier: earlier, order: f.liveOrder, tasks: t, log: c.Log}
	p := &Pipeline{first: first, batcher: b, farm: f, note: c.Note, tasks: t}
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
	return p.first.Execute(assurancepb.WithMetadata(ctx, a.Metadata), a)
}

// Order returns the checks that a cached result must have passed.
func (p *Pipeline) Order() assurance.Order { return p.farm.requiredChecks() }

// ReadLog calls take with the output of a build's command as it arrives. anew is true for the first text from
// a new worker, after the previous worker died.
func (p *Pipeline) ReadLog(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error {
	return p.farm.logs.follow(ctx, id, take)
}

// Idle reports whether no action is under way and no answer waits for its verdict.
func (p *Pipeline) Idle() bool { return p.tasks.active.Load() == 0 }

// Close stops the background work. Submitted builds continue on the farm. All Execute calls must have returned.
func (p *Pipeline) Close() {
	p.tasks.stop()
	p.tasks.all.Wait()
}

// tasks tracks background work that outlasts a client's call.
type tasks struct {
	ctx    context.Context // cancelled when the pipeline stops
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

// wait calls f in the background, and returns when f has returned or ctx has ended.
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
