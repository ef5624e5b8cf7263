package webui

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// maxDraws limits the number of rows in a table of draws.
	maxDraws = 5
	// priceSamples is how many builds are sampled from the transparency log for the chart of prices.
	priceSamples = 32
)

// marketPage shows all pools, prices since the farm began, and the last draws.
func (w *Window) marketPage(v *visit) (*view, error) {
	all, err := w.Farm.Pools(v.Context(), &gavelv1.PoolsRequest{ReadsRules: uint32(build.NewestRules)})
	if err != nil {
		return nil, err
	}
	listed := partOf(v, all.Pools, listRows)
	pools := make([]*poolMarket, len(listed.Rows))
	for i, raw := range listed.Rows {
		if pools[i], err = readPool(raw, all.FarmMillis); err != nil {
			return nil, err
		}
		pools[i].Able = showAbilities(w.Farm.Abilities(raw.Pool.Name))
	}
	recent, _, err := w.Farm.Settled(0, maxDraws)
	if err != nil {
		return nil, err
	}
	draws, err := w.drawRows(v, w.loggedBuilds(recent))
	if err != nil {
		return nil, err
	}
	sample, err := w.sampleLog()
	paid := slices.DeleteFunc(w.loggedBuilds(sample), func(b loggedBuild) bool { return !b.Priced() })
	data := map[string]any{"Pools": pools, "Listed": listed, "Draws": draws, "Paid": paid, "Chart": paidChart(paid)}
	return &view{Template: "market", Title: "The market", Tab: "Market", Data: data}, err
}

// sampleLog returns builds that are spread evenly over the whole log, the oldest first.
func (w *Window) sampleLog() (sample []*build.Transcript, err error) {
	var before uint64
	for left := uint64(priceSamples); left > 0; left-- {
		page, older, err := w.Farm.Settled(before, 1)
		if err != nil {
			return nil, err
		}
		sample = append(sample, page...)
		if older == 0 {
			break
		}
		before = older - older/left
	}
	slices.Reverse(sample)
	return sample, nil
}

// paidChart draws what builders were paid, over farm time. It returns nil for no builds.
func paidChart(builds []loggedBuild) *chart {
	if len(builds) == 0 {
		return nil
	}
	var points []chartPoint
	var maximum escrow.Credits
	for _, b := range builds {
		points, maximum = append(points, chartPoint{b.Build.SettledAt, b.Build.Payment}), max(maximum, b.Build.Payment)
	}
	last := len(builds) - 1
	c := newChart("What builders were paid, in credits over time", points[0].x, points[last].x, maximum)
	c.mark(c.from, builds[0].When())
	if c.to > c.from {
		c.mark(c.to, builds[last].When())
	}
	c.Lines = []chartLine{{Name: "paid for one build", Class: "line-2", Dots: c.dots(points...)}}
	return c
}
