package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/base/retry"
	"gavel/internal/display"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// earlyTimeout is how long to wait for the early result once the builder has committed. If none comes, the client must wait for
	// the verdict. The farm is then told to start the validators at once, instead of waiting for idle workers.
	earlyTimeout = 2 * time.Second
	// callsAtOnce limits concurrent submissions. A coordinator allows 64 concurrent calls per account.
	callsAtOnce = 32
	// tellTimeout is the timeout for background calls to the farm, for which no client waits.
	tellTimeout = 10 * time.Second
	// insistFor is how long farm.insist retries a command about a build. Retrying forever would not help, because
	// the farm forgets a build some time after the build ends.
	insistFor = time.Hour
)

// ErrCancelled is the cancellation cause of a context whose action is no longer wanted.
var ErrCancelled = errors.New("the client cancelled the action")

// farm is the last stage. It submits an action, which may be a shift, and waits for the result.
type farm struct {
	*liveOrder
	store  *blobs
	logs   *logs
	record Record
	budget *budget
	calls  *semaphore.Weighted
	log    *slog.Logger

	workers func(context.Context) ([]*gavelv1.Worker, error)

	unsettled atomic.Int64                   // the number of submitted builds that still hold credits in escrow
	own       caches.LRU[build.ID, struct{}] // this process's newest builds, which resume skips; a build is removed if watching or reading it fails
}

func newFarm(c Config, store *blobs, t *tasks) *farm {
	own := caches.NewLRU[build.ID, struct{}](2 * MaxRecent)
	return &farm{
		own:       own,
		liveOrder: &liveOrder{Order: c.Order, to: c.Farm, tasks: t}, store: store, record: c.Record, log: c.Log, workers: c.Workers,
		logs:   &logs{farm: c.Farm, key: c.Order.LogKey},
		budget: &budget{limit: c.Order.Total, changed: make(chan struct{})}, calls: semaphore.NewWeighted(callsAtOnce),
	}
}

// Execute implements Executor.
func (f *farm) Execute(ctx context.Context, a Action) (Answer, error) {
	return f.build(ctx, a, assurancepb.MaxResubmissions)
}

// build submits an action. If the result is not checked as well as the order
// requires, it resubmits the action up to `again` times.
func (f *farm) build(ctx context.Context, a Action, again int) (Answer, error) {
	id, order := a.earlier, f.orderNow(a)
	if a.earlier == (build.ID{}) {
		terms, submitted, err := f.submit(ctx, a)
		if err != nil {
			return Answer{}, err
		}
		id, order = submitted, terms.Order()
		f.own.Add(id, struct{}{})
		a.report(Progress{Stage: repb.ExecutionStage_QUEUED, Build: id})
	} else {
		again = 0
	}
	conclude := func(ctx context.Context, b *gavelv1.Build, early Answer) (Answer, error) {
		if b.Status == buildsize.Stopped && a.Action.Rows() == 0 { // a stopped shift is no error here: split finds its slow rows later
			return Answer{}, stoppedError{time.Duration(b.LimitMillis) * time.Millisecond}
		}
		err := deliverable(b, order)
		if err == nil {
			answer, err := f.read(ctx, a, b, early)
			if err != nil { // forget the build, so that the client's retry can resume it
				f.own.Remove(id)
			}
			return answer, err
		}
		if assurancepb.Contradicted(b) != nil && early.Manifest == nil && a.earlier == (build.ID{}) {
			if err := f.record.Withhold(ctx, id); err != nil {
				f.log.Warn("the farm could not record that a result was withheld from the client", "build", fmt.Sprintf("%x", id), "why", err)
			}
		}
		if !b.Delivered || again == 0 || a.Action.Rows() > 0 { // the rows of a shift are retried in smaller shifts
			return Answer{}, err
		}
		f.log.Warn("an action is submitted again, because its result was not checked well enough", "why", status.Convert(err).Message())
		a.provisional = false
		return f.build(ctx, a, again-1)
	}
	var early Answer
	b, err := f.await(ctx, a, id)
	if err == nil && isEarly(b) {
		if early, err = f.read(ctx, a, b, Answer{}); err != nil || failed(early.Manifest) { // such a result must wait for its verdict
			a.provisional = false
			f.sendOnce(build.TypeHurry, &build.Hurry{Build: id})
			b, err = f.await(ctx, a, id)
		}
	}
	if err != nil {
		f.own.Remove(id)
		if errors.Is(context.Cause(ctx), ErrCancelled) {
			f.sendOnce(build.TypeCancel, &build.Cancel{Build: id})
		}
		return Answer{}, err
	}
	if !isEarly(b) {
		return conclude(ctx, b, Answer{})
	}
	answer := early
	a.Progress = nil
	answer.Final = caches.Once(func() (Answer, error) {
		b, err := f.watchWithRetries(id, ended)
		if err != nil {
			return Answer{}, err
		}
		return conclude(f.tasks.ctx, b, early)
	})
	return answer, nil
}

