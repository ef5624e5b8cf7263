package fetch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/internal/testkit/httpfakes"
)

// client is one that tries again at once.
func client(t *testing.T) *Client {
	t.Helper()
	c := New(t.TempDir())
	c.Pause = time.Millisecond
	return c
}

// served is a client whose only registry answers with h, over connections in memory: in a test of
// testing/synctest a registry may be silent for minutes that pass at once.
func served(t *testing.T, h http.Handler) *Client {
	t.Helper()
	l := &pipes{dialled: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(l) }()
	way := &http.Transport{DialContext: l.dial}
	t.Cleanup(func() { way.CloseIdleConnections(); server.Close() })
	c := New(t.TempDir())
	c.transports.known = map[Via]http.RoundTripper{{}: way}
	return c
}

// pipes listens for connections of this process.
type pipes struct {
	dialled chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *pipes) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case l.dialled <- there:
		return here, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.dialled:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipes"} }

func wanted(content, url string) *File {
	sum := sha256.Sum256([]byte(content))
	s, _ := NewSum(SHA256, sum[:])
	return &File{Package: "pkg:x/left@1", Label: "left 1", Name: "left-1.tgz", Lock: "x.lock", Sums: []Sum{s}, Place: "left", From: []Source{{URL: url}}}
}

func serve(t *testing.T, h http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// Whatever a registry does, the message names package, file and cause, or the file is the right one.
func TestRegistries(t *testing.T) {
	const content = "the right file"
	var asked atomic.Int64
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		says   string // "": it works
		asks   int64  // how often it is asked; 0: any number
	}{
		"right":         {func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, content) }, "", 1},
		"missing":       {http.NotFound, "answers 404 Not Found: it does not have this file", 1},
		"no permission": {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "log in first", http.StatusUnauthorized) }, "wants other credentials than your settings have for it (log in first)", 1},
		"replaced":      {func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "another file") }, "replaced after the lock file was written", 1},
		"a page to log in": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			fmt.Fprint(w, "<html>")
		}, "is a web page", 1},
		"silent": {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, "has sent nothing for 1m0s", 3},
		"silent later": {func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "the")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, "has sent nothing for 1m0s", 3},
		"broken": {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "down", http.StatusServiceUnavailable) }, "answers 503 Service Unavailable (down)", 10},
		"busy first": {func(w http.ResponseWriter, _ *http.Request) {
			if asked.Load() < 3 {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			fmt.Fprint(w, content)
		}, "", 3},
		"ends early": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, content)
		}, "unexpected EOF", 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				asked.Store(0)
				registry := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					asked.Add(1)
					c.answer(w, r)
				}))
				got, err := registry.Fetch(t.Context(), []*File{wanted(content, "http://registry.test/left-1.tgz?token=secret")}, nil)
				if c.asks != 0 && asked.Load() != c.asks {
					t.Errorf("asked %d times, want %d", asked.Load(), c.asks)
				}
				if c.says == "" {
					if err != nil || got[0].Digest != cas.Of([]byte(content)) || !got[0].Fresh {
						t.Errorf("got %+v, %v", got, err)
					}
					return
				}
				if err == nil {
					t.Fatal("no error")
				}
				for _, want := range []string{c.says, "x.lock", "left 1", "left-1.tgz"} {
					if !strings.Contains(err.Error(), want) {
						t.Errorf("%q does not say %q", err, want)
					}
				}
				if strings.Contains(err.Error(), "secret") {
					t.Errorf("%q shows a token", err)
				}
			})
		})
	}
}

// A download that was cut off goes on where it ended, also in another process.
func TestDownloadsResume(t *testing.T) {
	content := strings.Repeat("0123456789", 10_000)
	var ranges []string
	var cut atomic.Bool
	cut.Store(true)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		ranges = append(ranges, r.Header.Get("Range"))
		if cut.Load() {
			w.Header().Set("Content-Length", fmt.Sprint(len(content)))
			fmt.Fprint(w, content[:60_000])
			return
		}
		http.ServeContent(w, r, "left", time.Time{}, strings.NewReader(content))
	})
	c := client(t)
	if _, err := c.Fetch(t.Context(), []*File{wanted(content, url)}, nil); err == nil {
		t.Fatal("a file that was cut off counts as whole")
	}
	cut.Store(false)
	ranges = nil
	again := New(c.dir)
	var last Progress
	got, err := again.Fetch(t.Context(), []*File{wanted(content, url)}, func(p Progress) { last = p })
	if err != nil || got[0].Digest != cas.Of([]byte(content)) {
		t.Fatalf("%+v, %v", got, err)
	}
	if len(ranges) != 1 || ranges[0] != "bytes=60000-" {
		t.Errorf("asked for %q", ranges)
	}
	if want := (Progress{Files: 1, Done: 1, Bytes: 100_000, DoneBytes: 100_000}); last != want {
		t.Errorf("progress ends at %+v, want %+v", last, want)
	}
}

