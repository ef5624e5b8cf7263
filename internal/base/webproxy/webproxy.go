// Package webproxy connects through the web proxy that the environment names. If the proxy refuses or cannot be
// reached, the error names the proxy and NO_PROXY. No error has the proxy's password.
package webproxy

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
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

// Error says that a proxy gave no connection to a server.
type Error struct {
	Proxy   *url.URL
	Address string // the server's HOST or HOST:PORT
	Err     error
}

func (e *Error) Error() string {
	host, _, err := net.SplitHostPort(e.Address)
	if err != nil {
		host = e.Address
	}
	proxy, why := e.Proxy.Scheme+"://"+e.Proxy.Host, e.Err.Error()
	if strings.Contains(e.Proxy.Path+e.Proxy.RawQuery+e.Proxy.Fragment, "@") { // a part of the password may count as the host
		proxy, why = "in HTTPS_PROXY", "its password has a character that a URL must write with %"
	}
	return fmt.Sprintf("the proxy %s gave no connection to %s (%s); to connect without the proxy, add %s to NO_PROXY", proxy, e.Address, why, host)
}

func (e *Error) Unwrap() error { return e.Err }
