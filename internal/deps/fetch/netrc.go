package fetch

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// Basic returns the HTTP Basic Authorization header for a user name and password.
func Basic(user, password string) http.Header {
	return http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}}
}

// Netrc returns an Authorization header with the credentials that the user's .netrc has for a URL's host. It reads the
// file as curl, git and pip do. It returns nil if there are no credentials, or if the URL has its own.
func Netrc(address string) http.Header { return netrc(address, true) }

// NetrcOfHost is like Netrc, but reads .netrc as the go command does: it ignores the default entry, which applies to
// every host. As in Go 1.24 and later, a machine entry may have a port and a path, and the longest match is used.
func NetrcOfHost(address string) http.Header { return netrc(address, false) }

func netrc(address string, others bool) http.Header {
	u, err := url.Parse(address)
	if err != nil || u.User != nil || u.Scheme != "https" && u.Scheme != "http" {
		return nil
	}
	name := os.Getenv("NETRC")
	if name == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil
		}
		name = filepath.Join(home, ".netrc")
	}
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxNetrcBytes))
	if err != nil {
		return nil
	}
	for prefix := u.Host + u.Path; !others && u.Host != "" && prefix != "." && strings.HasPrefix(prefix, u.Host); prefix = path.Dir(prefix) {
		if user, password, ok := findNetrcLogin(string(text), prefix, false); ok {
			return Basic(user, password)
		}
	}
	if user, password, ok := findNetrcLogin(string(text), u.Hostname(), others); ok {
		return Basic(user, password)
	}
	return nil
}

// findNetrcLogin returns the user and password that the text of a .netrc has for a host. If others is true, the default entry,
// which comes last, also matches.
func findNetrcLogin(text, host string, others bool) (user, password string, ok bool) {
	var words []string
	macro := false
	for line := range strings.SplitSeq(text, "\n") {
		fields := strings.Fields(line)
		if macro = macro && len(fields) > 0; macro {
			continue // a macro ends with an empty line
		}
		for i, w := range fields {
			if strings.HasPrefix(w, "#") && (i == 0 || fields[i-1] != "password") {
				break
			}
			if w == "macdef" {
				macro = true
				break
			}
			words = append(words, w)
		}
	}
	here := false
	for i := 0; i < len(words); i++ {
		next := ""
		if i+1 < len(words) {
			next = words[i+1]
		}
		switch words[i] {
		case "machine", "default":
			if here {
				return user, password, ok
			}
			here = words[i] == "default" && others || words[i] == "machine" && next == host
			if words[i] == "machine" {
				i++
			}
		case "login", "password", "account":
			if here && words[i] == "login" {
				user = next
			} else if here && words[i] == "password" {
				password, ok = next, true
			}
			i++
		}
	}
	return user, password, here && ok
}
