package window

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gavel/raftfsm/build"
)

const (
	// listRows is the length of one page of a list.
	listRows = 50
	// maxFound bounds the builds that a search shows.
	maxFound = 10
)

// loggedBuild is a settled build as the log has it.
type loggedBuild struct{ *build.Transcript }

// Name returns the name that a party had when the build settled.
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

// Drawn returns the attempts of the workers that were drawn to build again.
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

// settledList shows a page of the log's builds, or those whose ids begin with ?id= or that made a file with this SHA-256.
func (w *Window) settledList(v *visit) (_ *view, err error) {
	before := uint64(v.position("before"))
	var page []*build.Transcript
	var older uint64
	digits := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(v.URL.Query().Get("id"))), "sha256:")
	if digits != "" {
		page, err = w.settledBy(v.Context(), digits)
	} else {
		page, older, err = w.Farm.Settled(before, listRows)
	}
	if err != nil {
		return nil, err
	}
	rows, err := w.settledRows(v, page)
	data := map[string]any{"Builds": rows, "Market": w.trades(), "Before": before, "Older": older, "Digits": digits}
	return &view{Template: "builds", Title: "Builds", Tab: "Builds", Data: data}, err
}

func (w *Window) settledBy(ctx context.Context, digits string) (page []*build.Transcript, err error) {
	ids, err := w.Farm.SettledIDs(digits, maxFound)
	if file, bad := hex.DecodeString(digits); err == nil && bad == nil && len(ids) == 0 && len(file) == sha256.Size && w.Made != nil {
		ids, err = w.Made(ctx, [32]byte(file), maxFound)
	}
	for _, id := range ids {
		t, err := w.Farm.SettledBuild(id)
		if err != nil {
			return nil, err
		}
		page = append(page, t)
	}
	return page, err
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

// partOf returns the page that ?from= asks for.
func partOf[T any](v *visit, all []T, length int) listPart[T] {
	from := min(v.position("from"), max(0, len(all)-1))
	to := min(from+length, len(all))
	return listPart[T]{all[from:to], from + 1, to, len(all), max(0, from-length), v.URL.Query()}
}
