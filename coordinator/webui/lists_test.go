package webui

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/service"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/logleaves"
)

// All parts share one farm, because playing its builds takes most of the time.
func TestPagesOfALongHistory(t *testing.T) {
	h := newHistory(t, 0, 3*listRows)
	for _, k := range h.kinds() {
		h.weigh(t, k.path)
	}
	h.listsEveryBuild(t)
	oldest := fmt.Sprintf("%x", h.logged[0].Build)
	for _, c := range []struct {
		path string
		code int
		says string
	}{
		{"/builds?id=" + strings.ToUpper(oldest[:9]), http.StatusOK, "/build/" + oldest},
		{"/builds?id=%22><script>", http.StatusOK, "&#34;&gt;&lt;script&gt;"},
		{"/builds?before=-1", http.StatusOK, "Older"},
		{"/build/" + oldest, http.StatusOK, `id="proof"`},
		{"/build/" + strings.ToUpper(oldest[:8]), http.StatusSeeOther, "/build/" + oldest},
		{"/build/00000000", http.StatusNotFound, "begins with 00000000"},
		{"/builds/", http.StatusNotFound, "Back to the farm"},
		{"/checkpoint", http.StatusOK, ".log\n"},
		{"/market", http.StatusOK, "What builders were paid"},
		{"/pool/spot", http.StatusOK, "The last auction: demand and supply"},
		{"/pool/spot", http.StatusOK, "The last prices of a core-second"},
		{"/pool/batch?from=18446744073709551615", http.StatusOK, "demand and supply"},
		{"/pool/batch", http.StatusOK, ". Without "},
		{"/pool/metered", http.StatusOK, "at most 0.1 a core-second"},
		{"/pool/lottery", http.StatusOK, "draws of tickets"},
		{"/pool/lottery", http.StatusOK, "Sold: "},
		{"/pool/none", http.StatusNotFound, "no pool"},
		{"/ledger", http.StatusOK, "in balance"},
		{"/bazel", http.StatusOK, "/bazel/large"},
		{"/bazel/large?from=25", http.StatusOK, "26 to 50 of 150"},
		{"/bazel/large?sort=time&q=%22", http.StatusOK, "?from=25&amp;q=%22&amp;sort=time"},
		{"/bazel/large?q=%3Cb%3E", http.StatusOK, "No action has this text"},
		{"/bazel/large/console", http.StatusOK, "has sent no console"},
		{"/bazel/large/action/none", http.StatusNotFound, "no such action"},
		{"/build/" + oldest + "/action/-1", http.StatusNotFound, "no such action"},
		{"/builds", http.StatusOK, "A build of "},
	} {
		if page := h.read(c.path, c.code); !strings.Contains(page, c.says) {
			t.Errorf("%s does not say %q:\n%s", c.path, c.says, page)
		}
	}
	if strings.Contains(h.read("/pool/lottery", http.StatusOK), "The last auction") {
		t.Error("the page of a lottery shows an auction without bids")
	}
	reader := h.cookie
	h.cookie = ""
	if !strings.Contains(h.read("/build/"+oldest, http.StatusOK), "gavel status "+oldest[:12]+" --web") {
		t.Error("the page of a build does not tell its owner how to see the log")
	}
	h.cookie = reader
	h.picturesFollowTheRecords(t)
	h.namesWhoWasPassedOver(t)
	h.readsATranscriptOnce(t)
	h.logIn(h.requesters[1])
	h.read("/bazel/large", http.StatusNotFound)
	if strings.Contains(h.read("/bazel", http.StatusOK), "/bazel/large") {
		t.Error("another account sees the invocation")
	}
	h.cookie = ""
	h.read("/bazel/large", http.StatusUnauthorized)
}

