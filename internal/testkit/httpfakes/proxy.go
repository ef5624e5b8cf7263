package httpfakes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// This file is a web proxy on loopback that counts its calls.

// ProxyPassword is in the proxy's URL. The proxy demands it, and repeats it when it refuses.
const ProxyPassword = "open-sesame"

// Proxy is a running proxy.
type Proxy struct {
	URL   string // with a user and Password
	Calls atomic.Int32
	*httptest.Server
}

// StartProxy starts a proxy and names it in HTTPS_PROXY. It connects to the addresses that routes has for a
// HOST:PORT, and refuses all others. net/http and gRPC read the variable only once in a process.
func StartProxy(t *testing.T, routes map[string]string) *Proxy {
	p := new(Proxy)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		p.Calls.Add(1)
		q.Header.Set("Authorization", q.Header.Get("Proxy-Authorization"))
		if _, password, _ := q.BasicAuth(); password != ProxyPassword || routes[q.Host] == "" {
			http.Error(w, "not for "+password, http.StatusForbidden)
			return
		}
		far, err := net.Dial("tcp", routes[q.Host])
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer far.Close()
		near, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprint(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(near, far) // until one end closes
			near.Close()
		}()
		_, _ = io.Copy(far, near)
	}))
	t.Cleanup(p.Close)
	p.URL = "http://ann:" + ProxyPassword + "@" + p.Listener.Addr().String()
	t.Setenv("HTTPS_PROXY", p.URL)
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
	return p
}

// Blamed checks that an error names the proxy and NO_PROXY, and not the password.
func (p *Proxy) Blamed(t *testing.T, err error) {
	t.Helper()
	if text := fmt.Sprint(err); !strings.Contains(text, "the proxy "+p.Server.URL) || !strings.Contains(text, "NO_PROXY") || strings.Contains(text, ProxyPassword) {
		t.Errorf("the error must name the proxy and NO_PROXY, and no password: %s", text)
	}
}

// Proxied returns another name for an address on loopback. Go reaches loopback without a proxy, but not this name.
func Proxied(address string) string { return strings.Replace(address, "127.0.0.1", "0.0.0.0", 1) }
