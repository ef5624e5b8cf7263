package webui

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestDisputeShowsWhoDifferedAndWhoPaid(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "liar", price: 1}}}.played(t)
	view.Verdict, view.RequesterName = build.Judged.String(), "alice"
	wrong, right := []byte{0xba, 0xd0, 0, 0, 0}, []byte{0x60, 0x0d, 0, 0, 0}
	view.Attempts = []*gavelv1.Attempt{
		{Worker: "liar", Round: "first", Result: wrong, Slashed: true},
		{Worker: "v", Round: "first", Seat: 1, Result: right, Agreed: true},
		{Worker: "p", Round: "panel", Seat: 1, Result: right, Agreed: true},
		{Worker: "q", Round: "panel", Seat: 2, State: "silent"},
	}
	for _, x := range []*gavelv1.Transfer{
		{Purpose: "escrow", From: "alice", To: "escrow", Amount: 20},
		{Purpose: "panel", From: "liar", To: "p", Amount: 1},
		{Purpose: "slash", From: "liar", To: "treasury", Amount: 9},
		{Purpose: "validator", From: "escrow", To: "v", Amount: 1},
		{Purpose: "validator", From: "escrow", To: "w", Amount: 1},
		{Purpose: "price", From: "escrow", To: "treasury", Amount: 10},
		{Purpose: "refund", From: "escrow", To: "alice", Amount: 8},
	} {
		x.Amount *= int64(escrow.One)
		view.Transfers = append(view.Transfers, x)
	}
	got := spoken(rendered(t, "build", "glance", pageOf(view, record)))
	for _, want := range []string{
		"liar builder bad00000 differs slashed; v validator 600d0000 agrees; p panel 600d0000 agrees; q panel silent;",
		"alice put in 20. price → treasury 10; validator → v, w 2 × 1; returned → alice 8; Paid by liar panel → p 1; slash → treasury 9;",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the picture lacks %q:\n%s", want, got)
		}
	}

	view.Transfers[1].From = "q"
	if got := spoken(rendered(t, "build", "glance", pageOf(view, record))); !strings.Contains(got, "Not from escrow panel q → p 1; slash liar → treasury 9;") {
		t.Errorf("the picture does not tell two payers apart:\n%s", got)
	}

	// The view of a stranger has no transfers before the verdict.
	view.Verdict, view.State, view.Transfers = "", build.Validating.String(), nil
	if got := spoken(rendered(t, "build", "glance-money", pageOf(view, record))); got != "Escrow in credits Payments are shown after the verdict. maximum price 10" {
		t.Errorf("a stranger reads %q", got)
	}
}

