package e2e

import (
	"context"
	"encoding/hex"
	"html"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"slices"
	"strings"

	"gavel/coordinator/webui"
	"gavel/internal/testkit/farmtest"
)

// maxPages ends a search whose links never end.
const maxPages = 3000

var (
	link       = regexp.MustCompile(`href="(/[^"#]*)`)
	invocation = regexp.MustCompile(`/bazel/([0-9a-f-]{36})`)
)

// logIn returns the cookies of the customer's login.
func (m *machine) logIn() http.CookieJar {
	jar := must(cookiejar.New(nil))(m.t)
	answer := must((&http.Client{Jar: jar}).PostForm(strings.TrimSpace(m.customer.gavel("gavel login --web")), nil))(m.t)
	answer.Body.Close()
	if len(jar.Cookies(answer.Request.URL)) == 0 {
		m.t.Fatalf("the customer's login gives %s", answer.Status)
	}
	return jar
}

// paths returns each route of the pages for each build and output, and each file of the coordinator's log.
func (m *machine) paths() (paths []string) {
	run := invocation.FindStringSubmatch(m.console)
	if run == nil {
		m.t.Fatalf("Bazel has printed no link: %s", m.console)
	}
	outputs := m.outputs()
	for _, b := range m.allBuilds() {
		for _, sum := range outputs {
			values := strings.NewReplacer("{$}", "", "{id}", hex.EncodeToString(b.Id), "{row}", "0", "{worker}", "worker-1", "{name}", b.Pool,
				"{file}", "all.css", "{sha256}", hex.EncodeToString(sum[:]), "{invocation}", run[1], "{key}", hex.EncodeToString(b.ActionDigest))
			for _, route := range webui.Routes() {
				if p, ok := strings.CutPrefix(route, "GET "); ok {
					paths = append(paths, values.Replace(p))
				}
			}
		}
	}
	log := m.farm.Dir + "/coordinator-1/tlog"
	walk(m.t, log, func(name string, kind fs.FileMode) {
		if kind.IsRegular() {
			p := strings.TrimPrefix(name, log+"/")
			paths = append(paths, "/"+p, "/several?path="+p)
		}
	})
	if i := slices.IndexFunc(paths, func(p string) bool { return strings.Contains(p, "{") }); i >= 0 {
		m.t.Fatalf("cannot search the route %s", paths[i])
	}
	return paths
}

// readPages searches what the coordinator serves over HTTP, and follows all links. jar is nil for a reader without a login.
func (m *machine) readPages(v *view, jar http.CookieJar) {
	client := &http.Client{Jar: jar, Timeout: farmtest.FarmTimeout, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return m.dialAsStranger(ctx, address) },
	}}
	defer client.CloseIdleConnections()
	asked := map[string]bool{}
	for queue := m.paths(); len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if asked[p] {
			continue
		}
		asked[p] = true
		answer := must(client.Get(m.pages + p))(m.t)
		body := must(io.ReadAll(answer.Body))(m.t)
		answer.Body.Close()
		if !slices.Contains([]int{http.StatusOK, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, answer.StatusCode) || len(asked) > maxPages {
			m.t.Fatalf("cannot search %s, the page %d: %s: %.300s", p, len(asked), answer.Status, body)
		}
		v.read("the page "+p, body)
		for _, found := range link.FindAllSubmatch(body, -1) {
			queue = append(queue, html.UnescapeString(string(found[1])))
		}
	}
}
