package repocheck

import (
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// The lines that describe exported Go identifiers, in the manner of the files in Go's own
// api directory:
//
//	gavel/p, const N int = 4
//	gavel/p, func F(int, ...string) error
//	gavel/p, type T comparable struct
//	gavel/p, type T struct, Field gavel/q.U
//	gavel/p, method (*T) Close() error
//
// Type parameters are $0, $1 and so on, and a type is named by where it is declared. A type of an
// internal package has only its package's name, as in internal:sideoutputs.Run. No other module can import
// that package, so it may move.

// goAPI lists what a package exports. With every set it also lists what follows from
// that, so that a compatible change is no missing line: a method of T is one of *T too,
// and a variable that holds a function can be called like one.
func goAPI(pkg *types.Package, every bool) []string {
	a := &api{pkg: pkg, every: every}
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) {
			a.object(pkg.Scope().Lookup(name))
		}
	}
	slices.Sort(a.lines)
	return slices.Compact(a.lines)
}

type api struct {
	pkg   *types.Package
	every bool
	lines []string
}

func (a *api) add(format string, args ...any) {
	a.lines = append(a.lines, a.pkg.Path()+", "+fmt.Sprintf(format, args...))
}

func (a *api) object(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		value := o.Val().ExactString()
		if strings.Contains(value, `\n`) {
			value = "(text for people)" // its words may change
		}
		a.add("const %s %s = %s", o.Name(), typeText(o.Type()), value)
	case *types.Func:
		a.add("func %s%s", o.Name(), signature(o.Signature()))
	case *types.Var:
		a.add("var %s %s", o.Name(), typeText(o.Type()))
		if f, ok := o.Type().Underlying().(*types.Signature); ok && a.every {
			a.add("func %s%s", o.Name(), signature(f))
		}
	case *types.TypeName:
		a.typeName(o)
	}
}

func (a *api) typeName(o *types.TypeName) {
	of := types.Unalias(o.Type())
	if a.every || o.IsAlias() {
		a.add("type %s = %s", o.Name(), typeText(of))
	}
	if o.IsAlias() && !a.every {
		return // its members stand where it is declared
	}
	name := o.Name()
	if named, ok := of.(*types.Named); ok {
		name += parameters(named.TypeParams())
	}
	switch under := of.Underlying().(type) {
	case *types.Struct:
		if types.Comparable(of) {
			a.add("type %s comparable struct", name)
		}
		if a.every || !types.Comparable(of) {
			a.add("type %s struct", name)
		}
		a.fields(o.Name(), of, under)
	case *types.Interface:
		a.members(name, under)
		return
	default:
		a.add("type %s %s", name, typeText(under))
	}
	a.methods(o.Name(), of)
}

// fields lists the fields that other packages can select, those of embedded structs too.
func (a *api) fields(name string, of types.Type, own *types.Struct) {
	direct := map[string]bool{}
	for f := range own.Fields() {
		direct[f.Name()] = true
		if f.Exported() {
			a.add("type %s struct, %s %s", name, f.Name(), typeText(f.Type()))
		}
	}
	promoted := func(f *types.Var) {
		if found, _, _ := types.LookupFieldOrMethod(of, true, a.pkg, f.Name()); found == f && f.Exported() && (a.every || !direct[f.Name()]) {
			a.add("type %s struct, promoted %s %s", name, f.Name(), typeText(f.Type()))
		}
	}
	seen := map[*types.Struct]bool{}
	var walk func(s *types.Struct)
	walk = func(s *types.Struct) {
		if seen[s] {
			return
		}
		seen[s] = true
		for f := range s.Fields() {
			promoted(f)
			if f.Embedded() {
				if inner, ok := pointee(f.Type()).Underlying().(*types.Struct); ok {
					walk(inner)
				}
			}
		}
	}
	walk(own)
}

func pointee(t types.Type) types.Type {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		return p.Elem()
	}
	return t
}

