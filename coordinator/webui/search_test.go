package webui

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/coordinator/buildindex"
	"gavel/internal/display"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// index gives the window an index of builds, and returns the function that stops it.
func (h *history) index(c buildindex.Config) (stop func()) {
	c.Farm, c.Files, c.Logged = h.Farm, h.Files, h.log.LoggedBuilds
	x := buildindex.New(c)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { x.Run(ctx, slog.New(slog.DiscardHandler)) })
	stop = func() { cancel(); running.Wait() }
	h.tb.Cleanup(stop)
	h.Builds = x
	return stop
}

func (h *history) awaitIndex() {
	for began := time.Now(); !h.Builds.Current(h.tb.Context()); {
		if time.Since(began) > 5*time.Minute {
			h.tb.Fatal("the index does not reach the end of the log")
		}
	}
}

var (
	listedID = regexp.MustCompile(`<tr id="settled-(\w+)"`)
	nextLink = regexp.MustCompile(`rel="next" href="([^"]+)"`)
)

// find follows a search to its end. It returns the short ids of the builds, and how many pages said that they are partial.
func (h *history) find(query string) (ids []string, partial int) {
	for query = "?" + query; query != ""; {
		page := h.read("/builds"+query, http.StatusOK)
		for _, row := range listedID.FindAllStringSubmatch(page, -1) {
			ids = append(ids, row[1])
		}
		partial += strings.Count(page, `id="partly"`)
		query = ""
		if nextLink.MatchString(page) {
			query = html.UnescapeString(nextLink.FindStringSubmatch(page)[1])
		}
	}
	return ids, partial
}

// settledBuild is a build of the log as the reader sees it.
type settledBuild struct {
	*build.Transcript
	Overview *display.Overview
}

// newestFirst reads the whole log.
func (h *history) newestFirst() (all []settledBuild) {
	for _, at := range slices.Backward(h.logged) {
		t, err := h.Farm.SettledBuild(at.Build)
		h.must(err)
		facts := display.Facts{Build: h.Farm.ViewFor(h.requesters[0].ID, &t.Build)}
		all = append(all, settledBuild{t, buildindex.Dated(facts.Whole(), t)})
	}
	return all
}

// searchesAgree compares searches with a filter over the whole log.
func (h *history) searchesAgree(t *testing.T, all []settledBuild, state string) {
	oldest, other := all[len(all)-1], h.requesters[1]
	failed := all[slices.IndexFunc(all, func(b settledBuild) bool { return b.Overview.Outcome == display.Failed && b.Build.Attempts != nil })]
	day, worker := oldest.Overview.Date.UTC().Format(time.DateOnly), failed.Build.Attempts[0].Worker
	for query, want := range map[string]func(settledBuild) bool{
		"outcome=failed": func(b settledBuild) bool { return b.Overview.Outcome == display.Failed },
		"outcome=passed&account=" + other.Name: func(b settledBuild) bool {
			return b.Overview.Outcome == display.Passed && b.Build.Requester == other.ID
		},
		"outcome=failed&until=" + day: func(b settledBuild) bool {
			return b.Overview.Outcome == display.Failed && b.Overview.Date.UTC().Format(time.DateOnly) <= day
		},
		fmt.Sprintf("q=%.6x", oldest.Build.Terms.ActionDigest): func(b settledBuild) bool { return b.Build.Terms.ActionDigest == oldest.Build.Terms.ActionDigest },
		fmt.Sprintf("q=%.3x", oldest.Build.ID):                 func(b settledBuild) bool { return [3]byte(b.Build.ID[:]) == [3]byte(oldest.Build.ID[:]) },
		fmt.Sprintf("outcome=failed&worker=%x", worker): func(b settledBuild) bool {
			return b.Overview.Outcome == display.Failed && slices.ContainsFunc(b.Build.Attempts, func(a build.Attempt) bool { return a.Worker == worker })
		},
	} {
		var wanted []string
		for _, b := range all {
			if want(b) {
				wanted = append(wanted, fmt.Sprintf("%.6x", b.Build.ID))
			}
		}
		if got, _ := h.find(query); !slices.Equal(got, wanted) || len(got) == 0 {
			t.Errorf("%s, ?%s finds %d builds, want %d", state, query, len(got), len(wanted))
		}
	}
	if got, _ := h.find("since=" + all[0].Overview.Date.AddDate(0, 0, 2).Format(time.DateOnly)); got != nil {
		t.Errorf("%s, builds of the future are found: %v", state, got)
	}
}

