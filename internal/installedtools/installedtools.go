// Package installedtools reports which machines get builds without an image. That depends on their tool class, the
// group of machines with the same installed tools. It counts the workers that are present now, assumes the default
// number of validators, and ignores stakes.
package installedtools

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/base/printable"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// census counts, for each tool class in a pool, the domains (independent operators or machines) that have those tools.
type census struct {
	params  *build.Params
	pool    *build.Pool
	domains map[string]map[string]bool // by class
	all     map[string]bool
	// present is the set of all independent parties (operators or machines) that count when the risk of collusion is
	// computed. It includes parties that take only builds with an image. It is nil unless the pool is private and the
	// farm's rules have build.RuleOddsKept.
	present map[string]bool
}

func take(rules build.Rules, params *build.Params, pool *build.Pool, workers []*client.Worker) *census {
	c := &census{params: params, pool: pool, domains: map[string]map[string]bool{}, all: map[string]bool{}}
	if pool.Lane == build.LaneHouse && rules.Has(build.RuleOddsKept) {
		c.present = map[string]bool{}
	}
	for _, x := range workers {
		if pool.Lane != build.LaneHouse && len(x.LeftOut) > 0 {
			continue // it does not give the sandbox profile
		}
		w := build.Worker{Pool: x.Pool, Operator: x.Operator, Machine: x.Machine, Class: x.Class, Platforms: x.Platforms}
		class := build.ToolClass(w.Class)
		if c.present != nil && w.In(pool) && x.State != client.WorkerAbsent && x.State != client.WorkerRemoved {
			c.present[w.DomainIn(pool)] = true
		}
		if w.In(pool) && w.Offers(build.PlatformHost) && (x.State == client.WorkerIdle || x.State == client.WorkerBusy) {
			if c.domains[class] == nil {
				c.domains[class] = map[string]bool{}
			}
			c.domains[class][w.DomainIn(pool)], c.all[w.DomainIn(pool)] = true, true
		}
	}
	return c
}

// validators returns how many validators a build of a tool class gets. ok is false if no number of validators keeps the
// risk of collusion within the farm's limit.
func (c *census) validators(class string) (n int, ok bool) {
	if c.present == nil {
		return client.DefaultValidators, true
	}
	d := assurance.NewDraw(len(c.present), client.DefaultValidators, c.params.GammaPPM, c.params.PMaxPPM)
	d.Others = len(c.domains[class]) - 1
	return d.Validators(build.MaxSeats)
}

// large reports whether enough machines have the given tool class to get builds without an image. A tool class is a
// group of machines with the same installed tools.
//
// In a small class, the default number of validators may leave too high a risk of collusion. Such a class counts as
// large only if no other class is larger.
func (c *census) large(class string) bool {
	size := len(c.domains[class])
	if !c.pool.LargeEnough(c.params, client.DefaultValidators, size, len(c.all)) {
		return false
	}
	if n, ok := c.validators(class); ok && n == client.DefaultValidators {
		return true
	}
	return !slices.ContainsFunc(slices.Collect(maps.Values(c.domains)), func(other map[string]bool) bool { return len(other) > size })
}

// describeClass returns a sentence about a tool class, a group of machines with the same installed tools. The sentence
// says how many of the pool's operators or machines have these tools, and which builds they get.
func (c *census) describeClass(class string) string {
	work := "they get builds with and without an image"
	validators, ok := c.validators(class)
	switch {
	case c.large(class) && !ok:
		work += ". So few could all collude, so results without an image fail a strict check: give more machines the same tools"
	case c.large(class) && validators > client.DefaultValidators:
		work += fmt.Sprintf(". The class is small, so a build without an image gets %d validators", validators)
	case len(c.domains) == 1 || c.large(class):
	case slices.ContainsFunc(slices.Collect(maps.Keys(c.domains)), c.large):
		work = "that is too few, so they get only builds with an image"
	default:
		work = "no class is large enough, so all classes share the builds without an image. If their results differ, nobody is paid or fined"
	}
	return fmt.Sprintf("in pool %s, the tools %s are those of %d of %s: %s", c.pool.Name, printable.Text(class), len(c.domains[class]), words.Count(len(c.all), c.pool.Domain.String()), work)
}

