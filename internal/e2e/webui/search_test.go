package webui

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// buildsAreFound runs a job of gavel.toml, and searches for it as its requester and without a login.
func (s *scene) buildsAreFound(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gavel.toml")
	succeed(t, os.WriteFile(file, []byte(`[jobs.nightly]
command = "echo '<i>Quince' >jam"
outputs = ["jam"]
`), 0o644))
	s.farm.Cli(0, "run", "--file", file)
	output := fmt.Sprintf("%x", sha256.Sum256([]byte("<i>Quince\n")))
	b, stranger := &tab{t, s.shared}, newTab(t, startBrowser(t))
	farmtest.Eventually(t, func() bool { return strings.Contains(b.fetch(s.url+"/builds"), ">nightly<") }, "the log lacks the job")
	b.open(s.url + "/trends") // it waits for the index
	b.shows("#hits", "0 of ")
	stranger.open(s.url)
	for text, public := range map[string]bool{"<i>quince": false, "JAM echo": false, output[:9]: false, "sha256:" + output: true} {
		address := "/builds?q=" + url.QueryEscape(text)
		if page := b.fetch(address); strings.Count(page, `id="settled-`) != 1 || !strings.Contains(page, "&lt;i&gt;Quince") {
			t.Errorf("%q does not find the one build:\n%s", text, page)
		}
		if page := stranger.fetch(address); strings.Contains(page, `id="settled-`) != public || strings.Contains(page, "Quince") {
			t.Errorf("without a login, %q gives:\n%s", text, page)
		}
	}
	b.press("header [name=q]", "nightly")
	b.press("#runs .part a", "")
	b.shows("h1", "nightly")
	b.press("#draws td a", "")
	b.shows("#recent", "jam")
}
