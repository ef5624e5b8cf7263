package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
)

const (
	// endingRows is the maximum number of rows in an Ending.
	endingRows = 6
	// labelColumns is the width of the longest label and its gap.
	labelColumns = 9
)

// Ending is the short summary that is printed after a build or a gavel run. Empty fields are not printed.
type Ending struct {
	Outcome display.Outcome
	// What describes the build, and is printed in the row of the outcome. Trust, Time and Outputs each have a labelled row.
	What, Trust, Time, Outputs string
	// Fetch says how to get the outputs, or where they are. It follows Outputs if there is room.
	Fetch string
	Link  string
	// Auction names the winner and its payment, or the command that will show them. Bids is the command that lists all
	// bids. Each is shown only if the summary has a free row.
	Auction, Bids string
	// Error is the error message in the summary's last rows. If it does not fit, it is printed above the summary, and the
	// shorter Gist takes its place.
	Error, Gist string
	// Warning is one sentence that qualifies a success. It is shown in the last rows if there is no Error.
	Warning string
}

// Print writes the ending.
func (e Ending) Print(term *cli.Terminal) {
	for _, line := range e.lines(term, cmp.Or(cli.Columns(term.Out), cli.UsualColumns)) {
		term.Print("%s", filtered(line))
	}
}

// lines returns the lines to print: first any texts that are too long for the summary, and then the summary's rows.
func (e Ending) lines(term *cli.Terminal, columns int) (above []string) {
	room := columns - labelColumns
	var rows []string
	add := func(colour, label string, texts ...string) {
		for _, text := range texts {
			rows = append(rows, fmt.Sprintf("%s%*s%s", term.Paint(colour, label), labelColumns-len(label), "", text))
			label = ""
		}
	}
	colour := cli.Yellow
	if e.Outcome == display.Failed {
		colour = cli.Red
	} else if e.Outcome == display.Passed && e.Error == "" && e.Warning == "" {
		colour = cli.Green
	}
	add(colour, string(e.Outcome), wrapRows(e.What, room, 1)...)
	if len(wrapRows(e.Trust, room, 2)) > 1 {
		above = append(above, cli.Visible(e.Trust))
	}
	add(cli.Dim, "trust", wrapRows(e.Trust, room, 1)...)
	add(cli.Dim, "time", wrapRows(e.Time, room, 1)...)
	afterTime := len(rows)
	if both := e.Outputs + "; " + e.Fetch; e.Fetch != "" && cli.ShownWidth(cli.Visible(both)) <= room {
		e.Outputs = both
	}
	add(cli.Dim, "outputs", wrapRows(e.Outputs, room, 1)...)
	if link := cli.Visible(e.Link); cli.ShownWidth(link) > room {
		rows = append(rows, link)
	} else if link != "" {
		add(cli.Dim, "link", link)
	}
	left := endingRows - len(rows)
	if len(wrapRows(e.Error, room, left+1)) > left || strings.Contains(e.Error, "\n") {
		above, e.Error = append(above, cli.Visible(e.Error)), cmp.Or(e.Gist, e.Error)
	}
	add(cli.Red, "error", wrapRows(e.Error, room, left)...)
	if e.Error == "" {
		add(cli.Yellow, "warning", wrapRows(e.Warning, room, left)...)
	}
	if len(rows) < endingRows || len(above) > 0 {
		above = append(above, "")
	}
	needed := len(rows)
	add(cli.Dim, "auction", wrapRows(e.Auction, room, 1)...)
	add(cli.Dim, "bids", wrapRows(e.Bids, room, 1)...)
	return slices.Concat(above, rows[:afterTime], rows[needed:min(len(rows), endingRows)], rows[afterTime:needed])
}

// wrapRows escapes untrusted text and wraps it into rows. room is their width in columns, and most is their maximum
// number. A text that needs more rows is cut, and ends in "…".
func wrapRows(text string, room, maximum int) (rows []string) {
	const more = " …"
	for word := range strings.FieldsSeq(cli.Visible(text)) {
		last := len(rows) - 1
		switch {
		case last >= 0 && cli.ShownWidth(rows[last]+" "+word) <= room:
			rows[last] += " " + word
		case len(rows) < maximum:
			rows = append(rows, word)
		default:
			for cli.ShownWidth(rows[last]+more) > room && strings.Contains(rows[last], " ") {
				rows[last] = rows[last][:strings.LastIndexByte(rows[last], ' ')]
			}
			rows[last] += more
			return rows
		}
	}
	return rows
}
