package pipeline

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

const (
	// maxOpen limits how many of an order's provisional answers may be without a verdict. At the limit, further actions get
	// no provisional answer, and wait for their verdicts.
	maxOpen = 20_000
	// maxRefuted limits how many output files of refuted provisional answers are remembered.
	maxRefuted = 100_000
	// confirmTries is how many builds are tried to check an answer that a client got before its verdict. If none gives a
	// verified result, the answer counts as not confirmed. The pause between tries grows by confirmPause each time.
	confirmTries = 4
	confirmPause = 10 * time.Second
	// opinionPause is the pause before a second rebuild, after the first rebuild has contradicted a provisional
	// answer. Without the pause, an action that writes the time of day could give the same result in both
	// rebuilds, and a correct answer would be refuted.
	opinionPause = time.Second
)

// Given is a provisional answer: one that a client received before its verdict. It is either early or direct. An early answer is the
// result that a builder has committed to. A direct answer is a result that a worker signed before the action was submitted to the farm.
type Given struct {
	Record   uint64     // the answer's number in the Record
	Client   cas.Digest // the digest of the client's action
	Action   cas.Digest // the digest of the farm's action
	Manifest *build.Manifest
	Build    build.ID // set for an early answer; the fields below are for a direct answer

	Worker     build.ID
	WorkerName string
	Signature  []byte
	Took       time.Duration    // not saved in the Record
	Run        *sideoutputs.Run // the side outputs, or nil; not saved in the Record, but their blobs are in the store
}

// Outcome says whether a provisional answer turned out to be right.
type Outcome struct {
	// Held is true if the answer stands: either the farm got the same result, or the action gives a different result each
	// time. It is false if the answer was refuted or could not be confirmed.
	Held bool
	// Build is the build that checked the answer, or nil if none could. Row is the action's number in that build, or -1.
	Build *gavelv1.Build
	Row   int
}

// Record durably stores the answers that clients received before their verdict, for as long as the verdict is missing.
// The command gavel confirm waits for these verdicts.
type Record interface {
	// Open records an answer, and returns once it is on disk.
	Open(ctx context.Context, g *Given) error
	Close(g *Given, o Outcome) error
	// Unconfirmed returns the answers that an earlier process has left open. The caller must close them.
	Unconfirmed() []*Given
	// Withhold records that a build's result was not given to the client, because another worker got a different
	// result.
	Withhold(ctx context.Context, of build.ID) error
}

// Direct asks workers for direct answers.
type Direct interface {
	// Idle reports whether a worker is free now to run an action with the given root file system.
	Idle(root string) bool
	// Ask runs an action on an idle worker. The action's blobs must be in the store. The argument `client` is the digest of
	// the client's action. When Ask returns, the outputs are in the store. Only a successful command gives an answer.
	Ask(ctx context.Context, a *action.Action, client cas.Digest) (*Given, error)
}

// provisional gives answers before their verdict, and later checks whether they were right.
type provisional struct {
	next   Executor
	record Record
	note   Note
	direct Direct            // may be nil
	quiet  func(Action) bool // reports whether a direct answer is worthwhile
	farm   *farm
	store  *blobs
	tasks  *tasks
	log    *slog.Logger

	open    atomic.Int64
	refuted caches.LRU[cas.Digest, build.ID] // digest of a wrong output file that a client received → the build to name in the error
}

// Execute implements Executor.
func (p *provisional) Execute(ctx context.Context, a Action) (Answer, error) {
	if a.given != nil { // an earlier process gave this answer
		return p.give(a, a.given, Answer{Manifest: a.given.Manifest, Row: -1, direct: a.given}), nil
	}
	if err := p.admit(a); err != nil {
		return Answer{}, err
	}
	a.provisional = a.provisional && p.open.Load() < maxOpen
	if g := p.ask(ctx, a); g != nil {
		if answer := (Answer{Manifest: g.Manifest, Row: -1, run: g.Run, direct: g}); p.mayGive(ctx, a, g, &answer) {
			return p.give(a, g, answer), nil
		}
	}
	answer, err := p.next.Execute(ctx, a)
	if err == nil && answer.Final != nil {
		id := build.ID(answer.Build.Id)
		if g := (&Given{Manifest: answer.Manifest, Build: id}); p.mayGive(ctx, a, g, &answer) {
			return p.give(a, g, answer), nil
		}
		p.farm.sendOnce(build.TypeHurry, &build.Hurry{Build: id})
		answer, err = wait(ctx, p.tasks, answer.Final)
	}
	if err == nil {
		p.clear(answer)
	}
	return answer, err
}

