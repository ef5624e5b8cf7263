package fetch

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"gavel/internal/base/webproxy"
)

// transports caches one HTTP transport for each combination of proxy and TLS settings (Via).
type transports struct {
	mu    sync.Mutex
	known map[Via]http.RoundTripper
}

func (t *transports) get(v Via) (http.RoundTripper, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.known[v]; c != nil {
		return c, nil
	}
	own := http.DefaultTransport.(*http.Transport).Clone()
	own.MaxIdleConnsPerHost = atOnce
	own.DisableCompression = true // packages are packed, and their hash is that of the bytes sent
	own.ResponseHeaderTimeout = 0 // Client.Timeout counts
	own.TLSHandshakeTimeout = 30 * time.Second
	own.RegisterProtocol("file", http.NewFileTransport(http.Dir("/")))
	if v.Proxy != "" {
		proxy, err := url.Parse(v.Proxy)
		if err != nil { // its text has the URL, which may have a password
			return nil, errors.New("the proxy in your settings is not a URL")
		}
		own.Proxy = http.ProxyURL(proxy)
	}
	if v.CAFile != "" {
		pem, err := os.ReadFile(v.CAFile)
		if err != nil {
			return nil, fmt.Errorf("reading the certificates from your settings: %w", err)
		}
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("the file %s from your settings has no PEM certificate", v.CAFile)
		}
		own.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	if v.Insecure {
		own.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} // the user's settings say so; hashes are checked all the same
	}
	c := webproxy.Named(own)
	if t.known == nil {
		t.known = map[Via]http.RoundTripper{}
	}
	t.known[v] = c
	return c, nil
}

// checkRedirect implements http.Client.CheckRedirect. It refuses a redirect from a registry to files on this machine. It
// removes the credentials if the redirect leads to another host or port, or from TLS to plain text. It always removes
// the Referer, because the previous URL's query may contain a token.
func checkRedirect(next *http.Request, before []*http.Request) error {
	from, to := before[0].URL, next.URL
	if len(before) > maxRedirects {
		return fmt.Errorf("the server redirects more than %d times", maxRedirects)
	}
	if to.Scheme != from.Scheme && to.Scheme != "http" && to.Scheme != "https" {
		return fmt.Errorf("the server redirects to the unsupported URL scheme %s", to.Scheme)
	}
	next.Header.Del("Referer")
	if hostAndPort(to) != hostAndPort(from) || from.Scheme == "https" && to.Scheme != "https" {
		next.Header.Del("Authorization")
	}
	return nil
}

// hostAndPort returns a URL's host, with its port unless that is the scheme's default.
func hostAndPort(u *url.URL) string {
	return strings.TrimSuffix(strings.ToLower(u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}
