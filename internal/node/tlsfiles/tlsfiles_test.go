package tlsfiles

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue returns a certificate and its key in PEM. It is valid for a day, from now + from.
func issue(t testing.TB, name string, from time.Duration) (certificate, key []byte) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(from + 24*time.Hour)}
	certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	check(t, err)
	key, err = x509.MarshalECPrivateKey(private)
	check(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key})
}

// write writes the files crt and key into dir, or removes those whose content is nil.
func write(t testing.TB, dir string, certificate, key []byte) (string, string) {
	check(t, os.MkdirAll(dir, 0o700))
	for name, content := range map[string][]byte{"crt": certificate, "key": key} {
		if content == nil {
			check(t, os.RemoveAll(filepath.Join(dir, name)))
		} else {
			check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	return filepath.Join(dir, "crt"), filepath.Join(dir, "key")
}

// Files that cannot be used stop a start, and wrong dates are only a warning. Later both leave the last good certificate, and one line in the log.
func TestBadFiles(t *testing.T) {
	good, key := issue(t, "good", -time.Hour)
	other, otherKey := issue(t, "other", -time.Hour)
	old, oldKey := issue(t, "old", -48*time.Hour)
	early, earlyKey := issue(t, "early", time.Hour)
	for _, c := range []struct {
		says             string
		certificate, key []byte
	}{
		{"reading the TLS certificate", nil, key},
		{"reading the TLS key", good, nil},
		{"does not match", other, key},
		{"does not match", good, otherKey},
		{"may have been switched", key, good},
		{"expired at", old, oldKey},
		{"not valid before", early, earlyKey},
		{"not in PEM", []byte{}, key},
		{"incomplete PEM block", slices.Concat(other, good[:100]), otherKey},
		{"has a passphrase", good, bytes.ReplaceAll(key, []byte("EC PRIVATE"), []byte("ENCRYPTED PRIVATE"))},
		{"at most", make([]byte, maxFileBytes+1), key},
	} {
		var said strings.Builder
		dir := t.TempDir()
		certificateFile, keyFile := write(t, dir, good, key)
		p, err := Open(certificateFile, keyFile, slog.New(slog.NewTextHandler(&said, nil)))
		check(t, err)
		write(t, dir, c.certificate, c.key)
		started, err := Open(certificateFile, keyFile, slog.New(slog.DiscardHandler))
		if onlyDates := c.says == "expired at" || c.says == "not valid before"; onlyDates != (err == nil) {
			t.Fatalf("%s: a start gets %v", c.says, err)
		} else if onlyDates {
			err = errors.New(started.Warning())
		}
		if !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s: a start is told %v", c.says, err)
		}
		for range 3 {
			if name := p.Current().Leaf.Subject.CommonName; name != "good" {
				t.Errorf("%s: it serves %s", c.says, name)
			}
		}
		if strings.Count(said.String(), "\n") != 1 || !strings.Contains(said.String(), c.says) {
			t.Errorf("%s: the log has %s", c.says, &said)
		}
		write(t, dir, slices.Concat([]byte("\ufeff"), other, good), otherKey)
		if got := p.Current(); got.Leaf.Subject.CommonName != "other" || len(got.Certificate) != 2 || !strings.Contains(said.String(), "serves a new") {
			t.Errorf("%s: after the renewal it serves %s, and the log has %s", c.says, got.Leaf.Subject, &said)
		}
	}
}

// Kubernetes renames a new symbolic link over the old one. The files behind it may have the same time and size.
func TestRenewalByLink(t *testing.T) {
	dir := t.TempDir()
	var p *Pair
	for _, name := range []string{"one", "two"} {
		certificate, key := issue(t, name, -time.Hour)
		write(t, filepath.Join(dir, name), certificate, key)
		check(t, os.Symlink(name, filepath.Join(dir, "next")))
		check(t, os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "data")))
		if p == nil {
			var err error
			p, err = Open(filepath.Join(dir, "data", "crt"), filepath.Join(dir, "data", "key"), slog.New(slog.DiscardHandler))
			check(t, err)
		}
		if got := p.Current().Leaf.Subject.CommonName; got != name {
			t.Errorf("it serves %s, want %s", got, name)
		}
	}
}

