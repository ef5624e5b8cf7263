package repocheck

import (
	"fmt"
	"go/ast"
	"os"
	"regexp"
	"slices"
	"testing"
	"testing/fstest"
)

// namelessOpening matches a comment that says which kind of thing it describes before it gives the name. Writers
// do that when a name such as "given" or "of" cannot begin a sentence.
var namelessOpening = regexp.MustCompile(`^The (function|method|type)\s`)

// namelessComments lists the doc comments that match namelessOpening.
func (t *tree) namelessComments() (found []string) {
	for _, sources := range t.packages {
		for _, s := range sources {
			for n := range ast.Preorder(s.syntax) { // visits only the comments that are attached to a declaration
				if c, ok := n.(*ast.CommentGroup); ok && namelessOpening.MatchString(c.Text()) {
					found = append(found, t.at(c))
				}
			}
		}
	}
	slices.Sort(found)
	return found
}

func TestCommentsBeginWithTheName(t *testing.T) {
	all, err := load(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range all.namelessComments() {
		t.Errorf("%s: begin the comment with the name; if that reads badly, choose a name that says what the code does", at)
	}
}

func TestNamelessCommentsAreFound(t *testing.T) {
	for text, want := range map[string]string{
		"// The function given returns 0.\nfunc given() {}":                      "[a.go:2]",
		"// The method `of` returns 0.\nfunc (x) of() {}":                        "[a.go:2]",
		"// The type kept is a store.\ntype kept int":                            "[a.go:2]",
		"type x struct {\n// The function f may be nil.\nf func()\n}":            "[a.go:3]",
		"// Observe sets a function.\n// The function is fast.\nfunc Observe()":  "[]",
		"func f() {\n// The method is not declared here.\nprintln()\n}":          "[]",
		"// The functions below need the lock.\nvar first, second func() string": "[]",
	} {
		one, err := load(fstest.MapFS{"a.go": {Data: []byte("package x\n" + text)}})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(one.namelessComments()); got != want {
			t.Errorf("%q: found %s, want %s", text, got, want)
		}
	}
}
