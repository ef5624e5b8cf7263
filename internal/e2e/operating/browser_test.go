package operating

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// link returns a new link that logs an identity in, or "" if the farm gives it none.
func (c *callers) link(identity string) string {
	got, err := gavelv1.NewWindowClient(c.conn).Login(c.as(identity, api.AudienceFarm), &gavelv1.WindowLoginRequest{})
	if code := status.Code(err); code != codes.Unauthenticated && code != codes.PermissionDenied {
		c.check(err)
	}
	return got.GetLink()
}

// logIn returns the cookie of a new login, or "" if the identity gets none.
func (c *callers) logIn(identity string) string {
	link := c.link(identity)
	if link == "" {
		return ""
	}
	got, text := c.fetch(http.MethodPost, link, nil)
	for _, cookie := range got.Cookies() {
		if cookie.Value != "" {
			return cookie.Name + "=" + cookie.Value
		}
	}
	c.t.Fatalf("the link of %s gives no cookie: %s", identity, text)
	return ""
}

// logAllIn gives each identity the cookie that it can get now. "login" has one from before it was dropped.
func (c *callers) logAllIn() {
	c.cookies = map[string]string{}
	for identity := range strings.FieldsSeq(everybody) {
		c.cookies[identity] = c.logIn(identity)
	}
	c.cookies["login"], c.logins = c.logins[0], c.logins[1:]
}

// fetch sends one request and follows no redirect. It returns the answer with the beginning of its body.
func (c *callers) fetch(method, address string, header http.Header) (*http.Response, string) {
	q, err := http.NewRequestWithContext(c.t.Context(), method, address, nil)
	c.check(err)
	if header != nil {
		q.Header = header
	}
	got, err := http.DefaultTransport.RoundTrip(q)
	c.check(err)
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	c.check(err)
	return got, fmt.Sprintf("%s: %.200q", got.Status, body)
}

// visit requests what a route shows of the owner's build, with an identity's cookie.
func (c *callers) visit(identity, route string) answer {
	method, path, _ := strings.Cut(route, " ")
	if route == "/" {
		method, path = http.MethodGet, "/tile/entries/000.p/1"
	}
	address := c.pages + strings.NewReplacer(
		"{$}", "", "{id}", c.report.Build, "{row}", "0", "{worker}", c.report.Winner, "{name}", c.report.Pool, "{file}", "all.css",
		"{sha256}", cas.Of([]byte("made\n")).Hash, "{invocation}", "unknown", "{key}", c.blob.Hash,
	).Replace(path)
	header := http.Header{"Cookie": {c.cookies[identity]}}
	if identity == "token" {
		header.Set("Authorization", "Bearer "+c.token)
	}
	if route == "POST /login" { // it takes a link in place of a cookie
		header = nil
		if link := c.link(identity); link != "" {
			address = link
		}
	}
	got, text := c.fetch(method, address, header)
	refused := got.StatusCode == http.StatusUnauthorized || got.StatusCode == http.StatusForbidden
	return answer{served: !refused, absent: got.StatusCode >= http.StatusInternalServerError, text: text}
}
