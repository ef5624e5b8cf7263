package cargo

import (
	"context"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/deps/fetch"
)

// via returns a function that gives the proxy and the CA file for a URL. Like cargo, it uses the proxy from git's
// settings if cargo's settings name none, and no proxy for hosts in NO_PROXY.
func (s *settings) via(ctx context.Context) func(address string) fetch.Via {
	proxy := s.HTTP.Proxy
	if proxy == "" {
		// No repository's settings count in the root directory.
		if out, err := gitcheckout.Git(ctx, "/", "config", "--get", "http.proxy").Output(); err == nil { // else git is not there, or has no proxy
			proxy = strings.TrimSpace(string(out))
		}
	}
	if proxy != "" && !strings.Contains(proxy, "://") {
		proxy = "http://" + proxy
	}
	except := httpproxy.FromEnvironment().NoProxy
	proxied := (&httpproxy.Config{HTTPProxy: "any", HTTPSProxy: "any", NoProxy: except}).ProxyFunc()
	return func(address string) fetch.Via {
		v := fetch.Via{Proxy: proxy, CAFile: s.HTTP.CAInfo}
		if u, err := url.Parse(address); err == nil {
			if through, err := proxied(u); err == nil && through == nil {
				v.Proxy = "" // package fetch then asks the environment, which says the same
			}
		}
		return v
	}
}
