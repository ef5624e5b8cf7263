package coordinator

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"gavel/api/farmtls"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// publicAddress is where a load balancer serves all coordinators. It is the zero value if the farm has none.
type publicAddress struct {
	api   string   // HOST:PORT of gRPC
	pages string   // scheme and host; empty if no pages are served
	hosts []string // of both, for the self-signed certificate
}

var hostName = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}$`)

// public parses PublicAddress.
func (c *Config) public() (publicAddress, error) {
	if c.PublicAddress == "" {
		return publicAddress{}, nil
	}
	address, pages, hasPages := strings.Cut(c.PublicAddress, ",")
	host, port, err := net.SplitHostPort(address)
	if err != nil || !isPublicHost(host) || !isPort(port) {
		return publicAddress{}, userinput.At("public_address", "is %q, want HOST:PORT or HOST:PORT,URL, such as farm.example:7300,https://farm.example:7501", c.PublicAddress)
	}
	p := publicAddress{api: address, hosts: []string{host}}
	if !hasPages {
		if _, port, err := net.SplitHostPort(c.LogListen); err == nil {
			p.pages = farmtls.Pages("http://" + net.JoinHostPort(host, port))
		}
		return p, nil
	}
	u, err := parsePages(pages)
	if err != nil {
		return publicAddress{}, userinput.At("public_address", "has %q for the pages: %v", pages, err)
	}
	p.pages = u.Scheme + "://" + u.Host
	if u.Hostname() != host {
		p.hosts = append(p.hosts, u.Hostname())
	}
	return p, nil
}

// parsePages parses the public URL of the pages.
func parsePages(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || strings.TrimSuffix(text, "/") != u.Scheme+"://"+u.Host || !isPublicHost(u.Hostname()) || u.Port() != "" && !isPort(u.Port()) {
		return nil, errors.New("want https://HOST or https://HOST:PORT, without a path")
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !farmtls.Loopback(net.JoinHostPort(u.Hostname(), "0"))) {
		return nil, errors.New("a login needs https://, except at a loopback address")
	}
	return u, nil
}

// isPublicHost reports whether a client can connect to a host, and a certificate can name it.
func isPublicHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.IsUnspecified() && ip.Zone() == ""
	}
	return hostName.MatchString(host)
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}