// isEarly reports whether a build has no verdict yet, but has a result that its builder has committed to.
func isEarly(b *gavelv1.Build) bool { return len(b.EarlyManifest) > 0 }

func failed(m *build.Manifest) bool { return m.Status != build.StatusExited || m.ExitCode != 0 }

// settled reports whether a build's cost is known. ended reports whether its result is known.
func settled(b *gavelv1.Build) bool { return b.State == build.Settled.String() }
func ended(b *gavelv1.Build) bool   { return settled(b) || b.State == build.Pricing.String() }

// await watches a build until it ends. If a.provisional is set, await returns as soon as the build has an early result.
func (f *farm) await(ctx context.Context, a Action, id build.ID) (*gavelv1.Build, error) {
	started, committed := false, false
	hurry := time.AfterFunc(math.MaxInt64, func() { f.sendOnce(build.TypeHurry, &build.Hurry{Build: id}) })
	defer hurry.Stop()
	return f.watch(ctx, id, func(b *gavelv1.Build) bool {
		if b.CommittedMillis > 0 && !committed && (a.provisional || a.earlier != build.ID{}) { // the validators of a resumed build may also be waiting for idle workers
			committed = true
			hurry.Reset(earlyTimeout)
		}
		if b.StartedMillis > 0 && !started {
			started = true
			a.report(Progress{Stage: repb.ExecutionStage_EXECUTING, Build: id})
		}
		return ended(b) || a.provisional && isEarly(b)
	})
}

