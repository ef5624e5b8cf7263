// Package joint sends a worker's answers to auctions. Answers that come while a command is under way share the next one, so a
// busy farm checks one signature for many bids. An answer that comes alone is sent at once, as a command of its own.
package joint

import (
	"context"
	"slices"
	"sync"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Farm signs and sends commands. api.Client implements it.
type Farm interface {
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
}

// Sender sends the answers of one worker. It is safe for concurrent use.
type Sender struct {
	farm  Farm
	rules func() build.Rules
	turn  chan struct{} // has a token while a command is under way

	mu      sync.Mutex
	waiting []*answer // guarded by mu; oldest first
}

// answer is one call of Send.
type answer struct {
	ctx     context.Context // ends when the caller has stopped waiting
	kind    build.Type
	payload wire.Record
	outcome chan error // buffered; gets one value if a command took the answer along
}

// NewSender returns a Sender that sends to farm. rules returns the farm's present rules.
func NewSender(farm Farm, rules func() build.Rules) *Sender {
	return &Sender{farm: farm, rules: rules, turn: make(chan struct{}, 1)}
}

// Send sends a bid, a pass or a reveal, and returns when the farm has applied it. The errors are those of api.Client.Do.
func (s *Sender) Send(ctx context.Context, kind build.Type, payload wire.Record) error {
	if !s.rules().Has(build.RuleJointAnswers) {
		_, err := s.farm.Do(ctx, kind, payload)
		return err
	}
	own := &answer{ctx, kind, payload, make(chan error, 1)}
	s.mu.Lock()
	s.waiting = append(s.waiting, own)
	s.mu.Unlock()
	go s.sendWaiting()
	select {
	case err := <-own.outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendWaiting waits for its turn, and sends the answers that wait then, if there are any.
func (s *Sender) sendWaiting() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	taken := s.take()
	ctx, cancel := whileWanted(taken)
	defer cancel()
	switch len(taken) {
	case 0:
	case 1:
		_, err := s.farm.Do(ctx, taken[0].kind, taken[0].payload)
		taken[0].outcome <- err
	default:
		s.sendJoint(ctx, taken)
	}
}

// take returns the oldest answers whose callers still wait.
func (s *Sender) take() []*answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(a *answer) bool { return a.ctx.Err() != nil })
	taken := slices.Clone(s.waiting[:min(len(s.waiting), build.MaxJoint)])
	s.waiting = slices.Delete(s.waiting, 0, len(taken))
	return taken
}

// whileWanted returns a context that ends when the callers of all answers have stopped waiting.
func whileWanted(answers []*answer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		for _, a := range answers {
			select {
			case <-a.ctx.Done():
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}

func (s *Sender) sendJoint(ctx context.Context, answers []*answer) {
	var m build.Joint
	for _, a := range answers {
		m.Answers = append(m.Answers, build.JointAnswer{Type: a.kind, Payload: wire.Encode(a.payload)})
	}
	receipt, err := s.farm.Do(ctx, build.TypeJoint, &m)
	for i, a := range answers {
		switch {
		case err != nil:
			a.outcome <- err
		case build.Code(receipt.Subject[i]) != build.Done:
			a.outcome <- &api.RefusedError{Code: build.Code(receipt.Subject[i])}
		default:
			a.outcome <- nil
		}
	}
}
