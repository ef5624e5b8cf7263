package repocheck

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// inspectAliases keeps old names apart from the code: a file deprecated.go, or deprecated_GOOS.go, holds
// only aliases, and no other file holds a deprecated alias or consists of aliases.
func (t *tree) inspectAliases(s source) {
	ofAliases := strings.HasPrefix(path.Base(s.name), "deprecated")
	declarations := slices.DeleteFunc(slices.Clone(s.syntax.Decls), func(d ast.Decl) bool {
		g, ok := d.(*ast.GenDecl)
		return ok && g.Tok == token.IMPORT
	})
	aliases := 0
	for _, d := range declarations {
		switch {
		case !isAlias(d):
			if ofAliases {
				t.find(t.at(d), "a file of aliases holds only exported aliases and functions of one call; move this to another file")
			}
		case !ofAliases && isDeprecated(d):
			t.find(t.at(d), "a deprecated alias belongs in deprecated.go")
		default:
			aliases++
		}
	}
	// A name below internal was never released, so an alias there is no old name. A doc.go is there for its text.
	if !ofAliases && aliases > 0 && aliases == len(declarations) && !isInternal(s.name) && path.Base(s.name) != "doc.go" {
		t.find(s.name, "this file holds only aliases; call it deprecated.go")
	}
}

func isDeprecated(d ast.Decl) (found bool) {
	ast.Inspect(d, func(n ast.Node) bool {
		if comments, ok := n.(*ast.CommentGroup); ok && strings.Contains(comments.Text(), "Deprecated:") {
			found = true
		}
		return !found
	})
	return found
}

// isAlias says whether a declaration only gives exported names to things that are declared elsewhere.
func isAlias(d ast.Decl) bool {
	if f, ok := d.(*ast.FuncDecl); ok {
		return f.Name.IsExported() && forwards(f.Body)
	}
	for _, spec := range d.(*ast.GenDecl).Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			if !s.Name.IsExported() || !s.Assign.IsValid() || !isName(s.Type) {
				return false
			}
		case *ast.ValueSpec:
			if len(s.Names) != 1 || len(s.Values) != 1 || !s.Names[0].IsExported() || !isName(s.Values[0]) {
				return false
			}
		}
	}
	return true
}

// isName says whether an expression is an exported name, as in T, p.T and p.T[K].
func isName(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return e.IsExported()
	case *ast.SelectorExpr:
		_, ok := e.X.(*ast.Ident)
		return ok
	case *ast.IndexExpr:
		return isName(e.X)
	case *ast.IndexListExpr:
		return isName(e.X)
	}
	return false
}

// forwards says whether a function's body is empty, or one call with no function written in it.
func forwards(body *ast.BlockStmt) bool {
	if body == nil || len(body.List) != 1 {
		return body != nil && len(body.List) == 0
	}
	var e ast.Expr
	switch s := body.List[0].(type) {
	case *ast.ExprStmt:
		e = s.X
	case *ast.ReturnStmt:
		if len(s.Results) == 1 {
			e = s.Results[0]
		}
	}
	if _, ok := e.(*ast.CallExpr); !ok {
		return false
	}
	for n := range ast.Preorder(e) {
		if _, ok := n.(*ast.FuncLit); ok {
			return false
		}
	}
	return true
}

// TestTidy applies inspectAliases to the repository. This test shows what it refuses and what it allows.
func TestAliasesStandApart(t *testing.T) {
	const code, only = "holds only exported aliases", "call it deprecated.go"
	const aliases = "const N = p.N\nvar V = p.V\ntype T = p.T\ntype C[K any] = p.C[K]\nfunc F(a ...int) error { return p.F(a...) }\nfunc (s *S) G() { s.h() }\n"
	for _, c := range []struct{ file, text, want string }{
		{"cas/deprecated.go", aliases, ""},
		{"cas/deprecated_js.go", "func Ignored(int) {}", ""},
		{"cas/a.go", "type ID = p.ID\ntype S struct{}", ""},
		{"cas/internal/a.go", aliases, ""},
		{"cas/moved.go", aliases, only},
		{"cas/a.go", "// Deprecated: use p.T.\ntype T = p.T\ntype S struct{}", "belongs in deprecated.go"},
		{"cas/a.go", "const (\n// Deprecated: use p.N.\nN = p.N\n)\ntype S struct{}", "belongs in deprecated.go"},
		{"cas/deprecated.go", aliases + "type S p.S", code},
		{"cas/deprecated.go", "type S = struct{ A int }", code},
		{"cas/deprecated.go", "const N = 4", code},
		{"cas/deprecated.go", "const N = iota", code},
		{"cas/deprecated.go", "var V = p.New()", code},
		{"cas/deprecated.go", "var V p.T", code},
		{"cas/deprecated.go", "func f() { p.F() }", code},
		{"cas/deprecated.go", "func F() int { return p.F() + 1 }", code},
		{"cas/deprecated.go", "func F() { p.F(); p.G() }", code},
		{"cas/deprecated.go", "func F() { p.F(func() { p.G(); p.H() }) }", code},
	} {
		findings, err := inspect(fstest.MapFS{c.file: {Data: []byte(doc + "package x\n" + c.text)}})
		if found := strings.Join(findings, "\n"); err != nil || (found == "") != (c.want == "") || !strings.Contains(found, c.want) {
			t.Errorf("%s with %q: found %q (%v), want %q", c.file, c.text, found, err, c.want)
		}
	}
}
