package fetch

import (
	"strings"
	"testing"
)

// A repository of somebody else must not bring one of this machine into a build.
func TestSubmoduleStaysRemote(t *testing.T) {
	id := strings.Repeat("1", 40)
	c, err := NewCommit("https://example.org/a/b.git", id)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{"file:///a", "git+file:///a", "/a", "ext::sh", "--upload-pack=sh"} {
		if sub, err := c.submodule("s", address, id); err == nil {
			t.Errorf("%s leads to %q", address, sub.URLs)
		}
	}
	if sub, err := c.submodule("s", "../../../../c", id); err != nil || sub.URLs[0] != "https://example.org/c" {
		t.Error(sub, err)
	}
}

// A tool that asks for the default branch gets its commit, also if the repository has others.
func TestHeadIsTheDefaultBranch(t *testing.T) {
	var r Repositories
	for _, text := range []string{"?tag=a#" + strings.Repeat("1", 40), "#" + strings.Repeat("2", 40), "?branch=../../b#" + strings.Repeat("3", 40)} {
		c, err := ParseCommit("git+file:///a" + text)
		if err != nil {
			t.Fatal(err)
		}
		r.commits = append(r.commits, c)
	}
	written, dir := r.Wanted("/").Written, gitDir+"/"+r.registerNames(r.commits[0])[0]+".git/"
	if head := string(written[dir+"HEAD"]); !strings.Contains(head, r.commits[1].ID) || r.commits[2].Ref != "" {
		t.Errorf("HEAD is %q, and the third commit is at %q", head, r.commits[2].Ref)
	}
}
