package webui

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/coordinator/buildindex"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

const (
	// foundRows is the number of builds on one page of search results. Each row may also list some actions.
	foundRows = 25
	// maxSearchBytes bounds each field of the search form.
	maxSearchBytes = 300
	// maxLiveSearched is how many unsettled builds of each state a search examines.
	maxLiveSearched = 100
	// uniqueDigits is the number of hex digits from which a prefix of an id is assumed to be unique.
	uniqueDigits = 8
)

// outcomes lists the choices of the search form's outcome filter.
var outcomes = []display.Outcome{display.Passed, display.Failed, display.Running, display.Ended}

// buildsPage is the data of the page that lists builds, with or without a search.
type buildsPage struct {
	Form     url.Values // the fields that are not empty
	Outcomes []display.Outcome
	Worker   string // the name of the worker that the list is limited to
	Reader   string
	Market   bool

	Builds        []listedBuild
	Before, Older uint64
	Partly        *buildindex.Found // a search that has stopped before its page was full
	Unsearched    int               // builds under way
	Runs          *foundRuns
	OnlyRuns      bool // the reader has gone on with older invocations
}

// With returns the URL of the current search, with one more query parameter set.
func (p *buildsPage) With(name string, value any) string {
	query := maps.Clone(p.Form)
	query.Set(name, fmt.Sprint(value))
	return "?" + query.Encode()
}

// buildsList shows a page of the builds in the transparency log, or of the builds that the search form selects.
func (w *Window) buildsList(v *visit) (_ *view, err error) {
	p := &buildsPage{Form: url.Values{}, Outcomes: outcomes, Reader: v.Reader.Name, Market: w.hasPrices(), Before: uint64(v.position("before"))}
	q, err := w.readSearch(v, p)
	if err != nil {
		return nil, err
	}
	if len(p.Form) > 0 {
		err = w.search(v, q, p)
		w.nameRows(v, p.Builds)
	} else {
		var page []*build.Transcript
		if page, p.Older, err = w.Farm.Settled(p.Before, listRows); err == nil {
			p.Builds, err = w.settledRows(v, page)
		}
	}
	return &view{Template: "builds", Title: "Builds", Tab: "Builds", Data: p}, err
}

// queryOf returns a query that selects all builds, with the permissions of the current user.
func (w *Window) queryOf(v *visit) *buildindex.Query {
	q := &buildindex.Query{Readers: map[build.ID]cas.Opener{}}
	for _, each := range w.visits(v) {
		q.Readers[each.Reader.Account] = w.blobsOf(each).view
	}
	return q
}

// readSearch parses the search form. It also accepts ?id= in place of ?q=, as in the links of earlier releases.
func (w *Window) readSearch(v *visit, p *buildsPage) (_ *buildindex.Query, err error) {
	given := v.URL.Query()
	given.Set("q", cmp.Or(given.Get("q"), given.Get("id")))
	for _, name := range []string{"q", "outcome", "account", "since", "until", "worker"} {
		if text := strings.TrimSpace(given.Get(name)); len(text) > maxSearchBytes {
			return nil, status.Errorf(codes.InvalidArgument, "the search text is too long: the limit is %d bytes", maxSearchBytes)
		} else if text != "" {
			p.Form.Set(name, text)
		}
	}
	q := w.queryOf(v)
	q.Text, q.Outcome, q.Account = buildindex.ParseText(p.Form.Get("q")), display.Outcome(p.Form.Get("outcome")), p.Form.Get("account")
	if q.Outcome != "" && !slices.Contains(outcomes, q.Outcome) {
		return nil, status.Errorf(codes.InvalidArgument, "%.40q is not an outcome: choose passed, failed, running or ended", q.Outcome)
	}
	if q.From, err = dayOf(p.Form.Get("since"), 0); err != nil {
		return nil, err
	}
	if q.Until, err = dayOf(p.Form.Get("until"), 1); err != nil {
		return nil, err
	}
	if !q.Until.IsZero() && !q.From.Before(q.Until) {
		return nil, status.Error(codes.InvalidArgument, "the first day of the search is after its last day")
	}
	if q.Account != "" {
		q.AccountID = w.accountNamed(q.Account)
	}
	if name := p.Form.Get("worker"); name != "" {
		m, err := w.findWorker(v, name)
		if err != nil {
			return nil, err
		}
		q.Worker, p.Worker = m.Record.ID, m.Name
	}
	return q, nil
}

