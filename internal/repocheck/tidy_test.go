package repocheck

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
)

const (
	maxFileLines    = 500 // a longer file holds more than one idea
	maxCommandFiles = 22  // of a package below cmd, without its tests and its map in doc.go: more are hard to find one's way in
)

// source is one parsed file.
type source struct {
	name   string
	test   bool
	lines  int
	syntax *ast.File
}

// tree is a module's packages by directory.
type tree struct {
	fset     *token.FileSet
	packages map[string][]source
	checked  map[string]*types.Package // each once: two checks of a package make two different types of each of its own
	info     *types.Info
	standard types.Importer
	findings []string
}

// load parses every Go file of files but testdata's. Build constraints are
// ignored: rules hold under every tag.
func load(files fs.FS) (*tree, error) {
	t := &tree{fset: token.NewFileSet(), packages: map[string][]source{}, checked: map[string]*types.Package{},
		info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	t.standard = importer.ForCompiler(t.fset, "gc", exported)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := path.Base(name)
		if entry.IsDir() {
			if base == "testdata" || (base != "." && strings.HasPrefix(base, ".")) {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		syntax, err := parser.ParseFile(t.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := path.Dir(name)
		t.packages[dir] = append(t.packages[dir], source{name, strings.HasSuffix(name, "_test.go"), bytes.Count(text, []byte("\n")), syntax})
		return nil
	})
	return t, err
}

// exports are the files with the types of what a pure leaf may import of the standard
// library. One call of go finds them all, where importer.Default makes one for each.
var exports = sync.OnceValues(func() (map[string]string, error) {
	out, err := exec.Command("go", append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, pureStandard...)...).Output()
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[name] = file
	}
	return files, err
})

func exported(name string) (io.ReadCloser, error) {
	files, err := exports()
	if err != nil {
		return nil, fmt.Errorf("asking go for the types of the standard library: %w", err)
	}
	return os.Open(files[name])
}

func (t *tree) find(where, what string) { t.findings = append(t.findings, where+": "+what) }

func (t *tree) at(n ast.Node) string {
	p := t.fset.Position(n.Pos())
	return fmt.Sprintf("%s:%d", p.Filename, p.Line)
}

