package image

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"gavel/internal/base/webproxy"
	"gavel/sandbox/image/internal/dial"
)

// idleTimeout is how long a server may send nothing during a pull.
const idleTimeout = time.Minute

// Puller reads images from registries on behalf of a server whose clients choose the image. A registry may redirect
// requests, and may name a token server. The Puller follows these only to trusted hosts, and to public addresses with
// TLS.
type Puller struct {
	trusted     []string          // origins
	any, public *http.Transport   // public refuses to connect to other addresses
	named       http.RoundTripper // any, with errors that name the proxy
}

// NewPuller returns a Puller that trusts the hosts of these prefixes, each HOST[:PORT][/PATH].
func NewPuller(prefixes []string) *Puller {
	p := &Puller{any: newTransport(nil), public: newTransport(func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err == nil && !isPublic(to.Addr()) {
			return errInternal
		}
		return err
	})}
	p.any.Proxy = http.ProxyFromEnvironment
	p.named = webproxy.Named(p.any)
	for _, prefix := range prefixes {
		host, _, _ := strings.Cut(prefix, "/")
		if r, err := name.NewRegistry(host); err == nil {
			for _, scheme := range []string{"https", r.Scheme()} {
				p.trusted = append(p.trusted, origin(&url.URL{Scheme: scheme, Host: r.RegistryStr()}))
			}
		}
	}
	return p
}

// Close closes the Puller's connections.
func (p *Puller) Close() {
	p.any.CloseIdleConnections()
	p.public.CloseIdleConnections()
}

// Digest returns the digest of the manifest or index that docker://REFERENCE names now.
func (p *Puller) Digest(ctx context.Context, source string) (string, error) {
	ref, from, err := dialRegistry(strings.TrimPrefix(source, "docker://"), roundTripper(p.roundTrip))
	if err != nil {
		return "", err
	}
	if head, err := from.puller.Head(ctx, ref); err == nil { // registries do not count HEAD as a pull
		return head.Digest.String(), nil
	} else if dial.Busy(err) {
		return "", dial.Explain(err)
	}
	got, err := from.puller.Get(ctx, ref) // its answer has the reason, and some registries know no HEAD
	if err != nil {
		return "", dial.Explain(err)
	}
	return got.Digest.String(), nil
}

// Open is like the function Open, for a source of the form docker://REFERENCE. The uncompressed layers may have at most
// maxBytes in total. It never treats source as a file name.
func (p *Puller) Open(ctx context.Context, source string, maxBytes int64, opts Options) (*Source, error) {
	return openWith(ctx, source, opts, func(ctx context.Context, r *reader) error {
		r.left, r.transport = min(r.left, maxBytes), roundTripper(p.roundTrip)
		return openRegistry(ctx, r, strings.TrimPrefix(source, "docker://"))
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(q *http.Request) (*http.Response, error) { return f(q) }

var errInternal = errors.New("not a public address")

// roundTrip sends every request of a pull, also those for tokens and after redirects.
func (p *Puller) roundTrip(q *http.Request) (*http.Response, error) {
	if slices.Contains(p.trusted, origin(q.URL)) {
		return p.named.RoundTrip(q)
	}
	r, err := p.toPublic(q)
	if errors.Is(err, errInternal) {
		return nil, fmt.Errorf("the registry redirects to %s, which is not a public address with TLS; if that server belongs to the registry, the admin can allow it with `gavel image allow %s`", origin(q.URL), q.URL.Host)
	}
	return r, err
}

func (p *Puller) toPublic(q *http.Request) (*http.Response, error) {
	if q.URL.Scheme != "https" {
		return nil, errInternal
	}
	if proxy, err := p.any.Proxy(q); proxy == nil && err == nil {
		return p.public.RoundTrip(q)
	}
	// The operator's proxy connects. It alone decides about a name that this machine cannot resolve.
	addresses, _ := net.DefaultResolver.LookupNetIP(q.Context(), "ip", q.URL.Hostname())
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !isPublic(a) }) {
		return nil, errInternal
	}
	return p.named.RoundTrip(q)
}

// origin returns SCHEME://HOST:PORT.
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// special lists the address ranges that netip counts as global, but that are private to a site or not routed (RFC
// 6890).
var special = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"), netip.MustParsePrefix("::/96"),
	netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("fec0::/10"),
}

// nat64 is the IPv6 prefix whose addresses contain an IPv4 address in their last bytes (RFC 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

func isPublic(a netip.Addr) bool {
	if a = a.Unmap().WithZone(""); nat64.Contains(a) {
		a = netip.AddrFrom4([4]byte(a.AsSlice()[12:]))
	}
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(special, func(p netip.Prefix) bool { return p.Contains(a) })
}

// newTransport makes a transport. check sees each address after its name was resolved, before the connection is made.
func newTransport(check func(network, address string, _ syscall.RawConn) error) *http.Transport {
	dialer := &net.Dialer{Timeout: 15 * time.Second, Control: check}
	return &http.Transport{
		ForceAttemptHTTP2: true, TLSHandshakeTimeout: 15 * time.Second, IdleConnTimeout: idleTimeout / 2,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return idleTimeoutConn{c}, nil
		},
	}
}

// idleTimeoutConn is a connection that fails if the server sends nothing for idleTimeout.
type idleTimeoutConn struct{ net.Conn }

func (c idleTimeoutConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}
