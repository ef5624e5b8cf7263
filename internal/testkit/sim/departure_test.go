package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/display"
	"gavel/internal/testkit/longtest"
	genuine "gavel/worker"
)

// A drain of one of six operators once made a pool refuse every build, and gave no warning. The pools here have the sizes
// that UPGRADING.md gives for an upgrade without a pause: 4 machines, and 7 operators.
func TestACommandWarnsBeforeAPoolFallsBelowItsMinimum(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		ctx, cancel := context.WithCancel(context.Background())
		c := &clinic{world: &world{sites: &sites{simulation: &simulation{random: rand.New(rand.NewPCG(seed, 0))}, ctx: ctx}, t: t}}
		defer func() {
			cancel()
			c.running.Wait()
			c.close()
		}()
		c.open(dir)
		time.Sleep(noticing)
		c.switchRules()
		time.Sleep(noticing)
		house, admin := []string{poolHouse}, c.keyOf("admin")
		undo := func(p *patient, key string) { c.mustRun("worker", "drain", p.name, "--undo", "--key", key) }

		c.house[0].rebootWith(func() { c.house[0].tools = genuine.SandboxOCI })
		time.Sleep(noticing)
		if said := c.mustRun("worker", "drain", c.house[1].name, "--key", admin); !strings.Contains(said.text, "too few workers with the same tools") {
			t.Errorf("the drain of one of three workers with the same tools:\n%s", said.text)
		}
		undo(c.house[1], admin)

		for _, ward := range []struct {
			patients []*patient
			pools    []string
		}{{c.house, house}, {c.market, c.priced}} {
			spare, needed := ward.patients[0], ward.patients[1]
			c.takeOut(ward.pools, false, "worker", "drain", spare.name, "--key", admin)
			for _, key := range []string{admin, c.keyOf(needed.name)} {
				c.takeOut(ward.pools, true, "worker", "drain", needed.name, "--key", key)
				undo(needed, key)
				time.Sleep(noticing)
			}
		}

		c.takeOut(house, true, "worker", "remove", c.house[1].name, "--key", c.keyOf(c.house[1].name))
		undo(c.house[0], admin)
		c.takeOut(house, true, "worker", "drain", c.house[2].name, "--detach", "--key", admin)

		unstaker := c.market[1].name
		flat := []string{"batch", "lease"} // a spot pool goes on with a stake of 10, because gavel submit declares a shorter time
		c.takeOut(flat, true, "worker", "unstake", unstaker, "--keep", "10", "--key", c.keyOf(unstaker))
		undo(c.market[0], admin)
		time.Sleep(noticing)
		c.takeOut(flat, true, "keys", "revoke", c.market[2].name, "--key", admin)
	})
}

// takeOut runs a command that takes a worker out. The command must begin with a warning exactly if it stops the pools.
func (c *clinic) takeOut(pools []string, stops bool, args ...string) {
	c.t.Helper()
	said := c.mustRun(args...).text
	lines := strings.Split(said, "\n")[1:]
	if strings.HasPrefix(lines[0], "warning: without ") != stops {
		c.t.Errorf("want a warning first: %t\n%s", stops, said)
	}
	time.Sleep(noticing)
	for _, pool := range pools {
		warned := slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "pool "+pool+" falls below its minimum") })
		if a := c.compare(pool); warned != stops || (a.CanBuild != display.AbilityYes) != stops {
			c.t.Errorf("%s, after:\n%s", a.Says, said)
		}
	}
}
