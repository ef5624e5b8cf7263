package webui

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/bazelruns"
	"gavel/coordinator/buildindex"
)

// trendPeriod is a period that the query parameter "period" can select. Its charts have Steps bars, each for the
// duration Step.
type trendPeriod struct {
	Name, Title, Unit string
	Step              time.Duration
	Steps             int
	format            string // of a step's beginning
}

var trendPeriods = []trendPeriod{
	{"day", "24 hours", "hour", time.Hour, 24, "Jan 2, 15:04"},
	{"month", "30 days", "day", 24 * time.Hour, 30, time.DateOnly},
	{"year", "52 weeks", "week", 7 * 24 * time.Hour, 52, time.DateOnly},
}

// start returns the start time of the period's first step. The last step contains `now`.
func (p trendPeriod) start(now time.Time) time.Time {
	return now.UTC().Truncate(p.Step).Add(-time.Duration(p.Steps-1) * p.Step)
}

// trendStep counts the farm's builds and the team's invocations in one time step of a chart, or in the whole period.
type trendStep struct {
	Name string
	buildindex.Totals
	Cached, Actions int64
	Runs, RunMillis int64 // of the invocations that Bazel has timed
}

func (s *trendStep) addRun(r *bazelruns.Run) {
	s.Cached, s.Actions = s.Cached+int64(r.Cached), s.Actions+int64(r.Cached+r.Built+r.Failed)
	if r.TookMillis > 0 {
		s.Runs, s.RunMillis = s.Runs+1, s.RunMillis+min(r.TookMillis, maxRunMillis)
	}
}

// maxRunMillis caps an invocation's duration at a year. Bazel may report any duration, and the sum of the durations
// must not overflow.
const maxRunMillis = 365 * 24 * 3_600_000

// measure is a mean time or a percentage, computed as part divided by whole. It is unknown if whole is 0.
type measure struct {
	part, whole int64
	share       bool
}

// value returns the measure in milliseconds or in percent. It rounds down, so it returns 100% only if part equals
// whole.
func (m measure) value() int64 {
	if m.share {
		return 100 * m.part / m.whole
	}
	return m.part / m.whole
}

func (m measure) format(value int64) string {
	if m.share {
		return fmt.Sprint(value, "%")
	}
	return millis(value)
}

// String returns the value, or a dash if it is unknown.
func (m measure) String() string {
	if m.whole == 0 {
		return "–"
	}
	return m.format(m.value())
}

// Counts returns the numbers behind a percentage, such as "3 of 4".
func (m measure) Counts() string {
	if m.whole == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d", m.part, m.whole)
}

// BuildTime is the mean time from the submission to the delivery.
func (s trendStep) BuildTime() measure { return measure{s.Millis, s.Timed, false} }

// RunTime is the mean time of an invocation.
func (s trendStep) RunTime() measure { return measure{s.RunMillis, s.Runs, false} }

// Hits is the share of actions that the cache answered.
func (s trendStep) Hits() measure { return measure{s.Cached, s.Actions, true} }

// Reproduces returns the share of the rebuilt actions that gave the same result again.
func (s trendStep) Reproduces() measure {
	return measure{s.Reproduced, s.Reproduced + s.Differing, true}
}

// trendsPage is the data of the page that shows the farm's statistics over one period.
type trendsPage struct {
	Period  trendPeriod
	Periods []trendPeriod
	Whole   trendStep
	Rows    []trendStep // those that are not empty, the newest first
	Reader  string
	Current bool

	BuildTime, RunTime, Hits, Reproduces *chart // nil without figures
}

func (w *Window) trends(v *visit) (*view, error) {
	current := w.Builds.Current(v.Context())
	hours, err := w.Builds.Hours(v.Context())
	if err != nil {
		return nil, err
	}
	runs, err := w.invocations(v, "")
	if err != nil {
		return nil, err
	}
	now, period := time.Now(), trendPeriods[0]
	if name := v.FormValue("period"); name != "" {
		at := slices.IndexFunc(trendPeriods, func(p trendPeriod) bool { return p.Name == name })
		if at < 0 {
			return nil, status.Errorf(codes.InvalidArgument, "%.40q is not a time period: choose day, month or year", name)
		}
		period = trendPeriods[at]
	} else if len(hours) > 0 && hours[0].Start.Before(period.start(now)) {
		period = trendPeriods[1]
	}
	p := newTrends(period, now, hours, runs)
	p.Reader, p.Current = v.Reader.Name, current
	return &view{Template: "trends", Title: "Trends", Tab: "Trends", Data: p}, nil
}

func newTrends(period trendPeriod, now time.Time, hours []buildindex.Totals, runs []*bazelruns.Run) *trendsPage {
	p, start := &trendsPage{Period: period, Periods: trendPeriods}, period.start(now)
	steps := make([]trendStep, period.Steps)
	for i := range steps {
		steps[i].Name = start.Add(time.Duration(i) * period.Step).Format(period.format)
	}
	// Another coordinator's clock may be ahead, so later times count for the last step.
	stepAt := func(t time.Time) *trendStep { return &steps[min(int(t.Sub(start)/period.Step), len(steps)-1)] }
	for _, h := range hours {
		if !h.Start.Before(start) {
			stepAt(h.Start).Add(h)
			p.Whole.Add(h)
		}
	}
	for _, r := range runs {
		if !r.First.Before(start) {
			stepAt(r.First).addRun(r)
			p.Whole.addRun(r)
		}
	}
	for _, s := range slices.Backward(steps) {
		if s.Builds+s.Actions+s.Runs > 0 {
			p.Rows = append(p.Rows, s)
		}
	}
	p.BuildTime = barChart("Mean time of a build", steps, trendStep.BuildTime)
	p.RunTime = barChart("Mean time of an invocation", steps, trendStep.RunTime)
	p.Hits = barChart("Share of actions from the cache", steps, trendStep.Hits)
	p.Reproduces = barChart("Share of actions that reproduce", steps, trendStep.Reproduces)
	return p
}

// barChart returns a chart with a bar for each step whose measure is known. It returns nil if no step has a known
// measure.
func barChart(title string, steps []trendStep, of func(trendStep) measure) *chart {
	values, maximum, known := make([]int64, len(steps)), int64(0), false
	for i, s := range steps {
		values[i] = -1
		if of(s).whole > 0 {
			values[i], known = of(s).value(), true
		}
		maximum = max(maximum, values[i])
	}
	if !known {
		return nil
	}
	kind := of(steps[0])
	if kind.share {
		maximum = 99 // the axis ends at the next round number
	}
	c := newChartOf(title, 0, int64(len(steps)), maximum, kind.format)
	c.mark(c.from, steps[0].Name)
	c.mark(c.to, steps[len(steps)-1].Name)
	c.Bars = c.bars(values)
	return c
}
