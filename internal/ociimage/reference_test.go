package ociimage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/opencontainers/go-digest"
)

var (
	hub = hubHosts[0]
	sum = "sha256:" + strings.Repeat("a", 64)
)

func TestReferences(t *testing.T) {
	for text, want := range map[string]string{
		"debian": hub + "/library/debian:latest", "docker://debian:12": hub + "/library/debian:12", hub + "/debian:12": hub + "/library/debian:12",
		name.DefaultRegistry + "/library/debian:12": hub + "/library/debian:12", "team/app": hub + "/team/app:latest",
		"localhost/app": "localhost/app:latest", "[::1]:5000/app:V_1": "[::1]:5000/app:V_1", "Registry.example:5000/a/b--c": "registry.example:5000/a/b--c:latest",
		"docker://registry.example/app:1@" + sum: "registry.example/app@" + sum,
	} {
		if r, err := ParseReference(text); err != nil || r.Source() != Scheme+want {
			t.Errorf("%s is %s, %v", text, r.Source(), err)
		}
	}
	for _, bad := range []string{"", "docker://", "Debian", "a b", "a:", "a@", "a@sha512:00", "sha256:12", "a/../b", "registry.example/", "u@registry.example/a", "https://registry.example/a"} {
		if r, err := ParseReference(bad); !errors.Is(err, ErrName) {
			t.Errorf("%q is %+v", bad, r)
		}
	}
}

func TestSpellings(t *testing.T) {
	long := name.DefaultRegistry + "/library/debian:latest"
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"debian", long, true}, {long, "debian", true}, {hub + "/team/app:1", "team/app:1", true}, {"registry.example/app", "registry.example/app:latest", true},
		{"debian:12", "debian", false}, {"registry.example/app", "app", false}, {"registry.example/library/app", "registry.example/app", false},
		{hub + "/registry.example/app", "registry.example/app", false},
	} {
		if r, _ := ParseReference(c.a); slices.Contains(r.Spellings(), c.b) != c.same {
			t.Errorf("%+v: %q", c, r.Spellings())
		}
	}
}

func TestPrefixes(t *testing.T) {
	for text, want := range map[string]string{
		"Registry.example/": "registry.example", "docker://localhost:5000/team": "localhost:5000/team", name.DefaultRegistry + "/library": hub + "/library",
		"": "", "debian": "", "*.example": "", "registry.example/app:1": "", "registry.example/..": "", "https://registry.example": "",
	} {
		if got, err := ParsePrefix(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q is %q, %v", text, got, err)
		}
	}
	for text, want := range map[string]bool{
		"registry.example/team": true, "registry.example/team/app:1": true, "debian": true,
		"registry.example/teams": false, "registry.example:5000/team": false, "registry.example.example/team": false, "team/app": false, sum: false,
	} {
		if r, _ := ParseReference(text); r.Under([]string{"registry.example/team", hub + "/library"}) != want {
			t.Errorf("%s is allowed: %v", text, !want)
		}
	}
}

// The command of a refusal must be one that gavel takes, and the registry's client must ask the repository that was allowed.
func FuzzReference(f *testing.F) {
	for _, seed := range []string{"debian", "registry.example:5000/a/b:T@" + sum, "a:b:c", sum, "host", strings.Repeat("a", 130), "x y@" + sum} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseReference(text)
		if err != nil || r.Registry == "" {
			return
		}
		if words := strings.Fields(r.AddCommand()); len(words) != 5 || CheckName(words[3]) != nil && len(text) < 250 {
			t.Errorf("%q", words)
		}
		theirs, err := name.ParseReference(strings.TrimPrefix(r.Source(), Scheme))
		if err == nil && usualHost(theirs.Context().RegistryStr())+"/"+theirs.Context().RepositoryStr() != r.Repository() {
			t.Errorf("%s is pulled from %s", r.Source(), theirs)
		}
	})
}

func TestADigestNamesOnlyWhatItsBytesLeadTo(t *testing.T) {
	ours, theirs := digest.FromString("ours"), digest.FromString("theirs")
	manifest := func(config digest.Digest) string { return fmt.Sprintf(`{"config":{"digest":%q}}`, config) }
	entry := func(document, more string) string {
		return fmt.Sprintf(`{"digest":%q%s}`, digest.FromString(document), more)
	}
	on := func(document, architecture, variant string) string {
		return entry(document, fmt.Sprintf(`,"platform":{"os":"linux","architecture":%q,"variant":%q}`, architecture, variant))
	}
	index := func(entries ...string) string { return `{"manifests":[` + strings.Join(entries, ",") + `]}` }
	m, other := manifest(ours), manifest(theirs)
	inner := index(on(other, "arm64", ""), on(m, "amd64", ""))
	for document, names := range map[string]bool{
		m: true, inner: true, index(entry(inner, "")): true, index(on(other, "amd64", "v3"), on(m, "amd64", "")): true,
		index(entry(m, ""), entry(other, `,"annotations":{"vnd.docker.reference.type":"attestation-manifest"}`)): true,

		other: false, "": false, "{}": false, index(on(m, "arm64", ""), on(other, "amd64", "")): false,
		index(on(m, "amd64", "v3"), on(other, "amd64", "")): false, index(entry(m, ""), entry(other, "")): false,
		fmt.Sprintf(`{"config":{"digest":%q},"manifests":[%s]}`, ours, entry(other, "")): false,
	} {
		got := Naming(ours, "amd64", [][]byte{[]byte(document), []byte(m), []byte(inner), []byte(other)})
		if slices.ContainsFunc(got, func(raw []byte) bool { return string(raw) == document }) != names {
			t.Errorf("%s names the image: %v", document, !names)
		}
	}
}

func FuzzNaming(f *testing.F) {
	a, b := digest.FromString("a"), digest.FromString("b")
	manifest := fmt.Appendf(nil, `{"config":{"digest":%q}}`, a)
	f.Add(manifest, fmt.Appendf(nil, `{"manifests":[{"digest":%q}]}`, digest.FromBytes(manifest)))
	f.Fuzz(func(t *testing.T, x, y []byte) {
		for _, raw := range Naming(a, "amd64", [][]byte{x, y}) {
			if slices.ContainsFunc(Naming(b, "amd64", [][]byte{x, y}), func(same []byte) bool { return slices.Equal(raw, same) }) {
				t.Errorf("%s names two images", raw)
			}
		}
	})
}
