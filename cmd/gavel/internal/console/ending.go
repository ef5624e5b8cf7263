package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/protocol/overview"
)

const (
	// endingRows is the most rows that an ending takes.
	endingRows = 6
	// labelColumns is the width of the longest label and its gap.
	labelColumns = 9
)

// Ending has the last lines of a build or of a run. Empty ones are left out.
type Ending struct {
	Outcome overview.Outcome
	// What follows the outcome, in its line.
	What, Trust, Time, Outputs string
	// Fetch says how to get the outputs, or where they are. It follows Outputs if there is room.
	Fetch string
	Link  string
	// Auction says who won and what it is paid, or which command will show that. Bids says how to list all bids.
	// Each is shown only if a row is left for it.
	Auction, Bids string
	// Error is the last line. If the rows that are left are too few, it stands above the ending, and Gist is last.
	Error, Gist string
}

// Print writes the ending.
func (e Ending) Print(term *cli.Terminal) {
	for _, line := range e.lines(term, cmp.Or(cli.Columns(term.Out), cli.UsualColumns)) {
		term.Print("%s", filtered(line))
	}
}

// lines returns what is too long for the ending, and then the ending's rows.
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
	if e.Outcome == overview.Failed {
		colour = cli.Red
	} else if e.Outcome == overview.Passed && e.Error == "" {
		colour = cli.Green
	}
	add(colour, string(e.Outcome), broken(e.What, room, 1)...)
	if len(broken(e.Trust, room, 2)) > 1 {
		above = append(above, cli.Visible(e.Trust))
	}
	add(cli.Dim, "trust", broken(e.Trust, room, 1)...)
	add(cli.Dim, "time", broken(e.Time, room, 1)...)
	afterTime := len(rows)
	if both := e.Outputs + "; " + e.Fetch; e.Fetch != "" && cli.ShownWidth(cli.Visible(both)) <= room {
		e.Outputs = both
	}
	add(cli.Dim, "outputs", broken(e.Outputs, room, 1)...)
	if link := cli.Visible(e.Link); cli.ShownWidth(link) > room {
		rows = append(rows, link)
	} else if link != "" {
		add(cli.Dim, "link", link)
	}
	left := endingRows - len(rows)
	if len(broken(e.Error, room, left+1)) > left || strings.Contains(e.Error, "\n") {
		above, e.Error = append(above, cli.Visible(e.Error)), cmp.Or(e.Gist, e.Error)
	}
	add(cli.Red, "error", broken(e.Error, room, left)...)
	if len(rows) < endingRows || len(above) > 0 {
		above = append(above, "")
	}
	needed := len(rows)
	add(cli.Dim, "auction", broken(e.Auction, room, 1)...)
	add(cli.Dim, "bids", broken(e.Bids, room, 1)...)
	return slices.Concat(above, rows[:afterTime], rows[needed:min(len(rows), endingRows)], rows[afterTime:needed])
}

// broken breaks a stranger's text between words into at most so many rows. It marks where it has left words out.
func broken(text string, room, most int) (rows []string) {
	const more = " …"
	for word := range strings.FieldsSeq(cli.Visible(text)) {
		last := len(rows) - 1
		switch {
		case last >= 0 && cli.ShownWidth(rows[last]+" "+word) <= room:
			rows[last] += " " + word
		case len(rows) < most:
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
