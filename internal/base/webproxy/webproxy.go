// Package webproxy connects through the web proxy that the environment names. If the proxy refuses or cannot be
// reached, the error names the proxy and NO_PROXY. No error has the proxy's password.
package webproxy

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// For returns the proxy for a connection to HOST:PORT, or nil. It reads the variables as net/http and gRPC do:
// capitals count first, HTTP_PROXY and ALL_PROXY do not count, and loopback is always reached without a proxy.
func For(address string) *url.URL {
	if strings.HasPrefix(address, ":") { // this machine
		return nil
	}
	c := httpproxy.Config{
		HTTPSProxy: cmp.Or(os.Getenv("HTTPS_PROXY"), os.Getenv("https_proxy")),
		NoProxy:    cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy")),
	}
	proxy, _ := c.ProxyFunc()(&url.URL{Scheme: "https", Host: address}) // fails only for http in a CGI program
	return proxy
}

// Error is returned if a web proxy refuses a connection to a server, or cannot be reached.
type Error struct {
	Proxy   *url.URL
	Address string // the server's HOST or HOST:PORT
	Err     error
}

func (e *Error) Error() string { return Describe(e) }

// Describe returns one sentence for one or more errors of the same proxy.
func Describe(errs ...*Error) string {
	u := errs[0].Proxy
	if strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") { // a part of the password may count as the host
		return "the proxy in HTTPS_PROXY cannot be used, because its password has a character that a URL must write with %; to connect without the proxy, set NO_PROXY"
	}
	var servers, hosts []string
	for _, e := range errs {
		servers = append(servers, fmt.Sprintf("%s (%v)", e.Address, e.Err))
		hosts = append(hosts, (&url.URL{Host: e.Address}).Hostname())
	}
	slices.Sort(hosts)
	return fmt.Sprintf("the proxy %s://%s gave no connection to %s; to connect without the proxy, add %s to NO_PROXY",
		u.Scheme, u.Host, strings.Join(servers, ", "), strings.Join(slices.Compact(hosts), ","))
}

func (e *Error) Unwrap() error { return e.Err }