// All parts share one log. It is longer than one search reads without the index.
func TestSearchAndCounts(t *testing.T) {
	h := newHistory(t, 0, 1100)
	all, db := h.newestFirst(), kvtest.Open(t)
	var full atomic.Bool
	full.Store(true)
	stop := h.index(buildindex.Config{DB: db, Full: full.Load})
	h.searchesAgree(t, all, "on a full disk")
	if _, partial := h.find("account=nobody"); partial == 0 || !strings.Contains(h.read("/workers", http.StatusOK), "may lack builds") {
		t.Error("pages without an index do not say that they are incomplete")
	}

	full.Store(false)
	h.awaitIndex()
	h.searchesAgree(t, all, "with the index")
	if _, partial := h.find("account=nobody"); partial != 0 {
		t.Error("a search with the index does not reach the oldest build")
	}
	stop()
	stop = h.index(buildindex.Config{DB: db})
	h.awaitIndex()
	h.workersAgree(t, all) // after a restart nothing counts twice
	stop()

	var lost kv.Batch
	lost.Delete(kv.Builds, []byte("s"))
	h.must(db.Write(&lost))
	const budget = 50 * 30_000
	h.index(buildindex.Config{DB: db, BudgetBytes: budget})
	h.awaitIndex()
	entries := 0
	h.must(db.Scan(t.Context(), kv.Builds, []byte("e"), func(_, _ []byte) error { entries++; return nil }))
	if entries == 0 || entries > len(all)*2/3 {
		t.Errorf("a small store keeps %d of %d entries", entries, len(all))
	}
	h.searchesAgree(t, all, "with the newest entries only")
	h.workersAgree(t, all)

	for path, says := range map[string]string{
		"/builds?outcome=green": "is not an outcome", "/builds?since=yesterday": "is not a date", "/builds?since=2026-02-02&until=2026-02-01": "after its last day",
		"/builds?q=" + strings.Repeat("x", 999): "too long", "/trends?period=x": "is not a time period",
	} {
		if page := h.read(path, http.StatusBadRequest); !strings.Contains(page, says) {
			t.Errorf("%.50s does not say %q", path, says)
		}
	}
	h.read("/worker/nobody", http.StatusNotFound)
	h.findsTargets(t)
}

// workersAgree compares the page of a convicted worker, and the totals of hours, with the whole log.
func (h *history) workersAgree(t *testing.T, all []settledBuild) {
	var forger, last build.ID
	var convictions int
	var lost escrow.Credits
	for _, b := range all {
		at := slices.IndexFunc(b.Build.Attempts, func(a build.Attempt) bool { return a.Slashed && (convictions == 0 || a.Worker == forger) })
		if at < 0 {
			continue
		}
		if convictions++; convictions == 1 {
			forger, last = b.Build.Attempts[at].Worker, b.Build.ID
		}
	}
	var earned escrow.Credits
	for _, b := range all {
		for _, paid := range b.Build.Transfers {
			if paid.To == forger {
				earned += paid.Amount
			}
			if paid.From == forger {
				lost += paid.Amount
			}
		}
	}
	path := fmt.Sprintf("/worker/%x", forger)
	top, recent, _ := strings.Cut(h.read(path, http.StatusOK), `id="recent"`)
	for _, want := range []string{"convicted " + times(convictions), fmt.Sprintf("/build/%x", last), "<dd>" + lost.String() + "</dd>", "earned</dt><dd>" + earned.String() + "</dd>"} {
		if lost == 0 || !strings.Contains(top, want) {
			t.Errorf("%s does not say %q:\n%s", path, want, top)
		}
	}
	if n := len(listedID.FindAllString(recent, -1)); n != workerBuilds {
		t.Errorf("%s lists %d builds", path, n)
	}
	h.weigh(t, path)
	hours, err := h.Builds.Hours(t.Context())
	var sum buildindex.Totals
	for _, hour := range hours {
		sum.Add(hour)
	}
	if err != nil || sum.Builds != int64(len(all)) || sum.Reproduced == 0 || sum.Differing == 0 {
		t.Errorf("the hours count %+v of %d builds: %v", sum, len(all), err)
	}
}

