package webui

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/kballard/go-shellquote"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/publictool"
)

const (
	markupLine = `<script>window.ran=1</script><img src=x>`
	markupName = `<script>window.ran=1;<img src=x> & "q".html`
	script     = `seq 400; sleep 1; printf '\033[1;32mok\033[0m compiled\n'; echo '` + markupLine + `'
mkdir out; echo '` + markupLine + `' > 'out/` + markupName + `'; printf 'a\0b' > out/binary
`
)

// staysText fails if what a build wrote has become an element.
func (b *tab) staysText() {
	b.t.Helper()
	if eval[bool](b, `Boolean(window.ran || document.querySelector("main script, main img"))`) {
		b.t.Errorf("text became HTML:\n%s", eval[string](b, "document.body.innerHTML"))
	}
}

// fitsALaptop fails unless all of an element is on the first screen of a laptop.
func (b *tab) fitsALaptop(selector string) {
	b.t.Helper()
	const width, height = 1366, 768
	b.do(chromedp.EmulateViewport(width, height))
	if end := eval[float64](b, fmt.Sprintf(`scrollY + document.querySelector(%q).getBoundingClientRect().bottom`, selector)); end > height {
		b.t.Errorf("%s ends %.0f pixels down, on a screen of %d", selector, end, height)
	}
}

// watched follows a build from its submission to its verdict, on two pages that are loaded once.
func (s *scene) watched(t *testing.T) {
	now, b := newTab(t, s.browser), s.loggedIn(t)
	s.shared = b.ctx
	now.open(s.url)
	now.shows("#recent", "No build has settled")
	submission := s.farm.SubmitFiles(script, map[string]string{"src/" + markupName: markupLine})
	id := submission.ID()
	link := `document.querySelector('main a[href^="/build/` + id + `"]')`
	b.until(link + ".click() ?? true") // in one step, because the link moves from stage to stage
	b.shows("#standing", "passed reproduced by")
	b.shows("#check", "Check it")
	now.shows("#settled-"+id[:12], "passed reproduced by")
	now.open("about:blank")
	report := submission.Report(0)
	s.agreed = report.Build
	b.shows("#lines", markupLine)
	b.shows("#lines .k2.kb", "ok")
	b.shows("#outputs", markupName)
	b.shows("#command", "sh build.sh")
	b.shows("#bids .won", report.Winner)
	b.shows("#bids li.second", "second price")
	b.shows("#money .won", report.Winner)
	b.fitsALaptop("#glance")
	for _, v := range report.Validators {
		b.shows("#results", v.Worker+" validator")
		b.shows("#timeline", v.Worker+", validator")
	}
	b.staysText()
	// A reader without JavaScript gets what the events have made.
	b.until(`!document.querySelector("[data-live]")`)
	served := eval[string](b, `fetch(location.href).then(r => r.text()).then(s => new DOMParser().parseFromString(s, "text/html").querySelector("main").textContent)`)
	if live := eval[string](b, `document.querySelector("main").textContent`); live != served {
		t.Errorf("the events made\n%s\nbut the server's page has\n%s", live, served)
	}
}

// fetch returns the status, the type and the content that the tab's reader gets.
func (b *tab) fetch(address string) string {
	b.t.Helper()
	return eval[string](b, fmt.Sprintf(`fetch(%q).then(async r => [r.status, r.headers.get("content-type"), await r.text()].join(" "))`, address))
}

func (s *scene) logIsSearchedAndLinked(t *testing.T) {
	b := &tab{t, s.shared}
	b.open(s.url + "/build/" + s.agreed)
	b.press("main [name=q]", "77")
	b.shows("#text", "4 of 402 lines")
	b.press("#L77 a", "")
	b.shows("#L77:target + p", "78")
}

// buildsUnderWay submits more builds than there are workers. They run or wait until the test cancels them.
func (s *scene) buildsUnderWay(t *testing.T) {
	submit := func() string {
		code, id, said := farmtest.Call(t.Context(), "submit", "--farm", s.farm.Dir, "--detach", "--output", "out", t.TempDir(), "--", "sh", "-c", "echo still at work; sleep 600")
		if code != 0 {
			t.Fatal(said)
		}
		return strings.TrimSpace(id)
	}
	b := &tab{t, s.shared}
	b.open(s.url)
	running := submit()
	b.shows("#stage-Run", running[:12])
	if got := b.fetch("/build/" + running[:8]); !strings.Contains(got, "/build/"+running+"/log") {
		t.Errorf("the first digits of a running build's id give %.2000s", got)
	}
	for range 7 {
		defer s.farm.Cli(0, "cancel", submit())
	}
	b.shows("#stages dl", "of pool default can take it")
	b.press("#live-"+running[:12], "")
	b.shows("#lines", "still at work")
	eval[bool](b, `window.field = document.querySelector("main [name=q]"), field.value = "typed", field.focus(), true`)
	s.farm.Cli(0, "cancel", running)
	b.shows("#standing", "cancelled")
	if !eval[bool](b, `window.field === document.activeElement && field.value === "typed"`) {
		t.Error("the updates took the focus or what was typed")
	}
}

