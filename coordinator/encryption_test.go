package coordinator

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"gavel/api"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/node/tlsfiles"
	"gavel/internal/testkit/ports"
)

// trusting is the TLS of a program that trusts the certificate in a file. It sends no name that is an IP address.
func trusting(t *testing.T, file, name string) *tls.Config {
	raw, err := os.ReadFile(file)
	check(t, err)
	c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: name}
	c.RootCAs.AppendCertsFromPEM(raw)
	return c
}

// call calls the first node over a new connection.
func (c *cluster) call(with credentials.TransportCredentials) error {
	conn, err := grpc.NewClient(c.endpoints()[0], grpc.WithTransportCredentials(with))
	check(c.t, err)
	defer conn.Close()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(c.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	return err
}

// fromAfar is the TLS of gavel's own programs on another machine. The address is not dialled.
func (c *cluster) fromAfar() credentials.TransportCredentials {
	return farmtls.Dialing("192.0.2.1:7300", farmtls.Only(c.genesis.Digest(), c.genesis.Coordinators[0].ID))
}

func TestBazelGetsTheOperatorsCertificate(t *testing.T) {
	c := newCluster(t, 1)
	dir, config := t.TempDir(), &c.configs[0]
	issue := func(name string) (certificate, key string) {
		certificate, key = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
		_, err := tlsfiles.SelfSigned(certificate, key, "farm.example", slog.Default())
		check(t, err)
		return certificate, key
	}
	config.TLSCertificate, config.TLSKey = filepath.Join(dir, "first.crt"), filepath.Join(dir, "first.key")
	if err := Run(t.Context(), *config, c.in); err == nil || !strings.Contains(err.Error(), "first.crt") {
		t.Fatalf("a start without the files: %v", err)
	}
	issue("first")
	config.LogListen = ports.Apart(t, 1)[0]
	config.LogURL = "https://" + config.LogListen
	c.start(0)
	c.ready(0)

	first := trusting(t, config.TLSCertificate, "farm.example")
	old, newest := first.Clone(), first.Clone()
	old.MaxVersion, newest.MinVersion = tls.VersionTLS12, tls.VersionTLS13
	for who, with := range map[string]credentials.TransportCredentials{
		"by name": credentials.NewTLS(first), "by address": credentials.NewTLS(trusting(t, config.TLSCertificate, "127.0.0.1")),
		"TLS 1.2": credentials.NewTLS(old), "TLS 1.3": credentials.NewTLS(newest), "gavel": c.fromAfar(),
	} {
		if err := c.call(with); err != nil {
			t.Errorf("%s: %v", who, err)
		}
	}
	old.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
	if err := c.call(credentials.NewTLS(old)); err == nil {
		t.Error("a cipher in CBC mode is accepted")
	}
	browser := http.Client{Transport: &http.Transport{TLSClientConfig: first.Clone(), DisableKeepAlives: true}}
	page, err := browser.Get(config.LogURL)
	check(t, err)
	check(t, page.Body.Close())

	certificate, key := issue("second")
	second := trusting(t, certificate, "farm.example")
	check(t, os.Rename(certificate, config.TLSCertificate))
	check(t, c.call(credentials.NewTLS(first)))
	check(t, os.Rename(key, config.TLSKey))
	check(t, c.call(credentials.NewTLS(second)))
	check(t, c.call(c.fromAfar()))
	if err := c.call(credentials.NewTLS(first)); err == nil {
		t.Error("the first certificate is still served")
	}
}

// A coordinator once did not start with an expired certificate, which stopped gavel's own programs too.
func TestAnExpiredCertificateStopsOnlyThoseWhoCheckIt(t *testing.T) {
	c := newCluster(t, 1)
	dir, config := t.TempDir(), &c.configs[0]
	config.TLSCertificate, config.TLSKey = filepath.Join(dir, "old.crt"), filepath.Join(dir, "old.key")
	pair, err := tlsfiles.SelfSigned(config.TLSCertificate, config.TLSKey, "farm.example", slog.Default())
	check(t, err)
	old := *pair.Leaf
	old.NotAfter = time.Now().Add(-time.Hour)
	expired, err := x509.CreateCertificate(rand.Reader, &old, &old, old.PublicKey, pair.PrivateKey)
	check(t, err)
	check(t, os.WriteFile(config.TLSCertificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: expired}), 0o600))
	config.MetricsListen = ports.Apart(t, 1)[0]
	c.start(0)
	c.ready(0)

	check(t, c.call(c.fromAfar()))
	if err := c.call(credentials.NewTLS(trusting(t, config.TLSCertificate, "farm.example"))); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("Bazel gets %v", err)
	}
	conn, err := grpc.NewClient(config.self().Address, grpc.WithTransportCredentials(c.fromAfar()),
		grpc.WithPerRPCCredentials(api.NewCredentials(c.genesis.Digest(), api.AudienceFarm, commandKey{loadKey(t, config.LocalKey)})))
	check(t, err)
	defer conn.Close()
	view, err := gavelv1.NewFarmClient(conn).Cluster(t.Context(), &gavelv1.ClusterRequest{})
	check(t, err)
	if got := strings.Join(view.Nodes[0].Warnings, "\n"); !strings.Contains(got, "old.crt expired at") {
		t.Errorf("the coordinator warns %q", got)
	}
	page, err := http.Get("http://" + config.MetricsListen + "/metrics")
	check(t, err)
	defer page.Body.Close()
	text, err := io.ReadAll(page.Body)
	check(t, err)
	for _, want := range []string{"\ngavel_certificate_ending 1\n", "\ngavel_certificate_left_seconds -36"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
}

// A copy of the self-signed certificate opens the pages too, and still works after a restart.
func TestBazelGetsALastingCertificate(t *testing.T) {
	c := newCluster(t, 1)
	c.configs[0].LogListen = ports.Apart(t, 1)[0]
	var bazel *tls.Config
	for range 2 {
		c.start(0)
		c.ready(0)
		if bazel == nil {
			bazel = trusting(t, filepath.Join(c.configs[0].Dir, "self-signed.crt"), "")
		}
		check(t, c.call(credentials.NewTLS(bazel)))
		byName := bazel.Clone()
		byName.ServerName = "localhost" // the test's pages have another host than its API
		browser := http.Client{Transport: &http.Transport{TLSClientConfig: byName, DisableKeepAlives: true}}
		page, err := browser.Get("https://" + c.configs[0].LogListen)
		check(t, err)
		check(t, page.Body.Close())
		check(t, c.call(c.fromAfar()))
		c.stops[0]()
	}
}
