package farmtls

import (
	"net"
	"net/url"
)

// Pages returns the scheme and host of a coordinator's web pages for a logged-in user, given the URL of its
// transparency log. Except on loopback addresses, the pages use TLS on the same port. Pages returns "" if the
// coordinator has no web pages.
func Pages(logURL string) string {
	u, err := url.Parse(logURL)
	if err != nil || u.Host == "" {
		return ""
	}
	if u.Scheme == "http" && !Loopback(net.JoinHostPort(u.Hostname(), "0")) {
		u.Scheme = "https"
		if u.Port() == "" {
			u.Host += ":80"
		}
	}
	return u.Scheme + "://" + u.Host
}
