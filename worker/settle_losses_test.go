package worker

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func lossOf(index uint64, amount int64, kind string) *gavelv1.Loss {
	return &gavelv1.Loss{Index: index, Amount: amount, Kind: kind, Reason: "it overslept", Build: []byte{0xab, 0xcd}, Differs: kind == "slash"}
}

func TestEachLossIsLoggedOnce(t *testing.T) {
	b := newBench(t, nil)
	first, second := lossOf(5, 250_000, "fine"), lossOf(9, 3_000_000, "slash")
	suspended := &gavelv1.Standing{Index: 9, Stake: 1, StakeNeeded: 2, Losses: []*gavelv1.Loss{first, second}, SuspendedBy: []byte{0xef}}
	b.w.updateStake(&gavelv1.Standing{Index: 6, Stake: 3_000_001, Losses: []*gavelv1.Loss{first}}, false)
	b.restart()
	b.w.updateStake(suspended, false)
	b.w.updateStake(&gavelv1.Standing{Index: 6, Stake: 3_000_001, Losses: []*gavelv1.Loss{first}}, false) // from a coordinator that lags
	b.w.updateStake(suspended, false)
	for text, want := range map[string]int{
		`msg="lost stake" credits=0.25 kind=fine why="it overslept" build=abcd see="gavel status abcd --farm `: 1,
		`msg="lost stake" credits=3 kind=slash why="it overslept" build=abcd see="gavel diff abcd --farm `:     1,
		"msg=suspended": 1, "stake is too small": 1, "has fallen": 0, "has risen": 0,
	} {
		if got := strings.Count(b.log.String(), text); got != want {
			t.Errorf("the log has %q %d times, want %d", text, got, want)
		}
	}
}

func TestRefill(t *testing.T) {
	type step struct {
		stake, earnings int64
		loss            *gavelv1.Loss
		refill          escrow.Credits
	}
	fine := func(amount int64) *gavelv1.Loss { return lossOf(0, amount, "fine") }
	for name, steps := range map[string][]step{
		"as earnings come, up to the stake before": {{90, 0, fine(10), 0}, {90, 4, nil, 4}, {94, 0, nil, 0}, {94, 50, nil, 6}, {100, 44, nil, 0}},
		"not after a slash":                        {{90, 0, fine(10), 0}, {70, 50, lossOf(0, 20, "slash"), 0}, {65, 50, fine(5), 0}},
		"again when the owner has staked since":    {{80, 50, lossOf(0, 20, "slash"), 0}, {85, 50, nil, 0}, {82, 50, fine(3), 3}},
		"not what the owner has withdrawn":         {{90, 0, fine(10), 0}, {40, 50, nil, 0}, {38, 50, fine(2), 2}},
		"not what the owner has put back":          {{90, 0, fine(10), 0}, {97, 50, nil, 3}, {200, 50, nil, 0}},
		"a debt too":                               {{-5, 500, fine(105), 105}},
	} {
		b := newBench(t, nil)
		b.w.updateStake(&gavelv1.Standing{Index: 1, Stake: 100}, false)
		for i, s := range steps {
			m := &gavelv1.Standing{Index: uint64(i + 2), Stake: s.stake, Earnings: s.earnings}
			if s.loss != nil {
				s.loss.Index, m.Losses = m.Index, []*gavelv1.Loss{s.loss}
			}
			b.w.updateStake(m, false)
			b.restart()
			b.w.updateStake(m, false)
			if b.w.stakeState.refill != s.refill {
				t.Errorf("%s, step %d: it refills %d, want %d", name, i+1, b.w.stakeState.refill, s.refill)
			}
		}
	}
}

func TestRefillIsSentUnlessItIsOff(t *testing.T) {
	full := &gavelv1.Standing{Index: 1, Stake: 100}
	fined := &gavelv1.Standing{Index: 2, Stake: 90, Earnings: 50, Losses: []*gavelv1.Loss{lossOf(2, 10, "fine")}}
	b := newBench(t, nil)
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Standing: full}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Standing: fined}
	b.farm.await(t, "the refill", func() bool { return len(b.farm.of(build.TypeStake)) == 1 })
	if m := b.farm.of(build.TypeStake)[0].(*build.Stake); m.Amount != 10 {
		t.Errorf("it refills %d", m.Amount)
	}
	sent := b.w.askedRefill(nil)[0].key
	b.restart()
	b.w.updateStake(&gavelv1.Standing{Index: 3, Stake: 90, Earnings: 60}, false) // from a coordinator that has not seen the refill
	if again := b.w.askedRefill(nil)[0].key; again != sent {
		t.Error("a repeated refill has another request id")
	}

	b.w.updateStake(&gavelv1.Standing{Index: 4, Stake: 90, Earnings: 60, Withdrawing: true}, false)
	if len(b.w.askedRefill(nil)) > 0 {
		t.Error("a refill takes the owner's withdrawal back")
	}

	off := newBench(t, func(c *Config) { c.RefillStake = new(false) })
	off.w.updateStake(full, false)
	off.w.updateStake(fined, false)
	if len(off.w.askedRefill(nil)) > 0 {
		t.Error("it refills although refill_stake is false")
	}
}
