package python

import (
	"context"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// access holds the credentials, certificates and proxy with which the user reaches package indexes.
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
			a.rememberLogin(at) // also if a requirements file names the same host without them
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

// addScope adds the trusted hosts and the index credentials that a requirements file gives.
func (a *access) addScope(c *scope) {
	a.trusted = append(a.trusted, c.trusted...)
	for _, at := range append(slices.Clone(c.indexes), c.findLinks...) {
		a.rememberLogin(at)
	}
}

func origin(u *url.URL) string {
	return strings.TrimSuffix(strings.ToLower(u.Scheme+"://"+u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

// rememberLogin stores the credentials in an address, for later use with files on the same host.
func (a *access) rememberLogin(address string) {
	u, err := url.Parse(address)
	if err != nil || u.User == nil {
		return
	}
	if !slices.ContainsFunc(a.logins[origin(u)], func(known *url.URL) bool { return known.String() == u.String() }) {
		a.logins[origin(u)] = append(a.logins[origin(u)], u)
	}
}

// nearest returns the credentials of the index whose path has the longest common prefix with u's path, or nil. One host
// may have several indexes, each with its own token. If several indexes are equally near, the first with a password is
// used.
func (a *access) nearest(u *url.URL) (user *url.Userinfo) {
	maximum, parts := -1, strings.Split(u.Path, "/")
	for _, index := range a.logins[origin(u)] {
		shared := 0
		for i, part := range strings.Split(index.Path, "/") {
			if i == len(parts) || part != parts[i] {
				break
			}
			shared++
		}
		if shared > maximum || shared == maximum && secret(user) == "" {
			maximum, user = shared, index.User
		}
	}
	return user
}

// withLogin returns an index's address with the credentials from the variables PREFIX+NAME_USERNAME and
// PREFIX+NAME_PASSWORD. Only one of the two needs to be set. As in uv and Poetry, NAME is the index's name in upper
// case, with _ for each character that is not a letter or a digit.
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

var notAlphanumeric = lazyregexp.New(`[^A-Za-z0-9]`)

func secret(u *url.Userinfo) string {
	password, _ := u.Password()
	return password
}

// source returns a fetch.Source for an address. The credentials are moved into a header, so that they survive a
// redirect on the same host.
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

// header returns the Authorization header for a URL. It uses the first credentials that it finds in: the URL itself,
// the address of an index on the same host, .netrc, and the keyring.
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

// keyring asks the program keyring for a password, as pip does if an address has a user name but no password.
func keyring(ctx context.Context, u *url.URL, user string) string {
	program, err := exec.LookPath("keyring")
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, keyringTimeout)
	defer cancel()
	for _, service := range []string{u.String(), u.Host} {
		if out, err := exec.CommandContext(ctx, program, "get", service, user).Output(); err == nil {
			return strings.TrimRight(string(out), "\r\n")
		}
	}
	return ""
}
