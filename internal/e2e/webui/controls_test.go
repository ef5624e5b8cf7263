package webui

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
)

// controlsAreNamedAndReached visits one page of each kind that links lead to, at the width of a desk's
// screen, of a phone and of paper.
func (s *scene) controlsAreNamedAndReached(t *testing.T) {
	s.noteInvocation(t)
	b := &tab{t, s.shared}
	// The log's last lines are enough, because each line is a stop of the Tab key.
	queue := []string{"/", "/build/" + s.agreed + "?from=398", "/login", "/build/wrong", strings.TrimSpace(s.farm.Cli(0, "login", "--web"))}
	if s.differing != "" {
		queue = append(queue, "/build/"+s.differing+"/difference")
	}
	ids, seen := regexp.MustCompile(`[0-9a-f-]{32,}`), map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		u, err := url.Parse(queue[0])
		if err != nil {
			t.Fatal(err)
		}
		kind := ids.ReplaceAllString(u.Path, "ID")
		if u.Query().Has("path") || u.Query().Has("link") {
			kind += "?"
		}
		if seen[kind] {
			continue
		}
		seen[kind] = true
		b.do(chromedp.EmulateViewport(1280, 900))
		b.open(s.url + u.RequestURI())
		b.controlsHaveNames(kind)
		b.tabReachesAll(kind)
		queue = append(queue, eval[[]string](b, `[...document.links].filter(a => a.origin === location.origin && a.protocol === "http:" && !a.hasAttribute("download")).map(a => a.href)`)...)
		b.do(chromedp.EmulateViewport(360, 740))
		if width := eval[int](b, "document.documentElement.scrollWidth"); width > 360 {
			t.Errorf("%s is %d pixels wide on a phone of 360", kind, width)
		}
		if kind == "/market" && eval[bool](b, `(e => e.scrollWidth > e.clientWidth)(document.querySelector(".scroll"))`) {
			t.Error("a phone cuts off the pools' rules")
		}
		if width := b.printedWidth(); width > paperPixels {
			t.Errorf("%s is %d pixels wide on paper of %d", kind, width, paperPixels)
		}
	}
	for _, kind := range []string{"/builds", "/runs", "/workers", "/worker/ID", "/trends", "/market", "/ledger", "/account", "/bazel/ID", "/pool/default", "/check", "/build/ID/inputs", "/build/ID/outputs?"} {
		if !seen[kind] {
			t.Errorf("no link leads to %s", kind)
		}
	}
	t.Logf("%d kinds of pages: %v", len(seen), seen)
}

// paperPixels is the width of A4 between Chromium's margins.
const paperPixels = 717

func (b *tab) printedWidth() int {
	b.t.Helper()
	media := func(name string) {
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: name})
		succeed(b.t, err)
	}
	b.do(chromedp.EmulateViewport(paperPixels, 1000))
	media("print")
	defer media("screen")
	return eval[int](b, "document.documentElement.scrollWidth")
}

// noteInvocation tells the farm of a run of Bazel, as gavel proxy does, so that it has a page for one.
func (s *scene) noteInvocation(t *testing.T) {
	f, err := client.Connect(t.Context(), s.farm.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	id, err := f.Build(t.Context(), s.agreed)
	if err != nil {
		t.Fatal(err)
	}
	notes := &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{{
		Kind: gavelv1.InvocationNote_KIND_BUILT, Invocation: "00000000-0000-4000-8000-000000000001", Target: "//app:main", Mnemonic: "CppLink", Build: id[:], RunMillis: 900,
	}}}
	if _, err := gavelv1.NewInvocationsClient(f.CASConn()).Note(t.Context(), notes); err != nil {
		t.Fatal(err)
	}
}

// controlsHaveNames checks all that takes the focus, and all pictures, in Chromium's accessibility tree.
func (b *tab) controlsHaveNames(page string) {
	b.t.Helper()
	tree, err := chromedp.Call(b.ctx, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	if err != nil {
		b.t.Fatal(err)
	}
	text := func(v *accessibility.Value) string {
		if v == nil {
			return ""
		}
		return strings.Trim(string(v.Value), `" `)
	}
	controls := 0
	for _, n := range tree.Nodes {
		role := text(n.Role)
		focusable := slices.ContainsFunc(n.Properties, func(p *accessibility.Property) bool { return p.Name == "focusable" && text(p.Value) == "true" })
		if n.Ignored || !focusable && role != "image" {
			continue
		}
		controls++
		if text(n.Name) == "" || role == "" || role == "generic" || role == "none" {
			b.t.Errorf("%s has a control with the role %q and the name %q", page, role, text(n.Name))
		}
	}
	if controls < 2 {
		b.t.Errorf("%s has no controls; it says: %s", page, eval[string](b, "document.body.innerText"))
	}
}

// tabReachesAll presses Tab until every visible control has had the focus, and has shown that.
func (b *tab) tabReachesAll(page string) {
	b.t.Helper()
	n := eval[int](b, `
		window.unreached = new Set([...document.querySelectorAll("a[href], button, input, select, textarea, summary, [role=button], [tabindex='0']")]
			.filter(e => e.checkVisibility() && !e.disabled));
		addEventListener("focusin", e => getComputedStyle(e.target).outlineStyle !== "none" && unreached.delete(e.target));
		unreached.size`)
	var left []string
	for range 4 { // the browser's own controls take some presses too
		b.do(chromedp.KeyEvent(strings.Repeat("\t", n)))
		if left = eval[[]string](b, `[...unreached].filter(e => e.isConnected).map(e => e.outerHTML)`); len(left) == 0 {
			return
		}
	}
	b.t.Errorf("%s: Tab does not reach these, or they do not show the focus: %q", page, left)
}