// dayOf parses a date, and returns the start of the day that is `after` days later. It returns the zero time for an
// empty date.
func dayOf(date string, after int) (time.Time, error) {
	if date == "" {
		return time.Time{}, nil
	}
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return day, status.Errorf(codes.InvalidArgument, "%.40q is not a date: write year, month and day, as in 2026-01-31", date)
	}
	return day.AddDate(0, 0, after), nil
}

// accountNamed returns the id of the account that currently has the given name, or zero.
func (w *Window) accountNamed(name string) (id build.ID) {
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, a := range st.Accounts() {
			if a.Name == name {
				id = a.ID
			}
		}
	})
	return id
}

// search fills the page with the invocations and the builds that a query selects.
func (w *Window) search(v *visit, q *buildindex.Query, p *buildsPage) (err error) {
	if len(q.Text.Digits) >= uniqueDigits && p.Before == 0 {
		ids, err := w.Farm.SettledIDs(q.Text.Digits, foundRows)
		if err != nil || len(ids) > 0 {
			return cmp.Or(err, w.addMatching(v, q, p, ids))
		}
	}
	if len(q.Text.Words) > 0 && p.Before == 0 && p.Worker == "" {
		if p.Runs, err = w.searchRuns(v, q, v.position("runs")); err != nil {
			return err
		}
		if p.OnlyRuns = v.position("runs") > 0; p.OnlyRuns {
			return nil
		}
	}
	if p.Before == 0 {
		if err := w.searchLive(v, q, p); err != nil {
			return err
		}
	}
	if q.Outcome == display.Running {
		return nil
	}
	found, err := w.Builds.Find(v.Context(), q, p.Before, foundRows)
	if err != nil {
		return err
	}
	for _, h := range found.Hits {
		p.add(h)
	}
	if p.Older = found.Older; p.Older != 0 && len(found.Hits) < foundRows {
		p.Partly = found
	}
	// The index of files knows whole digests of any age, and waits for a build that has only just settled.
	if file, whole := q.Text.Whole(); whole && w.Made != nil && p.Before == 0 && len(p.Builds) == 0 {
		ids, _ := w.Made(v.Context(), file, foundRows) // without it the page still says how far it has searched
		return w.addMatching(v, q, p, ids)
	}
	return nil
}

// add adds a search hit to the page, unless the page already lists that build. Duplicates occur if a build settles
// during a search.
func (p *buildsPage) add(h *buildindex.Hit) {
	if !slices.ContainsFunc(p.Builds, func(b listedBuild) bool { return string(b.Id) == string(h.Build.Id) }) {
		p.Builds = append(p.Builds, listedHit(h))
	}
}

// addMatching adds to the page those of the given settled builds that match the query.
func (w *Window) addMatching(v *visit, q *buildindex.Query, p *buildsPage, ids []build.ID) error {
	for _, id := range ids {
		t, err := w.Farm.SettledBuild(id)
		if err != nil || t == nil {
			return err
		}
		h, err := w.Builds.Match(v.Context(), q, t)
		if err != nil {
			return err
		}
		if h != nil {
			p.add(h)
		}
	}
	return nil
}

// searchLive adds to the page the unsettled builds that match the query.
func (w *Window) searchLive(v *visit, q *buildindex.Query, p *buildsPage) error {
	live, counts, err := w.Farm.UnderWay(v.Context(), maxLiveSearched)
	for _, n := range counts {
		p.Unsearched += n
	}
	for _, b := range slices.Backward(live) {
		if len(p.Builds) == foundRows {
			break
		}
		h, err := q.MatchLive(v.Context(), b, time.Now())
		if err != nil {
			return err
		}
		p.Unsearched--
		if h != nil {
			p.add(h)
		}
	}
	return err
}
