package webui

import (
	"fmt"
	"math/bits"
	"strings"

	"gavel/raftfsm/escrow"
)

// These constants give the plot area between a chart's axes, in the units of the viewBox in parts/chart.html.
const (
	chartLeft, chartWidth    = 60, 480
	chartBottom, chartHeight = 200, 180
)

// chart is an SVG chart of amounts over time or over units. A table beside it shows the same numbers as text.
type chart struct {
	Title  string
	Lines  []chartLine
	Bars   string // an SVG path
	Xs, Ys []chartMark

	from, to, top int64 // the ends of the axes
}

type chartLine struct{ Name, Class, Path, Dots string }

type chartMark struct {
	At   int64
	Text string
}

type chartPoint struct {
	x int64
	y escrow.Credits
}

// newChart returns a chart whose x axis runs from `from` to `to`, for amounts of credits up to `maximum`.
func newChart(title string, from, to int64, maximum escrow.Credits) *chart {
	return newChartOf(title, from, to, int64(maximum), func(n int64) string { return escrow.Credits(n).String() })
}

// newChartOf is like newChart, for amounts of any unit. label formats an amount for the y axis.
func newChartOf(title string, from, to, maximum int64, label func(int64) string) *chart {
	step := roundStep(maximum)
	c := &chart{Title: title, from: from, to: to, top: (max(0, maximum)/step + 1) * step}
	for n := range c.top/step + 1 {
		c.Ys = append(c.Ys, chartMark{chartBottom - scaled(n*step, c.top, chartHeight), label(n * step)})
	}
	return c
}

// roundStep returns the spacing of an axis's ticks: the smallest of 1, 2, 5, 10, 20, … for which five steps exceed
// `maximum`.
func roundStep(maximum int64) int64 {
	for power := int64(1); ; power *= 10 {
		for _, step := range []int64{power, 2 * power, 5 * power} {
			if maximum/step < 5 {
				return step
			}
		}
	}
}

// scaled returns length × n ÷ whole, clamped between 0 and length. If whole is not positive, it returns half of
// length.
func scaled(n, whole, length int64) int64 {
	if whole <= 0 {
		return length / 2
	}
	hi, lo := bits.Mul64(uint64(min(max(n, 0), whole)), uint64(length))
	q, _ := bits.Div64(hi, lo, uint64(whole))
	return int64(q)
}

func (c *chart) x(n int64) int64          { return chartLeft + scaled(n-c.from, c.to-c.from, chartWidth) }
func (c *chart) y(n escrow.Credits) int64 { return chartBottom - scaled(int64(n), c.top, chartHeight) }

func (c *chart) mark(x int64, text string) { c.Xs = append(c.Xs, chartMark{c.x(x), text}) }

// steps returns the SVG path of a step line, which stays at each point's amount until the next point.
func (c *chart) steps(points ...chartPoint) string {
	var path strings.Builder
	format := "M%d %d"
	for _, p := range points {
		fmt.Fprintf(&path, format, c.x(p.x), c.y(p.y))
		format = "H%dV%d"
	}
	return path.String()
}

// dots returns an SVG path that shows a dot at each point. The path must be drawn with round line caps.
func (c *chart) dots(points ...chartPoint) string {
	var path strings.Builder
	for _, p := range points {
		fmt.Fprintf(&path, "M%d %dh.1", c.x(p.x), c.y(p.y))
	}
	return path.String()
}

// bars returns an SVG path with a bar from x to x+1 for each amounts[x] that is not negative. An amount of 0 is drawn
// as a thin line.
func (c *chart) bars(amounts []int64) string {
	var path strings.Builder
	for i, n := range amounts {
		x := int64(i)
		if n >= 0 {
			fmt.Fprintf(&path, "M%d %dv-%dH%dV%[2]dz", c.x(x)+1, chartBottom, max(2, scaled(n, c.top, chartHeight)), c.x(x+1)-1)
		}
	}
	return path.String()
}
