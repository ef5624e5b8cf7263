package published

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/base/gitcheckout"
)

// replaceObject gives the object that a revision names in a clone the content that a revision has in another clone.
func replaceObject(t *testing.T, clone, revision, other, otherRevision string) {
	t.Helper()
	name := func(dir, revision string) string {
		return filepath.Join(dir, gitcheckout.ObjectPath(strings.TrimSpace(git(t, dir, "rev-parse", revision))))
	}
	must(t, os.Rename(name(other, otherRevision), name(clone, revision)))
}

// A clone that was copied as a folder may have an object file with other bytes than its id says. Git reads it without a word.
func TestAnObjectThatDiffersFromItsIDIsRefused(t *testing.T) {
	first := []item{file("tool.sh", "first\n"), file("lib/a", "first a\n"), link("l", "tool.sh"), file(".gitattributes", "# none\n")}
	second := []item{file("tool.sh", "second\n"), file("lib/a", "second a\n"), link("l", "lib/a"), file(".gitattributes", "* eol=crlf\n")}
	for _, object := range []string{"", "^{commit}", "^{tree}", ":lib", ":tool.sh", ":l", ":.gitattributes"} {
		for _, inSubmodule := range []bool{false, true} {
			if object == "" && inSubmodule { // a commit names no tag of its submodule
				continue
			}
			damaged := cloneOf(t, first...)
			git(t, damaged, "tag", "-f", "-am", "one", "v1")
			other := cloneOf(t, second...)
			git(t, other, "tag", "-am", "two", "v2")
			clone := damaged
			if inSubmodule {
				clone = cloneOf(t, first...)
				damaged = addSubmodule(t, clone, damaged)
			}
			published := tarball(t, first)
			expect(t, check(t, clone, published, ""), Accounted)
			replaceObject(t, damaged, "v1"+object, other, "v2"+object)
			l, err := Open(t.Context(), clone, "v1", []string{published})
			if err == nil {
				l.Close()
			}
			// For a damaged commit of a submodule, git itself says that the clone lacks it.
			if lacking := err == nil && l.commit.lacking["sub"]; !lacking && (err == nil || !strings.Contains(err.Error(), "damaged or forged")) {
				t.Errorf("v1%s, in a submodule %t: got %v", object, inSubmodule, err)
			}
		}
	}
}

// addSubmodule moves a repository into a clone as the submodule sub of the tag v1, and returns its new directory.
func addSubmodule(t *testing.T, clone, repository string) string {
	t.Helper()
	git(t, clone, "update-index", "--add", "--cacheinfo", "160000,"+strings.TrimSpace(git(t, repository, "rev-parse", "v1^{commit}"))+",sub")
	git(t, clone, "commit", "-qm", "two")
	git(t, clone, "tag", "-f", "v1")
	must(t, os.Rename(repository, filepath.Join(clone, "sub")))
	return filepath.Join(clone, "sub")
}

func TestAnExportChecksItsObjectsAgain(t *testing.T) {
	clone := cloneOf(t, file(".gitattributes", "a eol=crlf\n"), file("a", "good\n"), file("b", "evil\n"))
	l, err := Open(t.Context(), clone, "v1", []string{written(t, "a", []byte("good\r\n"))})
	must(t, err)
	defer l.Close()
	if l.Accounts[0].Remains() {
		t.Fatal("the honest file does not pass")
	}
	replaceObject(t, clone, "v1:a", clone, "v1:b")
	listed, err := list(t.Context(), "a", written(t, "a", []byte("evil\r\n")), &l.commit, l.Release.Commit)
	must(t, err)
	if left, err := l.commit.match(listed); err == nil {
		t.Errorf("the replaced object was exported, and %d members remain", len(left))
	}
}
