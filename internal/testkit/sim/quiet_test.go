package sim

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A quiet leader writes no ticks, so the farm time in the state lags. Commands and clients must not notice.
func TestFarmTimeIsRightAfterAQuietTime(t *testing.T) {
	if ranApart(t) {
		return
	}
	inBubble(t, func(t *testing.T, dir string) {
		ctx, random := t.Context(), rand.New(rand.NewPCG(1, 0))
		s := &simulation{random: random, farm: must(found(dir, random, 1, 1, 0, 0))}
		defer s.close()
		n, w := s.farm.nodes[0], s.farm.workers[0]
		n.start()
		must(0, s.ready())
		c := must(s.farm.dial(ctx, w.host, w.signer, 0))
		defer c.Close()
		must(c.Do(ctx, build.TypeRegister, &build.Register{
			Key: w.signer.Public, Name: w.name, Pool: w.pool, Operator: w.operator, Machine: "machine-" + w.name, Class: "linux/amd64",
			Platforms: []string{"host"}, Slots: 1, Stake: w.stake, Sandbox: build.Sandbox{Profiles: []build.Profile{{Number: 1}}},
		}))
		// withdraw returns the farm time at which the farm has taken a withdrawal.
		withdraw := func() (now int64) {
			must(c.Do(ctx, build.TypeStake, &build.Stake{Amount: -escrow.One}))
			n.machine().Read(func(st *raftfsm.State) { now = st.Now() })
			return now
		}
		first, began := withdraw(), time.Now()
		check := func(what string, now int64) {
			t.Helper()
			if off := time.Since(began) - time.Duration(now-first)*time.Millisecond; off.Abs() > 10*time.Second {
				t.Errorf("%s is %v behind", what, off)
			}
		}
		time.Sleep(20 * time.Minute)
		index, _ := n.machine().Applied()
		n.machine().Read(func(st *raftfsm.State) {
			if lag := time.Since(began) - time.Duration(st.Now()-first)*time.Millisecond; lag < 5*time.Minute {
				t.Errorf("the state lags by only %v, which no command would notice", lag)
			}
		})
		check("the reported time", must(c.Info(ctx)).FarmMillis)
		if after, _ := n.machine().Applied(); after != index {
			t.Errorf("asking for the time has added %d entries", after-index)
		}
		check("a withdrawal's time", withdraw())
		var saved monthstate.State
		must(0, wire.Decode(must(c.Published(ctx, monthstate.Path(began), monthstate.MaxBytes)), &saved))
		if epochs := must(raftfsm.ResumeReplay(s.farm.genesis, saved.Snapshot)).State().Evidence(); epochs.Epochs != saved.Epoch || epochs.First != 0 {
			t.Errorf("the month's state of epoch %d is at %+v", saved.Epoch, epochs)
		}

		time.Sleep(time.Minute)
		n.stop()
		<-n.ended
		must(0, os.Rename(n.dir(n.lives), n.dir(n.lives+1)))
		n.start()
		time.Sleep(5 * time.Second)
		check("the time after a planned restart", withdraw())
	})
}