func TestAWorkersPageHasItsRefutedResults(t *testing.T) {
	f, built := prooftest.New(t), map[string]build.ID{}
	for _, finds := range []string{audittest.FindsNothing, audittest.FindsOther} {
		built[finds] = f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"in": finds}, Out: prooftest.Files{"out": finds}})
		if _, err := f.World.Challenge(built[finds], finds); err != nil {
			t.Fatal(err)
		}
	}
	h := historyOf(t, f.World, 0)
	h.index(buildindex.Config{DB: kvtest.Open(t)})
	h.awaitIndex()
	refuted, err := h.Farm.SettledBuild(built[audittest.FindsOther])
	h.must(err)
	top, _, _ := strings.Cut(h.read(fmt.Sprintf("/worker/%x", refuted.Build.Attempts[0].Worker), http.StatusOK), `id="recent"`)
	if !strings.Contains(top, "refuted "+times(1)) || !strings.Contains(top, fmt.Sprintf("/build/%x", refuted.Build.ID)) {
		t.Errorf("the builder's page lacks the refuted build:\n%s", top)
	}
	if n := strings.Count(h.read("/workers", http.StatusOK), "refuted "+times(1)); n != 3 {
		t.Errorf("%d workers were refuted once, want the builder and two validators", n)
	}
}

// findsTargets searches the invocations of the reader, and then as another account.
func (h *history) findsTargets(t *testing.T) {
	for i := range foundRunRows + 1 {
		id := fmt.Sprint("run-", i)
		h.must(h.Farm.TakeNotes(t.Context(), h.requesters[0].ID, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{
			{Invocation: id, Kind: gavelv1.InvocationNote_KIND_BUILT, Target: "//app:<b>Server"},
			{Invocation: id, Kind: gavelv1.InvocationNote_KIND_FAILED, Target: "//app:<b>Server"},
			{Invocation: id, Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: "c0ffee0123456789"},
		}}))
	}
	for query, want := range map[string]int{"q=server": foundRunRows, "q=server&runs=10": 1, "q=C0FFEE0": foundRunRows, "q=server&outcome=passed": 0, "q=client": 0} {
		page := h.read("/builds?"+query, http.StatusOK)
		if got := strings.Count(page, "commit c0ffee"); got != want || strings.Contains(page, "<b>S") || strings.Contains(page, "badge good") {
			t.Errorf("?%s finds %d invocations, want %d that failed:\n%s", query, got, want, page)
		}
		if strings.Contains(page, "Search older invocations") != (want == foundRunRows) {
			t.Errorf("?%s is wrong about older invocations", query)
		}
	}
	h.logIn(h.requesters[1])
	if page := h.read("/builds?q=server", http.StatusOK); strings.Contains(page, "/bazel/run-") {
		t.Error("another account finds the invocations")
	}
}

func TestTrendsAreDrawnToScale(t *testing.T) {
	now := time.Date(2026, 3, 2, 10, 30, 0, 0, time.UTC)
	ago := func(hours int) time.Time { return now.Truncate(time.Hour).Add(-time.Duration(hours) * time.Hour) }
	p := newTrends(trendPeriods[0], now, []buildindex.Totals{
		{Start: ago(24), Builds: 9, Timed: 9, Differing: 9},
		{Start: ago(23), Builds: 2, Timed: 2, Millis: 4000, Reproduced: 1, Differing: 1},
		{Start: ago(0), Builds: 1, Timed: 1, Millis: 500, Reproduced: 2},
	}, []*bazelruns.Run{{First: now, Built: 3}, {First: ago(1), Cached: 3, Failed: 1, TookMillis: 7000}})
	if got := fmt.Sprint(p.Whole.BuildTime(), p.Whole.Reproduces(), p.Whole.Hits(), p.Whole.RunTime(), len(p.Rows)); got != "1.5 s 75% 42% 7.0 s 3" {
		t.Errorf("the totals are %s", got)
	}
	// An hour is 20 wide, and 100% are 180 high.
	if want := "M61 200v-90H79V200zM521 200v-180H539V200z"; p.Reproduces.Bars != want {
		t.Errorf("the bars are %s, want %s", p.Reproduces.Bars, want)
	}
	if page := rendered(t, "trends", "main", p); !strings.Contains(page, "Mar 1, 11:00") || !strings.Contains(page, "3 of 4") {
		t.Errorf("the table lacks figures:\n%s", page)
	}
}
