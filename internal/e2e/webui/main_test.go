package webui

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

func TestMain(m *testing.M) { farmtest.Main(m) }

// scene is what all tests share.
type scene struct {
	farm      *farmtest.Farm
	url       string // of the pages, without a slash at the end
	browser   context.Context
	shared    context.Context // a tab in which the requester is logged in
	agreed    string          // the id of the build that "watched" has made; the log has it
	differing string          // that of "difference"; empty before it
}

func TestWindow(t *testing.T) {
	s := &scene{farm: farmtest.New(t, "--coordinators", "1", "--workers", "6"), browser: startBrowser(t)}
	farmtest.Eventually(t, func() bool {
		s.url = regexp.MustCompile(`http://127\.0\.0\.1:\d+`).FindString(s.farm.Said.String())
		return s.url != ""
	}, "gavel up printed no address of its pages")
	s.watched(t) // not a subtest, because each of those needs its build
	t.Run("log", s.logIsSearchedAndLinked)
	t.Run("files", s.filesStayText)
	t.Run("commands", s.commandsWork)
	t.Run("difference", s.differenceIsShown)
	t.Run("search", s.buildsAreFound)
	t.Run("under way", s.buildsUnderWay)
	t.Run("proof", s.proofIsChecked)
	t.Run("replay", s.changedLogIsNamed)
	t.Run("saved", s.savedPageChecks)
	t.Run("dropped", s.proofIsDropped)
	t.Run("origin", s.droppedFileIsLookedUp)
	t.Run("pending", s.pendingIsSaid)
	t.Run("access", s.accessFollowsKeys)
	t.Run("TLS", s.loginInTLS)
	t.Run("controls", s.controlsAreNamedAndReached)
}

// loggedIn returns a tab that has used the link of gavel login --web.
func (s *scene) loggedIn(t testing.TB, flags ...string) *tab {
	t.Helper()
	b := newTab(t, s.browser)
	b.open(strings.TrimSpace(s.farm.Cli(0, append([]string{"login", "--web"}, flags...)...)))
	b.press("main button", "")
	b.shows("header", "Log out")
	return b
}