// members lists the methods that an interface demands. One more breaks whoever implements
// it, unless nobody else can.
func (a *api) members(name string, i *types.Interface) {
	var all []string
	for m := range i.Methods() {
		all = append(all, m.Name())
		if m.Exported() {
			a.add("type %s interface, %s%s", name, m.Name(), signature(m.Signature()))
		}
	}
	switch {
	case !i.IsMethodSet():
		a.add("type %s %s", name, typeText(i))
	case !slices.ContainsFunc(all, func(m string) bool { return !token.IsExported(m) }):
		a.add("type %s interface { %s }", name, strings.Join(all, ", "))
	default:
		a.add("type %s interface { unexported }", name)
	}
}

// methods lists the method set, what embedded fields add to it too.
func (a *api) methods(name string, of types.Type) {
	values := types.NewMethodSet(of)
	for m := range types.NewMethodSet(types.NewPointer(of)).Methods() {
		if !m.Obj().Exported() {
			continue
		}
		text := m.Obj().Name() + signature(m.Type().(*types.Signature))
		onValue := values.Lookup(m.Obj().Pkg(), m.Obj().Name()) != nil
		if onValue {
			a.add("method (%s) %s", name, text)
		}
		if a.every || !onValue {
			a.add("method (*%s) %s", name, text)
		}
	}
}

// parameters are type parameters with their constraints.
func parameters(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var out []string
	for p := range list.TypeParams() {
		out = append(out, typeText(p)+" "+typeText(p.Constraint()))
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// signature is a function's type without the names of its parameters, which may change.
func signature(s *types.Signature) string {
	tuple := func(t *types.Tuple, variadic bool) string {
		var out []string
		for v := range t.Variables() {
			out = append(out, typeText(v.Type()))
		}
		if variadic {
			last := &out[len(out)-1]
			*last = "..." + strings.TrimPrefix(*last, "[]")
		}
		return strings.Join(out, ", ")
	}
	text := parameters(s.TypeParams()) + "(" + tuple(s.Params(), s.Variadic()) + ")"
	switch s.Results().Len() {
	case 0:
		return text
	case 1:
		return text + " " + tuple(s.Results(), false)
	}
	return text + " (" + tuple(s.Results(), false) + ")"
}

// typeText names a type so that two equal texts are one type.
func typeText(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return namedText(t)
	case *types.TypeParam:
		return fmt.Sprintf("$%d", t.Index())
	case *types.Pointer:
		return "*" + typeText(t.Elem())
	case *types.Slice:
		return "[]" + typeText(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), typeText(t.Elem()))
	case *types.Map:
		return "map[" + typeText(t.Key()) + "]" + typeText(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + "(" + typeText(t.Elem()) + ")"
	case *types.Signature:
		return "func" + signature(t)
	case *types.Struct:
		var out []string
		for i := range t.NumFields() {
			out = append(out, strings.TrimSpace(fmt.Sprintf("%s %s %s", t.Field(i).Name(), typeText(t.Field(i).Type()), t.Tag(i))))
		}
		return "struct { " + strings.Join(out, "; ") + " }"
	case *types.Interface:
		return interfaceText(t)
	case *types.Union:
		var out []string
		for term := range t.Terms() {
			out = append(out, strings.Repeat("~", btoi(term.Tilde()))+typeText(term.Type()))
		}
		return strings.Join(out, " | ")
	default: // basic types
		return t.String()
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func namedText(t *types.Named) string {
	text := t.Obj().Name()
	if pkg := t.Obj().Pkg(); pkg != nil && strings.HasPrefix(pkg.Path(), "gavel/") && isInternal(pkg.Path()) {
		text = "internal:" + pkg.Name() + "." + text
	} else if pkg != nil {
		text = pkg.Path() + "." + text
	}
	if t.TypeArgs().Len() == 0 {
		return text
	}
	var args []string
	for arg := range t.TypeArgs().Types() {
		args = append(args, typeText(arg))
	}
	return text + "[" + strings.Join(args, ", ") + "]"
}

func interfaceText(t *types.Interface) string {
	var out []string
	for m := range t.ExplicitMethods() {
		out = append(out, m.Name()+signature(m.Signature()))
	}
	for e := range t.EmbeddedTypes() {
		out = append(out, typeText(e))
	}
	if len(out) == 0 {
		return "any"
	}
	return "interface { " + strings.Join(out, "; ") + " }"
}
