package fetch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A registry that sends the client elsewhere gives nobody what is meant for the registry alone, and
// does not reach files of this machine.
func TestRedirections(t *testing.T) {
	var got http.Header
	plain := serve(t, func(w http.ResponseWriter, r *http.Request) { got = r.Header; fmt.Fprint(w, "content") })
	file := filepath.Join(t.TempDir(), "left")
	if err := os.WriteFile(file, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	otherPort := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { got = r.Header; fmt.Fprint(w, "content") }))
	defer otherPort.Close()
	for name, c := range map[string]struct {
		to      string
		ok, own bool // own: it gets the credentials
	}{
		"same host":       {"/there", true, true},
		"another host":    {strings.Replace(plain, "127.0.0.1", "localhost", 1), true, false},
		"another port":    {otherPort.URL, true, false},
		"without TLS":     {plain, true, false},
		"a file here":     {"file://" + file, false, false},
		"round in circle": {"/again", false, false},
	} {
		got = nil
		registry := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/there" {
				got = r.Header
				fmt.Fprint(w, "content")
				return
			}
			http.Redirect(w, r, c.to, http.StatusFound)
		}))
		f := wanted("content", registry.URL+"/left?token=secret")
		f.From[0].Header, f.From[0].Via.Insecure = Basic("ada", "secret"), true
		_, err := client(t).Fetch(t.Context(), []*File{f}, nil)
		registry.Close()
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
		if c.ok && (got.Get("Authorization") != "") != c.own {
			t.Errorf("%s: got credentials %q", name, got.Get("Authorization"))
		}
		if strings.Contains(got.Get("Referer"), "secret") {
			t.Errorf("%s: is told of %s", name, got.Get("Referer"))
		}
	}
}

// Settings with a mistake are not shown, because they may have a password.
func TestAddressesWithMistakes(t *testing.T) {
	const address = "http://ada:secret%zz@example.org/"
	for _, s := range []Source{{URL: address}, {URL: "http://127.0.0.1/", Via: Via{Proxy: address}}} {
		f := wanted("content", "")
		f.From = []Source{s}
		if _, err := client(t).Fetch(t.Context(), []*File{f}, nil); err == nil || !strings.Contains(err.Error(), "not a URL") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", s, err)
		}
	}
}