// admit refuses an action that has a refuted result among its inputs.
func (p *provisional) admit(a Action) error {
	if p.refuted.Len() == 0 {
		return nil
	}
	for _, d := range a.files() {
		if id, ok := p.refuted.Peek(d); ok {
			return status.Errorf(codes.FailedPrecondition, "the input %s comes from build %x. Other machines did not confirm that build's result. Remove the outputs that depend on this input (bazel clean) and build again", d, id)
		}
	}
	return nil
}

// ask runs the action on an idle worker and returns that direct answer. It returns nil if a direct answer is not
// possible or not worthwhile now.
func (p *provisional) ask(ctx context.Context, a Action) *Given {
	if p.direct == nil || !a.provisional || a.Resumed || a.Place.Routed() || !p.quiet(a) || !p.direct.Idle(a.Action.Root) {
		return nil
	}
	var g *Given
	err := p.store.PutAll(ctx, a.Blobs)
	if err == nil {
		g, err = p.direct.Ask(ctx, a.Action, a.Name)
	}
	if err != nil {
		p.log.Debug("an action gets no direct answer", "action", a.Name, "why", err)
	}
	return g
}

// mayGive reports whether a client may have an answer before the verdict, and records the answer if so. The result of a
// failed command must wait for its verdict, so that one bad machine cannot fail anybody's build. A result must also
// wait if it contains a file from an earlier answer that turned out to be wrong.
func (p *provisional) mayGive(ctx context.Context, a Action, g *Given, answer *Answer) bool {
	is := assurance.Assurance{Failed: failed(g.Manifest), Withdrawn: slices.ContainsFunc(filesOf(g.Manifest), p.refuted.Contains)}
	if is.Meets(assurance.Order{Provisional: a.provisional, Succeeded: true}) != nil {
		return false
	}
	g.Client, g.Action = a.Name, a.Action.Digest
	early := p.notedEarly(a, g, *answer)
	noted := p.note.begin(ctx, a.Metadata, early)
	err := p.record.Open(ctx, g)
	if unnoted := noted(); err == nil && unnoted != nil {
		err = errors.Join(unnoted, p.record.Close(g, Outcome{Held: true})) // close the entry again, because the client never gets this answer
	}
	if err == nil {
		answer.early = early
	} else if ctx.Err() == nil {
		p.log.Warn("a provisional answer cannot be recorded, so the client must wait for the verdict", "action", a.Name, "why", err)
	}
	return err == nil
}

// give hands out an answer that has no verdict yet, and starts to confirm it in the background. The returned answer has
// its field Final set, which waits for the verdict. The caller must already have stored the answer in the Record.
func (p *provisional) give(a Action, g *Given, answer Answer) Answer {
	a.provisional, a.Progress = false, nil
	first := answer.Final
	if first == nil { // a direct answer has no build yet, so submit one with the answer's worker as the builder
		bound := a
		bound.builder, bound.Fresh = g.Worker, true
		first = func() (Answer, error) { return p.next.Execute(p.tasks.ctx, bound) }
	}
	answer.Final = caches.Once(func() (Answer, error) { return p.confirm(a, g, answer.early, first) })
	p.open.Add(1)
	p.tasks.run(func() {
		defer p.open.Add(-1)
		_, _ = answer.Final() // p.confirm logs any error
	})
	return answer
}

