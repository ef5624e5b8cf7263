package lab

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab/attack"
	"gavel/raftfsm/build"
)

// rolePlays is how many simulated runs count for each cell in the table of gavel lab attack --deviations. A run counts
// only if the cheating operator gets the role that the cell tests, builder or validator.
const rolePlays = 8

// deviationsReport is the JSON output of gavel lab attack --deviations.
type deviationsReport struct {
	Workers int             `json:"workers"`
	Rules   build.Rules     `json:"rules"`
	Seed    uint64          `json:"seed"`
	Cells   []deviationCell `json:"cells"`
}

// deviationCell is the measured gain of one deviation from honest behaviour in one scenario. Amounts are micro-credits,
// summed over the simulated plays.
type deviationCell struct {
	Pool      string  `json:"pool"` // the lane, or "metered"
	Deviation string  `json:"deviation"`
	Role      string  `json:"role"`
	Millis    int64   `json:"millis"`
	Plays     int     `json:"plays"`
	Gain      int64   `json:"gain"`
	Income    int64   `json:"honest_income"`
	Percent   float64 `json:"percent"`
	Replay    string  `json:"replay"`
}

// deviate prints what one operator gains by each simple deviation.
func (f *attackFlags) deviate(ctx context.Context, c *cobra.Command, out *labOut, p *attack.Campaign) error {
	if !c.Flags().Changed("lane") {
		p.Lanes = []build.Lane{build.LaneBatch}
		if p.Rules.Has(build.RuleRates) {
			p.Lanes[0] = build.LaneRate
		}
	}
	r := &deviationsReport{Workers: p.Workers, Rules: p.Rules, Seed: p.Seed}
	stop := cli.NewTerminal(c).During(ctx, "playing")
	err := r.fill(ctx, p)
	stop()
	if err != nil {
		return fmt.Errorf("playing: %w", err)
	}
	return out.print(c, r, r.write)
}

func (r *deviationsReport) fill(ctx context.Context, p *attack.Campaign) error {
	for _, lane := range p.Lanes {
		farm := attack.Farm{Lane: lane, Workers: p.Workers, Colluders: 1, Rules: p.Rules}
		all, err := attack.Deviations(ctx, farm, p.Seed, rolePlays)
		if err != nil {
			return err
		}
		for _, d := range all {
			pool := lane.String()
			if d.Metered {
				pool = "metered"
			}
			r.Cells = append(r.Cells, deviationCell{pool, d.Kind, d.Role, d.Millis, d.Plays, int64(d.Gain), int64(d.Income), d.Percent(), replayOf(p, farm, d.Strategy)})
		}
	}
	return nil
}

// write prints the largest gain of each deviation for each build duration. For gains above 1 % it also prints the
// command that replays them.
func (r *deviationsReport) write(w *tabwriter.Writer) {
	var rows []string
	best, worst, lengths := map[string]map[int64]float64{}, map[string]deviationCell{}, map[int64]bool{}
	for _, c := range r.Cells {
		row := c.Pool + "\t" + c.Deviation + "\t" + c.Role
		if best[row] == nil {
			rows, best[row], worst[row] = append(rows, row), map[int64]float64{}, c
		}
		if x, ok := best[row][c.Millis]; !ok || c.Percent > x {
			best[row][c.Millis] = c.Percent
		}
		lengths[c.Millis] = true
		if c.Percent > worst[row].Percent {
			worst[row] = c
		}
	}
	fmt.Fprintf(w, "%d workers, rules %d, seed %d; the most that one operator gains, in %% of its honest income\n\n", r.Workers, r.Rules, r.Seed)
	fmt.Fprint(w, "POOL\tDEVIATION\tAS")
	columns := slices.Sorted(maps.Keys(lengths))
	for _, millis := range columns {
		fmt.Fprintf(w, "\t%g s", float64(millis)/1000)
	}
	for _, row := range rows {
		fmt.Fprintf(w, "\n%s", row)
		for _, millis := range columns {
			if x, ok := best[row][millis]; ok {
				fmt.Fprintf(w, "\t%+.1f", x)
			} else {
				fmt.Fprint(w, "\t–")
			}
		}
	}
	fmt.Fprintln(w)
	for _, row := range rows {
		if c := worst[row]; c.Percent > 1 {
			fmt.Fprintf(w, "\n%s, %s as %s gains %.1f %%:\n  %s\n", c.Pool, c.Deviation, c.Role, c.Percent, c.Replay)
		}
	}
}
