package reapi

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// pages is a reader of a coordinator's web pages.
type pages struct {
	t       *testing.T
	client  *http.Client
	address string
}

// logIn logs in with one of a farm's keys.
func logIn(t *testing.T, f *farmtest.Farm, key string) *pages {
	t.Helper()
	return logInWith(t, f, "--no-logs", "--key", filepath.Join(f.Dir, "keys", key))
}

func logInWith(t *testing.T, f *farmtest.Farm, flags ...string) *pages {
	t.Helper()
	code, link, said := farmtest.Call(t.Context(), append([]string{"login", "--web", "--farm", f.Dir}, flags...)...)
	jar, _ := cookiejar.New(nil) // it never fails
	p := &pages{t: t, client: &http.Client{Jar: jar}}
	answer, err := p.client.PostForm(strings.TrimSpace(link), nil)
	if err != nil {
		t.Fatalf("gavel login --web: %d %s%s: %v", code, link, said, err)
	}
	answer.Body.Close()
	p.address, _, _ = strings.Cut(link, "/login")
	return p
}

// build runs Bazel so that it prints a link.
func (p *pages) build(w *workspace, executor, target string) (printed string) {
	p.t.Helper()
	return w.bazel("build", "--jobs=20", "--remote_executor=grpc://"+executor, "--bes_backend=grpc://"+executor, "--bes_results_url="+p.address+"/bazel/", target)
}

// shows waits until the text of the invocation that Bazel has printed matches a pattern.
func (p *pages) shows(printed, pattern string) string {
	p.t.Helper()
	return p.at(p.linkIn(printed), pattern)
}

func (p *pages) linkIn(printed string) string {
	p.t.Helper()
	path := regexp.MustCompile(`/bazel/[0-9a-f-]{36}`).FindString(printed)
	if path == "" {
		p.t.Fatalf("Bazel printed no link:\n%s", printed)
	}
	return path
}

// at waits until the text of a page matches a pattern, and returns it.
func (p *pages) at(path, pattern string) string {
	p.t.Helper()
	var text strings.Builder
	farmtest.Eventually(p.t, func() bool {
		answer, err := p.client.Get(p.address + path)
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		page, _ := io.ReadAll(answer.Body) // a part does not match
		text.Reset()
		text.Write(regexp.MustCompile(`(<[^>]*>|\s)+`).ReplaceAll(page, []byte(" ")))
		return regexp.MustCompile(pattern).MatchString(text.String())
	}, "%s does not match %q: %s", path, pattern, &text)
	return text.String()
}

// counted returns how many processes of a kind Bazel's summary has.
func counted(printed, kind string) string {
	if m := regexp.MustCompile(`(\d+) ` + kind + `[,.]`).FindStringSubmatch(printed); m != nil {
		return m[1]
	}
	return "0"
}