// censuses counts, in each pool that has workers of its own, how many operators or machines have each set of installed
// tools. It returns nothing if the farm's rules do not group workers by their tools.
func censuses(ctx context.Context, f *client.Farm, workers func(firstPool string) []*client.Worker) (all []*census, _ error) {
	info, err := f.Info(ctx)
	if err != nil || !build.Rules(info.Rules).Has(build.RuleOneClass) {
		return nil, err
	}
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return nil, err
	}
	list := workers(buildsize.WorkersPool(info.Pools))
	for _, p := range info.Pools {
		if slices.ContainsFunc(list, func(w *client.Worker) bool { return w.Pool == p.Name }) {
			all = append(all, take(build.Rules(info.Rules), &g.Params, buildsize.Rules(p), list))
		}
	}
	return all, nil
}

// Foretell returns a sentence about which builds a machine with self's tool class would get, or "" if the farm's rules
// have no tool classes. If the farm already lists a worker with self's ID, self replaces it in the count. If self has
// no pool, the default pool is assumed.
func Foretell(ctx context.Context, f *client.Farm, self client.Worker) (string, error) {
	workers, err := f.Workers(ctx)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(workers, func(w *client.Worker) bool { return w.ID == self.ID }); i >= 0 {
		self.Pool, self.Operator, self.Machine = workers[i].Pool, workers[i].Operator, workers[i].Machine
		workers = slices.Delete(workers, i, i+1)
	}
	self.State, self.Platforms = client.WorkerIdle, []string{build.PlatformHost}
	all, err := censuses(ctx, f, func(firstPool string) []*client.Worker {
		self.Pool = cmp.Or(self.Pool, firstPool)
		return append(workers, &self)
	})
	if i := slices.IndexFunc(all, func(c *census) bool { return c.pool.Name == self.Pool }); i >= 0 && len(all[i].all) > 0 {
		return "with this machine " + all[i].describeClass(build.ToolClass(self.Class)), nil
	}
	return "", err
}

// Differences returns a line for each tool class of each pool whose workers have more than one class.
func Differences(ctx context.Context, f *client.Farm, workers []*client.Worker) (lines []string, _ error) {
	all, err := censuses(ctx, f, func(string) []*client.Worker { return workers })
	for _, c := range all {
		for _, class := range slices.Sorted(maps.Keys(c.domains)) {
			if len(c.domains) > 1 {
				lines = append(lines, c.describeClass(class))
			}
		}
	}
	return lines, err
}

// getsBuilds reports whether the machines of a tool class, which have the same installed tools, get any builds without
// an image. Normally only large classes get such builds. If no class is large enough, all classes share them.
func (c *census) getsBuilds(class string) bool {
	return c.large(class) || !slices.ContainsFunc(slices.Collect(maps.Keys(c.domains)), c.large)
}

// NoteLosers marks the workers that would lose their builds without an image if the farm switched to the rules version
// `to`. That happens if too few machines have the same tools. The reason is appended to each such worker's field
// LeftOut.
func NoteLosers(info *gavelv1.InfoResponse, to build.Rules, workers []*client.Worker) error {
	if !to.Has(build.RuleOneClass) {
		return nil
	}
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return err
	}
	for _, p := range info.Pools {
		if !p.Closed {
			noteLosersOf(buildsize.Rules(p), &g.Params, build.Rules(info.Rules), to, workers)
		}
	}
	return nil
}

func noteLosersOf(pool *build.Pool, params *build.Params, from, to build.Rules, workers []*client.Worker) {
	before, after := take(from, params, pool, workers), take(to, params, pool, workers)
	lost := map[string]bool{}
	for class := range after.domains {
		lost[class] = !after.getsBuilds(class) && (!from.Has(build.RuleOneClass) || before.getsBuilds(class))
	}
	for _, x := range workers {
		w := build.Worker{Pool: x.Pool, Operator: x.Operator, Class: x.Class, Platforms: x.Platforms}
		if lost[build.ToolClass(w.Class)] && w.In(pool) && w.Offers(build.PlatformHost) {
			x.LeftOut = append(x.LeftOut, fmt.Sprintf("gets only builds with an image from pool %s, because too few %ss have its tools: give it the tools of the others", pool.Name, pool.Domain))
		}
	}
}
