package repocheck

import (
	"go/ast"
	"go/parser"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// This file reads layouts from the source, so it also sees the fields that no sample fills. A layout has no private names, and
// helper functions are inlined. So renaming or splitting a function leaves it as it is.

const (
	wirePackage  = "gavel/raftfsm/wire"
	buildPackage = "gavel/raftfsm/build"
	// separator stands between the items of a layout.
	separator = "; "
)

// tracer follows the calls of package wire through the module's source.
type tracer struct {
	t        *testing.T
	program  *program
	packages map[string]*bodies
}

// bodies is a package with the types of its functions' bodies.
type bodies struct {
	types     *types.Package
	info      *types.Info
	files     []*ast.File
	functions map[string]*ast.FuncDecl // by full name
}

func newTracer(t *testing.T, p *program) *tracer { return &tracer{t, p, map[string]*bodies{}} }

func (tr *tracer) load(path string) *bodies {
	if b := tr.packages[path]; b != nil {
		return b
	}
	u := tr.program.units[path]
	if u == nil {
		tr.t.Fatalf("there is no package %s. Write its new path into layouts_test.go", path)
	}
	b := &bodies{functions: map[string]*ast.FuncDecl{}}
	b.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	for _, name := range u.GoFiles {
		file, err := parser.ParseFile(tr.program.fset, filepath.Join(u.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			tr.t.Fatal(err)
		}
		b.files = append(b.files, file)
	}
	config := types.Config{Importer: importing{tr.program, u}, Sizes: types.SizesFor("gc", "amd64")}
	var err error
	if b.types, err = config.Check(path, tr.program.fset, b.files, b.info); err != nil {
		tr.t.Fatal(err)
	}
	for _, file := range b.files {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				b.functions[b.info.Defs[f.Name].(*types.Func).FullName()] = f
			}
		}
	}
	tr.packages[path] = b
	return b
}

// trace is the layout of one record.
type trace struct {
	tracer *tracer
	// calls has the coder's calls with their fields and limits, and the rules that they depend on, in the order of the source.
	calls []string
	// fields has all exported fields that the code mentions. It shows a new bit in a byte of flags, which needs no new call.
	fields map[string]bool
	parts  map[string]types.Type // the exported records inside, which have layouts of their own
	open   map[string]bool       // the functions that are being inlined
}

func (tr *tracer) record(of types.Type) *trace {
	r := &trace{tracer: tr, fields: map[string]bool{}, parts: map[string]types.Type{}, open: map[string]bool{}}
	r.inline(codeMethod(of))
	return r
}

// recordWithParts returns the layout of a record under the name "", and those of all exported records inside it.
func (tr *tracer) recordWithParts(of types.Type) map[string]string {
	forms := map[string]string{}
	var add func(name string, of types.Type)
	add = func(name string, of types.Type) {
		if _, done := forms[name]; done {
			return
		}
		r := tr.record(of)
		forms[name] = r.String()
		for name, part := range r.parts {
			add(name, part)
		}
	}
	add("", of)
	return forms
}

func (r *trace) String() string {
	return strings.Join(slices.Concat(r.calls, []string{"fields:"}, slices.Sorted(maps.Keys(r.fields))), separator)
}

// inline adds the calls in a function's body.
func (r *trace) inline(f *types.Func) {
	name := f.Origin().FullName()
	b := r.tracer.load(f.Pkg().Path())
	if b.functions[name] == nil || r.open[name] { // a method of an interface, or a recursion
		r.calls = append(r.calls, "any record")
		return
	}
	r.open[name] = true
	r.walk(b, b.functions[name].Body)
	delete(r.open, name)
}

func (r *trace) walk(b *bodies, root ast.Node) {
	called := map[*ast.Ident]*ast.CallExpr{}
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			called[lastName(n.Fun)] = n
		case *ast.RangeStmt:
			if list, ok := n.X.(*ast.CompositeLit); ok {
				r.calls = append(r.calls, "each of "+strings.Join(b.describe(list.Elts), " "))
			}
		case *ast.Ident:
			r.use(b, b.info.Uses[n], called[n])
		}
		return true
	})
}

// use adds a name that the code mentions. call is nil unless the name is called there.
func (r *trace) use(b *bodies, o types.Object, call *ast.CallExpr) {
	switch o := o.(type) {
	case *types.Var:
		if o.IsField() && o.Exported() {
			r.fields[o.Name()] = true
		}
	case *types.Const:
		if of := o.Type().String(); of == buildPackage+".Rule" || of == buildPackage+".Rules" {
			r.calls = append(r.calls, "if "+o.Name())
		}
	case *types.Func:
		receiver := o.Signature().Recv()
		switch {
		case o.Pkg() == nil:
		case o.Pkg().Path() == wirePackage:
			r.useWire(b, o, call)
		case o.FullName() == "("+buildPackage+".Rules).Draft": // four more bytes follow the number of rules that have a draft
			r.inline(o)
		case !takesCoder(o):
		case o.Name() == "Code" && receiver != nil:
			r.addPart(receiver.Type())
		default:
			r.inline(o)
		}
	}
}

