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

	lru "github.com/hashicorp/golang-lru/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/scope"
	"gavel/internal/annex"
	"gavel/internal/assurance"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

const (
	// maxOpen bounds the answers of an order that wait for their verdicts. Further actions wait for their own.
	maxOpen = 20_000
	// maxRefuted bounds the files that are remembered as refuted.
	maxRefuted = 100_000
	// confirmTries is how often a build may fail to give a verified result for an answer. Each time the pause before
	// the next is longer by confirmPause. After that the answer counts as not confirmed.
	confirmTries = 4
	confirmPause = 10 * time.Second
	// opinionPause is the time between two builds that contradict an answer. An action that writes the time of day
	// then has another result in each.
	opinionPause = time.Second
)

// Given is an answer that a client has before its verdict. An early answer is what the builder of a build has
// committed to. A direct answer is what a worker has signed before the farm heard of the action.
type Given struct {
	Record   uint64     // its number
	Client   cas.Digest // the action as the client has it
	Action   cas.Digest // as the farm builds it
	Manifest *build.Manifest
	Build    build.ID // of an early answer; the rest is of a direct one

	Worker     build.ID
	WorkerName string
	Signature  []byte
	Log        []byte        // not recorded
	Took       time.Duration // not recorded
	Run        *annex.Run    // not recorded; nil unless the action is annexed. Its blobs are in the store
}

// Outcome is what the farm has found about a given answer.
type Outcome struct {
	// Held says that the farm has the same result, or that the action has another result each time.
	Held bool
	// Build has built the action; nil if the farm could not. Row is the action's number in it, or -1.
	Build *gavelv1.Build
	Row   int
}

// Record is the durable record of an order's answers that have no verdict yet. gavel confirm waits for them.
type Record interface {
	// Open returns when the answer is on the disk.
	Open(ctx context.Context, g *Given) error
	Close(g *Given, o Outcome) error
	// Unconfirmed returns the answers that an earlier process has left open. The caller must close them.
	Unconfirmed() []*Given
	// Withhold notes that the contradicted result of a build was kept back.
	Withhold(ctx context.Context, of build.ID) error
}

// Direct gets direct answers.
type Direct interface {
	// Idle reports whether some worker could run an action with the given root now.
	Idle(root string) bool
	// Ask has an idle worker run an action whose blobs are in the store; client is the digest by which the client
	// named it. When Ask returns, the outputs are in the store. Only a command that has succeeded gives an answer.
	Ask(ctx context.Context, a *action.Action, client cas.Digest) (*Given, error)
}

// provisional gives answers before their verdict, and finds out whether they hold.
type provisional struct {
	next   Executor
	record Record
	direct Direct            // may be nil
	quiet  func(Action) bool // whether a direct answer is worth it
	farm   *farm
	store  *blobs
	tasks  *tasks
	log    *slog.Logger

	open    atomic.Int64
	refuted *lru.Cache[cas.Digest, build.ID] // files that a client was given and that did not hold: their builds
}

// Execute implements Executor.
func (p *provisional) Execute(ctx context.Context, a Action) (Answer, error) {
	if a.given != nil { // by an earlier process
		return p.give(a, a.given, Answer{Manifest: a.given.Manifest, Row: -1, direct: a.given}), nil
	}
	if err := p.admit(a); err != nil {
		return Answer{}, err
	}
	a.provisional = a.provisional && p.open.Load() < maxOpen
	if g := p.ask(ctx, a); g != nil && p.mayGive(ctx, a, g) {
		return p.give(a, g, Answer{Manifest: g.Manifest, Row: -1, log: g.Log, run: g.Run, direct: g}), nil
	}
	answer, err := p.next.Execute(ctx, a)
	if err == nil && answer.Final != nil {
		id := build.ID(answer.Build.Id)
		if g := (&Given{Manifest: answer.Manifest, Build: id}); p.mayGive(ctx, a, g) {
			return p.give(a, g, answer), nil
		}
		p.farm.tell(build.RuleIdleRebuilds, build.TypeHurry, &build.Hurry{Build: id})
		answer, err = wait(ctx, p.tasks, answer.Final)
	}
	if err == nil {
		p.clear(answer)
	}
	return answer, err
}

// admit refuses an action that would build on a result that did not hold.
func (p *provisional) admit(a Action) error {
	if p.refuted.Len() == 0 {
		return nil
	}
	for _, d := range a.files() {
		if id, ok := p.refuted.Peek(d); ok {
			return status.Errorf(codes.FailedPrecondition, "the input %s is a result of build %x that other machines did not confirm: remove what was built with it (bazel clean) and build again", d, id)
		}
	}
	return nil
}

// ask returns a direct answer, or nil if there is none now.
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

