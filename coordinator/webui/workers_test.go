package webui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/buildindex"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

func TestWrongDirectAnswersAreRejectedResults(t *testing.T) {
	m := shownWorker{Worker: &gavelv1.Worker{Name: "w-3", OutvotedShifts: 1, LastOutvotedShift: make([]byte, 32)}, Record: new(buildindex.Worker)}
	for page, data := range map[string]any{
		"workers": map[string]any{"Listed": listPart[shownWorker]{Rows: []shownWorker{m}}, "Current": true},
		"worker":  &workerPage{shownWorker: m},
	} {
		if text := rendered(t, page, "main", data); !strings.Contains(text, "outvoted "+times(1)) || strings.Contains(text, "No build has rejected") {
			t.Errorf("the page %s shows a clean record:\n%s", page, text)
		}
	}
}

func TestASickWorkerIsNotShownAsDraining(t *testing.T) {
	m := shownWorker{Worker: &gavelv1.Worker{Name: "w-3", Draining: true, Sick: "engine"}, Record: new(buildindex.Worker)}
	if text := rendered(t, "worker", "main", &workerPage{shownWorker: m}); !strings.Contains(text, "sick: engine") || strings.Contains(text, "draining") {
		t.Errorf("the worker's page:\n%s", text)
	}
}

func TestTheFrontPageSaysWhyAPoolCannotBuild(t *testing.T) {
	pools := showAbilities([]*gavelv1.PoolAbility{{Pool: "a", CanBuild: "yes"}, {Pool: "b", CanBuild: "no", Why: "too <few>"}})
	text := rendered(t, "now", "main", &nowPage{Info: &gavelv1.InfoResponse{Ready: true}, Cluster: new(gavelv1.ClusterResponse), Pools: pools})
	if !strings.Contains(text, "pool a · can build") || !strings.Contains(text, "Pool b cannot build: too &lt;few&gt;.") {
		t.Errorf("the front page:\n%s", text)
	}
}

func TestTheFrontPageShowsTheReadersCredits(t *testing.T) {
	world, err := audittest.New(audittest.Options{Builds: 12, Seed: 7})
	if err != nil {
		t.Fatal(err)
	}
	h := historyOf(t, world, 0)
	h.index(buildindex.Config{DB: kvtest.Open(t)})
	h.awaitIndex()
	var balance escrow.Credits
	h.Farm.FSM.Read(func(st *raftfsm.State) {
		account, _ := st.Ledger().Account(world.Requesters[0].ID)
		balance = account.Available
	})
	if page := h.read("/", http.StatusOK); !strings.Contains(page, "Your balance</dt><dd>"+balance.String()+" ") || strings.Contains(page, "You have earned") {
		t.Errorf("a buyer with %v credits reads:\n%s", balance, page)
	}
	records, err := h.Builds.Workers(t.Context())
	h.must(err)
	seller := slices.MaxFunc(records, func(a, b *buildindex.Worker) int { return cmp.Compare(a.Earned, b.Earned) })
	h.logIn(&audittest.Party{ID: seller.ID})
	if page := h.read("/", http.StatusOK); seller.Earned == 0 || !strings.Contains(page, "You have earned</dt><dd>"+seller.Earned.String()+"<") {
		t.Errorf("a seller that has earned %v reads:\n%s", seller.Earned, page)
	}
	h.cookie = ""
	if page := h.read("/", http.StatusOK); strings.Contains(page, "Your balance") {
		t.Error("a reader without a login sees a balance")
	}
}

// A seller read "Your balance 0" beside "You have earned 133.7", and nothing of the loan that took the earnings.
func TestTheFrontPageNamesASellersLoan(t *testing.T) {
	for _, loan := range []escrow.Credits{0, 366 * escrow.One} {
		credits := &ownCredits{Seller: new(buildindex.Worker), Loan: loan, Sponsor: "ann"}
		text := rendered(t, "now", "main", &nowPage{Info: new(gavelv1.InfoResponse), Cluster: new(gavelv1.ClusterResponse), Credits: credits})
		if strings.Contains(text, "You owe</dt><dd>366<") != (loan > 0) || strings.Contains(text, "a loan from ann") != (loan > 0) {
			t.Errorf("with a loan of %v the page is:\n%s", loan, text)
		}
	}
}

// The front page said "9 of 9" after one of nine workers was removed, and the list called that one draining.
func TestARemovedWorkerIsNeitherPresentNorDraining(t *testing.T) {
	removed := shownWorker{Worker: &gavelv1.Worker{Name: "w-1", Slots: 1, Draining: true}, Record: new(buildindex.Worker)}
	drained := shownWorker{Worker: &gavelv1.Worker{Name: "w-2", Slots: 1, Draining: true, Platforms: []string{"host"}}}
	var p nowPage
	p.countWorkers([]shownWorker{removed, drained})
	if p.Present != 1 || p.AllWorkers != 1 || p.Slots != 1 {
		t.Errorf("%d of %d workers are present, with %d slots", p.Present, p.AllWorkers, p.Slots)
	}
	text := rendered(t, "workers", "main", map[string]any{"Listed": listPart[shownWorker]{Rows: []shownWorker{removed}}, "Current": true})
	if !strings.Contains(text, ">removed<") || strings.Contains(text, "draining") {
		t.Errorf("the list:\n%s", text)
	}
}

func TestAWorkersPageGivesMemoryInMiB(t *testing.T) {
	m := shownWorker{Worker: &gavelv1.Worker{MemoryBytes: 8 << 30, UsedMemoryBytes: 6 << 30}, Record: new(buildindex.Worker)}
	if text := rendered(t, "worker", "main", &workerPage{shownWorker: m}); !strings.Contains(text, "6144 MiB <small>of 8192 MiB<") {
		t.Errorf("the worker's page:\n%s", text)
	}
}

// A seller who was fined three times read only "No build has rejected a result of this worker".
func TestAWorkersPageShowsEachFineWithItsCause(t *testing.T) {
	id := make([]byte, 32)
	p := &workerPage{Market: true, Losses: []loss{
		{&gavelv1.Loss{Build: id, Amount: 1_500_000, Kind: "fine", Reason: "its run hit the time limit"}},
		{&gavelv1.Loss{Amount: 80_000, Kind: "forfeit", Reason: "it did not open its sealed ask in time"}},
	}}
	p.Worker, p.Record = &gavelv1.Worker{Name: "sam", Rest: &gavelv1.Rest{Build: id, Reason: "it was slow"}}, new(buildindex.Worker)
	text := rendered(t, "worker", "main", p)
	for _, want := range []string{"fine: its run hit the time limit", "1.5 credits", "forfeit: it did not open its sealed ask in time", "resting", "it was slow"} {
		if !strings.Contains(text, want) || strings.Contains(text, "No build has rejected") {
			t.Errorf("the page lacks %q, or shows a clean record:\n%s", want, text)
		}
	}
}
