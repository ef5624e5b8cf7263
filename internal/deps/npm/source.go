package npm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// registry returns the registry of a package, with a / at its end.
func (s *settings) registry(name string) string {
	address := ""
	if scope, _, scoped := strings.Cut(name, "/"); scoped {
		address = s.get(scope + ":registry")
	}
	if address == "" {
		address = s.get("registry")
	}
	if address == "" {
		address = publicRegistry
	}
	return strings.TrimRight(address, "/") + "/"
}

// tarballOf returns the usual URL of a package's tarball on a registry.
func tarballOf(registry, name, version string) string {
	return registry + name + "/-/" + fileName(name, version)
}

func fileName(name, version string) string {
	if version == "" {
		return path.Base(name) + ".tgz"
	}
	return path.Base(name) + "-" + version + ".tgz"
}

// replaceRegistryHost returns the URL that npm requests in place of a URL from a lock file. By default, the user's registry
// replaces the public registry, which most lock files name.
func (s *settings) replaceRegistryHost(address string) (string, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return "", fmt.Errorf("%q is not a URL", fetch.Shown(address))
	}
	rule := s.get("replace-registry-host")
	if rule == "" || rule == "npmjs" {
		rule = "registry.npmjs.org"
	}
	old := ""
	if full, err := url.Parse(rule); err == nil && full.Host != "" {
		rule, old = full.Host, strings.TrimRight(full.EscapedPath(), "/")
	}
	at := u.EscapedPath()
	if rule != "always" && rule != u.Host && rule != u.Hostname() || !strings.HasPrefix(at, old+"/") {
		return address, nil
	}
	own, err := url.Parse(s.registry(""))
	if err != nil || own.Host == "" {
		return "", fmt.Errorf("npm's registry setting is %q, which is not a URL", fetch.Shown(s.registry("")))
	}
	if at = strings.TrimPrefix(at, old); !strings.HasPrefix(at, own.EscapedPath()) {
		at = strings.TrimRight(own.EscapedPath(), "/") + at
	}
	if u.Path, err = url.PathUnescape(at); err != nil {
		return "", err
	}
	u.RawPath, u.Scheme, u.Host, u.User = at, own.Scheme, own.Host, own.User
	return u.String(), nil
}

// source returns a fetch.Source for a package's URL, with the credentials and the proxy from the settings. As in npm, a
// URL without credentials gets those of the package's registry, if both have the same host and port. GitLab needs this.
func (s *settings) source(name, address string) (fetch.Source, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return fetch.Source{}, fmt.Errorf("%q is not a URL", fetch.Shown(address))
	}
	header, err := s.credentials(u)
	if own, wrong := url.Parse(s.registry(name)); header == nil && err == nil && wrong == nil && hostOf(own) == hostOf(u) && (u.Scheme == own.Scheme || u.Scheme == "https") {
		header, err = s.credentials(own)
	}
	return fetch.Source{URL: address, Header: header, Via: s.via(u.Hostname())}, err
}

// credentials returns the Authorization header for a URL. It uses the longest prefix of the URL, such as //host/path/,
// for which the settings have credentials.
func (s *settings) credentials(u *url.URL) (http.Header, error) {
	for prefix := prefixOf(u); len(prefix) > len("//"); {
		header, err := s.credentialsAt(prefix + ":")
		if header != nil || err != nil {
			return header, err
		}
		if cut, whole := strings.CutSuffix(prefix, "/"); whole {
			prefix = cut
		} else {
			prefix = prefix[:strings.LastIndex(prefix, "/")+1]
		}
	}
	return nil, nil
}

// hostOf returns a URL's host in the form that the names of settings use, without the scheme's default port.
func hostOf(u *url.URL) string {
	return strings.TrimSuffix(strings.ToLower(u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

// prefixOf returns a URL in the form that the names of settings use: //host/path.
func prefixOf(u *url.URL) string { return "//" + hostOf(u) + cmp.Or(u.EscapedPath(), "/") }

// credentialsAt returns the credentials from the settings whose names begin with `at`. Credentials without a prefix, as
// old versions of npm wrote them, apply to the user's registry.
func (s *settings) credentialsAt(at string) (http.Header, error) {
	header, err := s.login(at)
	if header != nil || err != nil {
		return header, err
	}
	if own, err := url.Parse(cmp.Or(s.plain, s.registry(""))); err == nil && prefixOf(own)+":" == at {
		return s.login("")
	}
	return nil, nil
}

func (s *settings) login(at string) (http.Header, error) {
	if token := s.secret(at + "_authToken"); token != "" {
		return http.Header{"Authorization": {"Bearer " + token}}, nil
	}
	if both := s.secret(at + "_auth"); both != "" {
		return http.Header{"Authorization": {"Basic " + both}}, nil
	}
	user, password := s.secret(at+"username"), s.secret(at+"_password")
	if user == "" || password == "" {
		return nil, nil
	}
	plain, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(password, "="))
	if err != nil {
		return nil, fmt.Errorf("npm's setting %s_password is not in base64: run \"npm login\" to set it again", at)
	}
	return fetch.Basic(user, string(plain)), nil
}

// secret returns the value of a credential setting, or "" if it refers to an environment variable that is not set.
// Sending the unexpanded text would fail, because registries refuse an unknown token even if they require none.
func (s *settings) secret(name string) string {
	value := s.get(name)
	if variable := firstUnsetVariable(value); variable != "" {
		s.say("npm's setting %s needs the environment variable %s, which is not set: the registry is asked without it", name, variable)
		return ""
	}
	return value
}

// warnUnsupported warns the user about npm settings that gavel ignores.
func (s *settings) warnUnsupported() {
	if s.get("ca") != "" {
		s.say("npm's setting ca does not count here: write the certificates into a file, and name it by cafile")
	}
	for _, layer := range s.layers {
		for _, name := range slices.Sorted(maps.Keys(layer)) {
			if strings.HasSuffix(name, ":certfile") {
				s.say("npm's setting %s does not count here: registries are asked without a client's certificate", name)
			}
		}
	}
}

// via returns the proxy and TLS settings for a host.
func (s *settings) via(host string) fetch.Via {
	if v, known := s.ways[host]; known {
		return v
	}
	v := fetch.Via{Insecure: s.get("strict-ssl") == "false"}
	for _, name := range []string{s.path("cafile"), os.Getenv("NODE_EXTRA_CA_CERTS")} {
		if info, err := os.Stat(name); v.CAFile == "" && err == nil && info.Mode().IsRegular() { // npm goes on without it too
			v.CAFile = name
		}
	}
	proxy := s.get("https-proxy")
	if proxy == "" || proxy == "false" {
		proxy = s.get("proxy")
	}
	if proxy != "" && proxy != "false" && !s.bypassesProxy(host) {
		v.Proxy = proxy
	}
	s.ways[host] = v
	return v
}

var commas = lazyregexp.New(`[,\s]+`)

// bypassesProxy reports whether the noproxy setting or NO_PROXY lists a host.
func (s *settings) bypassesProxy(host string) bool {
	list := s.get("noproxy")
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		if list == "" {
			list = os.Getenv(name)
		}
	}
	for _, domain := range commas.Split(list, -1) {
		if domain = strings.Trim(domain, "."); domain != "" && (host == domain || strings.HasSuffix(host, "."+domain)) {
			return true
		}
	}
	return false
}
