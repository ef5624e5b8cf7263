package python

import (
	"context"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"

	"gavel/api/client/deps/fetch"
)

// access is how the user reaches indexes: credentials, certificates and proxy.
type access struct {
	proxy, certificates string
	trusted             []string // by --trusted-host: HOST or HOST:PORT

	logins map[string][]*url.URL // configured addresses that have credentials, by origin

	mu    sync.Mutex
	asked map[string]http.Header // what .netrc and the keyring have, by scheme, user and host
}

func newAccess(s settings) *access {
	a := &access{proxy: s["proxy"], certificates: s["cert"], logins: map[string][]*url.URL{}, asked: map[string]http.Header{}}
	for _, name := range []string{"index-url", "extra-index-url", "find-links"} {
		for _, at := range s.list(name) {
			a.learn(at) // also if a requirements file names the same host without them
		}
	}
	if a.proxy != "" && !strings.Contains(a.proxy, "://") {
		a.proxy = "http://" + a.proxy // pip takes HOST:PORT too
	}
	for _, name := range []string{"REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"} {
		if a.certificates == "" {
			a.certificates = os.Getenv(name)
		}
	}
	if info, err := os.Stat(a.certificates); err == nil && info.IsDir() {
		a.certificates = "" // such as /etc/ssl/certs, whose certificates count in any case
	}
	return a
}

// use adds what a requirements file says about indexes.
func (a *access) use(c *scope) {
	a.trusted = append(a.trusted, c.trusted...)
	for _, at := range append(slices.Clone(c.indexes), c.findLinks...) {
		a.learn(at)
	}
}

func origin(u *url.URL) string {
	return strings.TrimSuffix(strings.ToLower(u.Scheme+"://"+u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

// learn remembers the credentials in an address, for files of the same host.
func (a *access) learn(address string) {
	u, err := url.Parse(address)
	if err != nil || u.User == nil {
		return
	}
	if !slices.ContainsFunc(a.logins[origin(u)], func(known *url.URL) bool { return known.String() == u.String() }) {
		a.logins[origin(u)] = append(a.logins[origin(u)], u)
	}
}

// nearest returns the credentials of the index whose path shares the most with a URL's, or nil. One host may have
// several indexes, each with its own token. Of equally near ones, the first with a password counts.
func (a *access) nearest(u *url.URL) (user *url.Userinfo) {
	most, parts := -1, strings.Split(u.Path, "/")
	for _, index := range a.logins[origin(u)] {
		shared := 0
		for i, part := range strings.Split(index.Path, "/") {
			if i == len(parts) || part != parts[i] {
				break
			}
			shared++
		}
		if shared > most || shared == most && secret(user) == "" {
			most, user = shared, index.User
		}
	}
	return user
}

// withLogin returns an index's address with the credentials in the variables PREFIX_USERNAME and PREFIX_PASSWORD.
// One of them is enough. uv and Poetry write the index's name in upper case, with _ for each other sign.
func withLogin(address, prefix, name string) string {
	prefix += strings.ToUpper(notAlphanumeric.ReplaceAllString(name, "_"))
	user, password := os.Getenv(prefix+"_USERNAME"), os.Getenv(prefix+"_PASSWORD")
	u, err := url.Parse(address)
	if err != nil || name == "" || user+password == "" {
		return address
	}
	u.User = url.UserPassword(user, password)
	return u.String()
}

var notAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]`)

func secret(u *url.Userinfo) string {
	password, _ := u.Password()
	return password
}

// source returns an address as a place to download from. Its credentials are sent as a header, so
// that they also survive a redirection on the same host.
func (a *access) source(ctx context.Context, address string) fetch.Source {
	out := fetch.Source{URL: address, Via: fetch.Via{Proxy: a.proxy, CAFile: a.certificates}}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return out
	}
	out.Via.Insecure = slices.ContainsFunc(a.trusted, func(host string) bool {
		return strings.EqualFold(host, u.Host) || strings.EqualFold(host, u.Hostname())
	})
	user := u.User
	u.User = nil
	out.URL = u.String()
	out.Header = a.header(ctx, u, user)
	return out
}

// header returns what proves to a host who asks. A password in an address counts most, then one in
// the address of an index of the same host, .netrc, and the keyring.
func (a *access) header(ctx context.Context, u *url.URL, user *url.Userinfo) http.Header {
	a.mu.Lock()
	defer a.mu.Unlock()
	if user == nil || secret(user) == "" {
		if known := a.nearest(u); known != nil {
			user = known
		}
	}
	if user != nil && secret(user) != "" {
		return fetch.Basic(user.Username(), secret(user))
	}
	key := origin(u)
	if user != nil {
		key = user.Username() + "@" + key
	}
	header, done := a.asked[key]
	if !done {
		header = fetch.Netrc(u.String())
		if header == nil && user != nil {
			header = fetch.Basic(user.Username(), keyring(ctx, u, user.Username()))
		}
		a.asked[key] = header
	}
	return header
}

// keyring asks the program keyring for a password, as pip does if an address has a user alone.
func keyring(ctx context.Context, u *url.URL, user string) string {
	program, err := exec.LookPath("keyring")
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, keyringPatience)
	defer cancel()
	for _, service := range []string{u.String(), u.Host} {
		if out, err := exec.CommandContext(ctx, program, "get", service, user).Output(); err == nil {
			return strings.TrimRight(string(out), "\r\n")
		}
	}
	return ""
}
