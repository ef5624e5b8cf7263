package raftfsm

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// parts are types that belong to a concern: it may use their fields as its own.
var parts = map[string]string{"queue": "builds", "deadlineQueue": "builds", "succession": "groupKeys", "unbonding": "participants", "unbondings": "participants", "request": "requests"}

// A concern is a struct that embeds *basis. Its fields are used by its own methods
// alone; all others, State's too, call its methods. emptyState, which makes all
// concerns, names fields without using them. Probe is part of the tests, and like them may use any field.
func TestConcernsKeepTheirFields(t *testing.T) {
	entries, err := os.ReadDir(".")
	check(t, err)
	sources := map[string]string{}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go") && e.Name() != "probe.go" && e.Name() != "probe_indexes.go" {
			raw, err := os.ReadFile(e.Name())
			check(t, err)
			sources[e.Name()] = string(raw)
		}
	}
	findings, concerns := foreignFields(t, sources)
	for _, f := range findings {
		t.Error(f)
	}
	if len(concerns) < 9 {
		t.Errorf("the concerns are %v, want at least nine: does this test still see them?", concerns)
	}
}

func TestForeignFieldsAreFound(t *testing.T) {
	findings, _ := foreignFields(t, map[string]string{"a.go": `package x
type basis struct{ now int }
type mine struct { *basis; list []int }
type yours struct { *basis; mine *mine }
type State struct { *basis; mine mine }
func (m *mine) add() { m.list = append(m.list, m.now) }
func (y *yours) well() { y.mine.add() }
func (y *yours) badly() { y.mine.list = nil }
func (s *State) badly() int { return len(s.mine.list) }
`})
	if len(findings) != 2 || !strings.Contains(findings[0], "a.go:8: yours uses list of mine") || !strings.Contains(findings[1], "a.go:9: State uses list of mine") {
		t.Errorf("%q", findings)
	}
}

// foreignFields finds each use of a concern's field outside that concern's methods.
func foreignFields(t *testing.T, sources map[string]string) (findings, concerns []string) {
	fset := token.NewFileSet()
	var files []*ast.File
	for name, text := range sources {
		f, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
		check(t, err)
		files = append(files, f)
	}
	info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
	// Imported packages stay unknown, which is quick and leaves this package's own types.
	pkg, _ := (&types.Config{Importer: nothing{}, Error: func(error) {}}).Check("raftfsm", fset, files, info)
	owner := map[types.Object]string{} // of each field of a concern
	for _, name := range pkg.Scope().Names() {
		fields, ok := pkg.Scope().Lookup(name).Type().Underlying().(*types.Struct)
		concern := ok && name != "State" && fields.NumFields() > 0 && fields.Field(0).Embedded() && fields.Field(0).Name() == "basis"
		if concern {
			concerns = append(concerns, name)
		}
		for i := 0; ok && i < fields.NumFields(); i++ {
			if concern && i > 0 {
				owner[fields.Field(i)] = name
			} else if of := parts[name]; of != "" {
				owner[fields.Field(i)] = of
			}
		}
	}
	for _, f := range files {
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			by := receiver(fn)
			ast.Inspect(fn, func(n ast.Node) bool {
				sel, ok := n.(*ast.SelectorExpr)
				if !ok || info.Selections[sel] == nil {
					return true
				}
				if of := owner[info.Selections[sel].Obj()]; of != "" && of != by && parts[by] != of {
					at := fset.Position(sel.Pos())
					findings = append(findings, fmt.Sprintf("%s:%d: %s uses %s of %s: call a method of it", at.Filename, at.Line, by, sel.Sel.Name, of))
				}
				return true
			})
		}
	}
	slices.Sort(findings)
	return findings, concerns
}

// receiver is the type that a function is a method of, else its own name.
func receiver(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	of := fn.Recv.List[0].Type
	if p, ok := of.(*ast.StarExpr); ok {
		of = p.X
	}
	return fmt.Sprint(of)
}

// nothing is an importer that finds no package.
type nothing struct{}

func (nothing) Import(path string) (*types.Package, error) {
	return nil, fmt.Errorf("%s is not looked at", path)
}
