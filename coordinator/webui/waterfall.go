package webui

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"gavel/coordinator/bazelruns"
)

const (
	// waterfallRows limits the number of actions in a waterfall chart. At most otherRows of them are off the critical path.
	waterfallRows = 40
	otherRows     = 12
)

// bar is one phase of an action in a waterfall chart. Left and Width are percentages of the chart's width.
type bar struct {
	Phase       string // its name, which is also its CSS class
	Millis      int64
	Left, Width string
}

// barsOf returns the bars for an action's phases, which begin at the time `from`. The axis is `whole` milliseconds
// long.
func barsOf(p bazelruns.Phases, from, whole int64) (bars []bar) {
	for _, b := range []bar{{Phase: "queue", Millis: p.QueueMillis}, {Phase: "fetch", Millis: p.FetchMillis}, {Phase: "run", Millis: p.RunMillis}, {Phase: "verification", Millis: p.VerifyMillis}} {
		bars = append(bars, b.at(from, whole))
		from += b.Millis
	}
	return bars
}

// Took returns the phase's duration as text. A fetch of zero is shown as "under 0.1 s", because the farm's clock ticks
// only every 100 ms.
func (b bar) Took() string {
	if b.Phase == "fetch" && b.Millis == 0 {
		return "under 0.1 s"
	}
	return millis(b.Millis)
}

func (b bar) at(from, whole int64) bar {
	percent := func(millis int64) string { return fmt.Sprintf("%.2f%%", 100*float64(millis)/float64(max(1, whole))) }
	b.Left, b.Width = percent(from), percent(b.Millis)
	return b
}

// waterfallRow is an action with its bars.
type waterfallRow struct {
	runNote
	Step *bazelruns.Step
	Bars []bar
}

// File returns the name of the action's first output, which tells the actions of one target apart.
func (r waterfallRow) File() string {
	if r.Target == "" || r.FirstOutput() == "" {
		return ""
	}
	return visible(path.Base(r.FirstOutput()))
}

// waterfall is a chart that shows how an invocation's time was spent.
type waterfall struct {
	Sentence string // about the critical path
	Rest     string // about the time off that path; may be empty
	Chain    []bar  // the phases of the critical path
	Rows     []waterfallRow
	Steps    int // drawn or not
	Late     bool
	Millis   int64 // of the axis
}

// newWaterfall returns the waterfall chart of an invocation, or nil if the farm has run none of its actions.
func newWaterfall(r *run, t bazelruns.Timing) *waterfall {
	if len(t.Steps) == 0 {
		return nil
	}
	chain := t.ChainPhases.Millis()
	whole := max(r.Millis(), t.SpanMillis, chain)
	f := &waterfall{Chain: barsOf(t.ChainPhases, 0, chain), Steps: len(t.Steps), Millis: t.SpanMillis}
	f.Sentence = fmt.Sprintf("A chain of %d actions took %s.", len(t.Chain), partOfTime(chain, whole))
	if len(t.Chain) == 1 {
		f.Sentence = fmt.Sprintf("The slowest action took %s.", partOfTime(chain, whole))
	}
	if others := t.BusyMillis - chain; 5*others > whole {
		f.Rest = fmt.Sprintf("Other actions took %s more. ", millis(others))
	}
	if idle := whole - t.BusyMillis; 5*idle > whole && r.TookMillis > 0 {
		f.Rest += fmt.Sprintf("For %s the farm ran nothing: Bazel was starting, analysing, moving files or running actions itself.", millis(idle))
	}
	drawn := drawnSteps(t)
	for _, s := range drawn {
		f.Millis = max(f.Millis, s.EndMillis()+s.LateMillis)
	}
	for _, s := range drawn {
		row := waterfallRow{runNote{InvocationNote: s.Note, Run: *r}, s, barsOf(s.Phases, s.BeganMillis, f.Millis)}
		if s.LateMillis > 0 {
			f.Late, row.Bars = true, append(row.Bars, bar{Phase: "later verification", Millis: s.LateMillis}.at(s.EndMillis(), f.Millis))
		}
		f.Rows = append(f.Rows, row)
	}
	return f
}

// drawnSteps returns the actions that a waterfall chart shows: the longest on the critical path, and then the longest
// of the others. Each group is sorted by start time.
func drawnSteps(t bazelruns.Timing) []*bazelruns.Step {
	longest := func(steps []*bazelruns.Step, maximum int) []*bazelruns.Step {
		slices.SortStableFunc(steps, func(a, b *bazelruns.Step) int { return cmp.Compare(b.Millis(), a.Millis()) })
		steps = steps[:min(len(steps), maximum)]
		slices.SortStableFunc(steps, func(a, b *bazelruns.Step) int { return cmp.Compare(a.BeganMillis, b.BeganMillis) })
		return steps
	}
	chain := longest(slices.Clone(t.Chain), waterfallRows)
	others := slices.DeleteFunc(slices.Clone(t.Steps), func(s *bazelruns.Step) bool { return s.Critical })
	return append(chain, longest(others, min(otherRows, waterfallRows-len(chain)))...)
}

// partOfTime formats a part of a duration, such as "24 of the 26 seconds".
func partOfTime(partMillis, wholeMillis int64) string {
	part, whole, unit := float64(partMillis)/1000, float64(wholeMillis)/1000, "seconds"
	if whole >= 300 {
		part, whole, unit = part/60, whole/60, "minutes"
	}
	if part < 10 {
		return fmt.Sprintf("%.1f of the %.1f %s", part, whole, unit)
	}
	return fmt.Sprintf("%.0f of the %.0f %s", part, whole, unit)
}