// watch follows a build's state, and returns the first state for which `enough` returns true.
func (f *farm) watch(ctx context.Context, id build.ID, enough func(*gavelv1.Build) bool) (*gavelv1.Build, error) {
	for {
		for b, err := range f.to.WatchBuild(ctx, id) {
			if status.Code(err) == codes.ResourceExhausted { // another process with this key has used up the account's streams
				break
			}
			if err != nil || enough(b) {
				return b, err
			}
		}
		if !retry.Pause(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

// watchWithRetries is like watch, for a build that no client waits for. It retries for as long as the farm is
// unreachable. It returns an error if the farm no longer knows the build or the account.
func (f *farm) watchWithRetries(id build.ID, enough func(*gavelv1.Build) bool) (*gavelv1.Build, error) {
	for {
		b, err := f.watch(f.tasks.ctx, id, enough)
		if !isTemporary(err) {
			return b, err
		}
		if !retry.Pause(f.tasks.ctx, time.Second) {
			return nil, f.tasks.ctx.Err()
		}
	}
}

// deliverable returns nil if the result of a finished build may be given to a client.
func deliverable(b *gavelv1.Build, o assurance.Order) error {
	if b.Delivered {
		if err := assurancepb.Of(b).Meets(o); err != nil {
			if said := display.GaveUpSentences(b); said != "" {
				err = fmt.Errorf("%w. %s", err, said)
			}
			return status.Errorf(codes.FailedPrecondition, "build %x: %s built it, and %v", b.Id, b.Winner, err)
		}
		return nil
	}
	if b.Interrupted {
		return status.Errorf(codes.Unavailable, "build %x ended %s: %s; workers were silent (they stopped responding), so a retry may succeed", b.Id, b.Verdict, display.GaveUpReason(b))
	}
	if b.Reason == build.ReasonNoWorkers { // use a code that Bazel does not retry, because a retry would wait just as long
		return orderError{refusedError{fmt.Sprintf("build %x ended %s: %s", b.Id, b.Verdict, display.GaveUpReason(b))}}
	}
	code, hint := codes.FailedPrecondition, "" // Bazel does not retry after FailedPrecondition
	switch b.Verdict {
	case build.NoBids.String():
		code = codes.Unavailable
		if display.LowestExcessiveBid(b) != nil {
			hint = "; raise --max-price to offer workers more"
		}
	case build.Expired.String(), build.TooFew.String():
		code = codes.Unavailable
	case build.Cancelled.String():
		code = codes.Canceled
	case build.Unverified.String():
		if advice := buildsize.ProcessorAdvice(b, 0, buildsize.CureByProperty); advice != "" {
			hint = "; " + advice
		}
	}
	return status.Errorf(code, "build %x ended %s: %s%s", b.Id, b.Verdict, display.GaveUpReason(b), hint)
}

// read returns the result of a build. `early` is the answer that was read before the verdict, if any. Its manifest and side
// outputs are reused where they still apply.
func (f *farm) read(ctx context.Context, a Action, b *gavelv1.Build, early Answer) (answer Answer, err error) {
	answer = Answer{Assurance: assurancepb.Of(b), Build: b, Row: -1, Manifest: early.Manifest, runs: early.runs}
	sum, size := b.Manifest, b.ManifestBytes
	if isEarly(b) {
		sum, size = b.EarlyManifest, b.EarlyManifestBytes
	}
	if len(sum) != len(build.ID{}) {
		return Answer{}, status.Errorf(codes.Internal, "build %x was delivered without a manifest", b.Id)
	}
	if !bytes.Equal(sum, early.Build.GetEarlyManifest()) {
		answer.Manifest = new(build.Manifest)
		raw, err := f.store.reader(ctx)(cas.OfSum(build.ID(sum), int64(size)))
		if err == nil {
			err = wire.Decode(raw, answer.Manifest)
		}
		if err != nil {
			return Answer{}, fmt.Errorf("reading the manifest: %w", err)
		}
	}
	if !a.Action.Annexed && a.Action.Rows() == 0 { // gavel confirm repeats a step of gavel submit or gavel run
		return answer, nil
	}
	if early.runs == nil || !bytes.Equal(b.Annex, early.Build.Annex) {
		if answer.runs, err = f.readAnnex(ctx, a.Action, b); err != nil {
			return Answer{}, err
		}
	}
	answer.run = &answer.runs[0]
	return answer, nil
}

// sendOnce sends a command to the farm without retries, and reports whether a retry may succeed.
func (f *farm) sendOnce(kind build.Type, payload wire.Record) (again bool) {
	ctx, stop := context.WithTimeout(f.tasks.ctx, tellTimeout)
	defer stop()
	_, err := f.to.Do(ctx, kind, payload)
	if err != nil {
		f.log.Info("the farm did not accept a command", "command", kind, "why", err)
	}
	return isTemporary(err)
}

// insist is like sendOnce, but retries in the background after a temporary failure. The command must be idempotent.
func (f *farm) insist(kind build.Type, payload wire.Record) {
	if !f.sendOnce(kind, payload) {
		return
	}
	f.tasks.run(func() {
		ctx, stop := context.WithTimeout(f.tasks.ctx, insistFor)
		defer stop()
		for pauses := (retry.Backoff{First: time.Second, Most: time.Minute}); pauses.Pause(ctx) && f.sendOnce(kind, payload); {
		}
	})
}

// isTemporary reports whether a call failed for a temporary reason.
func isTemporary(err error) bool {
	if refused, ok := errors.AsType[*api.RefusedError](err); ok {
		return refused.Code == build.CodeBusy || refused.Code == build.CodeNotReady
	}
	switch status.Code(err) {
	case codes.OK, codes.NotFound, codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated:
		return false
	}
	return !errors.Is(err, cas.ErrNotFound)
}
