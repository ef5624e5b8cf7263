package secure

import (
	"net"
	"net/url"
)

// Pages returns scheme and host at which a reader who has logged in finds a coordinator's web pages,
// given the URL of its log. Beyond loopback that is TLS at the same port. It returns "" if there are none.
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