// confirm checks the provisional answer g, closes its entry in the Record, and returns the final answer. If the pipeline stops
// first, the entry stays open for the next process.
func (p *provisional) confirm(a Action, g *Given, early *gavelv1.InvocationAnswer, first func() (Answer, error)) (Answer, error) {
	final, against, err := p.judge(a, g, first)
	switch {
	case err != nil && p.tasks.ctx.Err() != nil:
		return final, err
	case err != nil: // the answer may still be right; gavel confirm lists it
		p.log.Warn("a provisional answer could not be confirmed", "action", a.Name, "why", err)
	case final.Refuted:
		p.log.Error("a provisional answer was refuted", "action", a.Name, "instead", against.source())
		p.refute(g, final)
		if g.Worker != (build.ID{}) && against.Row >= 0 {
			p.farm.insist(build.TypeRefuteAnswer, &build.RefuteAnswer{
				Build: build.ID(against.Build.Id), Row: uint32(against.Row), Worker: g.Worker, Action: g.Action.Sum(),
				Signed: cas.Of(g.Manifest.Bytes()).Sum(), Delivered: cas.Of(against.Manifest.Bytes()).Sum(), Signature: g.Signature,
			})
		}
	}
	p.tasks.run(func() {
		p.noteJudged(a, early, against, !final.Refuted)
		<-a.kept // offer the result to the cache first: gavel confirm returns once the entry closes, and the user's next build expects a cache hit
		if lost := p.record.Close(g, Outcome{Held: err == nil && !final.Refuted, Build: against.Build, Row: against.Row}); lost != nil {
			p.log.Warn("the verdict of an answer could not be recorded, so the answer will be checked again after the next start", "action", a.Name, "why", lost)
		}
	})
	return final, err
}

// judge finds out whether g, an answer that a client got before its verdict, was right. It rebuilds the action as often
// as needed.
//
// An early answer (a builder's result, handed out before validation) is refuted if the verdict of its own build
// contradicts it. In all other cases, an answer is refuted only if two verified builds contradict it and agree with
// each other. If g is refuted, the result `against` is the first verified build that contradicted g.
func (p *provisional) judge(a Action, g *Given, first func() (Answer, error)) (final, against Answer, err error) {
	a.Fresh, a.Resumed, a.verified = true, false, true
	final, err = first()
	for failures := 0; ; final, err = p.next.Execute(p.tasks.ctx, a) {
		if err == nil && (final.Assurance.Verdict == assurance.NotReproducible || same(g.Manifest, final.Manifest)) {
			return final, final, nil
		}
		if err == nil {
			err = final.Assurance.Meets(assurance.Order{Confirmations: 1}) // an unconfirmed rebuild proves nothing: either of the two workers could be wrong
		}
		wait := opinionPause
		switch {
		case err != nil:
			wait = time.Duration(failures) * confirmPause
			failures++
		case build.ID(final.Build.Id) == g.Build: // this is the early answer's own build, and its verdict went against the builder
			final.Refuted = true
			return final, final, nil
		case against.Build == nil:
			against = final
		default:
			final.Refuted = same(against.Manifest, final.Manifest)
			return final, against, nil
		}
		if failures == confirmTries || !retry.Pause(p.tasks.ctx, wait) {
			return Answer{}, Answer{}, errors.Join(err, p.tasks.ctx.Err())
		}
	}
}

func same(a, b *build.Manifest) bool { return bytes.Equal(a.Bytes(), b.Bytes()) }

// refute marks the files of `wrong` as refuted, except those that are also in `right`.
func (p *provisional) refute(wrong *Given, right Answer) {
	id := cmp.Or(wrong.Build, build.ID(right.Build.Id))
	for _, d := range visibility.Without(filesOf(wrong.Manifest), filesOf(right.Manifest)) {
		p.refuted.Add(d, id)
	}
	p.clear(right)
}

// clear removes the output files of a correct answer from the set of files that are known to come from wrong answers.
// The answer must have a verdict.
func (p *provisional) clear(right Answer) {
	for _, d := range filesOf(right.Manifest) {
		p.refuted.Remove(d)
	}
}

// reconfirm confirms an answer that an earlier process gave. That needs new builds, so after an upgrade the answer stays
// open until the admin has switched the farm's rules.
func (p *Pipeline) reconfirm(g *Given, c Config) {
	if !p.farm.awaitRules() {
		return
	}
	for ctx := p.tasks.ctx; ; {
		_, err := p.first.Execute(ctx, Action{Name: g.Client, Fresh: true, Resumed: true, given: g})
		if status.Code(err) == codes.FailedPrecondition || errors.Is(err, cas.ErrNotFound) || errors.Is(err, action.ErrMalformed) {
			c.Log.Warn("a provisional answer from before the restart cannot be confirmed", "action", g.Client, "why", errors.Join(err, c.Record.Close(g, Outcome{})))
			return
		}
		if err == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}
