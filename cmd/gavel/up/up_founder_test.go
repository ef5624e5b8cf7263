package up

import (
	"regexp"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/files"
)

// The first machine counted the sellers, and said "the farm can build" although none had a stake.
func TestTheFirstMachineSaysWhatTheFarmLacks(t *testing.T) {
	sellers := func(stakes ...int64) (all []*gavelv1.Worker) {
		for i, stake := range stakes {
			all = append(all, &gavelv1.Worker{Name: string(rune('a' + i)), Operator: string(rune('A' + i)), Pool: "default", Stake: stake, StakeNeeded: 14})
		}
		return all
	}
	for want, workers := range map[string][]*gavelv1.Worker{
		"it lacks 6 sellers": nil,
		"it lacks 5 sellers, and it waits for the deposit and the stake of b":   sellers(14, 0),
		"it lacks 1 seller, and it waits for the deposit and the stake of a, f": sellers(0, 14, 14, 14, 14, 13),
		"the farm's own reason": sellers(14, 14, 14, 14, 14, 14),
	} {
		c := &census{workers: workers, takesBuilds: true, ability: &gavelv1.PoolAbility{CanBuild: display.AbilityNo, Why: "the farm's own reason"}}
		if got := new(newcomers).lacks(c); got != want || c.canBuild() {
			t.Errorf("the farm lacks %q, want %q; it can build: %t", got, want, c.canBuild())
		}
	}
}

// The printed steps left out the treasurer's key, without which a restored farm pays nobody.
func TestThePrintedStepsSaveTheTreasurersKeyIfTheMachineHasIt(t *testing.T) {
	for key, want := range map[string]string{"keys/admin": "admin.key requester.key", "keys/treasurer": "admin.key requester.key treasurer.key"} {
		var said strings.Builder
		n := &newcomers{dir: farmdir.Dir(t.TempDir()), term: &cli.Terminal{Out: &said, Err: &said}}
		files.Write(t, string(n.dir), map[string]string{key: ""})
		n.sayKeys()
		if got := regexp.MustCompile(`\w+\.key`).FindAllString(said.String(), -1); strings.Join(got, " ") != want {
			t.Errorf("with %s the steps are %q, want the files %s", key, said.String(), want)
		}
	}
}

// One of six sellers asked more than validators earn, and the first machine did not say who.
func TestTheFirstMachineNamesASellerWhoAsksTooMuch(t *testing.T) {
	c := &census{pool: &gavelv1.Pool{SpotRate: 20_000}, ability: &gavelv1.PoolAbility{Why: "too few validators"}}
	for name := range strings.FieldsSeq("ada bea cal dan eve flo") {
		c.workers = append(c.workers, &gavelv1.Worker{Name: name, Operator: name, Pool: "default", Stake: 100})
	}
	c.workers[0].LeftOut = []string{display.WhyRateTooHigh("other", 15_000, 10_000)}
	c.workers[5].LeftOut = []string{display.WhyRateTooHigh("default", 30_000, 20_000)}
	if got, want := new(newcomers).lacks(c), "it lacks 1 seller, and it waits for flo to start again with --rate 0.02 or less"; !strings.HasPrefix(got, want) {
		t.Errorf("the farm lacks %q, want %q", got, want)
	}
}

func TestASellerCountsOnceAndOnlyWhileSheWorks(t *testing.T) {
	workers := []*gavelv1.Worker{
		{Operator: "ada", Pool: "default", Stake: 100}, {Operator: "ada", Pool: "default", Stake: 100},
		{Operator: "bea", Pool: "default", Stake: 100, Absent: true}, {Operator: "cal", Pool: "default", Stake: 100, Draining: true},
		{Operator: "dan", Pool: "other", Stake: 100}, {Operator: "eve", Pool: "default"},
	}
	if got := lackingSellers(workers); got != 5 {
		t.Errorf("the market lacks %d sellers, want 5", got)
	}
}
