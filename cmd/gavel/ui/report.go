package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/escrow"
)

// EndingOf returns the summary that is printed when a build ends. The caller adds the link to the build's page.
func EndingOf(r *client.Report) Ending {
	o, id := r.Overview, client.ShortID(r.Build)
	e := Ending{Outcome: o.Outcome, What: "build " + id, Trust: Trust(r)}
	if line := o.Line(); line != "" {
		e.What += ": " + line
	}
	millis := o.TotalMillis
	for _, stopped := range r.Replaces {
		millis += stopped.Overview.TotalMillis
	}
	e.Time = Took(millis)
	if r.Reused {
		e.Time = "from the cache, saved " + e.Time
	}
	if r.Joined {
		e.Time = "joined an equal build of " + e.Time
	}
	e.Time += Cost(r)
	if r.ExitStatus(false) != client.ExitDone {
		e.Error, e.Gist = Failure(r)
		if r.Judge().Conclusion() == client.ConclusionFailed {
			e.Outcome = display.Failed
		} else if o.Outcome != display.Failed {
			e.Outcome = "unverified"
		}
	}
	if r.Failed() {
		return e
	}
	if r.Tests != nil {
		e.What = fmt.Sprintf("build %s: %s", id, r.Tests)
	}
	e.Warning, _, _ = strings.Cut(r.TestWarning, ". ")
	var paths []string
	var size int64
	for _, file := range slices.Concat(r.Outputs, r.NotCompared) {
		paths, size = append(paths, file.Path), size+int64(file.Size)
	}
	if len(paths) > 0 {
		e.Outputs, e.Fetch = fmt.Sprintf("%s (%s)", words.Paths(paths), words.Size(size)), "gavel download "+id+" -o DIR"
	}
	if len(r.Expected) > 0 && e.Error == "" {
		e.Outputs += ", as published"
	}
	return e
}

// Took formats a duration given in milliseconds. Below a minute it shows tenths of a second.
func Took(millis int64) string {
	if millis < 60_000 {
		return fmt.Sprintf("%.1f s", float64(millis)/1000)
	}
	return words.Lasting(time.Duration(min(millis/1000, 1<<32)) * time.Second)
}

// Trust returns the line of a summary that says how well the builds were verified. It first names the workers whose
// results were rejected. Then it lists each level of verification (badge) that occurs among the builds. The level of
// the builds that other machines reproduced comes last.
func Trust(reports ...*client.Report) string {
	var parts, caught, outvoted []string
	count := map[string]int{} // by badge
	var reproduced []int
	for _, r := range reports {
		o := display.Overview{Trust: r.Overview.Trust, ReproducedBy: r.Overview.ReproducedBy, WarmOnly: r.Overview.WarmOnly}
		if o.Trust == display.ForgerCaught {
			caught = append(caught, r.Overview.Rejected...)
		} else {
			outvoted = append(outvoted, r.Overview.Rejected...)
		}
		if len(r.Overview.Rejected) > 0 {
			o.Trust = display.Reproduced
			if o.ReproducedBy == 0 {
				o.Trust = display.NotChecked
			}
		}
		if o.Trust == display.Reproduced && !o.WarmOnly {
			reproduced = append(reproduced, o.ReproducedBy)
		} else if o.Trust != "" {
			count[o.Badge()]++
		}
	}
	name := func(workers []string, one, several string) {
		if workers = slices.Compact(slices.Sorted(slices.Values(workers))); len(workers) == 1 {
			parts = append(parts, workers[0]+" "+one)
		} else if len(workers) > 1 {
			parts = append(parts, strings.Join(workers, ", ")+" "+several)
		}
	}
	name(caught, "sent a wrong result and was caught", "sent wrong results and were caught")
	name(outvoted, "sent another result and was outvoted", "sent other results and were outvoted")
	add := func(badge string, builds int) {
		if builds < len(reports) {
			badge += " (" + words.Count(builds, "job") + ")"
		}
		parts = append(parts, badge)
	}
	for _, badge := range slices.Sorted(maps.Keys(count)) {
		add(badge, count[badge])
	}
	if len(reproduced) > 0 {
		least := display.Overview{Trust: display.Reproduced, ReproducedBy: slices.Min(reproduced)}
		badge := least.Badge()
		if slices.Max(reproduced) > least.ReproducedBy {
			badge += " or more"
		}
		add(badge, len(reproduced))
	}
	return strings.Join(parts, "; ")
}

// Cost returns the total cost of the builds, as a clause that begins with a comma. It returns "" if no build has a
// price, as on a private farm.
func Cost(reports ...*client.Report) string {
	var sum escrow.Credits
	priced, open := false, false
	for _, r := range reports {
		priced = priced || r.Price != nil
		switch {
		case r.Price == nil, r.Reused:
		case r.Overview.Cost == nil:
			open = true
		default:
			sum += escrow.Credits(*r.Overview.Cost)
		}
	}
	switch {
	case !priced:
		return ""
	case open:
		return ", the cost is fixed when the pool's epoch ends"
	case sum == 0:
		return ", no cost"
	}
	return fmt.Sprintf(", %s credits", sum)
}

// Failure returns the reason why a build did not succeed, both in full and as one sentence. It assumes that the reader
// has already seen the build's output.
func Failure(r *client.Report) (whole, gist string) {
	whole = r.ReasonBesideLog()
	switch outcome := r.Judge(); {
	case r.Overview.Why != "":
		gist = r.Overview.Why
		if r.WithdrawnBy != "" || outcome == client.OutcomeUnexpected || outcome == client.OutcomeFailed && !r.Failed() {
			whole = "" // the report's reason is about the verdict, which is not the failure
		}
	case r.FailingRun != nil:
		gist = fmt.Sprintf("the results differ: on %s %s", r.FailingRun.Name(), r.FailingRun.End())
	case outcome == client.OutcomeUnconfirmed && r.Overview.Trust == display.NotReproducible:
		gist = "the result is not verified, because runs of the command differ"
	case outcome == client.OutcomeNotVaried:
		whole, gist = "", outcome.Clause()
	default:
		gist = outcome.Clause()
	}
	whole = cmp.Or(whole, gist)
	if t := r.Tests; t != nil && t.Failed > 0 {
		gist = fmt.Sprintf("%d of %s failed: %s", t.Failed, words.Count(t.Total, "test"), words.Paths(t.Failing))
		whole += ". " + gist
	}
	return whole, gist
}
