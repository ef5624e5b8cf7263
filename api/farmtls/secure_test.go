package farmtls

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

var cluster = [32]byte{7}

// identity is an identity key for tests. forged makes its signatures wrong.
type identity struct {
	key    ed25519.PrivateKey
	forged bool
}

func newIdentity(n byte) identity {
	seed := make([]byte, ed25519.SeedSize)
	seed[0] = n
	return identity{key: ed25519.NewKeyFromSeed(seed)}
}

func (i identity) PublicPKIX() []byte {
	der, err := x509.MarshalPKIXPublicKey(i.key.Public())
	if err != nil {
		panic(err)
	}
	return der
}

func (i identity) Sign(msg []byte) ([]byte, error) {
	if i.forged {
		msg = append([]byte("not "), msg...)
	}
	return ed25519.Sign(i.key, msg), nil
}

func (i identity) id() [32]byte { return build.AccountID(i.PublicPKIX()) }

func certificate(t *testing.T, cluster [32]byte, i identity) *tls.Certificate {
	t.Helper()
	c, err := NewCertificate(cluster, i)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// from is a connection that seems to come from an address.
type from struct {
	net.Conn
	remote, local string
}

func (f from) RemoteAddr() net.Addr { return tcp(f.remote) }
func (f from) LocalAddr() net.Addr  { return tcp(f.local) }

func tcp(ip string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip), Port: 7300} }

// afar makes the two ends of a connection between two machines.
func afar(t *testing.T) (caller, called net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return from{near, "192.0.2.1", "192.0.2.2"}, from{far, "192.0.2.2", "192.0.2.1"}
}

// A client takes a server by its certificate alone.
func TestCertificates(t *testing.T) {
	right, other := newIdentity(1), newIdentity(2)
	forger := newIdentity(1)
	forger.forged = true
	accept := Only(cluster, right.id())
	for what, c := range map[string]struct {
		certificate *tls.Certificate
		says        string
	}{
		"a right certificate":                {certificate(t, cluster, right), ""},
		"one of another cluster":             {certificate(t, [32]byte{8}, right), "is for cluster 08000000, expected 07000000"},
		"a forged signature":                 {certificate(t, cluster, forger), "no coordinator has signed"},
		"an identity outside of the genesis": {certificate(t, cluster, other), "not this coordinator's key in the roster"},
	} {
		near, far := afar(t)
		go func() {
			conn, _, err := Serving(NewDoor(GRPC, c.certificate, nil)).ServerHandshake(far)
			if err == nil {
				_, _ = conn.Write([]byte("x")) // a client that refuses does not read it
			}
		}()
		conn, info, err := Dialing("192.0.2.1:7300", accept).ClientHandshake(t.Context(), "", near)
		if c.says != "" {
			if !errors.Is(err, ErrStranger) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %v", what, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if who := info.(AuthInfo).Peer; who != (Identity{cluster, right.id()}) {
			t.Errorf("%s: the server is %x", what, who)
		}
		if state := conn.(*tls.Conn).ConnectionState(); state.Version != tls.VersionTLS13 || state.NegotiatedProtocol != "h2" {
			t.Errorf("%s: TLS %x with %q", what, state.Version, state.NegotiatedProtocol)
		}
	}
}

// A voucher is worth nothing in a certificate with another key.
func TestCopiedVoucher(t *testing.T) {
	parsed, err := x509.ParseCertificate(certificate(t, cluster, newIdentity(1)).Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	other, err := x509.ParseCertificate(certificate(t, cluster, newIdentity(1)).Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	other.Extensions = parsed.Extensions
	if _, err := identify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{other}}); !errors.Is(err, ErrStranger) {
		t.Error(err)
	}
}

