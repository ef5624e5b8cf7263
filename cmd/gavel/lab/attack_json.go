package lab

import (
	"math"

	"gavel/internal/lab/attack"
	"gavel/raftfsm/build"
)

// attackReport is the output of gavel lab attack --json. Amounts are micro-credits per simulated play. Totals are
// exact, and errors are the half-widths of 95 % confidence intervals.
type attackReport struct {
	Workers int          `json:"workers"`
	Rules   build.Rules  `json:"rules"`
	Seed    uint64       `json:"seed"`
	PMaxPPM uint32       `json:"p_max_ppm"`
	Farms   []attackFarm `json:"farms"`
}

type attackFarm struct {
	Lane      string       `json:"lane"`
	Colluders int          `json:"colluders"`
	Plays     int64        `json:"plays"`
	Finds     []attackFind `json:"finds"`
	// Breaches are the strategies that exceed one of the farm's promised limits, one strategy of each kind.
	Breaches []attackFind `json:"breaches,omitempty"`
}

type attackFind struct {
	Goal       string       `json:"goal"`
	Strategy   string       `json:"strategy"` // empty: nothing is better than honest play
	Steps      []string     `json:"steps"`
	Plays      int          `json:"plays"`
	Profit     attackAmount `json:"profit"`
	Workers    attackAmount `json:"workers_lost"`
	Requesters attackAmount `json:"requesters_lost"`
	// Income is the amount that the coalition's workers earn in one play if they are honest, before their costs.
	Income int64 `json:"honest_income"`
	// Griefing is the victims' loss for each credit that the coalition spends. It is omitted if the coalition spends
	// nothing, or if the attack's goal has no victims.
	Griefing *float64 `json:"griefing,omitempty"`
	Forged   int      `json:"forged"`
	Passed   int      `json:"passed"`
	PassLow  float64  `json:"pass_low"`
	PassHigh float64  `json:"pass_high"`
	Replay   string   `json:"replay,omitempty"`
}

type attackAmount struct {
	Total int64 `json:"total"`
	Mean  int64 `json:"mean"`
	Error int64 `json:"error"`
}

func attackReportOf(p *attack.Campaign, results []attack.Result) *attackReport {
	params := build.DefaultParams()
	out := &attackReport{Workers: p.Workers, Rules: p.Rules, Seed: p.Seed, PMaxPPM: params.PMaxPPM, Farms: []attackFarm{}}
	for i := range results {
		r := &results[i]
		farm := attackFarm{Lane: r.Farm.Lane.String(), Colluders: r.Farm.Colluders, Plays: r.Plays}
		for _, f := range r.Finds {
			farm.Finds = append(farm.Finds, attackFindOf(p, r.Farm, f))
		}
		for _, f := range r.Breaches {
			farm.Breaches = append(farm.Breaches, attackFindOf(p, r.Farm, f))
		}
		out.Farms = append(out.Farms, farm)
	}
	return out
}

func attackFindOf(p *attack.Campaign, farm attack.Farm, f attack.Find) attackFind {
	t := &f.Tally
	amount := func(s *attack.Sum) attackAmount {
		return attackAmount{int64(s.Total), int64(math.Round(s.Mean(t.Plays))), int64(math.Ceil(s.Err(t.Plays)))}
	}
	out := attackFind{
		Goal: f.Goal.String(), Strategy: f.Strategy.String(), Steps: []string{}, Plays: t.Plays,
		Profit: amount(&t.Profit), Workers: amount(&t.WorkersLost), Requesters: amount(&t.RequestersLost), Forged: t.Forged, Passed: t.Passed,
	}
	out.Income = int64(t.Income) / int64(max(1, t.Plays))
	out.PassLow, out.PassHigh = attack.Wilson(t.Passed, t.Forged)
	for _, m := range f.Strategy {
		out.Steps = append(out.Steps, m.Explain())
	}
	if len(f.Strategy) > 0 {
		out.Replay = replayOf(p, farm, f.Strategy)
	}
	if factor, ok := t.Griefing(f.Goal); ok {
		out.Griefing = &factor
	}
	return out
}
