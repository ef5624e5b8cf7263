package repocheck

import (
	"fmt"
	"go/ast"
	"strings"
	"testing"
	"testing/fstest"
)

// maxMethods bounds the methods that a type of the front end declares. A type with more has several jobs.
const maxMethods = 20

// inspectMethods applies maxMethods to a package.
func (t *tree) inspectMethods(dir string, sources []source) {
	if !under(dir, "internal/reapi") {
		return
	}
	methods := map[string]int{}
	for _, s := range sources {
		for _, d := range s.syntax.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv == nil || s.test {
				continue
			}
			for n := range ast.Preorder(f.Recv.List[0].Type) { // the first name in *T[K] is the type's
				if of, ok := n.(*ast.Ident); ok {
					if methods[of.Name]++; methods[of.Name] == maxMethods+1 {
						t.find(t.at(f), fmt.Sprintf("%s has more than %d methods; give a part of its work to another type", of.Name, maxMethods))
					}
					break
				}
			}
		}
	}
}

// TestTidy applies inspectMethods to the repository. This test shows what it counts.
func TestTypesOfTheFrontEndAreSmall(t *testing.T) {
	first := doc + "package x\ntype s[K any] struct{}\n"
	for i := range maxMethods {
		first += fmt.Sprintf("func (*s[K]) m%d() {}\n", i)
	}
	for _, c := range []struct {
		dir, file string
		refused   bool
	}{{"internal/reapi/x", "b.go", true}, {"internal/reapi/x", "b_test.go", false}, {"cas", "b.go", false}} {
		findings, err := inspect(fstest.MapFS{c.dir + "/a.go": {Data: []byte(first)}, c.dir + "/" + c.file: {Data: []byte("package x\nfunc (s[K]) more() {}")}})
		if found := strings.Join(findings, "\n"); err != nil || strings.Contains(found, "s has more than") != c.refused {
			t.Errorf("one more method in %s/%s: found %q (%v)", c.dir, c.file, found, err)
		}
	}
}
