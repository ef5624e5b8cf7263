package webui

import (
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/buildindex"
	"gavel/coordinator/ciruns"
	"gavel/coordinator/service"
	"gavel/internal/money/statement"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// nameProjects gives each build of the log one of three projects, and indexes the builds.
func (h *history) nameProjects() map[build.ID]api.Purpose {
	h.Farm.Purposes = ciruns.OpenPurposes(kvtest.Open(h.tb), nil)
	purposes := map[build.ID]api.Purpose{}
	for i, l := range h.logged {
		t, err := h.Farm.SettledBuild(l.Build)
		h.must(err)
		if p := (api.Purpose{Project: []string{"shop", "<img>", ""}[i%3]}); p.Project != "" {
			purposes[l.Build] = p
			h.must(h.Farm.Purposes.Put(h.tb.Context(), l.Build, ciruns.Purchase{Payer: t.Build.Requester, Purpose: p}))
		}
	}
	h.index(buildindex.Config{DB: kvtest.Open(h.tb)})
	h.awaitIndex()
	return purposes
}

// The world has builds of every lane and verdict, so the statement is an oracle for each way in which a build costs.
func TestCostsByProjectAreThoseOfTheStatement(t *testing.T) {
	world, err := audittest.New(audittest.Options{Seed: 7})
	if err != nil {
		t.Fatal(err)
	}
	h := historyOf(t, world, 0)
	purposes := h.nameProjects()
	month := time.UnixMilli(world.Applied[len(world.Applied)-1].WallMillis)
	for _, account := range world.Requesters {
		books := statement.NewBooks(statement.MonthOf(month), account.ID)
		replay, err := raftfsm.NewReplay(world.Genesis)
		h.must(err)
		for _, e := range world.Entries {
			applied := replay.Apply(e.Index, e.Data)
			books.Observe(replay.State(), &applied)
		}
		_, _, err = books.Close()
		h.must(err)
		want := map[buildindex.ProjectCost]bool{}
		for _, p := range books.Projects(purposes) {
			want[buildindex.ProjectCost{Project: p.Name, Builds: int64(p.Builds), Cost: p.Cost}] = true
		}
		got, err := h.Builds.Costs(t.Context(), account.ID, month)
		h.must(err)
		for _, p := range got {
			if !want[p] {
				t.Errorf("%s has %+v, and its statement has %+v", account.Name, p, want)
			}
		}
		if len(got) != len(want) || len(got) == 0 {
			t.Errorf("%s has %+v, and its statement has %+v", account.Name, got, want)
		}
	}
}

// buyer is a farm whose first requester has bought builds in this month.
type buyer struct {
	*audittest.World
	tb testing.TB
}

func newBuyer(tb testing.TB) buyer {
	world, err := audittest.NewScripted()
	if err != nil {
		tb.Fatal(err)
	}
	world.SetClock(time.Now())
	return buyer{world, tb}
}

func (b buyer) buy(by *audittest.Party, replaces build.ID) build.ID {
	return b.buyResult(by, replaces, &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Digest: build.ID{1}, Size: 1}}})
}

func (b buyer) buyResult(by *audittest.Party, replaces build.ID, m *build.Manifest) build.ID {
	id, err := b.Build(audittest.Script{
		Action: build.ID{1}, Validators: 2, Priced: true, By: by, Change: func(t *build.Terms) { t.Replaces = replaces },
		Result: func(bool) audittest.Result { return audittest.Result{Manifest: m} },
	})
	if err != nil {
		b.tb.Fatal(err)
	}
	return id
}

func TestOnlyItsOwnerAndTheAdminSeeAnAccountsProjects(t *testing.T) {
	b := newBuyer(t)
	for range 3 {
		b.buy(nil, build.ID{})
	}
	h := historyOf(t, b.World, 0)
	h.nameProjects()
	last, err := h.Farm.SettledBuild(h.logged[len(h.logged)-1].Build)
	h.must(err)
	month := "month=" + time.UnixMilli(last.WallMillis).UTC().Format(monthLayout)
	own := "/account?" + month + "&name=" + b.Requesters[0].Name
	showsProjects := func(path string) {
		t.Helper()
		page := h.read(path, http.StatusOK)
		if !strings.Contains(page, "<td>shop</td>") || !strings.Contains(page, "<td>&lt;img&gt;</td>") || !strings.Contains(page, "no project") {
			t.Errorf("%s lacks a project: %s", path, page)
		}
	}
	showsProjects("/account?" + month)
	h.read("/account?month=December", http.StatusBadRequest)
	h.read("/account?month=2001-01", http.StatusNotFound)
	h.logIn(b.Admin)
	showsProjects(own)
	h.read("/account?name=nobody", http.StatusNotFound)
	h.logIn(b.Requesters[1])
	if page := h.read(own, http.StatusForbidden) + h.read("/account?"+month, http.StatusOK); strings.Contains(page, "shop") {
		t.Errorf("another account sees a project: %s", page)
	}
	h.cookie = ""
	h.read(own, http.StatusUnauthorized)
}

