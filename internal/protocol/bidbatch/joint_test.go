package bidbatch

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// slowFarm answers a command when the test says so. It refuses the passes of builds with an odd first byte.
type slowFarm struct {
	proceed chan error
	sizes   chan int // of the commands that have come; a single answer has size 0
}

func (f slowFarm) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	r := &gavelv1.Receipt{Subject: make([]byte, 32)}
	var m build.Joint
	if kind == build.TypeJoint {
		if err := wire.Decode(wire.Encode(payload), &m); err != nil {
			return nil, err
		}
	}
	for i, a := range m.Answers {
		if a.Payload[0]%2 == 1 {
			r.Subject[i] = byte(build.CodeWrongState)
		}
	}
	f.sizes <- len(m.Answers)
	select {
	case err := <-f.proceed:
		return r, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// begin sends n passes, one after the other, and returns the channels of their outcomes.
func begin(ctx context.Context, s *Sender, n int) (outcomes []chan error) {
	for i := range n {
		outcome := make(chan error, 1)
		go func() { outcome <- s.Send(ctx, build.TypePass, &build.Pass{Build: build.ID{byte(i)}}) }()
		synctest.Wait()
		outcomes = append(outcomes, outcome)
	}
	return outcomes
}

func senderUnder(rules build.Rules) (*Sender, slowFarm) {
	f := slowFarm{make(chan error), make(chan int, 100)}
	return NewSender(f, func() build.Rules { return rules }), f
}

func (f slowFarm) came() (sizes []int) {
	synctest.Wait()
	for len(f.sizes) > 0 {
		sizes = append(sizes, <-f.sizes)
	}
	return sizes
}

func TestAnswersThatWaitShareACommandAndKeepTheirOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := senderUnder(build.RulesFair)
		outcomes := begin(t.Context(), s, 1+build.MaxJoint+2)
		lost := errors.New("no coordinator answers")
		for _, err := range []error{nil, nil, lost} {
			f.proceed <- err
		}
		if got := f.came(); !slices.Equal(got, []int{0, build.MaxJoint, 2}) {
			t.Fatalf("the commands had %v answers", got)
		}
		for i, outcome := range outcomes {
			err := <-outcome
			refusal, refused := errors.AsType[*api.RefusedError](err)
			switch {
			case i > build.MaxJoint && errors.Is(err, lost):
			case i <= build.MaxJoint && i%2 == 0 && err == nil:
			case i <= build.MaxJoint && i%2 == 1 && refused && refusal.Code == build.CodeWrongState:
			default:
				t.Errorf("answer %d: %v", i, err)
			}
		}
	})
}

func TestOlderRulesGetEachAnswerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := senderUnder(build.RulesShared)
		begin(t.Context(), s, 3)
		if got := f.came(); !slices.Equal(got, []int{0, 0, 0}) {
			t.Errorf("the commands had %v answers", got)
		}
	})
}

func TestACallerThatLeavesStopsOnlyItsOwnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := senderUnder(build.RulesFair)
		first, leaveFirst := context.WithCancel(t.Context())
		second, leaveSecond := context.WithCancel(t.Context())
		begin(first, s, 2) // one is under way, and one waits
		begin(second, s, 1)
		stays := begin(t.Context(), s, 1)[0]
		leaveFirst()
		if got := f.came(); !slices.Equal(got, []int{0, 2}) {
			t.Fatalf("the commands had %v answers", got)
		}
		leaveSecond()
		synctest.Wait()
		f.proceed <- nil
		if err := <-stays; err != nil {
			t.Error(err)
		}
	})
}

// A bid once waited for the receipt of the command before it. Far from the farm it then missed the time for bids.
func TestAnAnswerDoesNotWaitLongForASlowCommand(t *testing.T) {
	for kind, timeout := range map[build.Type]time.Duration{build.TypeBid: bidTimeout, build.TypeReveal: revealTimeout} {
		synctest.Test(t, func(t *testing.T) {
			s, f := senderUnder(build.RulesFair)
			begin(t.Context(), s, 1)
			go func() { _ = s.Send(t.Context(), kind, &build.Pass{}) }() // ends with the test
			time.Sleep(timeout - time.Millisecond)
			if got := f.came(); len(got) != 1 {
				t.Errorf("%v: %d commands before its timeout is over", kind, len(got))
			}
			time.Sleep(time.Millisecond)
			if got := f.came(); len(got) != 1 {
				t.Errorf("%v: %d more commands when its timeout is over", kind, len(got))
			}
		})
	}
}
