package ecosystem

import "testing"

func TestAPackagePassesOnlyUnderItsOwnName(t *testing.T) {
	for _, c := range []struct {
		file, name, root string
		passes           bool
	}{
		{"words-1.0.0.tgz", "words", "", true},
		{"release.tgz", "words", "", true},
		{"My_Words-1.0.tar.gz", "my-words", "libs/words", true},
		{"words_1.0.0.orig.tar.gz", "words", "", true},
		{"team-words-v1.0.0.tgz", "@team/words", "packages/words", true},
		{"words-1.0.0.tgz", "@team/words", "packages/words", true},
		{"package.tgz", "words", "packages/test", true},
		{"test-fixtures-1.0.0.crate", "test-fixtures", "crates/test-fixtures", true},
		{"words-2.0.0.tgz", "words", "", false},
		{"words-1.0.0.crate", "mock", "crates/mock", false},
		{"words.tgz", "mock", "packages/mock", false},
		{"words-1.0.0.tgz", "words", "test", false},
		{"words-1.0.0.tgz", "words", "tests/words", false},
		{"package.tgz", "mock", "src/__fixtures__/mock", false},
	} {
		if findings := (Identity{c.name, "1.0.0", c.root}).Findings(c.file); (len(findings) == 0) != c.passes {
			t.Errorf("%s with %s of %q: %v", c.file, c.name, c.root, findings)
		}
	}
}
