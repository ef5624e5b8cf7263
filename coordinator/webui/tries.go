package webui

import (
	"bytes"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/raftfsm/escrow"
)

// tries are the builds of one request, the oldest first.
type tries struct {
	All []shownBuild
	Cut bool // the request may have more than maxTries tries
}

// Cost returns what the settled tries have cost together. It is empty in a private pool.
func (t *tries) Cost() string {
	if t.All[0].House {
		return ""
	}
	var sum escrow.Credits
	for _, try := range t.All {
		if try.Overview.Cost != nil {
			sum += escrow.Credits(*try.Overview.Cost)
		}
	}
	return sum.String()
}

// Last returns the newest try.
func (t *tries) Last() shownBuild { return t.All[len(t.All)-1] }

// fillTries adds the other tries of a build's request to its page.
func (w *Window) fillTries(v *visit, p *buildPage) error {
	all := []*gavelv1.Build{p.Build}
	for last := p.Build; len(last.ReplacedBy) > 0 && len(all) < maxTries; {
		next, err := w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: last.ReplacedBy})
		if err != nil {
			return err
		}
		all, last = append(all, next), next
	}
	for len(all[0].Replaces) > 0 && len(all) < maxTries {
		earlier, err := w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: all[0].Replaces})
		if err != nil && status.Code(err) != codes.NotFound {
			return err
		}
		if !bytes.Equal(earlier.GetReplacedBy(), all[0].Id) { // a requester may name any build as the earlier try
			break
		}
		all = slices.Insert(all, 0, earlier)
	}
	if len(all) == 1 {
		return nil
	}
	p.Tries = &tries{Cut: len(all) == maxTries}
	for _, b := range all {
		p.Tries.All = append(p.Tries.All, shownBuild{Build: b, Overview: (&display.Facts{Build: b}).Whole()})
	}
	return nil
}
