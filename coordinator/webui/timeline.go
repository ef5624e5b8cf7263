package webui

import (
	"cmp"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// progressStep is the state of one stage for one build. State is "done", "current", "skipped" or "ahead".
type progressStep struct{ Name, State string }

// Steps returns the build's progress through its stages.
func (p *buildPage) Steps() (steps []progressStep) {
	rebuilt := slices.ContainsFunc(p.Attempts, func(a *gavelv1.Attempt) bool { return !isBuilder(a) })
	happened := []bool{true, p.Bids > 0, p.Winner != "", rebuilt || p.SampledOut || p.Verdict == "", rebuilt, true}
	at := stageOf(p.State)
	for i, name := range stageNames {
		state := "done"
		switch {
		case i > at:
			state = "ahead"
		case i == at && p.Verdict == "":
			state = "current"
		case !happened[i]:
			state = "skipped"
		}
		if !p.House || name != "Auction" {
			steps = append(steps, progressStep{name, state})
		}
	}
	return steps
}

func isBuilder(a *gavelv1.Attempt) bool { return a.Round == build.RoundFirst.String() && a.Seat == 0 }

// period is a row of the timeline. Left and Width are percentages of the build's whole time.
type period struct {
	Name, Tone         string
	FromMillis, Millis int64
	Left, Width        int64
}

// Timeline returns the build's phases and runs with their durations, in farm time.
func (p *buildPage) Timeline() (rows []period) {
	end := cmp.Or(p.SettledMillis, p.Info.FarmMillis)
	whole := max(1, end-p.SubmittedMillis)
	add := func(name, tone string, from, to int64) {
		r := period{Name: name, Tone: tone, FromMillis: from - p.SubmittedMillis, Millis: max(0, cmp.Or(to, p.VerdictMillis, end)-from)}
		r.Left, r.Width = min(99, 100*r.FromMillis/whole), max(1, 100*r.Millis/whole)
		rows = append(rows, r)
	}
	add("queue", "muted", p.SubmittedMillis, cmp.Or(p.OpenedMillis, p.AwardedMillis))
	if p.OpenedMillis != 0 && p.Lane == build.LaneSpot.String() {
		add("auction", "warn", p.OpenedMillis, p.AwardedMillis)
	}
	for _, a := range p.Attempts {
		if a.StartedMillis == 0 {
			continue
		}
		tone := "busy"
		if !a.Agreed && len(a.Result) > 0 {
			tone = "warn"
		}
		add(a.Worker+", "+p.Part(a), tone, a.StartedMillis, a.CommittedMillis)
	}
	if p.Verdict != "" {
		add("delivery", "muted", p.VerdictMillis, end)
	}
	return rows
}

// Part returns a worker's role in the build, such as "builder" or "validator".
func (p *buildPage) Part(a *gavelv1.Attempt) string {
	switch {
	case isBuilder(a):
		return "builder"
	case a.Round == build.RoundFirst.String():
		return "validator"
	}
	return a.Round
}

// Why returns the reason why a worker got its role in the build.
func (p *buildPage) Why(a *gavelv1.Attempt) string {
	switch {
	case a.Undrawn:
		return "named in the terms, because it had given direct answers"
	case isBuilder(a) && p.Lane == build.LaneRate.String():
		return "chosen by its rate among the free workers"
	case isBuilder(a) && p.Epoch != 0:
		return fmt.Sprintf("chosen by its ask in epoch %d", p.Epoch)
	case isBuilder(a) && p.Lane == build.LaneLottery.String():
		return "drawn by the pool's lottery"
	case isBuilder(a) && p.Bids > 0:
		return "won the auction"
	case isBuilder(a) && p.House:
		return "drawn among the pool's free machines"
	case isBuilder(a):
		return "assigned by the rules of the pool"
	case a.Round == build.RoundFirst.String():
		return fmt.Sprintf("drawn for seat %d, after the builder had committed", a.Seat)
	case a.Round == build.RoundRecheck.String():
		return "built again, because the results differed"
	case a.KindPanel:
		return "drawn because a machine of its kind, " + a.Kind + ", had an odd result"
	case p.Contest != nil:
		return "drawn to decide the challenge"
	}
	return "drawn to decide, because the results still differed"
}

// badge is a word with the CSS class of its colour.
type badge struct{ Tone, Text string }

// Agreement returns the badge for the outcome of a worker's run. The badge is empty if all results are equal but none
// was delivered.
func (p *buildPage) Agreement(a *gavelv1.Attempt) badge {
	switch {
	case len(a.Result) == 0:
		return badge{"", a.State}
	case a.Agreed && p.Overview.ReproducedBy > 0:
		return badge{"", "agrees"}
	case a.Agreed && p.Verdict == build.Failed.String():
		return badge{"", "not delivered"}
	case a.Agreed:
		return badge{"", "delivered"}
	case a.LackedBytes:
		return badge{"bad", "only the digest"}
	case p.Differs():
		return badge{"bad", "differs"}
	}
	return badge{}
}

// Checking returns a sentence that says how many workers were drawn to rebuild the result, or why the page shows none.
func (p *buildPage) Checking() string {
	var validators, panel int
	for _, a := range p.Attempts {
		if a.Round == build.RoundPanel.String() {
			panel++
		} else if a.Round == build.RoundFirst.String() && a.Seat > 0 {
			validators++
		}
	}
	switch {
	case panel > 0 && validators > 0:
		return "The beacon drew " + words.Count(validators, "validator") + ", then " + words.Count(panel, "worker") + " for a panel."
	case panel > 0:
		return "The beacon drew " + words.Count(panel, "worker") + " for a panel."
	case validators > 0:
		return "The beacon drew " + words.Count(validators, "validator") + " after the builder had committed."
	case p.Verdict == "" && p.Contest != nil:
		return "The panel stays secret until the verdict."
	case p.Verdict == "":
		return "Any validators are drawn after the builder has committed. Digests stay secret until the verdict."
	case p.Once:
		return "Not rebuilt: the requester asked for one run."
	case p.SampledOut:
		return "Not rebuilt: the draw did not choose this build."
	}
	return "No validator was drawn."
}
