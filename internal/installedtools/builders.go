package installedtools

import (
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Builders returns the names of the workers that may get a pool's builds without an image, by their tool class.
func Builders(info *gavelv1.InfoResponse, pool *gavelv1.Pool, workers []*client.Worker) (map[string][]string, error) {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return nil, err
	}
	rules := build.Rules(info.Rules)
	return take(rules, &g.Params, buildsize.Rules(pool), workers).builders(rules, workers), nil
}

func (c *census) builders(rules build.Rules, workers []*client.Worker) map[string][]string {
	names := map[string][]string{}
	for _, x := range workers {
		w := build.Worker{Pool: x.Pool, Operator: x.Operator, Class: x.Class, Platforms: x.Platforms}
		class := build.ToolClass(w.Class)
		if len(c.domains[class]) == 0 || x.State == client.WorkerRemoved || !w.In(c.pool) || !w.Offers(build.PlatformHost) {
			continue
		}
		if c.getsBuilds(class) || !rules.Has(build.RuleOneClass) {
			names[class] = append(names[class], x.Name)
		}
	}
	return names
}
