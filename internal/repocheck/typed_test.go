package repocheck

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// unit is one package as go list describes it.
type unit struct {
	ImportPath, Dir, Name string
	GoFiles               []string
	ImportMap             map[string]string // the standard library has its own copies of some modules

	types *types.Package // nil until it is needed
}

// ours says whether the package belongs to this module.
func (u *unit) ours() bool { return strings.HasPrefix(u.ImportPath, "gavel/") }

// program is this module's packages, and those that they import, by import path.
type program struct {
	units map[string]*unit
	fset  *token.FileSet
}

// typed is the program of this checkout. Every test of a promise shares it.
var typed = sync.OnceValues(loadProgram)

// loadProgram finds the types of everything that gavel's packages declare. It reads them
// from source, because what the build cache has of them may first have to be compiled. It
// always reads the files for Linux, where some packages offer more than elsewhere.
func loadProgram() (*program, error) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Name,GoFiles,ImportMap", "./...")
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("asking go for the packages of gavel: %w", err)
	}
	p := &program{map[string]*unit{"unsafe": {ImportPath: "unsafe", Name: "unsafe", types: types.Unsafe}}, token.NewFileSet()}
	var ours []*unit
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		u := new(unit)
		if err := d.Decode(u); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("reading what go list printed: %w", err)
		}
		if p.units[u.ImportPath] == nil {
			p.units[u.ImportPath] = u
		}
		if u.ours() {
			ours = append(ours, u)
		}
	}
	for _, u := range ours {
		if err := p.check(u); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// check finds the types of a package's declarations, unless it has them. Errors count in
// this module only: others may declare things in files that need a C compiler.
func (p *program) check(u *unit) error {
	if u.types != nil {
		return nil
	}
	var files []*ast.File
	for _, name := range u.GoFiles {
		file, err := parser.ParseFile(p.fset, filepath.Join(u.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if !u.ours() {
			dropVariables(file)
		}
		p.dropImports(u, file)
		files = append(files, file)
	}
	var first error
	config := types.Config{
		IgnoreFuncBodies: true, Importer: importing{p, u}, Sizes: types.SizesFor("gc", "amd64"),
		Error: func(err error) {
			if first == nil && u.ours() {
				first = fmt.Errorf("type-checking %s: %w", u.ImportPath, err)
			}
		},
	}
	u.types, _ = config.Check(u.ImportPath, p.fset, files, nil)
	return first
}

// dropVariables takes out of a file of another module the variables that nobody else can
// name. Some hold whole fonts, whose every byte would be checked.
func dropVariables(file *ast.File) {
	file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
		variables, ok := d.(*ast.GenDecl)
		if !ok || variables.Tok != token.VAR {
			return false
		}
		variables.Specs = slices.DeleteFunc(variables.Specs, func(s ast.Spec) bool {
			return !slices.ContainsFunc(s.(*ast.ValueSpec).Names, func(n *ast.Ident) bool { return n.IsExported() })
		})
		return len(variables.Specs) == 0
	})
}

// dropImports takes out of a file the imports that only the bodies of its functions use.
// Two thirds of all packages need not be read then.
func (p *program) dropImports(u *unit, file *ast.File) {
	used := map[string]bool{".": true}
	ast.Inspect(file, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok {
				used[x.Name] = true
			}
		}
		_, body := n.(*ast.BlockStmt)
		return !body
	})
	file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
		imports, ok := d.(*ast.GenDecl)
		if !ok || imports.Tok != token.IMPORT {
			return false
		}
		var kept []ast.Spec
		for _, s := range imports.Specs {
			spec := s.(*ast.ImportSpec)
			name := ""
			if spec.Name != nil {
				name = spec.Name.Name
			} else if from := p.find(u, spec.Path.Value); from != nil {
				name = from.Name
			}
			if used[name] {
				kept = append(kept, s)
			}
		}
		imports.Specs = kept
		return len(kept) == 0
	})
}

// find is the package that u imports by a path, which may be quoted.
func (p *program) find(u *unit, path string) *unit {
	if plain, err := strconv.Unquote(path); err == nil {
		path = plain
	}
	if other := u.ImportMap[path]; other != "" {
		path = other
	}
	return p.units[path]
}

// importing finds what one package imports.
type importing struct {
	program *program
	by      *unit
}

func (i importing) Import(path string) (*types.Package, error) {
	u := i.program.find(i.by, path)
	if u == nil {
		return nil, fmt.Errorf("go list did not name %s", path)
	}
	err := i.program.check(u)
	return u.types, err
}
