package window

import (
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/escrow"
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
		{"/market", http.StatusOK, "What builders were paid"},
		{"/pool/spot", http.StatusOK, "The last auction: demand and supply"},
		{"/pool/batch?from=18446744073709551615", http.StatusOK, "demand and supply"},
		{"/pool/metered", http.StatusOK, "at most 0.1 a core-second"},
		{"/pool/lottery", http.StatusOK, "draws of tickets"},
		{"/pool/none", http.StatusNotFound, "no pool"},
		{"/ledger", http.StatusOK, "in balance"},
		{"/bazel", http.StatusOK, "/bazel/large"},
		{"/bazel/large?from=25", http.StatusOK, "26 to 50 of 150"},
	} {
		if page := h.read(c.path, c.code); !strings.Contains(page, c.says) {
			t.Errorf("%s does not say %q:\n%s", c.path, c.says, page)
		}
	}
	h.logIn(h.requesters[1])
	h.read("/bazel/large", http.StatusNotFound)
	if strings.Contains(h.read("/bazel", http.StatusOK), "/bazel/large") {
		t.Error("another account sees the invocation")
	}
	h.cookie = ""
	h.read("/bazel/large", http.StatusUnauthorized)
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
