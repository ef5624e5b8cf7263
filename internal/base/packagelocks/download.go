package packagelocks

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strings"
)

// Download is a file that a build needs and that no lock file names.
type Download struct {
	URL    string
	SHA256 [sha256.Size]byte
	Path   string // in the directory to build
}

// PackageURL returns the name under which an action lists a file that is in no registry. It includes the download
// address without its password and query. A file: address is omitted, because it means nothing on other machines.
func PackageURL(name, address, sha256Hex string) string {
	out := "pkg:generic/" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20") + "?checksum=sha256:" + sha256Hex
	if strings.HasPrefix(strings.ToLower(address), "file:") {
		return out
	}
	return out + "&download_url=" + url.QueryEscape(Shown(address))
}

// Shown returns a URL without its password and query.
func Shown(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "a URL that cannot be read"
	}
	u.User, u.RawQuery, u.Fragment = nil, "", ""
	return u.String()
}

// ParseDownload parses "URL=sha256:HEX" or "URL=sha256:HEX=PATH". Without PATH, the file gets the last element of the URL's
// path as its name.
func ParseDownload(text string) (d Download, _ error) {
	const kind = "=sha256:"
	at := len(text) - len(kind)
	for at >= 0 && !strings.EqualFold(text[at:at+len(kind)], kind) {
		at--
	}
	if at < 0 {
		return d, errors.New("it lacks =sha256:…, which gavel needs to check the file")
	}
	d.URL = text[:at]
	digits, place, given := strings.Cut(text[at+len(kind):], "=")
	sum, err := hex.DecodeString(digits)
	if err != nil || len(sum) != len(d.SHA256) {
		return d, fmt.Errorf("%.80q is not a sha256 hash: want 64 hex digits", digits)
	}
	d.SHA256 = [sha256.Size]byte(sum)
	u, err := url.Parse(d.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" && u.Scheme != "file" {
		return d, errors.New("it is not a URL that begins with https://")
	}
	d.Path = path.Clean(strings.ReplaceAll(place, `\`, "/"))
	if !given {
		d.Path = path.Base(u.Path)
	}
	if given && place == "" || !fs.ValidPath(d.Path) || d.Path == "." {
		return d, fmt.Errorf("%q is not a valid path inside DIR", d.Path)
	}
	return d, nil
}
