package newfarm

import (
	"testing"

	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/worker"
)

func TestAFarmWithTheWeakSandboxKeepsToItself(t *testing.T) {
	for _, c := range []struct {
		sandbox, listen string
		valid           bool
	}{
		{"process", "127.0.0.1:7300", true}, {"process", "localhost:0", true},
		{"process", "0.0.0.0:7300", false}, {"process", "192.0.2.1:7300", false}, {"native,process", "127.0.0.1:7300", false},
	} {
		s := &Settings{Coordinators: 1, Workers: 3, Sandbox: c.sandbox, Listen: c.listen}
		if err := s.Validate(); (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
	g, err := newGenesis(&Settings{Sandbox: trialfarm.Sandbox})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range g.Pools {
		if !p.TakesClass(trialfarm.Class+"/host-5e1f0c22") || p.TakesClass("linux/amd64/v3/cpu-1f00ab34/6.1/native/host-5e1f0c22") {
			t.Errorf("pool %s has the class %q", p.Name, p.Class)
		}
	}
}

// Flat prices near the validators' fee hid that the winner of an auction earned less than its losers.
func TestATrialFarmsWorkersAskDifferentRatesAndNoFlatPrice(t *testing.T) {
	asked := map[worker.Amount]bool{}
	for i := 1; i <= maxUpWorkers; i++ {
		c := WorkerConfig("", settings(), i)
		if c.Price != nil || asked[*c.Rate] || escrow.Credits(*c.Rate) >= build.DefaultSpotRate {
			t.Errorf("%s has the price %v and the rate %v", c.Name, c.Price, *c.Rate)
		}
		asked[*c.Rate] = true
	}
}

func TestANewFarmsAuctioneerGetsAHundredthOfACredit(t *testing.T) {
	if g, err := newGenesis(settings()); err != nil || g.Params.AuctioneerFee != 10_000 {
		t.Errorf("the genesis is %+v (%v)", g, err)
	}
}