func (r *trace) useWire(b *bodies, f *types.Func, call *ast.CallExpr) {
	if slices.Contains([]string{"Decoding", "Err", "Refuse", "Compare32", "SortedKeys"}, f.Name()) {
		return // these code nothing
	}
	if call == nil {
		r.calls = append(r.calls, f.Name())
		return
	}
	r.calls = append(r.calls, strings.Join(append([]string{f.Name()}, b.describe(call.Args)...), " "))
	switch f.Name() {
	case "Records":
		r.addPart(pointee(b.info.TypeOf(call.Args[1])).Underlying().(*types.Slice).Elem())
	case "Encode":
		r.addPart(b.info.TypeOf(call.Args[0]))
	}
}

// addPart names an exported record, and inlines a private one.
func (r *trace) addPart(of types.Type) {
	named, isNamed := types.Unalias(pointee(of)).(*types.Named)
	switch {
	case !isNamed || types.IsInterface(named):
		r.calls = append(r.calls, "any record")
	case named.Obj().Exported():
		r.calls = append(r.calls, recordName(named))
		r.parts[recordName(named)] = named
	default:
		r.inline(codeMethod(named))
	}
}

// describe returns the value of each constant among some expressions, and the last exported field of each other one.
func (b *bodies) describe(list []ast.Expr) (words []string) {
	for _, e := range list {
		if value := b.info.Types[e].Value; value != nil {
			words = append(words, value.ExactString())
		} else if field := b.lastField(e); field != "" {
			words = append(words, field)
		}
	}
	return words
}

func (b *bodies) lastField(e ast.Expr) (name string) {
	ast.Inspect(e, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok {
			if v, ok := b.info.Uses[id].(*types.Var); ok && v.IsField() && v.Exported() {
				name = v.Name()
			}
		}
		_, isFunction := n.(*ast.FuncLit)
		return !isFunction
	})
	return name
}

// addHashes adds the layout of each hash that the package starts with a constant tag.
func (b *bodies) addHashes(forms map[string][]string) {
	for _, file := range b.files {
		for _, d := range file.Decls {
			h := &hashTrace{bodies: b, ofValue: map[ast.Expr]*[]string{}, ofVariable: map[types.Object]*[]string{}}
			h.walk(d)
			for _, calls := range h.started {
				tag := (*calls)[0]
				forms[tag] = append(forms[tag], strings.Join(*calls, separator))
			}
		}
	}
}

// hashTrace follows the hashers of one function. Each list has a hasher's tag and then its calls.
type hashTrace struct {
	*bodies
	started    []*[]string
	ofValue    map[ast.Expr]*[]string
	ofVariable map[types.Object]*[]string
}

// walk visits each node after its children, which is the order in which a chain of calls runs.
func (h *hashTrace) walk(root ast.Node) {
	var stack []ast.Node
	ast.Inspect(root, func(n ast.Node) bool {
		if n != nil {
			stack = append(stack, n)
			return true
		}
		h.visit(stack[len(stack)-1])
		stack = stack[:len(stack)-1]
		return true
	})
}

func (h *hashTrace) visit(n ast.Node) {
	switch n := n.(type) {
	case *ast.Ident:
		h.ofValue[n] = h.ofVariable[h.info.Uses[n]]
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if name, ok := n.Lhs[i].(*ast.Ident); ok && h.ofValue[value] != nil {
				h.ofVariable[h.info.ObjectOf(name)] = h.ofValue[value]
			}
		}
	case *ast.CallExpr:
		h.visitCall(n)
	}
}

func (h *hashTrace) visitCall(call *ast.CallExpr) {
	f, ok := h.info.Uses[lastName(call.Fun)].(*types.Func)
	method, selected := call.Fun.(*ast.SelectorExpr)
	if !ok || !selected || f.Pkg() == nil || f.Pkg().Path() != wirePackage {
		return
	}
	if f.Name() == "NewHasher" {
		if tag := h.info.Types[call.Args[0]].Value; tag != nil {
			h.ofValue[call] = &[]string{tag.ExactString()}
			h.started = append(h.started, h.ofValue[call])
		}
	} else if calls := h.ofValue[method.X]; calls != nil && len(call.Args) > 0 {
		*calls = append(*calls, f.Name())
		h.ofValue[call] = calls
	}
}

// lastName returns the name of the function in a call, or nil.
func lastName(e ast.Expr) *ast.Ident {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return e
	case *ast.SelectorExpr:
		return e.Sel
	case *ast.IndexExpr:
		return lastName(e.X)
	}
	return nil
}

func takesCoder(f *types.Func) bool {
	isCoder := func(v *types.Var) bool { return v.Type().String() == "*"+wirePackage+".Coder" }
	return slices.ContainsFunc(slices.Collect(f.Signature().Params().Variables()), isCoder)
}

// codeMethod returns the method that makes a type a wire.Record, or nil.
func codeMethod(of types.Type) *types.Func {
	found, _, _ := types.LookupFieldOrMethod(of, true, nil, "Code")
	if f, ok := found.(*types.Func); ok && takesCoder(f) {
		return f
	}
	return nil
}

func recordName(of types.Type) string {
	return types.TypeString(of, func(p *types.Package) string { return p.Name() })
}
