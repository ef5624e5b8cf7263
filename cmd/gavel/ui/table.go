package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"gavel/cmd/gavel/cli"
)

// A Table prints the lists of all commands. On a terminal it fits them to the width. In a pipe it prints one line for
// each row, and never cuts, wraps, colours or omits anything, because scripts read the fields. It neutralises control
// characters in both cases.

// Column is a column's heading, and says how the column is fitted to a terminal.
type Column struct {
	Title string
	// Right aligns the column's cells to the right.
	Right bool
	// Cut ends a long cell with "…". Other columns wrap between words.
	Cut bool
	// Optional allows the column to be omitted if the terminal is too narrow. The rightmost optional column is omitted
	// first.
	Optional bool
}

// Cell is a table field that can have a different text or a colour on a terminal.
type Cell struct {
	Text string
	// Shown replaces Text on a terminal, unless it is empty.
	Shown string
	// Colour is one of the colour constants of package cli, or empty.
	Colour string
}

// Table collects rows until Print.
type Table struct {
	Columns []Column
	// Bare omits the headings in a pipe. It keeps the output of lists compatible with earlier releases, which printed no
	// headings.
	Bare bool
	// PipedRight aligns all columns to the right in a pipe.
	PipedRight bool
	rows       [][]Cell
}

// NewTable returns a table whose columns wrap. If all titles are empty, it has no headings.
func NewTable(titles ...string) *Table {
	t := &Table{}
	for _, title := range titles {
		t.Columns = append(t.Columns, Column{Title: title})
	}
	return t
}

// Row adds a row. A field is a Cell, or any value that fmt can print.
func (t *Table) Row(fields ...any) {
	row := make([]Cell, len(t.Columns))
	for i, f := range fields {
		c, ok := f.(Cell)
		if !ok {
			c.Text = fmt.Sprint(f)
		}
		row[i] = Cell{oneLine(c.Text), oneLine(cmp.Or(c.Shown, c.Text)), c.Colour}
	}
	t.rows = append(t.rows, row)
}

var separators = strings.NewReplacer("\n", `\n`, "\t", `\t`)

func oneLine(text string) string { return separators.Replace(cli.Visible(text)) }

// Print writes the table to standard output.
func (t *Table) Print(term *cli.Terminal) error {
	if width := cli.Columns(term.Out); width > 0 {
		_, err := fmt.Fprint(term.Out, t.fitted(width, func(colour, text string) string { return string(term.Paint(colour, text)) }))
		return err
	}
	flags, end := uint(0), "\n"
	if t.PipedRight {
		flags, end = tabwriter.AlignRight, "\t\n"
	}
	w := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', flags)
	rows := t.rows
	if !t.Bare && t.headed() {
		rows = slices.Insert(slices.Clone(rows), 0, t.heading())
	}
	for _, row := range rows {
		fields := make([]string, len(row))
		for i, c := range row {
			fields[i] = c.Text
		}
		fmt.Fprint(w, strings.TrimRight(strings.Join(fields, "\t"), "\t")+end)
	}
	return w.Flush()
}

func (t *Table) headed() bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Title != "" })
}

func (t *Table) heading() []Cell {
	row := make([]Cell, len(t.Columns))
	for i, c := range t.Columns {
		row[i] = Cell{c.Title, strings.ToUpper(c.Title), cli.Bold}
	}
	return row
}

// Age returns how long ago a time was, in its largest unit, such as "5m". The zero time has no age.
func Age(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return rough(time.Since(at))
}

// rough formats a duration in a single unit, such as "5m". It counts hours up to two days. A negative duration, from a
// clock that is ahead, gives "0s".
func rough(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(d, 0)/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dd", d/day)
}
