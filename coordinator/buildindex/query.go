package buildindex

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

// Text is a parsed search text.
type Text struct {
	// Words are the search words, in lower case. A name matches if it contains all of them.
	Words []string
	// Digits is the text as a hexadecimal digest prefix, or empty if the text cannot be one.
	Digits string

	digest []byte // Digits, decoded with a zero after an odd number of them
}

// ParseText reads a search. A digest may be written as DIGITS, sha256:DIGITS or DIGITS/SIZE.
func ParseText(text string) Text {
	t := Text{Words: strings.Fields(strings.ToLower(text))}
	if len(t.Words) != 1 {
		return t
	}
	digits, size, sized := strings.Cut(strings.TrimPrefix(t.Words[0], "sha256:"), "/")
	digest, err := hex.DecodeString(digits + strings.Repeat("0", len(digits)%2))
	if err == nil && len(digits) >= minDigits && len(digest) <= len(build.ID{}) && (!sized || len(digits) == 64 && strings.Trim(size, "0123456789") == "") {
		t.Digits, t.digest = digits, digest
	}
	return t
}

// Whole returns the text as a complete SHA-256 digest, and reports whether it is one.
func (t Text) Whole() (sum [32]byte, ok bool) {
	copy(sum[:], t.digest)
	return sum, len(t.Digits) == 2*len(sum)
}

// In reports whether a name contains all search words, ignoring case.
func (t Text) In(name string) bool {
	name = strings.ToLower(name)
	return !slices.ContainsFunc(t.Words, func(word string) bool { return !strings.Contains(name, word) })
}

// Begins reports whether a digest begins with the text.
func (t Text) Begins(digest []byte) bool {
	return t.Digits != "" && sharesHexPrefix(digest, t.digest, len(t.Digits))
}

// Query selects builds. A field with its zero value selects all.
type Query struct {
	// Readers maps the accounts of the logged-in user to their views of the store. Only builds of these accounts can be
	// found by command, by commit, or by a prefix of an output's digest.
	Readers map[build.ID]cas.Opener

	Text    Text
	Outcome display.Outcome
	// Account is a requester's name. AccountID is the account that has this name now, if one has.
	Account   string
	AccountID build.ID
	Worker    build.ID
	// From and Until select the builds whose date is at or after From, and before Until.
	From, Until time.Time
}

// Hit is a build that a query has selected.
type Hit struct {
	Build    *gavelv1.Build
	Overview *display.Overview
	// By describes which digest the text matched, such as "the digest of an output". It is empty if the text matched a name
	// or the build's id.
	By string
	// Actions are the first rows of a shift that match the text, and MoreActions counts the others.
	Actions     []HitAction
	MoreActions int
}

// HitAction is one action that matches a search, within a shift (a build of many short actions). Row is the action's
// index in the shift.
type HitAction struct {
	Row      int
	Overview *display.Overview
}

// Within reports whether the query selects a date.
func (q *Query) Within(date time.Time) bool {
	return (q.From.IsZero() || !date.Before(q.From)) && (q.Until.IsZero() || date.Before(q.Until))
}

// mayMatch is a quick filter that decides from an index entry whether a build is worth reading and passing to Match. It
// never rejects a build that Match would select.
//
// It looks at the entry's private fields only if the searcher is the build's requester. Reading a build takes time, so
// otherwise the duration of a search would reveal whether those fields match.
func (q *Query) mayMatch(e *entry, withdrawn func(build.ID) bool) bool {
	_, own := q.Readers[e.Requester]
	switch {
	case !q.Within(time.UnixMilli(e.DateMillis)),
		q.Account != "" && e.RequesterName != q.Account && e.Requester != q.AccountID,
		q.Worker != build.ID{} && !e.Workers.mayHave(q.Worker[:], 64):
		return false
	case q.Outcome == "", string(q.Outcome) == e.PublicOutcome, own && (string(q.Outcome) == e.Outcome || e.Partial && e.PublicOutcome != string(display.Failed)):
	case q.Outcome != display.Failed || !withdrawn(e.Build): // a challenge may have changed the outcome since
		return false
	}
	if t := q.Text; t.Digits != "" {
		_, whole := t.Whole()
		known := e.Digests
		if own {
			known = slices.Concat(known, e.Private)
		} else if !whole {
			known = known[:min(len(known), prefixBytes)]
		}
		if t.Begins(e.Build[:]) || known.mayHave(t.digest, len(t.Digits)) || e.Partial && (own || whole) {
			return true
		}
	}
	return len(q.Text.Words) == 0 || own && !slices.ContainsFunc(q.Text.Words, func(word string) bool { return !e.Text.mayHave(word) })
}