// What is there of an earlier download may belong to another file.
func TestResumeOfAnotherFile(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "left", time.Time{}, strings.NewReader("the right file"))
	})
	for _, rest := range []string{"wrong", "the right file", "much longer than the file is"} {
		c, f := client(t), wanted("the right file", url)
		parts := filepath.Join(c.dir, partsDir)
		if err := os.MkdirAll(parts, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(parts, f.Sums[0].key()), []byte(rest), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := c.Fetch(t.Context(), []*File{f}, nil); err != nil || got[0].Digest != cas.Of([]byte("the right file")) {
			t.Errorf("after %q: %v", rest, err)
		}
	}
}

// A file is downloaded once, and never if the tool's own cache has it.
func TestNothingIsDownloadedTwice(t *testing.T) {
	var asked atomic.Int64
	url := serve(t, func(w http.ResponseWriter, _ *http.Request) { asked.Add(1); fmt.Fprint(w, "content") })
	c := client(t)
	for i := range 3 {
		got, err := c.Fetch(t.Context(), []*File{wanted("content", url)}, nil)
		if err != nil || got[0].Fresh != (i == 0) {
			t.Fatalf("time %d: %+v, %v", i, got, err)
		}
		if raw, err := os.ReadFile(got[0].Path); err != nil || string(raw) != "content" {
			t.Errorf("the cache has %q, %v", raw, err)
		}
	}
	if asked.Load() != 1 {
		t.Errorf("downloaded %d times", asked.Load())
	}
	local := filepath.Join(t.TempDir(), "here")
	if err := os.WriteFile(local, []byte("local"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := wanted("local", url)
	f.Local = []string{filepath.Join(t.TempDir(), "absent"), local}
	if got, err := c.Fetch(t.Context(), []*File{f}, nil); err != nil || got[0].Fresh || asked.Load() != 1 {
		t.Errorf("a file that is here: %+v, %v", got, err)
	}
}

// The next registry is asked as the user's settings say, and credentials stay with their host.
func TestSources(t *testing.T) {
	var seen sync.Map
	record := func(name string, h http.HandlerFunc) string {
		return serve(t, func(w http.ResponseWriter, r *http.Request) { seen.Store(name, r.Header.Get("Authorization")); h(w, r) })
	}
	right := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "content") }
	last := record("last", right)
	absent, broken := record("absent", http.NotFound), record("broken", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) })
	elsewhere := strings.Replace(last, "127.0.0.1", "localhost", 1)
	moved := record("moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, elsewhere, http.StatusFound) })
	auth := http.Header{"Authorization": {"Bearer secret"}}
	for name, c := range map[string]struct {
		from []Source
		ok   bool
	}{
		"absent":          {[]Source{{URL: absent, Header: auth}, {URL: last}}, true},
		"broken":          {[]Source{{URL: broken}, {URL: last}}, false},
		"broken, skipped": {[]Source{{URL: broken, Skip: true}, {URL: last}}, true},
		"moved":           {[]Source{{URL: moved, Header: auth}}, true},
		"none":            {nil, false},
	} {
		seen.Clear()
		f := wanted("content", "")
		f.From = c.from
		if _, err := client(t).Fetch(t.Context(), []*File{f}, nil); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
		if sent, _ := seen.Load("last"); sent != nil && sent != "" {
			t.Errorf("%s: another host got %q", name, sent)
		}
	}
	f := wanted("content", "")
	f.From = nil
	f.Otherwise = func(context.Context) (string, error) { return "", errors.New("no repository") }
	if _, err := client(t).Fetch(t.Context(), []*File{f}, nil); err == nil || !strings.Contains(err.Error(), "no repository") {
		t.Errorf("got %v", err)
	}
}