// mayGive records an answer if a client may have it before the verdict. A failure must be confirmed first, so that
// one bad machine fails nobody's build, and so must a file that was refuted before.
func (p *provisional) mayGive(ctx context.Context, a Action, g *Given) bool {
	is := assurance.Assurance{Failed: failed(g.Manifest), Withdrawn: slices.ContainsFunc(filesOf(g.Manifest), p.refuted.Contains)}
	if is.Meets(assurance.Order{Provisional: a.provisional, Succeeded: true}) != nil {
		return false
	}
	g.Client, g.Action = a.Name, a.Action.Digest
	err := p.record.Open(ctx, g)
	if err != nil && ctx.Err() == nil {
		p.log.Warn("an answer waits for its verdict, because it cannot be recorded", "action", a.Name, "why", err)
	}
	return err == nil
}

// give returns a recorded answer, and has it confirmed in the background.
func (p *provisional) give(a Action, g *Given, answer Answer) Answer {
	a.provisional, a.Progress = false, nil
	first := answer.Final
	if first == nil { // the worker of a direct answer is the builder of its shift
		bound := a
		bound.builder, bound.Fresh = g.Worker, true
		first = func() (Answer, error) { return p.next.Execute(p.tasks.ctx, bound) }
	}
	answer.Final = once(func() (Answer, error) { return p.confirm(a, g, first) })
	p.open.Add(1)
	p.tasks.run(func() {
		defer p.open.Add(-1)
		_, _ = answer.Final() // confirm logs what fails
	})
	return answer
}

// confirm returns the answer that holds, and closes the record. If the pipeline stops first, the record stays open
// for the next process.
func (p *provisional) confirm(a Action, g *Given, first func() (Answer, error)) (Answer, error) {
	final, against, err := p.judge(a, g, first)
	switch {
	case err != nil && p.tasks.ctx.Err() != nil:
		return final, err
	case err != nil: // it may be right all the same: gavel confirm names it
		p.log.Warn("a result that a client was given early was not confirmed", "action", a.Name, "why", err)
	case final.Refuted:
		p.log.Error("a client was given a result early that did not hold", "action", a.Name, "instead", against.source())
		p.refute(g, final)
		if g.Worker != (build.ID{}) && against.Row >= 0 {
			p.farm.insist(build.RuleDirectBuilder, build.TypeRefuteAnswer, &build.RefuteAnswer{
				Build: build.ID(against.Build.Id), Row: uint32(against.Row), Worker: g.Worker, Action: g.Action.Sum(),
				Signed: cas.Of(g.Manifest.Bytes()).Sum(), Delivered: cas.Of(against.Manifest.Bytes()).Sum(), Signature: g.Signature,
			})
		}
	}
	p.tasks.run(func() {
		<-a.kept // a client may go on as soon as gavel confirm returns
		if lost := p.record.Close(g, Outcome{Held: err == nil && !final.Refuted, Build: against.Build, Row: against.Row}); lost != nil {
			p.log.Warn("an answer is confirmed again after the next start", "action", a.Name, "why", lost)
		}
	})
	return final, err
}

// judge builds an action until it is known whether its answer holds. Its own build refutes an early answer.
// Otherwise that takes two verified builds that agree; against is the first of them.
func (p *provisional) judge(a Action, g *Given, first func() (Answer, error)) (final, against Answer, err error) {
	a.Fresh, a.Resumed, a.verified = true, false, true
	final, err = first()
	for failures := 0; ; final, err = p.next.Execute(p.tasks.ctx, a) {
		if err == nil && (final.Assurance.Verdict == assurance.NotReproducible || same(g.Manifest, final.Manifest)) {
			return final, final, nil
		}
		if err == nil {
			err = final.Assurance.Meets(assurance.Order{Confirmations: 1}) // else it is one worker's word against another's
		}
		wait := opinionPause
		switch {
		case err != nil:
			wait = time.Duration(failures) * confirmPause
			failures++
		case build.ID(final.Build.Id) == g.Build: // its own verdict has outvoted the builder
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

// refute notes that the files of wrong are refuted, but for those that right has too.
func (p *provisional) refute(wrong *Given, right Answer) {
	id := cmp.Or(wrong.Build, build.ID(right.Build.Id))
	for _, d := range scope.Without(filesOf(wrong.Manifest), filesOf(right.Manifest)) {
		p.refuted.Add(d, id)
	}
	p.clear(right)
}

// clear notes that the files of an answer with a verdict are not refuted.
func (p *provisional) clear(right Answer) {
	for _, d := range filesOf(right.Manifest) {
		p.refuted.Remove(d)
	}
}

// reconfirm has an answer of an earlier process confirmed.
func (p *Pipeline) reconfirm(g *Given, c Config) {
	for ctx := p.tasks.ctx; ; {
		_, err := p.first.Execute(ctx, Action{Name: g.Client, Fresh: true, Resumed: true, given: g})
		if status.Code(err) == codes.FailedPrecondition || errors.Is(err, cas.ErrNotFound) || errors.Is(err, action.ErrMalformed) {
			c.Log.Warn("an answer from before the start cannot be confirmed", "action", g.Client, "why", errors.Join(err, c.Record.Close(g, Outcome{})))
			return
		}
		if err == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}
