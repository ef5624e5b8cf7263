package lab

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab"
	"gavel/internal/lab/chart"
)

// mechanismColumns are the columns of the table of mechanisms.
var mechanismColumns = []struct {
	title string
	width int // in letters; longer text goes on in the next line
	of    func(m *lab.Measured) string
}{
	{"MECHANISM", 25, func(m *lab.Measured) string { return m.Name + ": " + m.Title }},
	{"WHO CONTROLS", 19, func(m *lab.Measured) string { return m.Controls }},
	{"WHAT IS SOLD", 21, func(m *lab.Measured) string { return m.Sells }},
	{"WHEN", 14, func(m *lab.Measured) string { return m.When }},
	{"PRICE SIGNAL", 19, func(m *lab.Measured) string { return m.Signal }},
	{"WINNER", 17, func(m *lab.Measured) string { return m.Chosen }},
	{"LANE", 7, func(m *lab.Measured) string { return m.Lane }},
	{"FAIRNESS", 8, fairness},
	{"GRIEFING", 8, griefing},
}

// metricsWidth is the width of the text about the metrics, in letters.
const metricsWidth = 80

// explainMetrics returns the legend for the columns FAIRNESS and GRIEFING.
func explainMetrics() string {
	return strings.Join(wrapped("FAIRNESS is the geometric mean of the bidders' chances in a round: "+
		"0 if one of them has none, and 0.25 if 4 bidders have equal chances of 1 unit.", metricsWidth), "\n") + "\n\n" +
		strings.Join(wrapped("GRIEFING is what the other bidders lose for each credit that a bidder loses when it bids to hurt them. "+
			"\"free\" means that it loses nothing, and \"none\" that no bid which was tried certainly hurts them.", metricsWidth), "\n") + "\n\n" +
		strings.Join(wrapped("Both are simulated, with an error of up to about a tenth. "+
			"The simulated market: "+lab.MeasuredMarket(), metricsWidth), "\n")
}

func fairness(m *lab.Measured) string { return chart.Short(*m.Fairness) }

func griefing(m *lab.Measured) string {
	switch {
	case m.GriefingFree:
		return "free"
	case *m.Griefing == 0:
		return "none"
	}
	return chart.Short(*m.Griefing)
}

func mechanismsCommand() *cobra.Command {
	out := &labOut{}
	c := &cobra.Command{
		Use:   "mechanisms",
		Short: "list all mechanisms from which the lanes were chosen",
		Long: `Lists all mechanisms from which gavel chose its lanes.

  gavel lab mechanisms
  gavel lab mechanisms --json | jq -r '.[] | select(.solvable) | .name'

They are lotteries of tickets, and auctions of the finished result, of a slot,
of a part of a slot, or ahead of time, some with burning or smoothing. The table
shows for each who controls the outcome, what is sold, when, where the price
comes from, how the winner is chosen, and which lane uses it. "lab" means that
no lane does, but you can try it here. Mechanisms in which buyers bid come
first, then those in which sellers bid.

` + explainMetrics() + `

Honest bids are those of gavel lab simulate: sellers ask their costs. So they
earn nothing under "first", and nobody can take anything from them. GRIEFING
depends on the bids that are tried: a smaller change of a bid can give a higher
value.

In JSON, the metrics are "fairness" and "griefing", where 0 stands for "none".
If hurting the others is free, "griefing_free" is true and "griefing" is
missing.

gavel lab compare solves those that are solvable. gavel lab simulate plays most.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			list, err := lab.Measure(ctx)
			if err != nil {
				return err
			}
			return out.print(c, list, func(w *tabwriter.Writer) { writeMechanisms(w, list) })
		}),
	}
	out.define(c, "")
	return c
}

// writeMechanisms writes the table of mechanisms. It aligns the columns itself, because cells can have several lines.
func writeMechanisms(w io.Writer, list []lab.Measured) {
	writeCells(w, func(i int) string { return mechanismColumns[i].title })
	for i := range list {
		m := &list[i]
		switch {
		case i == 0 && !m.Reverse:
			fmt.Fprint(w, "\nBUYERS BID\n\n")
		case m.Reverse && (i == 0 || !list[i-1].Reverse):
			fmt.Fprint(w, "SELLERS BID\n\n")
		}
		writeCells(w, func(i int) string { return mechanismColumns[i].of(m) })
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, explainMetrics())
}

// writeCells writes one row. It has as many lines as its longest cell.
func writeCells(w io.Writer, text func(column int) string) {
	cells := make([][]string, len(mechanismColumns))
	lines := 0
	for i, column := range mechanismColumns {
		cells[i] = wrapped(text(i), column.width)
		lines = max(lines, len(cells[i]))
	}
	for line := range lines {
		row := ""
		for i, column := range mechanismColumns {
			cell := ""
			if line < len(cells[i]) {
				cell = cells[i][line]
			}
			row += fmt.Sprintf("%-*s  ", column.width, cell) // pads by letters, not bytes
		}
		fmt.Fprintln(w, strings.TrimRight(row, " "))
	}
}

// wrapped breaks text between words into lines of at most width characters. A longer word gets
// a line of its own.
func wrapped(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	return append(lines, line)
}
