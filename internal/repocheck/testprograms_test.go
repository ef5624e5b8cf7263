package repocheck

import (
	"go/build/constraint"
	"os"
	"slices"
	"strings"
	"testing"
)

// systemTags are the tags that Go sets by itself.
var systemTags = []string{"linux", "unix", "darwin", "windows", "js", "amd64", "arm64", "race"}

// A test behind a tag of its own needs a second compilation, or no target runs it. And a package with farms that the
// Makefile does not know would run beside the compiler.
func TestTestsShareTheirTagsAndTheirProgramsWithFarms(t *testing.T) {
	module, err := load(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	var patterns []string
	for _, line := range linesOf(t, "internal/tools/settings.mk") {
		if list, ok := strings.CutPrefix(line, "WITH_FARMS"); ok {
			patterns = strings.Fields(list)
		}
	}
	for dir, sources := range module.packages {
		known := slices.ContainsFunc(patterns, func(pattern string) bool {
			top, below := strings.CutSuffix(strings.TrimPrefix(pattern, "./"), "/...")
			return dir == top || below && under(dir, top)
		})
		for _, s := range sources {
			if !s.test {
				continue
			}
			for _, tag := range tagsOf(s) {
				if !slices.Contains(systemTags, tag) {
					t.Errorf("%s has the tag %s: call machineneeds or longtest instead", s.name, tag)
				}
			}
			for _, spec := range s.syntax.Imports {
				if spec.Path.Value == `"gavel/internal/testkit/farmtest"` && !known {
					t.Errorf("%s links all of gavel: move it to a package in WITH_FARMS of internal/tools/settings.mk", s.name)
				}
			}
		}
	}
}

// tagsOf returns the tags in a file's build constraint.
func tagsOf(s source) (tags []string) {
	if len(s.syntax.Comments) == 0 {
		return nil
	}
	if expression, err := constraint.Parse(s.syntax.Comments[0].List[0].Text); err == nil {
		expression.Eval(func(tag string) bool { // it asks for every tag
			tags = append(tags, tag)
			return true
		})
	}
	return tags
}