// Match returns a settled build as the reader sees it, or nil if the query does not select it.
func (x *Index) Match(ctx context.Context, q *Query, t *build.Transcript) (*Hit, error) {
	b := &t.Build
	if q.Worker != (build.ID{}) && !slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == q.Worker }) {
		return nil, nil
	}
	// After the verdict all callers get the same view.
	f, err := readFacts(ctx, x.Farm.ViewFor(build.ID{}, b), q.Readers[b.Requester])
	if err != nil {
		return nil, err
	}
	h := &Hit{Build: f.Build, Overview: Dated(f.Whole(), t)}
	if !q.filters(h, requesterOf(t, f)) {
		return nil, nil
	}
	return q.matchText(ctx, h, f, func() ([]build.Output, error) { return x.outputsOf(ctx, b) })
}

// MatchLive is like Match, for a build that has not settled. Such a build has no outputs yet, and its date is the
// current time.
func (q *Query) MatchLive(ctx context.Context, b *gavelv1.Build, now time.Time) (*Hit, error) {
	if q.Worker != (build.ID{}) && !slices.ContainsFunc(b.Attempts, func(a *gavelv1.Attempt) bool { return build.ID(a.WorkerId) == q.Worker }) {
		return nil, nil
	}
	f, err := readFacts(ctx, b, q.Readers[build.ID(b.Requester)])
	if err != nil {
		return nil, err
	}
	h := &Hit{Build: b, Overview: f.Whole()}
	h.Overview.Date = now
	if !q.filters(h, b.RequesterName) {
		return nil, nil
	}
	return q.matchText(ctx, h, f, func() ([]build.Output, error) { return nil, nil })
}

func (q *Query) filters(h *Hit, requester string) bool {
	return q.Within(h.Overview.Date) && (q.Outcome == "" || q.Outcome == h.Overview.Outcome) &&
		(q.Account == "" || q.Account == requester || q.AccountID == build.ID(h.Build.Requester))
}

// matchText fills in where the search text matches a build, and returns h. It returns nil if the text does not match.
func (q *Query) matchText(ctx context.Context, h *Hit, f facts, readOutputs func() ([]build.Output, error)) (*Hit, error) {
	t := q.Text
	if len(t.Words) == 0 || t.Begins(h.Build.Id) {
		return h, nil
	}
	if t.Begins(h.Build.ActionDigest) {
		h.By = byAction
		return h, nil
	}
	actions, err := f.actions(ctx)
	var outputs []build.Output
	if _, whole := t.Whole(); err == nil && (whole || t.Digits != "" && f.store != nil) {
		outputs, err = readOutputs()
	}
	if err != nil {
		return nil, err
	}
	outputs = slices.DeleteFunc(outputs, func(o build.Output) bool { return !t.Begins(o.Digest[:]) })
	found := len(outputs) > 0
	if found {
		h.By = byOutput
	}
	for row, a := range actions {
		made := slices.ContainsFunc(outputs, func(o build.Output) bool { return strings.HasPrefix(o.Path, action.RowOutputs(row)+"/") })
		if at := slices.IndexFunc(digestsOf(a), t.Begins); at >= 0 {
			h.By = []string{byAction, byCommit}[at]
		} else if !made && !t.In(textOf(a)) {
			continue
		}
		found = true
		if len(h.Actions) == maxHitActions {
			h.MoreActions++
		} else if f.RowCount() > 0 {
			h.Actions = append(h.Actions, HitAction{row, f.Row(row, a)})
		}
	}
	if !found {
		return nil, nil
	}
	return h, nil
}

// The values of Hit.By.
const (
	byAction = "the digest of its action"
	byOutput = "the digest of an output"
	byCommit = "its commit"
)