func (s *scene) filesStayText(t *testing.T) {
	b := &tab{t, s.shared}
	for page, link := range map[string]string{"": "#outputs td a", "/inputs?path=src": "main td a"} {
		b.open(s.url + "/build/" + s.agreed + page)
		b.press(link, "")
		b.shows("h1", markupName)
		b.shows("#lines", markupLine)
		b.staysText()
		if got := b.fetch(eval[string](b, `document.querySelector("[download]").href`)); strings.TrimSpace(got) != "200 application/octet-stream "+markupLine {
			t.Errorf("the download is %q", got)
		}
	}
	for path, want := range map[string]string{
		"/log": "200 application/octet-stream 1\n2\n", "/outputs?path=out/binary": "61 00 62", "/outputs?from=999999999999": "There are no files",
		"/inputs?path=../build.sh": "404 ", "/inputs?path=build.sh/x": "404 ", "/outputs?path=none": "404 ", "/difference": "404 ", "0": "400 ",
	} {
		if got := b.fetch("/build/" + s.agreed + path); !strings.Contains(got, want) {
			t.Errorf("%s: got %.200q, want %q", path, got, want)
		}
	}
}

// commandsWork runs what the page tells its reader to paste.
func (s *scene) commandsWork(t *testing.T) {
	b := &tab{t, s.shared}
	b.open(s.url + "/build/" + s.agreed)
	text := eval[string](b, `[...document.querySelectorAll(".paste pre")].map(e => e.textContent).join("\n")`)
	own, public, _ := strings.Cut(text, "\n(")
	lines, dir := strings.Split(strings.ReplaceAll(own, "\\\n", ""), "\n"), t.TempDir()
	if len(lines) != 3 || !strings.Contains(public, "cosign") {
		t.Fatalf("the page has these commands, want 3 with gavel and one with cosign:\n%s", text)
	}
	for _, line := range lines {
		args, err := shellquote.Split(line)
		if err != nil {
			t.Fatal(err)
		}
		c := farmtest.Play(t.Context(), args[1:]...)
		c.Dir, c.Env = dir, append(c.Environ(), "GAVEL_FARM="+s.farm.Dir)
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	path := "PATH=" + filepath.Dir(publictool.Path(t, "cosign")) + ":/usr/bin:/bin\n"
	if out, err := publictool.Offline(t, dir, "sh", "-c", path+"("+public); err != nil {
		t.Errorf("(%s: %v\n%s", public, err, out)
	}
}

func (s *scene) differenceIsShown(t *testing.T) {
	b := &tab{t, s.shared}
	r := s.farm.Submit(`mkdir out; echo "<img src=x> $(cat /proc/sys/kernel/random/uuid)" > out/stamp`).Report(farmtest.AnyExit)
	b.open(s.url + "/build/" + r.Build)
	s.differing = r.Build
	b.shows("#draws", "because the results differed")
	b.shows("#results", "differs")
	b.fitsALaptop("#glance")
	b.press("#difference", "")
	b.shows(".sides", "out/stamp")
	b.until(`(m => m[0].textContent !== m[1].textContent)(document.querySelectorAll(".sides td mark"))`)
	b.staysText()
}

func (s *scene) accessFollowsKeys(t *testing.T) {
	page := s.url + "/build/" + s.agreed
	refused := func(b *tab) {
		t.Helper()
		if got := b.fetch(page); !strings.Contains(got, "agreed") || strings.Contains(got, "compiled") || strings.Contains(got, "build.sh") {
			t.Errorf("another reader than the requester gets\n%s", got)
		}
		for _, path := range []string{"/log", "/inputs", "/inputs?path=build.sh&download", "/outputs", "/outputs?path=out/binary&download", "/difference", "/attestation/worker-1"} {
			if got := b.fetch(page + path); !strings.HasPrefix(got, "401 ") && !strings.HasPrefix(got, "403 ") {
				t.Errorf("%s: another reader than the requester gets %.200q", path, got)
			}
		}
	}
	b := s.loggedIn(t, "--no-logs")
	b.open(page)
	b.shows("#text", "has no log key")
	b.shows("#outputs", "out/binary")
	b.press("header form button", "")
	b.shows("header", "Log in")
	refused(b)

	for name, key := range s.farm.Bidders(1) {
		b := s.loggedIn(t, "--key", key)
		refused(b)
		b.shows("#live.good", "Live")
		paused := s.loggedIn(t, "--key", key)
		paused.press("#live.good", "")
		paused.shows("#live", "Paused")
		s.farm.Cli(0, "keys", "revoke", name, "--reason", "lost")
		b.shows("header", "Log in") // by the open stream
		paused.press("#live", "")
		paused.shows("header", "Log in") // by a new one
	}
}

// loginInTLS uses a link with HTTPS, at the same port.
func (s *scene) loginInTLS(t *testing.T) {
	link := strings.Replace(strings.TrimSpace(s.farm.Cli(0, "login", "--web")), "http:", "https:", 1)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, link, nil)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} // the coordinator's own certificate
	answer, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if c := answer.Cookies(); len(c) != 1 || !c[0].Secure || !c[0].HttpOnly {
		t.Errorf("status %d and cookies %v, want one that is only for TLS and not for scripts", answer.StatusCode, c)
	}
}
