//go:build linux

package verifying

import (
	"fmt"
	"strings"
	"testing"

	"gavel/cas"
)

func ociDigest(text string) string { return cas.Of([]byte(text)).OCI().String() }

func manifestOf(image string) string { return fmt.Sprintf(`{"config":{"digest":%q}}`, image) }

func indexOf(amd64, arm64 string) string {
	const entry = `{"digest":%q,"platform":{"os":"linux","architecture":%q}}`
	return fmt.Sprintf(`{"manifests":[`+entry+`,`+entry+`]}`, ociDigest(amd64), "amd64", ociDigest(arm64), "arm64")
}

func address(document string) string { return "docker://registry.invalid/tools@" + ociDigest(document) }

// A commit pinned another image than the one at its address, which a reviewer had looked at.
func TestAnAddressMustLeadToAPinnedImage(t *testing.T) {
	own, other := manifestOf(pinned), manifestOf(ociDigest("the reviewed image"))
	both, swapped := indexOf(own, other), indexOf(other, own)
	for _, x := range []struct {
		addresses []string
		shown     map[string][]string // the proof's manifests, by the words of the failure
	}{
		{[]string{address(both), address(own), "docker://registry.invalid/tools:1"}, map[string][]string{
			"": {both, own}, "the proof lacks the manifest " + ociDigest(own): {both, other}, "that no image address in the commit refers to": {both, own, other},
		}},
		{[]string{address(own), address(swapped)}, map[string][]string{
			"an address in the commit's images setting does not lead to the pinned image": {swapped, own, other}, "lacks the manifest " + ociDigest(other): {swapped, own},
		}},
	} {
		p := newProject(t, "")
		p.commitWith("v2", "images = ['"+strings.Join(x.addresses, "', '")+"']")
		c := p.open("v2")
		proof := p.proofOf(c, 2)
		for words, manifests := range x.shown {
			proof.Release.Manifests = nil
			for _, m := range manifests {
				proof.Release.Manifests = append(proof.Release.Manifests, []byte(m))
			}
			r := p.check(c, proof, "the app")
			names(t, "manifests", r, words)
			if words == "" && !strings.Contains(r.Brief(""), "image: "+address(both)+" has "+pinned) {
				t.Errorf("the report does not show address and image:\n%s", r.Brief(""))
			}
		}
	}
}
