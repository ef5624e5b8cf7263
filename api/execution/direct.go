package execution

import (
	"context"
	"errors"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

// A direct answer is a result that an idle worker has made at once, without consensus. The farm builds the
// action afterwards in a shift, as if nobody had a result yet, and the two are compared.
const (
	// directBelow is how many actions of an account may wait for the farm while the next one gets a direct
	// answer. Many actions at once gain nothing by it, and each would cost one execution more.
	directBelow = 8
	// maxUnconfirmed bounds the direct answers that the farm has not decided about.
	maxUnconfirmed = 2 * action.MaxRows
	// directTries is how often a build of the action of a direct answer may fail to give a verified result. Each time
	// the pause before the next is longer by directPause. After that the answer counts as not confirmed.
	directTries = 4
	directPause = 10 * time.Second
	// opinionPause is the time between two builds that contradict a direct answer. An action that writes the time
	// of day then has another result in each.
	opinionPause = time.Second
)

// Direct gets direct answers for one account, and keeps a record of each until the farm has decided.
type Direct interface {
	// Idle reports whether some worker could run an action with the given root now.
	Idle(root string) bool
	// Ask has an idle worker run an action whose blobs are in the store; client is the digest by which
	// the client named it. When Ask returns, the outputs are in the store and the record is on the disk.
	// Only a command that has succeeded gives an answer.
	Ask(ctx context.Context, a *action.Action, client cas.Digest) (*DirectAnswer, error)
	// Close ends the record of an answer.
	Close(a *DirectAnswer, o Outcome) error
	// Unconfirmed returns the answers whose records an earlier process has left open.
	Unconfirmed() []*DirectAnswer
}

// DirectAnswer is what a worker says of an action.
type DirectAnswer struct {
	Record     uint64     // its number
	Client     cas.Digest // of the action, as the client has it
	WorkerName string
	Manifest   *build.Manifest
	Log        []byte
	Took       time.Duration
}

// Outcome is what the farm has found about a direct answer.
type Outcome struct {
	// Held says that the farm has the same result, or that the action has another result each time.
	Held bool
	// Build has built the action; nil if the farm could not. Row is the action's number in it, or -1.
	Build *gavelv1.Build
	Row   int
}

// direct gets a direct answer, if that is possible now, and has the farm build the action afterwards.
func (s *Server) direct(ctx context.Context, p *Prepared, kind string, client cas.Digest) (rowEnd, bool) {
	d := s.config.Direct
	if d == nil || s.unconfirmed.Load() >= maxUnconfirmed || !s.shifts.quiet() || !d.Idle(p.Action.Root) {
		return rowEnd{}, false
	}
	var a *DirectAnswer
	err := s.put(ctx, p.Blobs)
	if err == nil {
		a, err = d.Ask(ctx, p.Action, client)
	}
	if err != nil {
		s.config.Log.Debug("an action gets no direct answer", "action", client, "why", err)
		return rowEnd{}, false
	}
	s.unconfirmed.Add(1)
	if !s.mayGive(a.Manifest) {
		s.closeDirect(a, Outcome{Held: true}) // nobody has it
		return rowEnd{}, false
	}
	return s.shifts.afterwards(p, kind, a), true
}

// judgeDirect returns the result that holds for an action with a direct answer, and whether the action has
// another result each time. end is that of its shift, if known is set. It takes two verified builds that agree to
// refute an answer.
func (s *Server) judgeDirect(p *Prepared, client []byte, r request, told *build.Manifest, end rowEnd, known bool) (_ rowEnd, random, ok bool) {
	r.fresh, r.verified = true, true
	var first *build.Manifest // a verified result that is not the answer
	for failures := 0; ; end, known = s.again(p, client, r) {
		wait := time.Duration(failures) * directPause
		switch {
		case !known:
			failures++
		case isRandom(end.build), sameResult(told, end.manifest):
			return end, false, true
		case assured.Of(end.build).Meets(assurance.Order{Confirmations: 1}) != nil:
			failures++ // one worker's word against another's
		case first == nil:
			first, wait = end.manifest, opinionPause
		default:
			random = !sameResult(first, end.manifest)
			if random {
				s.shifts.habits.avoid(nameOf(kindOf(r.metadata, p.Action), p.Action))
			}
			return end, random, true
		}
		if failures == directTries || !retry.Pause(s.ctx, wait) {
			return rowEnd{}, false, false
		}
	}
}

// closeDirect ends the record of a direct answer; a may be nil. If the server stops before the farm has
// built the action, the record stays open for the next one.
func (s *Server) closeDirect(a *DirectAnswer, o Outcome) {
	if a == nil || !o.Held && o.Build == nil && s.ctx.Err() != nil {
		return
	}
	s.unconfirmed.Add(-1)
	if err := s.config.Direct.Close(a, o); err != nil {
		s.config.Log.Warn("a direct answer is confirmed again after the next start", "action", a.Client, "why", err)
	}
}

// resume has the farm build the action of a direct answer that an earlier process gave.
func (s *Server) resume(a *DirectAnswer) {
	s.unconfirmed.Add(1)
	for {
		err := s.confirmOld(a)
		if err == nil {
			return
		}
		if errors.Is(err, cas.ErrNotFound) || errors.Is(err, action.ErrMalformed) {
			s.config.Log.Warn("a direct answer from before the start cannot be confirmed", "action", a.Client, "why", err)
			s.closeDirect(a, Outcome{})
			return
		}
		if !retry.Pause(s.ctx, time.Second) {
			return
		}
	}
}

func (s *Server) confirmOld(a *DirectAnswer) error {
	raw, err := s.read(s.ctx, a.Client, cas.MaxActionBytes)
	if err != nil {
		return err
	}
	of, err := action.CommandDigest(raw)
	if err != nil {
		return err
	}
	command, err := s.read(s.ctx, of, cas.MaxCommandBytes)
	if err != nil {
		return err
	}
	p, err := Prepare(s.ctx, s.dirs, raw, command)
	if err != nil {
		return err
	}
	given, _, err := s.compose(s.ctx, p.Action, rowEnd{direct: a, manifest: a.Manifest})
	if err != nil {
		return err
	}
	s.confirm(p, raw, request{named: named{action: a.Client}}, given, s.shifts.afterwards(p, kindOf(nil, p.Action), a))
	return nil
}

// quiet reports whether few actions wait for the farm.
func (g *gatherer) quiet() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.waiting)+g.rows < directBelow
}

// afterwards has the farm build an action that has a direct answer, and returns the answer as the action's
// end. Nobody waits for such a shift, so it begins when it is full, or after the length of a shift.
func (g *gatherer) afterwards(p *Prepared, kind string, a *DirectAnswer) rowEnd {
	r := &row{Prepared: p, kind: kind, most: action.MaxRows, last: make(chan rowEnd, 1)}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.told == nil || !g.told.take(r, a.Took, shiftLength) {
		g.buildTold()
		l := new(load)
		l.take(r, a.Took, shiftLength)
		g.told = l
		time.AfterFunc(shiftLength, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.told == l {
				g.buildTold()
			}
		})
	}
	return rowEnd{direct: a, manifest: a.Manifest, log: a.Log, last: r.last}
}

// buildTold begins the shift of the rows that have direct answers; g.mu is held.
func (g *gatherer) buildTold() {
	if l := g.told; l != nil && g.server.ctx.Err() == nil {
		g.server.work.Go(func() { g.build(l.rows, func() {}) })
	}
	g.told = nil
}