func TestManyFiles(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) })
	var files []*File
	for i := range 200 {
		p := fmt.Sprintf("/%d", i%150) // some are the same file
		f := wanted(p, url+p)
		f.Place = fmt.Sprint(i)
		files = append(files, f)
	}
	got, err := client(t).Fetch(t.Context(), files, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, g := range got {
		if g.Digest != cas.Of(fmt.Appendf(nil, "/%d", i%150)) {
			t.Errorf("file %d is %v", i, g.Digest)
		}
	}
}

func TestGet(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/index" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, "12345")
	})
	c := client(t)
	if raw, err := c.Get(t.Context(), []Source{{URL: url + "/no"}, {URL: url + "/index"}}, 5); err != nil || !bytes.Equal(raw, []byte("12345")) {
		t.Errorf("got %q, %v", raw, err)
	}
	if _, err := c.Get(t.Context(), []Source{{URL: url + "/index"}}, 4); err == nil {
		t.Error("a document that is too large is taken")
	}
	if _, err := c.Get(t.Context(), []Source{{URL: url + "/no"}}, 4); !errors.Is(err, ErrAbsent) {
		t.Errorf("a missing document: %v", err)
	}
}

func TestNetrc(t *testing.T) {
	name := filepath.Join(t.TempDir(), "netrc")
	text := "# mine\nmachine a.example login ada password #1\nmacdef init\nmachine b.example login no password no\n\nmachine b.example\n\tlogin bob\n\tpassword two\ndefault login x password y\n"
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("NETRC", name)
	for url, want := range map[string]http.Header{
		"https://a.example/x": Basic("ada", "#1"), "https://b.example:8443": Basic("bob", "two"), "http://c.example": Basic("x", "y"),
		"https://u:p@a.example/": nil, "file:///x": nil,
	} {
		if got := Netrc(url); got.Get("Authorization") != want.Get("Authorization") {
			t.Errorf("%s: %v, want %v", url, got, want)
		}
	}
}

func FuzzNetrc(f *testing.F) {
	f.Add("machine a login b password c\ndefault login x", "a")
	f.Fuzz(func(t *testing.T, text, host string) {
		if user, password, ok := findNetrcLogin(text, host, true); !ok && password != "" {
			t.Errorf("a password without success: %q %q", user, password)
		}
	})
}

// A registry throttles, and redirects to a store on another port, which cuts every connection. The store gets no token.
func TestUnfriendlySource(t *testing.T) {
	content := strings.Repeat("0123456789", 10_000)
	store := &httpfakes.Unfriendly{Drop: 1, Refuse: 1, Status: http.StatusServiceUnavailable, CutAfter: 4000, Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("another port got the registry's credentials")
		}
		if r.URL.Path == "/index" {
			w.Header().Set("ETag", `"1"`)
		}
		http.ServeContent(w, r, "left", time.Time{}, strings.NewReader(content))
	})}
	registry := &httpfakes.Unfriendly{Refuse: 5, RedirectTo: serve(t, store.ServeHTTP)}
	url := serve(t, registry.ServeHTTP)
	for _, earlier := range []string{"", content[:10]} {
		c, f := client(t), wanted(content, url+"/left")
		c.Pause, f.From[0].Header = time.Microsecond, Basic("ada", "secret")
		part, err := c.openPart(f.Sums[0])
		if err != nil {
			t.Fatal(err)
		}
		n, _ := part.WriteString(earlier)
		part.size = int64(n)
		part.close()
		if got, err := c.Fetch(t.Context(), []*File{f}, nil); err != nil || got[0].Digest != cas.Of([]byte(content)) {
			t.Errorf("after %d bytes: %+v, %v", n, got, err)
		}
	}
	if got, err := client(t).Get(t.Context(), []Source{{URL: url + "/index"}}, 1<<20); err != nil || string(got) != content {
		t.Errorf("an index: %d bytes, %v", len(got), err)
	}
	if registry.Refused.Load() != 10 || store.Cut.Load() < 3*24 {
		t.Errorf("%d refusals and %d cuts", registry.Refused.Load(), store.Cut.Load())
	}
}
