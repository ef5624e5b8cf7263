package coordinator

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/cookiejar"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
)

func TestPublicAddressIsParsed(t *testing.T) {
	for text, want := range map[string]publicAddress{
		"":                   {},
		"farm.example:30300": {"farm.example:30300", "https://farm.example:7501", []string{"farm.example"}},
		"[2001:db8::1]:443":  {"[2001:db8::1]:443", "https://[2001:db8::1]:7501", []string{"2001:db8::1"}},
		"localhost:7300":     {"localhost:7300", "http://localhost:7501", []string{"localhost"}},
		"192.0.2.1:30300,https://192.0.2.1:30501": {"192.0.2.1:30300", "https://192.0.2.1:30501", []string{"192.0.2.1"}},
		"farm.example:443,https://pages.example/": {"farm.example:443", "https://pages.example", []string{"farm.example", "pages.example"}},
		"farm.example:443,http://127.0.0.1:8080":  {"farm.example:443", "http://127.0.0.1:8080", []string{"farm.example", "127.0.0.1"}},
	} {
		got, err := (&Config{PublicAddress: text, LogListen: "0.0.0.0:7501"}).public()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q gives %+v, %v; want %+v", text, got, err, want)
		}
	}
	if got, err := (&Config{PublicAddress: "farm.example:7300"}).public(); err != nil || got.pages != "" {
		t.Errorf("a node without pages has %+v, %v", got, err)
	}
	config := newCluster(t, 1).configs[0]
	for _, text := range []string{
		"farm.example", ":7300", "0.0.0.0:7300", "farm.example:0", "farm.example:70000", "my farm:7300", "https://farm.example:7300",
		"a:1,", "a:1,b:2", "a:1,http://b", "a:1,ftp://localhost", "a:1,https://b/gavel", "a:1,https://me@b", "a:1,https://b:0", "a:1,https://b,https://c",
	} {
		config.PublicAddress = text
		if err := config.validate(); err == nil || !strings.Contains(err.Error(), "public_address") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// The name farm.example is never looked up: the test's clients connect to the load balancers on loopback.
func TestAFarmBehindItsPublicAddress(t *testing.T) {
	const address, pages = "farm.example:30300", "https://pages.example:30501"
	c := newCluster(t, 3)
	webFront, front := balance(t, c.servePages()), balance(t, c.endpoints())
	for i := range c.configs {
		c.configs[i].PublicAddress = address + "," + pages
	}
	c.startAll()
	client := c.dial(c.endpoints()[0], c.member)
	info, err := client.Info(t.Context())
	check(t, err)
	for _, m := range info.Coordinators {
		if !slices.Contains(c.endpoints(), m.Address) {
			t.Errorf("%s has the address %s", m.Name, m.Address)
		}
	}
	if got, err := client.Pages(t.Context()); err != nil || got != pages || info.PublicAddress != address {
		t.Errorf("the farm names %q and %q: %v", info.PublicAddress, got, err)
	}

	endpoint := func(client *api.Client) *gavelv1.EndpointResponse {
		at, err := gavelv1.NewTokensClient(client.CASConn()).Endpoint(t.Context(), &gavelv1.EndpointRequest{})
		check(t, err)
		return at
	}
	timeout, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for _, each := range c.endpoints() { // a node is ready before it has connected to each peer
		for asked := c.dial(each, c.member); len(endpoint(asked).MissingPeers) > 0; {
			if !retry.Pause(timeout, 20*time.Millisecond) {
				t.Fatalf("%s lacks the certificate of a peer", each)
			}
		}
	}
	at := endpoint(client)
	if at.Address != address || len(at.PeerCertificates) != 2 {
		t.Fatalf("Bazel is sent to %s, with %d more certificates", at.Address, len(at.PeerCertificates))
	}
	roots := x509.NewCertPool()
	for _, der := range slices.Concat(at.Certificates, at.PeerCertificates) {
		certificate, err := x509.ParseCertificate(der)
		check(t, err)
		roots.AddCert(certificate)
	}
	for range c.configs {
		bazel, err := grpc.NewClient(front, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, ServerName: "farm.example"})))
		check(t, err)
		_, err = grpc_health_v1.NewHealthClient(bazel).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		check(t, err)
		check(t, bazel.Close())
	}

	jar, _ := cookiejar.New(nil) // it never fails
	browser := http.Client{Jar: jar, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", webFront) },
	}}
	for range 6 {
		login, err := c.dial(front, c.member).WindowLogin(t.Context(), &gavelv1.WindowLoginRequest{})
		check(t, err)
		if !strings.HasPrefix(login.Link, pages+"/login?") {
			t.Fatalf("the link is %s", login.Link)
		}
		page, err := browser.Post(login.Link, "", nil) // and the redirection to the front page
		check(t, err)
		check(t, page.Body.Close())
		if page.StatusCode != http.StatusOK {
			t.Errorf("the login ends with %s", page.Status)
		}
		shown := sha256.Sum256(page.TLS.PeerCertificates[0].Raw)
		if !slices.ContainsFunc(append(login.PeerCertificates, login.Certificate), func(sum []byte) bool { return slices.Equal(sum, shown[:]) }) {
			t.Error("the browser is shown a certificate whose fingerprint the user has not got")
		}
	}

	c.stops[2]()
	if at := endpoint(client); len(at.PeerCertificates) != 1 || !slices.Equal(at.MissingPeers, []string{"coordinator-3"}) {
		t.Errorf("without coordinator-3 there are %d more certificates, and %v is missing", len(at.PeerCertificates), at.MissingPeers)
	}
}