// A certificate that was written before its time is served once it is valid. Its expiry is logged.
func TestTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		dir := t.TempDir()
		certificate, key := issue(t, "now", 0)
		certificateFile, keyFile := write(t, dir, certificate, key)
		p, err := Open(certificateFile, keyFile, slog.New(slog.NewTextHandler(&said, nil)))
		check(t, err)
		certificate, key = issue(t, "next", time.Hour)
		write(t, dir, certificate, key)
		for _, want := range []string{"now", "next", "next"} {
			if got := p.Current().Leaf.Subject.CommonName; got != want {
				t.Errorf("at %v it serves %s, want %s", time.Now(), got, want)
			}
			time.Sleep(20 * time.Hour)
		}
		if !strings.Contains(said.String(), "expired at") {
			t.Errorf("the log has %s", &said)
		}
	})
}

func TestTheEndIsAnnouncedOnceAndARenewalEndsTheWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		dir := t.TempDir()
		certificate, key := issue(t, "day", 0)
		certificateFile, keyFile := write(t, dir, certificate, key)
		p, err := Open(certificateFile, keyFile, slog.New(slog.NewTextHandler(&said, nil)))
		check(t, err)
		for _, c := range []struct {
			after time.Duration
			says  string
			lines int
		}{{19 * time.Hour, "", 0}, {2 * time.Hour, "expires at", 1}, {time.Hour, "expires at", 1}, {3 * time.Hour, "expired at", 2}} {
			time.Sleep(c.after)
			if got := p.Warning(); !strings.Contains(got, c.says) || (got == "") != (c.says == "") || strings.Count(said.String(), "\n") != c.lines {
				t.Errorf("at %v it warns %q, and the log has %s", time.Now(), got, &said)
			}
		}
		certificate, key = issue(t, "renewed", 0)
		write(t, dir, certificate, key)
		if got := p.Warning(); got != "" {
			t.Errorf("after the renewal it warns %q", got)
		}
	})
}

func TestSelfSigned(t *testing.T) {
	var said strings.Builder
	certificateFile, keyFile := write(t, t.TempDir(), nil, nil)
	var last *x509.Certificate
	for _, c := range []struct {
		host          string
		loseKey, same bool
	}{{"farm.example", false, false}, {"farm.example", false, true}, {"127.0.0.1", false, true}, {"192.0.2.1", false, false}, {"192.0.2.1", true, false}, {"fe80::1%eth0", false, false}, {"fe80::1%eth0", false, true}} {
		if c.loseKey {
			check(t, os.Remove(keyFile))
		}
		got, err := SelfSigned(certificateFile, keyFile, c.host, slog.New(slog.NewTextHandler(&said, nil)))
		check(t, err)
		check(t, got.Leaf.VerifyHostname(strings.TrimSuffix(c.host, "%eth0")))
		if got.Leaf.Equal(last) != c.same || got.Leaf.IsCA {
			t.Errorf("%+v: got %s", c, got.Leaf.Subject)
		}
		last = got.Leaf
	}
	if n := strings.Count(said.String(), "clients need a new copy"); n != 3 {
		t.Errorf("the log has %s", &said)
	}
	if info, err := os.Stat(keyFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key's file: %v, %v", info, err)
	}
}

func TestSelfSignedIsReplacedOnlyForANewPublicHost(t *testing.T) {
	certificateFile, keyFile := write(t, t.TempDir(), nil, nil)
	var last *x509.Certificate
	for _, c := range []struct {
		public []string
		same   bool
	}{{nil, false}, {[]string{"farm.example"}, false}, {[]string{"farm.example"}, true}, {[]string{"farm.example", "192.0.2.1"}, false}, {nil, true}} {
		got, err := SelfSigned(certificateFile, keyFile, "one.example", slog.New(slog.DiscardHandler), c.public...)
		check(t, err)
		for _, host := range append(c.public, "one.example") {
			check(t, got.Leaf.VerifyHostname(host))
		}
		if got.Leaf.Equal(last) != c.same {
			t.Errorf("%+v: got %s", c, got.Leaf.Subject)
		}
		last = got.Leaf
	}
}

func FuzzLoad(f *testing.F) {
	certificate, key := issue(f, "seed", -time.Hour)
	f.Add(certificate, key)
	f.Fuzz(func(t *testing.T, certificate, key []byte) {
		if c, err := Read(write(t, t.TempDir(), certificate, key)); err == nil && (c.Leaf == nil || c.PrivateKey == nil) {
			t.Error("a pair is incomplete")
		}
	})
}