// namesWhoWasPassedOver archives a build whose cheapest bid has lost. Its page once gave no reason for that.
func (h *history) namesWhoWasPassedOver(t *testing.T) {
	for _, at := range h.logged[2:] {
		logged, err := h.Farm.SettledBuild(at.Build)
		h.must(err)
		b := &logged.Build
		if i := slices.IndexFunc(b.Bids, func(bid build.Bid) bool { return bid.Revealed && !bid.Defaulted && bid.Worker != b.Builder().Worker }); i >= 0 {
			b.Bids[i].Price, b.Bids[i].Skipped = 0, true
			h.must(h.Farm.Archive.(*farmtasks.Archive).Put([]*build.Build{b}))
			want := loggedBuild{Transcript: logged}.Name(b.Bids[i].Worker) + " 0 passed over;"
			if page := spoken(h.read(fmt.Sprintf("/build/%x", b.ID), http.StatusOK)); !strings.Contains(page, want) {
				t.Errorf("the page does not say %q:\n%s", want, page)
			}
			return
		}
	}
	t.Error("no build has a losing bid")
}

// readsATranscriptOnce takes a transcript away between two calls of one page. The page of a build that
// only the log has once read it for each call, and so cost 1.6 times as much as another.
func (h *history) readsATranscriptOnce(t *testing.T) {
	page := service.As(t.Context(), h.requesters[0].ID)
	for _, b := range h.logged[:2] {
		for range 2 {
			got, err := h.Farm.GetBuild(page, &gavelv1.GetBuildRequest{Build: b.Build[:]})
			if err != nil || !bytes.Equal(got.Id, b.Build[:]) {
				t.Fatalf("asked for build %x, got %x: %v", b.Build, got.GetId(), err)
			}
			h.must(os.RemoveAll(filepath.Join(h.LogDir, logleaves.TranscriptPath(b.Place.Transcript))))
		}
	}
}

// listsEveryBuild follows the links to older builds.
func (h *history) listsEveryBuild(t *testing.T) {
	var got, want []string
	for _, b := range slices.Backward(h.logged) {
		want = append(want, fmt.Sprintf("/build/%x", b.Build))
	}
	for query, more := "", true; more; more = query != "" {
		page := h.read("/builds"+query, http.StatusOK)
		got = append(got, regexp.MustCompile(`/build/\w+`).FindAllString(page, -1)...)
		query = regexp.MustCompile(`\?before=\d+`).FindString(page)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages list %d builds, which are not the log's %d in order", len(got), len(want))
	}
}

// A busy worker's cheaper bid was once drawn as supply, which put the winner to the right of the demand.
func TestBidsThatCannotWinAreNoSupply(t *testing.T) {
	b := loggedBuild{Transcript: &build.Transcript{Build: build.Build{Winner: 2, Payment: 4, Bids: []build.Bid{
		{Revealed: true, Price: 1, Skipped: true}, {Revealed: true, Price: 2, Defaulted: true}, {Revealed: true, Price: 3}, {Revealed: true, Price: 4}, {},
	}}}}
	if c := auctionClearing(b); c.LeftOut != 2 || len(c.Offers) != 2 || c.Offers[0].Sold != 1 {
		t.Errorf("the clearing is %+v", c)
	}
}

func TestClearingIsDrawnToScale(t *testing.T) {
	c := clearing{Units: 3, Reserve: 4, Offers: []offer{{"a", 1, 2, 2, 3}, {"b", 2, 1, 1, 3}, {"c", 3, 3, 0, 0}}}
	// A build is 80 wide and a micro-credit 36 high.
	want := []string{"M60 164H220V128H300V92H540V92", "M60 56H300V200", "M60 92H220V92M220 92H300V92"}
	for i, l := range c.Chart().Lines {
		if l.Path != want[i] {
			t.Errorf("%s is %s, want %s", l.Name, l.Path, want[i])
		}
	}
	c = clearing{Units: 1, Reserve: escrow.MaxCredits, Offers: []offer{{"a", escrow.MaxCredits, math.MaxUint64, 1, escrow.MaxCredits}}}
	if drawn := c.Chart(); len(drawn.Xs) > 11 || len(drawn.Ys) > 6 || drawn.top <= int64(escrow.MaxCredits) {
		t.Errorf("the largest amounts are drawn as %+v", drawn)
	}
}
