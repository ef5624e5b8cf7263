package webui

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/protocol/resultdiff"
	"gavel/verify/diff"
)

// differencePage is the data of the page that shows the findings of gavel diff, with a column for each of two results.
type differencePage struct {
	shownBuild
	Pairs   []resultPair
	Missing []string // workers whose results the store does not have
}

type resultPair struct {
	A, B     string
	Rows     []differenceRow
	Unlisted int
}

type differenceRow struct {
	Path, Where, Note string
	Cause             diff.Cause
	A, B              []span
}

func (w *Window) difference(v *visit) (*view, error) {
	b, err := w.getBuild(v)
	if err != nil {
		return nil, err
	}
	p := &differencePage{shownBuild: w.showBuild(v, b)}
	if !w.mayRead(v, b) {
		return nil, v.explainUnreadable(b, cas.ErrNotFound)
	}
	if !p.Differs() {
		return nil, status.Error(codes.NotFound, "this build has no results that differ")
	}
	ctx, cancel := context.WithTimeout(v.Context(), compareTimeout)
	defer cancel()
	var answer *resultdiff.Answer
	select {
	case w.comparing <- struct{}{}:
		defer func() { <-w.comparing }()
		answer, err = resultdiff.Compare(ctx, w.Farm.Blobs.View(w.viewerOf(v, b)), b, diff.Options{MaxDecompressedBytes: maxComparedBytes}, 0)
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return nil, status.Errorf(codes.Unavailable, "the comparison takes too long for a web page: run gavel diff %x", b.Id)
	}
	if err != nil {
		return nil, err
	}
	p.Missing = answer.Missing
	for _, r := range answer.Comparisons {
		p.Pairs = append(p.Pairs, pairOf(r, maxExcerptBytes/len(answer.Comparisons)))
	}
	return &view{Template: "difference", Title: fmt.Sprintf("Differences in build %.6x", b.Id), Tab: "Builds", Live: len(p.Pairs) == 0, Data: p}, nil
}

// pairOf converts a comparison of two results to table rows. It returns only as many rows as fit into `room` bytes of
// HTML.
func pairOf(r *diff.Report, room int) resultPair {
	p := resultPair{A: r.A, B: r.B, Unlisted: r.Omitted}
	for _, leaf := range r.Leaves() {
		if room < 0 {
			p.Unlisted++
			continue
		}
		var names []string
		for _, d := range leaf.Chain {
			names = append(names, diff.Quote(d.Name))
		}
		f, inner := diff.Finding{Cause: diff.Unknown}, leaf.Chain[len(leaf.Chain)-1]
		if leaf.Finding != nil {
			f = *leaf.Finding
		}
		if f.A == "" && f.B == "" {
			f.A, f.B = sideSize(inner.SizeA), sideSize(inner.SizeB)
		}
		row := differenceRow{Path: strings.Join(names, " › "), Where: f.Where, Note: f.Note, Cause: f.Cause}
		row.A, row.B = markDifference([]rune(f.A), []rune(f.B))
		p.Rows, room = append(p.Rows, row), room-entryMarkupBytes-htmlBytes(row.Path+f.Where+f.Note+f.A+f.B)
	}
	return p
}

func sideSize(n int64) string {
	if n < 0 {
		return "missing"
	}
	return fmt.Sprintf("%d bytes", n)
}

// markDifference splits two texts into spans, and highlights the part between their common prefix and their common
// suffix.
func markDifference(a, b []rune) (x, y []span) {
	head, tail, n := 0, 0, min(len(a), len(b))
	for head < n && a[head] == b[head] {
		head++
	}
	for head+tail < n && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	mark := func(s []rune) []span {
		return []span{{Text: string(s[:head])}, {Text: string(s[head : len(s)-tail]), Found: true}, {Text: string(s[len(s)-tail:])}}
	}
	return mark(a), mark(b)
}
