package cargo

import (
	"net/url"
	"strings"
)

// url returns the crate's package URL.
func (c *crate) url() string {
	out := "pkg:cargo/" + c.name + "@" + escape(c.version)
	switch {
	case c.from == cratesIO:
		return out
	case c.from.kind == git:
		_, commit, _ := strings.Cut(c.source, "#")
		return out + "?vcs_url=" + escape("git+"+c.from.String()+"@"+commit)
	}
	return out + "?repository_url=" + escape(c.from.String())
}

// escape percent-encodes s as the package URL specification requires. Colons stay unescaped.
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "%3A", ":") }
