package cargo

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
)

func TestDownloadURL(t *testing.T) {
	sum := fetch.Sum{Kind: fetch.SHA256, Hex: strings.Repeat("ab", 32)}
	for _, c := range []struct{ template, name, want string }{
		{cratesIODownloads, "serde", "https://static.crates.io/crates/serde/1.0.0+x/download"},
		{"https://e.com/{crate}-{version}.crate", "serde", "https://e.com/serde-1.0.0+x.crate"},
		{"https://e.com/{prefix}/{crate}", "SerDe", "https://e.com/Se/rD/SerDe"},
		{"https://e.com/{lowerprefix}/{crate}", "SerDe", "https://e.com/se/rd/SerDe"},
		{"https://e.com/{prefix}/{crate}", "Log", "https://e.com/3/L/Log"},
		{"https://e.com/{prefix}/{crate}", "x", "https://e.com/1/x"},
		{"https://e.com/{sha256-checksum}", "x", "https://e.com/" + sum.Hex},
	} {
		d := &downloads{template: c.template, via: func(string) fetch.Via { return fetch.Via{} }}
		if got := d.sourceOf(&crate{name: c.name, version: "1.0.0+x", sum: sum}).URL; got != c.want {
			t.Errorf("%s of %s is at %s, want %s", c.template, c.name, got, c.want)
		}
	}
}

// A registry gets a token only if it says that it wants one, and no other gets it.
func TestWhoGetsTheToken(t *testing.T) {
	for name, c := range map[string]struct {
		config  string // what its config.json says
		private bool   // whether that is sent only with the token
		asked   []string
		files   string // Authorization for downloads
	}{
		"open":                      {`{"dl":"D"}`, false, []string{""}, ""},
		"private files":             {`{"dl":"D","auth-required":true}`, false, []string{""}, "secret"},
		"all private":               {`{"dl":"D","auth-required":true}`, true, []string{"", "secret"}, "secret"},
		"private index, open files": {`{"dl":"D"}`, true, []string{"", "secret"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var asked []string
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				asked = append(asked, q.Header.Get("Authorization"))
				if c.private && q.Header.Get("Authorization") != "secret" {
					w.WriteHeader(http.StatusUnauthorized)
					return
				}
				fmt.Fprint(w, c.config)
			}))
			defer server.Close()
			user(t, nil)
			s := &settings{Registries: map[string]*registryData{
				"this":  {Index: "sparse+" + server.URL + "/index/", Token: "secret"},
				"other": {Index: "sparse+" + server.URL + "/other/", Token: "another"},
			}}
			d, err := s.queryDownloads(context.Background(), client(t), source{kind: sparse, at: server.URL + "/index"})
			if err != nil {
				t.Fatal(err)
			}
			if got := d.header.Get("Authorization"); got != c.files || !slices.Equal(asked, c.asked) {
				t.Errorf("config.json was asked for with %q, and downloads have %q", asked, got)
			}
		})
	}
}

// An error that has nothing to do with tokens does not get one out.
func TestNoTokenAfterOtherErrors(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusInternalServerError} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.Header.Get("Authorization") != "" {
				t.Error("the token was sent after", status)
			}
			w.WriteHeader(status)
		}))
		user(t, nil)
		s := &settings{Registries: map[string]*registryData{"this": {Index: "sparse+" + server.URL + "/", Token: "secret"}}}
		if _, err := s.queryDownloads(context.Background(), client(t), source{kind: sparse, at: server.URL}); err == nil || !strings.Contains(err.Error(), fmt.Sprint("answers ", status)) {
			t.Error(err)
		}
		server.Close()
	}
}

func TestNotAnIndex(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") }))
	defer server.Close()
	user(t, nil)
	_, err := (&settings{}).queryDownloads(context.Background(), client(t), source{kind: sparse, at: server.URL})
	if err == nil || !strings.Contains(err.Error(), "has no download URL for crates: is "+server.URL+"/ an index URL?") {
		t.Error(err)
	}
}

// A registry of a company often has a certificate of the company.
func TestOwnCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"dl":"D"}`) }))
	server.Config.ErrorLog = nil
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	home := user(t, map[string]string{"ca.pem": string(certificate)})
	s := &settings{}
	s.HTTP.CAInfo = filepath.Join(home, "ca.pem")
	d, err := s.queryDownloads(context.Background(), client(t), source{kind: sparse, at: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	if via := d.sourceOf(&crate{name: "x"}).Via; via.CAFile != s.HTTP.CAInfo {
		t.Error("downloads do not use the certificate:", via)
	}
}

func TestProxy(t *testing.T) {
	const public, private = "https://static.crates.io/crates", "https://crates.corp.example.com/dl"
	for _, c := range []struct{ cargo, git, except, address, want string }{
		{"", "", "", public, ""},
		{"proxy.example.com:3128", "", "", public, "http://proxy.example.com:3128"},
		{"socks5h://localhost:1080", "http://git.example.com", "", public, "socks5h://localhost:1080"},
		{"", "[http]\n\tproxy = http://git.example.com:8080\n", "", public, "http://git.example.com:8080"},
		{"proxy.example.com:3128", "", ".corp.example.com", public, "http://proxy.example.com:3128"},
		{"proxy.example.com:3128", "", ".corp.example.com", private, ""},
		{"proxy.example.com:3128", "", "", "http://127.0.0.1:80/", ""},
	} {
		user(t, map[string]string{".gitconfig": c.git})
		t.Setenv("NO_PROXY", c.except)
		s := &settings{}
		s.HTTP.Proxy = c.cargo
		if got := s.via(context.Background())(c.address).Proxy; got != c.want {
			t.Errorf("%q and %q give %s the proxy %q, want %q", c.cargo, c.git, c.address, got, c.want)
		}
	}
}
