// Package bidbatch batches a worker's answers to auctions: bids, passes and reveals. Answers that arrive while a command
// is in flight are sent together in the next command, so a busy farm checks one signature for many bids. A lone answer
// is sent at once. No answer is delayed so long that it could miss its deadline.
package bidbatch

import (
	"context"
	"slices"
	"sync"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These are the longest times for which an answer waits for the command in flight. They are well below the deadlines:
// bidding lasts 300 ms, and a late reveal is fined after 2 s.
const (
	bidTimeout    = 20 * time.Millisecond
	revealTimeout = 250 * time.Millisecond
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

// answer is a bid, pass or reveal that waits in a call of Send.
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
	go s.sendBatchWith(own)
	select {
	case err := <-own.outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendBatchWith sends the caller's answer, the argument `own`, in one command with other waiting answers. It first
// waits until no command is in flight, but no longer than bidTimeout or revealTimeout. It sends nothing if another
// call has meanwhile taken the caller's answer along.
func (s *Sender) sendBatchWith(own *answer) {
	timeout := bidTimeout
	if own.kind == build.TypeReveal {
		timeout = revealTimeout
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-time.After(timeout):
	}
	taken := s.takeBatch(own)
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

// takeBatch removes a batch of answers (bids, passes and reveals) from the queue, and returns it. The batch has the
// caller's answer, the argument `own`, followed by the oldest other answers. The result is nil if the caller's answer
// has already left the queue.
func (s *Sender) takeBatch(own *answer) []*answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(a *answer) bool { return a.ctx.Err() != nil })
	at := slices.Index(s.waiting, own)
	if at < 0 {
		return nil
	}
	s.waiting = slices.Delete(s.waiting, at, at+1)
	others := min(len(s.waiting), build.MaxJoint-1)
	taken := append([]*answer{own}, s.waiting[:others]...)
	s.waiting = slices.Delete(s.waiting, 0, others)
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
