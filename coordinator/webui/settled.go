package webui

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"gavel/coordinator/buildindex"
	"gavel/raftfsm/build"
)

// listRows is the number of rows on one page of a list.
const listRows = 50

// loggedBuild is a settled build as the transparency log records it.
type loggedBuild struct{ *build.Transcript }

// Name returns the name that an account had when the build settled.
func (b loggedBuild) Name(id build.ID) string {
	if p, ok := b.Party(id); ok && p.Name != "" {
		return p.Name
	}
	return fmt.Sprintf("%.6x", id)
}

// When returns the time of the settlement, by the leader's clock.
func (b loggedBuild) When() string { return time.UnixMilli(b.WallMillis).UTC().Format(time.DateTime) }

// Priced reports whether a builder was paid.
func (b loggedBuild) Priced() bool { return b.Pool.Lane != build.LaneHouse && b.Build.Payment > 0 }

// Drawn returns the attempts of the workers that were drawn as validators or for a panel.
func (b loggedBuild) Drawn() (out []*build.Attempt) {
	for i := range b.Build.Attempts {
		if a := &b.Build.Attempts[i]; a.Round == build.RoundFirst && a.Seat > 0 || a.Round == build.RoundPanel {
			out = append(out, a)
		}
	}
	return out
}

func (w *Window) loggedBuilds(page []*build.Transcript) (out []loggedBuild) {
	for _, t := range page {
		out = append(out, loggedBuild{t})
	}
	return out
}

// drawRow is a row of the template "last-draws".
type drawRow struct {
	loggedBuild
	Shown shownBuild
}

// drawRows returns the table rows for the first maxDraws builds, with the names that the user may see.
func (w *Window) drawRows(v *visit, builds []loggedBuild) (out []drawRow, _ error) {
	var page []*build.Transcript
	for _, b := range builds[:min(len(builds), maxDraws)] {
		page = append(page, b.Transcript)
	}
	rows, err := w.settledRows(v, page)
	for i, row := range rows {
		out = append(out, drawRow{builds[i], row.shownBuild})
	}
	return out, err
}

// listedBuild is a row of a list of builds.
type listedBuild struct {
	shownBuild
	Note        string     // why the list has it
	Actions     []shiftRow // those that a search has found
	MoreActions int
}

func listedHit(h *buildindex.Hit) listedBuild {
	row := listedBuild{shownBuild: shownBuild{Build: h.Build, Overview: h.Overview}, MoreActions: h.MoreActions}
	if h.By != "" {
		row.Note = "found by " + h.By
	}
	for _, a := range h.Actions {
		row.Actions = append(row.Actions, shiftRow{shownBuild: shownBuild{Build: h.Build, Overview: a.Overview}, Row: a.Row})
	}
	return row
}

// settledRows converts builds from the transparency log to rows of a list.
func (w *Window) settledRows(v *visit, page []*build.Transcript) (rows []listedBuild, _ error) {
	for _, t := range page {
		b, err := w.Farm.Show(v.Context(), &t.Build)
		if err != nil {
			return nil, err
		}
		row := w.showBuild(v, b)
		buildindex.Dated(row.Overview, t)
		rows = append(rows, listedBuild{shownBuild: row})
	}
	w.nameRows(v, rows)
	return rows, nil
}

// nameRows gives the builds in rows, and the actions that they list, the names of their Bazel targets and jobs.
func (w *Window) nameRows(v *visit, rows []listedBuild) {
	var list []shownBuild
	for _, row := range rows {
		list = append(list, row.shownBuild)
	}
	notes := w.nameBuilds(v, list...)
	for _, row := range rows {
		for _, a := range row.Actions {
			a.Overview.Call(notes, a.Id, a.Row)
		}
	}
}

// listPart is one page of a list that is in memory. The template "pager" shows its links.
type listPart[T any] struct {
	Rows               []T
	First, Last, Count int // of the rows, from 1; of the whole list
	Back               int // the ?from= of the page before
	query              url.Values
}

// Link returns the address of the page that begins at a row.
func (l listPart[T]) Link(from int) string {
	l.query.Set("from", strconv.Itoa(from))
	return "?" + l.query.Encode()
}

// partOf returns the page of a list that begins at the row that the query parameter "from" gives.
func partOf[T any](v *visit, all []T, length int) listPart[T] {
	from := min(v.position("from"), max(0, len(all)-1))
	to := min(from+length, len(all))
	return listPart[T]{all[from:to], from + 1, to, len(all), max(0, from-length), v.URL.Query()}
}
