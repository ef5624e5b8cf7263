package repocheck

import (
	"fmt"
	"go/ast"
	"go/constant"
	"path"
	"regexp"
	"slices"
	"testing"
)

// regexpHome is the one package that calls regexp.MustCompile. A call in a package's variable delays every command.
const regexpHome = "internal/base/lazyregexp"

// regexpFindings returns the calls of regexp.MustCompile, and the constant expressions of lazyregexp.New that would
// panic at their first use.
func (c *code) regexpFindings() (findings []string) {
	for _, file := range c.files {
		ast.Inspect(file.File, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || path.Dir(file.name) == regexpHome {
				return true
			}
			where := fmt.Sprintf("%s:%d", file.name, c.fset.Position(call.Pos()).Line)
			switch _, name := c.callee(call); {
			case name == "regexp.MustCompile":
				findings = append(findings, where+": use lazyregexp.New")
			case path.Base(name) == "lazyregexp.New" && c.Types[call.Args[0]].Value != nil:
				if _, err := regexp.Compile(constant.StringVal(c.Types[call.Args[0]].Value)); err != nil {
					findings = append(findings, fmt.Sprintf("%s: %v", where, err))
				}
			}
			return true
		})
	}
	return findings
}

func TestRegularExpressionsAreLazyAndValid(t *testing.T) {
	c, err := productCode()
	if err != nil {
		t.Fatal(err)
	}
	for _, finding := range c.regexpFindings() {
		t.Error(finding)
	}
}

func TestEagerAndInvalidExpressionsAreFound(t *testing.T) {
	got := sketchCode(t, map[string]string{
		"lazyregexp": `func New(string) int { return 0 }`,
		"a":          `import "regexp"; var x = regexp.MustCompile("a")`,
		"b":          `import "gavel/lazyregexp"; const open = "("; var x = lazyregexp.New(open + "b")`,
		"c":          `import "gavel/lazyregexp"; func f(s string) int { return lazyregexp.New("(c)") + lazyregexp.New(s) }`,
	}).regexpFindings()
	want := []string{"a/x.go:2: use lazyregexp.New", "b/x.go:2: error parsing regexp: missing closing ): `(b`"}
	if !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}