// inspect collects every finding, sorted by place.
func inspect(files fs.FS) ([]string, error) {
	t, err := load(files)
	if err != nil {
		return nil, err
	}
	for dir, sources := range t.packages {
		t.inspectForm(dir, sources)
		if partOf(dir) == nil {
			t.find(dir, "no part in the table of layers; move it to its owner")
			continue
		}
		t.inspectImports(dir, sources)
		if slices.Contains(pureLeaves, dir) {
			if err := t.inspectMapRanges(dir); err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(t.findings)
	return t.findings, nil
}

func (t *tree) inspectImports(dir string, sources []source) {
	pure := slices.Contains(pureLeaves, dir)
	for _, s := range sources {
		if s.test {
			continue
		}
		for _, spec := range s.syntax.Imports {
			if what := importFinding(dir, strings.Trim(spec.Path.Value, `"`)); what != "" {
				t.find(t.at(spec), what)
			}
		}
		if pure || dir == "raftfsm" {
			deterministicFindings(s.syntax, pure, func(n ast.Node, what string) { t.find(t.at(n), what) })
		}
	}
}

// Import lets a pure leaf's own imports be type-checked from source.
func (t *tree) Import(name string) (*types.Package, error) {
	if dir, ok := strings.CutPrefix(name, "gavel/"); ok {
		return t.check(dir)
	}
	return t.standard.Import(name)
}

func (t *tree) check(dir string) (*types.Package, error) {
	if done := t.checked[dir]; done != nil {
		return done, nil
	}
	var files []*ast.File
	for _, s := range t.packages[dir] {
		if !s.test {
			files = append(files, s.syntax)
		}
	}
	checked, err := (&types.Config{Importer: t}).Check("gavel/"+dir, t.fset, files, t.info)
	if err != nil {
		return nil, fmt.Errorf("type-checking %s: %w", dir, err)
	}
	t.checked[dir] = checked
	return checked, nil
}

// inspectMapRanges finds loops over maps, whose order is random, anywhere but
// in the function that sorts the keys.
func (t *tree) inspectMapRanges(dir string) error {
	if _, err := t.check(dir); err != nil {
		return err
	}
	for _, s := range t.packages[dir] {
		for _, declaration := range s.syntax.Decls {
			if f, ok := declaration.(*ast.FuncDecl); s.test || ok && dir == "raftfsm/wire" && f.Name.Name == "SortedKeys" {
				continue
			}
			ast.Inspect(declaration, func(n ast.Node) bool {
				if loop, ok := n.(*ast.RangeStmt); ok && isMap(t.info.Types[loop.X].Type) {
					t.find(t.at(n), "a loop over a map in a pure leaf; walk wire.SortedKeys")
				}
				return true
			})
		}
	}
	return nil
}

// isMap also sees through a type parameter that only maps satisfy.
func isMap(of types.Type) bool {
	if of == nil {
		return false
	}
	if p, ok := of.(*types.TypeParam); ok {
		union, _ := p.Underlying().(*types.Interface)
		for i := 0; union != nil && i < union.NumEmbeddeds(); i++ {
			if u, ok := union.EmbeddedType(i).(*types.Union); ok && u.Len() > 0 {
				return isMap(u.Term(0).Type())
			}
		}
	}
	_, ok := of.Underlying().(*types.Map)
	return ok
}

var unfinished = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X)\b`)

// inspectForm holds a package to the form that every file keeps.
func (t *tree) inspectForm(dir string, sources []source) {
	code := slices.DeleteFunc(slices.Clone(sources), func(s source) bool { return s.test || path.Base(s.name) == "doc.go" })
	if under(dir, "cmd") && len(code) > maxCommandFiles {
		t.find(dir, fmt.Sprintf("%d files; a package of commands past %d wants a split", len(code), maxCommandFiles))
	}
	documented := false
	for _, s := range sources {
		if ast.IsGenerated(s.syntax) {
			documented = true
			continue
		}
		if s.lines > maxFileLines {
			t.find(s.name, fmt.Sprintf("%d lines; a file past %d wants a split", s.lines, maxFileLines))
		}
		if s.syntax.Doc != nil && !s.test {
			documented = true
		}
		for _, group := range s.syntax.Comments {
			if word := unfinished.FindString(group.Text()); word != "" {
				t.find(t.at(group), "unfinished: "+word)
			}
			if strings.Contains(group.Text(), "Depre"+"cated:") && !ast.IsGenerated(s.syntax) {
				t.find(t.at(group), "nothing stays for old programs: delete it, and give the upgrade step in the changelog")
			}
		}
		if s.test {
			t.inspectSkips(s)
		}
		t.inspectVersions(s)
		t.inspectConditions(s)
	}
	hasCode := slices.ContainsFunc(sources, func(s source) bool { return !s.test })
	if hasCode && !documented {
		t.find(dir, "no package doc")
	}
}

func (t *tree) inspectSkips(s source) {
	ast.Inspect(s.syntax, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, sel.Sel.Name) {
			if of, ok := sel.X.(*ast.Ident); ok && slices.Contains([]string{"t", "b", "f", "tb"}, of.Name) {
				t.find(t.at(n), "a test that skips proves nothing; say what it needs with machineneeds, or call longtest.Slow")
			}
		}
		return true
	})
}

func TestTidy(t *testing.T) {
	findings, err := inspect(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		t.Error(f)
	}
}

const doc = "// Package x owns a thing.\n"

// Each file here breaks one rule, and the test must say which.
func TestTidyFindsWhatIsWrong(t *testing.T) {
	for where, c := range map[string]struct{ text, want string }{
		"worker/a.go":               {doc + "package x\nimport _ \"gavel/coordinator\"", "worker (layer 6) may not import coordinator (layer 6)"},
		"worker/state.go":           {doc + "package x\nimport _ \"gavel/raftfsm\"", "a worker holds no farm state"},
		"coordinator/a.go":          {doc + "package x\nimport _ \"gavel/sandbox/native\"", "a coordinator runs no build"},
		"verify/a.go":               {doc + "package x\nimport _ \"gavel/worker\"", "verify (layer 2) may not import worker"},
		"verify/b.go":               {doc + "package x\nimport _ \"google.golang.org/grpc\"", "verify may not import google.golang.org/grpc"},
		"api/a.go":                  {doc + "package x\nimport _ \"gavel/worker\"", "api (layer 3) may not import worker"},
		"sandbox/a.go":              {doc + "package x\nimport _ \"github.com/moby/moby/client\"", "only sandbox/docker may import github.com/moby/moby"},
		"coordinator/docker.go":     {doc + "package x\nimport _ \"github.com/moby/moby/client\"", "only sandbox/docker may import github.com/moby/moby"},
		"sandbox/rootfs/a.go":       {doc + "package x\nimport _ \"github.com/google/go-containerregistry/pkg/name\"", "only sandbox/image may import github.com/google/go-containerregistry"},
		"internal/reapi/a.go":       {doc + "package x\nimport _ \"gavel/coordinator/service\"", "(layer 5) may not import coordinator/service"},
		"cas/a.go":                  {doc + "package x\nimport _ \"gavel/sandbox\"", "cas (layer 1) may not import sandbox"},
		"raftfsm/a.go":              {doc + "package x\nimport _ \"github.com/hashicorp/raft-boltdb/v2\"", "may not import github.com/hashicorp/raft-boltdb/v2"},
		"raftfsm/cache.go":          {doc + "package x\nimport _ \"github.com/hashicorp/golang-lru/v2\"", "may not import github.com/hashicorp/golang-lru/v2"},
		"raftfsm/retry.go":          {doc + "package x\nimport _ \"gavel/internal/base/retry\"", "the state machine has no clock"},
		"raftfsm/clock.go":          {doc + "package x\nimport _ \"time\"", "clocks and randomness"},
		"raftfsm/float.go":          {doc + "package x\nvar x = 0.5", "floats differ between machines: 0.5"},
		"raftfsm/draw/up.go":        {doc + "package x\nimport _ \"gavel/raftfsm/build\"", "pure leaf and may not import gavel/raftfsm/build"},
		"raftfsm/draw/os.go":        {doc + "package x\nimport _ \"os\"", "pure leaf and may not import os"},
		"raftfsm/draw/rand.go":      {doc + "package x\nimport _ \"math/rand/v2\"", "clocks and randomness"},
		"raftfsm/draw/float.go":     {doc + "package x\nfunc f(x float64) {}", "floats differ between machines: float64"},
		"raftfsm/draw/sqrt.go":      {doc + "package x\nimport \"math\"\nvar x = math.Sqrt(4)", "floats differ between machines: math.Sqrt"},
		"raftfsm/draw/go.go":        {doc + "package x\nfunc f() { go f() }", "goroutines and channels"},
		"raftfsm/draw/chan.go":      {doc + "package x\nvar c chan int", "goroutines and channels"},
		"raftfsm/draw/print.go":     {doc + "package x\nimport \"fmt\"\nfunc f() { fmt.Println() }", "no I/O: fmt.Println"},
		"raftfsm/draw/map.go":       {doc + "package x\nfunc f(m map[int]int) { for range m {} }", "a loop over a map"},
		"raftfsm/draw/generic.go":   {doc + "package x\nfunc f[M ~map[int]int](m M) { for range m {} }", "a loop over a map"},
		"raftfsm/wire/loop.go":      {doc + "package x\nfunc Other(m map[int]int) { for range m {} }", "a loop over a map"},
		"util/a.go":                 {doc + "package x", "no part in the table"},
		"internal/lab/cmd.go":       {doc + "package x\nimport _ \"gavel/cmd/gavel\"", "may not import cmd/gavel"},
		"cmd/gavel/kit.go":          {doc + "package x\nimport _ \"gavel/internal/testkit/longtest\"", "may not import internal/testkit/longtest (layer 8)"},
		"worker/cheat.go":           {doc + "package x\nimport _ \"gavel/internal/testkit/cheat\"", "may not import internal/testkit/cheat (layer 8)"},
		"sandbox/native/kit.go":     {doc + "package x\nimport _ \"gavel/internal/testkit/sandboxtest\"", "may not import internal/testkit/sandboxtest (layer 8)"},
		"internal/lab/kit.go":       {doc + "package x\nimport _ \"gavel/internal/testkit/longtest\"", "may not import internal/testkit/longtest (layer 8)"},
		"internal/lab/doc.go":       {"package x", "no package doc"},
		"internal/lab/long.go":      {doc + "package x\n" + strings.Repeat("\n", maxFileLines), "wants a split"},
		"internal/lab/old.go":       {doc + "package x\n// F is old.\n//\n// Depre" + "cated: use G.\nfunc F() {}", "nothing stays for old programs"},
		"internal/lab/later.go":     {doc + "package x\n// TO" + "DO: finish", "unfinished"},
		"internal/lab/version.go":   {doc + "package x\nvar x = b.Rules >= build.RulesGuarded", "ask for the rule by its name"},
		"internal/lab/number.go":    {doc + "package x\nvar x = 7 < int(s.Rules())", "ask for the rule by its name"},
		"internal/lab/equal.go":     {doc + "package x\nvar x = r == RulesGuarded", "ask for the rule by its name"},
		"internal/lab/since.go":     {doc + "package x\nvar x = r < build.RuleKinds.Since()", "ask for the rule by its name"},
		"internal/lab/hidden.go":    {doc + "package x\nfunc f() { if seen[id] = true; a.err != nil {} }", "hides a statement"},
		"internal/lab/field.go":     {doc + "package x\nfunc f() { if a.view = b; a.err != nil {} }", "hides a statement"},
		"internal/lab/call_test.go": {"package x\nfunc f() { if step(); done {} }", "hides a statement"},
		"internal/lab/switch.go":    {doc + "package x\nfunc f() { switch n++; { case done: } }", "hides a statement"},
		"internal/lab/skip_test.go": {"package x\nfunc f() { t.Skip() }", "a test that skips"},
	} {
		t.Run(where, func(t *testing.T) {
			findings, err := inspect(withLeaves(where, c.text))
			if err != nil {
				t.Fatal(err)
			}
			if len(findings) == 0 || !strings.Contains(strings.Join(findings, "\n"), c.want) {
				t.Errorf("findings %q, want one that says %q", findings, c.want)
			}
		})
	}
}

// withLeaves is a module of one file and the leaves that it may import.
func withLeaves(where, text string) fs.FS {
	files := fstest.MapFS{where: {Data: []byte(text)}}
	for _, dir := range []string{"raftfsm/build", "raftfsm/wire"} {
		if path.Dir(where) != dir {
			files[dir+"/empty.go"] = &fstest.MapFile{Data: []byte(doc + "package x")}
		}
	}
	return files
}

// What keeps the rules must not be found fault with.
func TestTidyLeavesGoodCodeAlone(t *testing.T) {
	findings, err := inspect(fstest.MapFS{
		"raftfsm/wire/keys.go":                {Data: []byte(doc + "package wire\nfunc SortedKeys(m map[int]int) { for range m {} }")},
		"raftfsm/escrow/a.go":                 {Data: []byte(doc + "package escrow\nimport (\n\"math\"\n_ \"gavel/raftfsm/wire\"\n)\nvar x = math.MaxInt64\nfunc f(list []int) { for range list {} }")},
		"raftfsm/escrow/a_test.go":            {Data: []byte("package escrow\nimport _ \"math/rand\"\nvar half = 0.5")},
		"internal/lab/tested.go":              {Data: []byte("package lab\nfunc f() { if v, ok := m[k]; ok {}; if a.n++; a.n > 1 {}; switch err := g(); { case err != nil: } }")},
		"internal/lab/float.go":               {Data: []byte(doc + "package lab\nimport (\n_ \"time\"\n_ \"gavel/raftfsm/draw\"\n)\nvar half = 0.5")},
		"sandbox/docker/a.go":                 {Data: []byte(doc + "package docker\nimport (\n_ \"gavel/sandbox\"\n_ \"github.com/moby/moby/client\"\n)")},
		"api/gavel/v1/gavel.pb.go":            {Data: []byte("// Code generated by protoc-gen-go. DO NOT EDIT.\n\npackage v1\nimport _ \"google.golang.org/protobuf/proto\"\n" + strings.Repeat("\n", 2*maxFileLines))},
		"cmd/gavel/cheat.go":                  {Data: []byte(doc + "package main\nimport _ \"gavel/internal/testkit/cheat\"")},
		"worker/a_test.go":                    {Data: []byte("package worker\nimport _ \"gavel/internal/testkit/longtest\"")},
		"internal/lab/testdata/not/tidy/x.go": {Data: []byte("package x\n// TO" + "DO")},
	})
	if err != nil || len(findings) != 0 {
		t.Errorf("findings %q, %v", findings, err)
	}
}