func TestEachTrysPageLeadsToTheOthers(t *testing.T) {
	b := newBuyer(t)
	timeout := &build.Manifest{Status: build.StatusTimeout}
	ids := []build.ID{b.buyResult(nil, build.ID{}, timeout)}
	ids = append(ids, b.buyResult(nil, ids[0], timeout))
	ids = append(ids, b.buy(nil, ids[1]))
	foreign := b.buy(b.Requesters[1], ids[2])
	h := historyOf(t, b.World, 0)
	h.nameProjects()
	last, err := h.Farm.SettledBuild(ids[2])
	h.must(err)
	projects, err := h.Builds.Costs(t.Context(), b.Requesters[0].ID, time.UnixMilli(last.WallMillis))
	h.must(err)
	var total buildindex.ProjectCost
	for _, p := range projects {
		total.Cost += p.Cost
	}
	for _, id := range ids {
		page := h.read(fmt.Sprintf("/build/%x", id), http.StatusOK)
		if want := fmt.Sprintf("This request has 3 tries. Together they cost %s credits.", total.Cost); !strings.Contains(page, want) {
			t.Errorf("the page of %.6x lacks %q", id, want)
		}
		for _, other := range ids {
			if other != id && !strings.Contains(page, fmt.Sprintf(`href="/build/%x"`, other)) {
				t.Errorf("the page of %.6x has no link to %.6x", id, other)
			}
		}
	}
	if strings.Contains(h.read(fmt.Sprintf("/build/%x", foreign), http.StatusOK), `id="tries"`) {
		t.Error("another account's build counts as a try")
	}
	if rows, _ := h.find(""); len(rows) != 4 {
		t.Errorf("the list has the rows %v, want one for each build", rows)
	}
}

// The page of a cancelled build said "failed".
func TestACancelledBuildsPageSaysCancelled(t *testing.T) {
	h, cancelled := newHistory(t, 0, 0), 0
	for _, l := range h.logged {
		settled, err := h.Farm.SettledBuild(l.Build)
		h.must(err)
		if settled.Build.Verdict != build.Cancelled {
			continue
		}
		cancelled++
		if page := h.read(fmt.Sprintf("/build/%x", l.Build), http.StatusOK); !strings.Contains(page, ">cancelled<") || strings.Contains(page, "failed") || strings.Contains(page, "outcome bad") {
			t.Errorf("the page is %s", page)
		}
	}
	if cancelled == 0 {
		t.Error("no build was cancelled")
	}
}

func TestOwnBuildsAreThoseOfTheWholeList(t *testing.T) {
	h := newHistory(t, 0, 0)
	ids := func(account build.ID, in *gavelv1.ListBuildsRequest, keep func(*gavelv1.Build) bool) (all []build.ID) {
		list, err := h.Farm.ListBuilds(service.As(t.Context(), account), in)
		h.must(err)
		for _, b := range list.Builds {
			if keep(b) {
				all = append(all, build.ID(b.Id))
			}
		}
		return all
	}
	settled, err := h.Farm.SettledBuild(h.logged[len(h.logged)/2].Build)
	h.must(err)
	for _, party := range settled.Parties {
		want := ids(party.ID, &gavelv1.ListBuildsRequest{Limit: api.MaxListedBuilds}, func(b *gavelv1.Build) bool {
			return build.ID(b.Requester) == party.ID || slices.ContainsFunc(b.Attempts, func(a *gavelv1.Attempt) bool { return build.ID(a.WorkerId) == party.ID })
		})
		got := ids(party.ID, &gavelv1.ListBuildsRequest{Limit: api.MaxListedBuilds, Own: 3}, func(*gavelv1.Build) bool { return true })
		if !slices.Equal(got, want[:min(3, len(want))]) {
			t.Errorf("%s gets %.4x, want the first 3 of %.4x", party.Name, got, want)
		}
	}
}

// BenchmarkBuyer times the account's page and the coordinator's part of gavel status. The farm state is full at 10,000 builds.
func BenchmarkBuyer(b *testing.B) {
	for _, builds := range []int{100, 10_000} {
		h := newHistory(b, min(builds, raftfsm.MaxSettled), builds)
		h.nameProjects()
		last, err := h.Farm.SettledBuild(h.logged[len(h.logged)-1].Build)
		h.must(err)
		ctx := service.As(b.Context(), h.requesters[0].ID)
		measure := func(name string, call func() error) {
			b.Run(fmt.Sprint(name, "-", builds), func(b *testing.B) {
				runtime.GC()
				before := h.processorTime()
				for b.Loop() {
					h.must(call())
				}
				b.ReportMetric(float64((h.processorTime()-before).Microseconds())/float64(b.N), "cpu-µs/op")
			})
		}
		list := func(own uint32) error {
			_, err := h.Farm.ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: api.MaxListedBuilds, Own: own})
			return err
		}
		measure("status", func() error { return list(20) })
		measure("whole-list", func() error { return list(0) })
		measure("status-of-one", func() error {
			_, err := h.Farm.GetBuild(ctx, &gavelv1.GetBuildRequest{Build: last.Build.ID[:]})
			return err
		})
		measure("account", func() error {
			if page := h.read("/account?month="+time.UnixMilli(last.WallMillis).UTC().Format(monthLayout), http.StatusOK); !strings.Contains(page, "shop") {
				return errors.New("the page has no project")
			}
			return nil
		})
	}
}
