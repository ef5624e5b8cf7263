package ignore

import (
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
)

func TestSelectionHasTheFilesThatItsLastCoveringLineNames(t *testing.T) {
	for _, c := range []struct{ lines, has, not string }{
		{"", "", "a a/b"},
		{"lib", "lib lib/a x/lib/a", "libx/a a"},
		{"/lib", "lib/a/b", "x/lib/a"},
		{"./lib/", "lib/a", "lib x/lib/a"},
		{`lib\sub`, "lib/sub/a", "lib/a"},
		{"lib !lib/docs", "lib/a lib/docs.c", "lib/docs/a"},
		{"*.go !vendor", "a.go x/a.go", "vendor/a.go a.c"},
		{"lib !*.md lib/KEEP.md", "lib/a lib/KEEP.md", "lib/a.md"},
		{"src/**/*.c", "src/a.c src/x/y/a.c", "src/a.h a.c"},
	} {
		s := Select(strings.Fields(c.lines))
		for want, files := range map[bool]string{true: c.has, false: c.not} {
			for file := range strings.FieldsSeq(files) {
				if s.Has(file) != want {
					t.Errorf("%q has %s: %t", c.lines, file, !want)
				}
			}
		}
	}
}

func TestUnmatchedFindsTheLineThatCoversNothing(t *testing.T) {
	files := []string{"lib/a.c", "README.md", "bin/"}
	for lines, want := range map[string]int{"lib *.md": -1, "lib lbi": 1, "lib !*.h": 1, "#lib": 0, "[a-": 0, "bin": -1, "bin/app": -1, "README.md/": 0} {
		if got := Select(strings.Fields(lines)).Unmatched(files); got != want {
			t.Errorf("%q: line %d is unmatched, want %d", lines, got, want)
		}
	}
}

// A scan that skips a directory must lose no selected file.
func TestNoSelectedFileLiesBelowASkippedDirectory(t *testing.T) {
	r := rand.New(rand.NewPCG(longtest.Seed(t), 0))
	joined := func(separator string, pieces ...string) string {
		var all []string
		for range 1 + r.IntN(4) {
			all = append(all, pieces[r.IntN(len(pieces))])
		}
		return strings.Join(all, separator)
	}
	selected, skipped := 0, 0
	for range 20_000 {
		line := joined("", "a", "b", "ab", "/", "/", "*", "**", "**/", "?", "[ab]", `\a`, "!")
		s, file := Select([]string{line}), joined("/", "a", "b", "ab")
		if s.Has(file) {
			selected++
		}
		for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
			if s.MayHaveBelow(dir) {
				continue
			}
			skipped++
			if s.Has(file) {
				t.Fatalf("%q has %s, but skips %s", line, file, dir)
			}
		}
	}
	if selected < 1000 || skipped < 1000 {
		t.Errorf("only %d files were selected, and %d directories skipped", selected, skipped)
	}
}