// Plain text is taken for HTTP, for gRPC only from this machine, and never for Raft.
func TestPlainText(t *testing.T) {
	cert := certificate(t, cluster, newIdentity(1))
	for _, c := range []struct {
		protocol Protocol
		remote   string
		taken    bool
	}{
		{HTTP, "192.0.2.2", true},
		{GRPC, "192.0.2.2", false}, {GRPC, "127.0.0.1", true}, {GRPC, "::1", true}, {GRPC, "192.0.2.1", true},
		{Raft, "192.0.2.2", false}, {Raft, "127.0.0.1", false}, {Raft, "192.0.2.1", false},
	} {
		near, far := net.Pipe()
		go func() {
			_, _ = near.Write([]byte("plain")) // fails if it is refused
			near.Close()
		}()
		reports := 0
		d := NewDoor(c.protocol, cert, nil)
		d.Refused = func(net.Addr, error) { reports++ }
		got, err := io.ReadAll(d.Accepted(from{far, c.remote, "192.0.2.1"}))
		far.Close()
		if c.taken && (string(got) != "plain" || err != nil) {
			t.Errorf("%s from %s: read %q, %v", c.protocol, c.remote, got, err)
		}
		if !c.taken && (!errors.Is(err, ErrPlainRefused) || !strings.Contains(err.Error(), c.remote) || reports != 1) {
			t.Errorf("%s from %s: %v, reported %d times", c.protocol, c.remote, err, reports)
		}
	}
}

// Coordinators alone reach a port for Raft in TLS, and a caller knows whom it reached.
func TestMutual(t *testing.T) {
	one, two, stranger := newIdentity(1), newIdentity(2), newIdentity(3)
	both := Only(cluster, one.id(), two.id())
	for what, c := range map[string]struct {
		shows *tls.Certificate
		says  string
	}{
		"a coordinator":          {certificate(t, cluster, two), ""},
		"nobody":                 {nil, "didn't provide a certificate"},
		"one of another genesis": {certificate(t, cluster, stranger), "not this coordinator's key in the roster"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		door := NewDoor(Raft, certificate(t, cluster, one), both).Listener(l)
		heard := make(chan error, 1)
		go func() {
			conn, err := door.Accept()
			if err != nil {
				heard <- err
				return
			}
			defer conn.Close()
			got := make([]byte, 4)
			_, err = io.ReadFull(conn, got)
			if err == nil {
				_, err = conn.Write(got)
			}
			heard <- err
		}()
		conn, err := DialRaft(t.Context(), l.Addr().String(), c.shows, Only(cluster, one.id()))
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		defer conn.Close()
		_, _ = conn.Write([]byte("ping")) // may fail if the other side refuses
		_, err = io.ReadFull(conn, make([]byte, 4))
		why := <-heard
		if (err == nil) != (c.says == "") || c.says == "" && why != nil || c.says != "" && (why == nil || !strings.Contains(why.Error(), c.says)) {
			t.Errorf("%s: the caller got %v, the other side %v", what, err, why)
		}
	}
}

func TestLoopback(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1:7300": true, "127.9.9.9:1": true, "[::1]:7300": true, "localhost:7300": true, "[::ffff:127.0.0.1]:7300": true,
		"192.0.2.1:7300": false, "farm.example:7300": false, "0.0.0.0:7300": false, "localhost.example:1": false, "127.0.0.1": false,
	} {
		if got := Loopback(address); got != want {
			t.Errorf("%s: %t", address, got)
		}
	}
}

func TestPagesAreInTLSForOtherMachines(t *testing.T) {
	for log, want := range map[string]string{
		"http://127.0.0.1:7501/log": "http://127.0.0.1:7501", "http://localhost/log": "http://localhost", "http://[::1]:7501": "http://[::1]:7501",
		"http://192.0.2.1:7501/log": "https://192.0.2.1:7501", "http://farm.example/log": "https://farm.example:80",
		"http://[2001:db8::1]:7501": "https://[2001:db8::1]:7501", "https://farm.example/log": "https://farm.example", "": "",
	} {
		if got := Pages(log); got != want {
			t.Errorf("the pages of %q are at %q, want %q", log, got, want)
		}
	}
}

// FuzzVoucher checks that no extension makes the decoder fail otherwise than by an error, and that only
// the original one is accepted.
func FuzzVoucher(f *testing.F) {
	c, err := NewCertificate(cluster, newIdentity(1))
	if err != nil {
		f.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(c.Certificate[0])
	if err != nil {
		f.Fatal(err)
	}
	var right []byte
	for _, e := range parsed.Extensions {
		if e.Id.Equal(voucherID) {
			right = e.Value
		}
	}
	f.Add(right)
	f.Add([]byte{})
	f.Add(right[:40])
	f.Fuzz(func(t *testing.T, raw []byte) {
		who, err := readVoucher(raw, parsed.RawSubjectPublicKeyInfo)
		if err == nil && string(raw) != string(right) {
			t.Errorf("%x speaks for %x", raw, who)
		}
		if err != nil && !errors.Is(err, ErrStranger) {
			t.Error(err)
		}
	})
}
