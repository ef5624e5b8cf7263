package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// code is the source of a program's product packages, with the types of all expressions. Like typed, it has the
// files for Linux.
type code struct {
	fset  *token.FileSet
	files []codeFile
	*types.Info
}

type codeFile struct {
	name string // from the repository's root
	*ast.File
}

var productCode = sync.OnceValues(func() (*code, error) {
	p, err := typed()
	if err != nil {
		return nil, err
	}
	return p.readBodies()
})

// readBodies checks the product's packages again, now with the bodies of their functions.
func (p *program) readBodies() (*code, error) {
	c := &code{fset: p.fset, Info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
	}}
	for _, importPath := range slices.Sorted(maps.Keys(p.units)) {
		u, dir := p.units[importPath], strings.TrimPrefix(importPath, "gavel/")
		if r := partOf(dir); !u.ours() || r != nil && r.layer == testLayer {
			continue
		}
		var files []*ast.File
		for _, name := range u.GoFiles {
			file, err := parser.ParseFile(p.fset, filepath.Join(u.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			files, c.files = append(files, file), append(c.files, codeFile{path.Join(dir, name), file})
		}
		// Errors are the compiler's job. Some variables of other modules lack their types here: see dropVariables.
		config := types.Config{Importer: importing{p, u}, Sizes: types.SizesFor("gc", "amd64"), Error: func(error) {}}
		_, _ = config.Check(importPath, p.fset, files, c.Info)
	}
	return c, nil
}

// objectOf returns the variable, field or function that an expression names, or nil.
func (c *code) objectOf(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return c.ObjectOf(e)
	case *ast.SelectorExpr:
		return c.ObjectOf(e.Sel)
	}
	return nil
}

// callee returns the function that a call names, and its full name, such as "strings.Cut" or "(*regexp.Regexp).Match".
func (c *code) callee(call *ast.CallExpr) (*types.Func, string) {
	if f, ok := c.objectOf(call.Fun).(*types.Func); ok {
		return f.Origin(), f.Origin().FullName()
	}
	return nil, ""
}

// sketchCode returns the code of made-up packages, which may import whatever gavel imports.
func sketchCode(t *testing.T, sources map[string]string) *code {
	t.Helper()
	whole, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	p := &program{maps.Clone(whole.units), whole.fset}
	maps.DeleteFunc(p.units, func(_ string, u *unit) bool { return u.ours() })
	for at, text := range sources {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "x.go"), []byte("package "+at+"\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		p.units["gavel/"+at] = &unit{ImportPath: "gavel/" + at, Dir: dir, Name: at, GoFiles: []string{"x.go"}}
	}
	c, err := p.readBodies()
	if err != nil {
		t.Fatal(err)
	}
	return c
}