func TestBuildThatIsNotRebuiltClaimsNoAgreement(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "a", price: 1}}}.played(t)
	view.Verdict, view.SampledOut = build.Unsampled.String(), true
	view.Attempts = []*gavelv1.Attempt{{Worker: "a", Round: "first", Result: []byte{1, 2, 3, 4}, Agreed: true}}
	p := pageOf(view, record)
	p.Overview.ReproducedBy = 0
	const want = "Results unsampled Not rebuilt: the draw did not choose this build. a builder 01020304 delivered;"
	if got := spoken(rendered(t, "build", "glance-results", p)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// A short log has no excerpt in the first card, so the log itself must come before the picture.
func TestFailedBuildBeginsWithItsError(t *testing.T) {
	for _, before := range []int{0, 300} {
		p := pageOf(sale{bids: []bidder{{worker: "a", price: 1}}}.played(t))
		p.Overview.Outcome, p.Own, p.Log = display.Failed, true, &excerpt{}
		fmt.Fprint(p.Log, strings.Repeat("compiling\n", before), "main.c:3:1: error: no semicolon\n")
		head, _, pictured := strings.Cut(rendered(t, "build", "main", p), `id="glance"`)
		if !pictured || !strings.Contains(head, "no semicolon") || strings.Count(head, "compiling") > 20 {
			t.Errorf("after %d lines of log, the page does not show the error and then the picture:\n%s", before, spoken(head))
		}
	}
}

// picturesFollowTheRecords reads the page of each kind of build that the state machine has played, in every lane.
func (h *history) picturesFollowTheRecords(t *testing.T) {
	seen := map[string]bool{"rate": false}
	for _, at := range h.logged[len(h.logged)-listRows:] {
		logged, err := h.Farm.SettledBuild(at.Build)
		h.must(err)
		b := &logged.Build
		page := h.read(fmt.Sprintf("/build/%x", b.ID), http.StatusOK)
		before, picture, pictured := strings.Cut(page, `id="glance"`)
		picture, _, _ = strings.Cut(picture, "</section>")
		says := func(when bool, what, text string) {
			seen[what] = seen[what] || when
			if when && !strings.Contains(spoken(picture), text) {
				t.Errorf("%s: the picture of build %.6x lacks %q:\n%s", what, b.ID, text, spoken(picture))
			}
		}
		if pictured == (logged.Pool.Lane == build.LaneHouse) || !strings.Contains(before, `id="progress"`) {
			t.Errorf("build %.6x of lane %v: picture %v, want one after the outcome in each pool with prices", b.ID, logged.Pool.Lane, pictured)
		}
		if !pictured {
			continue
		}
		auctioned := len(b.Bids) > 0 || b.Auctioneer != build.ID{}
		if strings.Contains(picture, `id="bids"`) != auctioned {
			t.Errorf("build %.6x of lane %v has %d bids, and this picture:\n%s", b.ID, logged.Pool.Lane, len(b.Bids), spoken(picture))
		}
		plain := len(b.Bids) > 1 && b.Verdict == build.Agreed && len(b.Penalties) == 0 && b.Reference > 0 && b.Ceiling == 0 && len(b.Terms.Value.Steps) == 1
		switch {
		case !plain:
		case logged.Pool.PaysByTime():
			pay := b.BuilderPay(&logged.Pool)
			says(true, "rate", fmt.Sprintf("Its rate is %s: the second price, %s, plus %s for the validations that it gives up. It was paid %s for ", pay.Rate(), pay.SecondPrice, pay.Forgone, b.Payment))
			says(true, "its bid", fmt.Sprintf(" %s second price;", pay.SecondPrice))
			c := auctionClearing(loggedBuild{logged})
			if c.Unit != "a core-second" || c.Reserve != build.DefaultSpotRate || c.Offers[0].Paid != pay.Rate() || c.Offers[1].Price != pay.SecondPrice {
				t.Errorf("the pool's page shows build %.6x, which pays %+v, as %+v", b.ID, pay, c)
			}
		default:
			says(true, "second price", fmt.Sprintf("The second price is %s. The winner was paid %[1]s.", b.Payment))
			says(true, "its bid", fmt.Sprintf(" %s second price;", b.Payment))
		}
		says(len(b.Penalties) > 0 && b.Builder() != nil, "default", " defaulted;")
		says(b.Verdict == build.Failed && len(b.Attempts) == 3, "no upload", " not delivered;")
		says(b.Verdict == build.Judged && b.Panelled, "dispute", " for a panel.")
		if a := b.Builder(); a != nil {
			says(!auctioned && b.Payment > 0, "no auction", fmt.Sprintf(" price → %s %s;", loggedBuild{logged}.Name(a.Worker), b.Payment))
		}

		view, err := h.Farm.Show(service.As(t.Context(), b.Requester), b)
		h.must(err)
		m := paymentsOf(view)
		left := m.Held - m.Returned.Amount
		for _, p := range m.Paid {
			left -= p.Amount * int64(len(p.To))
		}
		if left != 0 || m.Held == 0 && b.Terms.Budget > 0 {
			t.Errorf("the picture of build %.6x leaves %d in escrow: %+v", b.ID, left, m)
		}
	}
	for what, met := range seen {
		if !met {
			t.Errorf("no build shows: %s", what)
		}
	}
}
