package jobs

import (
	"strings"
	"testing"

	"gavel/internal/proof/check"
)

// A release in an image of the maintainer's own machine said nothing, and a stranger could not rebuild it.
func TestAnImageThatNobodyCanGetIsNamed(t *testing.T) {
	const public, local = "docker://registry.example/tools:1", "docker://127.0.0.1:5000/tools:1"
	for name, c := range map[string]struct {
		addresses []string
		followed  []check.ImageAddress
		want      string
	}{
		"no address":                   {nil, nil, "names no registry"},
		"a public address":             {[]string{public}, []check.ImageAddress{{Address: public, Image: "ours"}}, ""},
		"an address without a digest":  {[]string{public}, nil, ""},
		"the address of another image": {[]string{public}, []check.ImageAddress{{Address: public, Image: "other"}}, "names no registry"},
		"this machine's registry":      {[]string{local}, nil, "private address"},
		"and a public one":             {[]string{local, public}, nil, ""},
	} {
		if got := whyPrivate("ours", c.addresses, c.followed); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
