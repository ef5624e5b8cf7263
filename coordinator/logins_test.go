package coordinator

import (
	"bytes"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/testkit/ports"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// balance passes each TCP connection to the next of the targets, and returns its own address.
func balance(t *testing.T, targets []string) string {
	listener, err := net.Listen("tcp", ports.Apart(t, 1)[0])
	check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for turn := 0; ; turn++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", targets[turn%len(targets)])
			if err != nil {
				_ = client.Close()
				continue
			}
			go pass(server, client)
			go pass(client, server)
		}
	}()
	return listener.Addr().String()
}

// servePages gives each node a port for its pages, and returns these addresses.
func (c *cluster) servePages() []string {
	addresses := ports.Apart(c.t, len(c.configs))
	for i := range c.configs {
		c.configs[i].LogListen = addresses[i]
	}
	return addresses
}

// startAll starts all nodes, and waits until they are ready.
func (c *cluster) startAll() {
	for i := range c.configs {
		c.start(i)
	}
	for i := range c.configs {
		c.ready(i)
	}
}

// dial returns a client whose calls go to one address while that answers.
func (c *cluster) dial(address string, key *keys.Signer) *api.Client {
	client, err := api.Dial(c.t.Context(), api.Options{Endpoints: []string{address}, Signer: commandKey{key}})
	check(c.t, err)
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// browse sends a request over a new connection. It returns the status, the cookie that is set, and the page.
func browse(t *testing.T, method, address, cookie string) (code int, set, page string) {
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address, nil)
	check(t, err)
	r.Header.Set("Cookie", cookie)
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	check(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	check(t, err)
	set, _, _ = strings.Cut(answer.Header.Get("Set-Cookie"), ";")
	return answer.StatusCode, set, string(body)
}

// Behind a load balancer, three of six logins once got 401.
func TestALoginWorksAtEveryCoordinator(t *testing.T) {
	c := newCluster(t, 3)
	pages := c.servePages()
	front := balance(t, pages)
	c.startAll()
	ann := newKey(t, filepath.Join(t.TempDir(), "ann.key"))
	c.admit(ann)
	_, err := c.dial(c.endpoints()[0], ann).Do(t.Context(), build.TypeOpen, &build.Open{Key: ann.Public, Name: "ann"})
	check(t, err)
	logKey, err := seal.GenerateKey()
	check(t, err)
	for _, address := range c.endpoints() {
		c.dial(address, c.admin) // a new client's first call makes its coordinator catch up with the leader
	}
	link := func(from int) string {
		answer, err := c.dial(c.endpoints()[from], ann).WindowLogin(t.Context(), &gavelv1.WindowLoginRequest{LogKey: logKey.Bytes()})
		check(t, err)
		u, err := url.Parse(answer.Link)
		check(t, err)
		return u.RequestURI()
	}
	want := func(want int, method, address, cookie string) (set, page string) {
		t.Helper()
		code, set, page := browse(t, method, address, cookie)
		if code != want {
			t.Fatalf("%s %s: status %d, want %d: %.300s", method, address, code, want, page)
		}
		return set, page
	}
	logIn := func(at int) string {
		cookie, _ := want(http.StatusSeeOther, "POST", pages[at]+link(0), "")
		return cookie
	}
	everywhere := func(code int, cookie string) {
		t.Helper()
		for range pages {
			want(code, "GET", front+"/builds", cookie)
		}
	}

	for i := range 6 {
		path := link(i / 2)
		if _, page := want(http.StatusOK, "GET", front+path, ""); !strings.Contains(page, "log key until") {
			t.Fatalf("the link has lost its log key: %s", page)
		}
		cookie, _ := want(http.StatusSeeOther, "POST", front+path, "")
		everywhere(http.StatusOK, cookie)
		want(http.StatusSeeOther, "POST", front+"/logout", cookie)
		everywhere(http.StatusUnauthorized, cookie)
		want(http.StatusUnauthorized, "POST", front+path, "")
	}

	path := link(0)
	name, _, _ := strings.Cut(logIn(0), "=")
	_, secret, _ := strings.Cut(path, "=")
	everywhere(http.StatusUnauthorized, name+"="+secret) // a link is no cookie
	_, err = gavelv1.NewWindowClient(c.dial(c.endpoints()[0], c.admin).CASConn()).Held(t.Context(), &gavelv1.HeldLoginRequest{Secret: secret, Link: true})
	if code := status.Code(err); code != codes.Unauthenticated && code != codes.PermissionDenied {
		t.Errorf("the admin asks for a login, and gets %v", err)
	}
	var redeemed atomic.Int32
	var browsers sync.WaitGroup
	for range 6 {
		browsers.Go(func() {
			if code, _, _ := browse(t, "POST", front+path, ""); code == http.StatusSeeOther {
				redeemed.Add(1)
			}
		})
	}
	browsers.Wait()
	if n := redeemed.Load(); n != 1 {
		t.Errorf("a link worked %d times", n)
	}

	// The live updates of a page go on with a login that another coordinator holds.
	kept, lost := logIn(0), logIn(2)
	r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+pages[1]+"/", nil)
	check(t, err)
	r.Header = http.Header{"Cookie": {kept}, "Accept": {"text/event-stream"}}
	stream, err := (&http.Transport{}).RoundTrip(r)
	check(t, err)
	first := make([]byte, len("event: reader"))
	_, err = io.ReadFull(stream.Body, first)
	check(t, err)
	check(t, stream.Body.Close())
	if string(first) != "event: reader" {
		t.Errorf("the stream begins with %q", first)
	}

	revoked := logIn(1)
	c.stops[2]()
	want(http.StatusOK, "GET", pages[1]+"/builds", kept)
	want(http.StatusUnauthorized, "GET", pages[1]+"/builds", lost)
	want(http.StatusServiceUnavailable, "POST", pages[1]+"/logout", lost)

	_, err = c.dial(c.endpoints()[0], c.admin).Do(t.Context(), build.TypeRevoke, &build.Revoke{Account: ann.ID, Key: ann.ID, Reason: "lost"})
	check(t, err)
	want(http.StatusUnauthorized, "GET", pages[0]+"/builds", revoked)
	c.dial(c.endpoints()[1], c.admin)
	want(http.StatusUnauthorized, "GET", pages[1]+"/builds", kept)

	c.stops[0]()
	c.stops[1]()
	check(t, filepath.WalkDir(filepath.Dir(c.configs[0].Dir), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, logKey.Bytes()) {
			t.Errorf("%s has the log key", path)
		}
		return err
	}))
}
