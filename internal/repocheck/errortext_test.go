package repocheck

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayMatchErrorText lists the functions that may decide by an error's words. The only good reasons are a foreign
// library whose errors have no kind, a released peer that sends only the text, and the hiding of secrets.
var mayMatchErrorText = map[string]string{
	"api/unfit.go isUnfit":                     "released coordinators send this refusal with the code Unavailable and no detail",
	"api/client/run_resubmit.go resultEvicted": "released coordinators refuse an evicted result with the general code CodeRefused",

	"cmd/gavel/connect/joblogin.go loginEnded": "released rules refuse an ended login with the general code CodeNotAllowed",

	"cmd/gavel/cli/redact.go containsSecretStart": "an error may quote a secret, as any other printed text may",

	"internal/deps/locktext/locktext.go TOML":    "go-toml has one type for errors of syntax and of types",
	"internal/project/jobfile/syntax.go explain": "go-toml has one type for errors of syntax and for repeated keys",
	"internal/lab/cases/read.go decodeRefusal":   "encoding/json has no type for an unknown field",
	"sandbox/oci/runtime.go explain":             "crun is another program, and prints only a sentence",
	"internal/base/userinput/pem.go DamagedPEM":  "crypto/x509 flattens the errors of encoding/asn1 and of curves",
	"internal/base/userinput/syntax.go Syntax":   "encoding/json has one type for all errors of syntax",
	"internal/base/userinput/syntax.go cause":    "encoding/json has one type for all errors of syntax",
}

// Better wording must not change behaviour. So code asks for an error's kind, and not for its words.
func TestNoCodeMatchesErrorTexts(t *testing.T) {
	c, err := productCode()
	if err != nil {
		t.Fatal(err)
	}
	for _, finding := range errorTextFindings(c, mayMatchErrorText) {
		t.Error(finding)
	}
}

func errorTextFindings(c *code, allowed map[string]string) (findings []string) {
	matches := followErrorTexts(c).matches()
	for _, place := range slices.Sorted(maps.Keys(matches)) {
		if allowed[place] == "" {
			findings = append(findings, fmt.Sprintf("%s matches an error's text in line %d: give the error a kind, and ask with errors.Is, errors.As or status.Code", place, matches[place]))
		}
	}
	for _, place := range slices.Sorted(maps.Keys(allowed)) {
		if matches[place] == 0 {
			findings = append(findings, place+" matches no error's text: delete it from mayMatchErrorText")
		}
	}
	return findings
}

var (
	statusMessage = regexp.MustCompile(`/status\.Status\)\.(Get)?Message$`)
	// rewriter matches the functions whose result has the text of their arguments.
	rewriter = regexp.MustCompile(`^(fmt\.Sprint|cmp\.Or$|(strings|bytes)\.(Cut|Fields|Join|Lines|Replace|Split|To|Trim))`)
	// matcher matches the functions that look for one text in another.
	matcher = regexp.MustCompile(`^((strings|bytes|slices)\.(Compare|Contains|Count|Cut|Equal|Has|Index|LastIndex|Split)|(regexp|\(\*\S*regexp\.Regexp\))\.(Match|Find)|fmt\.Sscan)`)
	letters = regexp.MustCompile(`\pL\pL`)
)

// errorTexts knows where the texts of errors flow: through local variables, the results of functions, and the parameters
// of functions of the same package. It does not follow a text through a field, a map or a channel.
type errorTexts struct {
	*code
	holders map[types.Object]bool // variables
	givers  map[result]bool
}

// result is one of the results of a function.
type result struct {
	function string // its full name
	index    int
}

func followErrorTexts(c *code) *errorTexts {
	x := &errorTexts{c, map[types.Object]bool{}, map[result]bool{}}
	// Parameters come last. Otherwise a helper that one caller gives an error's text would return it to all callers.
	for _, parameters := range []bool{false, true} {
		for known := -1; known < len(x.holders)+len(x.givers); {
			known = len(x.holders) + len(x.givers)
			x.inspect(func(_ string, in *types.Func, n ast.Node) { x.follow(in, n, parameters) })
		}
	}
	return x
}

// inspect visits every node, with its place and the function that holds it, if any.
func (x *errorTexts) inspect(visit func(place string, in *types.Func, n ast.Node)) {
	for _, file := range x.files {
		for _, d := range file.Decls {
			place, in := file.name, (*types.Func)(nil)
			if f, ok := d.(*ast.FuncDecl); ok {
				place, in = place+" "+f.Name.Name, x.Defs[f.Name].(*types.Func)
			}
			ast.Inspect(d, func(n ast.Node) bool {
				visit(place, in, n)
				return true
			})
		}
	}
}

func (x *errorTexts) follow(in *types.Func, n ast.Node, parameters bool) {
	assign := func(to, from ast.Expr, index int) {
		if v, ok := x.objectOf(to).(*types.Var); ok && !v.IsField() && isText(v.Type()) && x.hasAt(from, index) {
			x.holders[v] = true
		}
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, to := range n.Lhs {
			if len(n.Rhs) == 1 {
				assign(to, n.Rhs[0], i)
			} else {
				assign(to, n.Rhs[i], 0)
			}
		}
	case *ast.ValueSpec:
		for i, from := range n.Values {
			assign(n.Names[i], from, 0)
		}
	case *ast.RangeStmt:
		assign(n.Key, n.X, 0)
		assign(n.Value, n.X, 0)
	case *ast.ReturnStmt:
		for i, e := range n.Results {
			if !parameters && in != nil && x.has(e) {
				x.givers[result{in.FullName(), i}] = true
			}
		}
	case *ast.CallExpr:
		if f, _ := x.callee(n); parameters && f != nil && in != nil && f.Pkg() == in.Pkg() {
			for i, arg := range n.Args {
				all := f.Signature().Params()
				if x.has(arg) {
					x.holders[all.At(min(i, all.Len()-1))] = true
				}
			}
		}
	}
}

// isText reports whether a type is a string, bytes, or a list of them.
func isText(t types.Type) bool {
	switch t := t.Underlying().(type) {
	case *types.Slice:
		return isText(t.Elem())
	case *types.Basic:
		return t.Info()&types.IsString != 0 || t.Kind() == types.Byte
	}
	return false
}

// has reports whether an expression has an error's text.
func (x *errorTexts) has(e ast.Expr) bool { return x.hasAt(e, 0) }

// hasAt is has for one of the results of a call.
func (x *errorTexts) hasAt(e ast.Expr, index int) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return x.holders[x.ObjectOf(e)]
	case *ast.SelectorExpr: // the sentence in a refusal or in a status of gRPC
		of := fmt.Sprint(x.TypeOf(e.X))
		return e.Sel.Name == "Message" && strings.HasSuffix(of, "/status.Status") || e.Sel.Name == "Detail" && x.isError(e.X)
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (x.has(e.X) || x.has(e.Y))
	case *ast.IndexExpr:
		return x.has(e.X)
	case *ast.SliceExpr:
		return x.has(e.X)
	case *ast.CallExpr:
		if x.Types[e.Fun].IsType() {
			return x.has(e.Args[0])
		}
		f, name := x.callee(e)
		if f == nil {
			return false
		}
		results := f.Signature().Results()
		if x.givers[result{name, index}] || f.Name() == "Error" || statusMessage.MatchString(name) {
			return results.Len() > index && isText(results.At(index).Type())
		}
		return rewriter.MatchString(name) && slices.ContainsFunc(e.Args, func(arg ast.Expr) bool {
			return x.has(arg) || f.Pkg().Path() == "fmt" && x.isError(arg)
		})
	}
	return false
}

func (x *errorTexts) isError(e ast.Expr) bool {
	t := x.TypeOf(e)
	return t != nil && types.Implements(t, types.Universe.Lookup("error").Type().Underlying().(*types.Interface))
}

// isPunctuation reports whether an expression is a constant without a word, such as "" or "\n".
func (x *errorTexts) isPunctuation(e ast.Expr) bool {
	v := x.Types[e].Value
	return v != nil && (v.Kind() != constant.String || !letters.MatchString(constant.StringVal(v)))
}

// isFixedWording reports whether an expression is a constant with words, a package's variable, the text of one,
// or a sum with a constant. Comparing two errors that happened, as a log does to skip repeats, depends on no wording.
func (x *errorTexts) isFixedWording(e ast.Expr) bool {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return x.Types[sum.X].Value != nil || x.Types[sum.Y].Value != nil
	}
	if call, ok := e.(*ast.CallExpr); ok {
		method, ok := call.Fun.(*ast.SelectorExpr)
		return ok && method.Sel.Name == "Error" && x.isFixedWording(method.X)
	}
	v, ok := x.objectOf(e).(*types.Var)
	return ok && v.Parent() == v.Pkg().Scope() || x.Types[e].Value != nil && !x.isPunctuation(e)
}

// matches returns a line for each place that decides by an error's words.
func (x *errorTexts) matches() map[string]int {
	lines := map[string]int{}
	x.inspect(func(place string, _ *types.Func, n ast.Node) {
		found := false
		switch n := n.(type) {
		case *ast.BinaryExpr:
			found = (n.Op == token.EQL || n.Op == token.NEQ) && (x.has(n.X) && x.isFixedWording(n.Y) || x.has(n.Y) && x.isFixedWording(n.X))
		case *ast.SwitchStmt:
			found = x.has(n.Tag)
		case *ast.IndexExpr:
			found = x.has(n.Index) && x.isFixedWording(n.X)
		case *ast.CallExpr:
			_, name := x.callee(n)
			byCharacter := strings.HasSuffix(name, "Func") && !strings.HasPrefix(name, "slices.")
			found = matcher.MatchString(name) && !byCharacter && slices.ContainsFunc(n.Args, x.has) && (strings.Contains(name, "regexp") || len(n.Args) < 2 || !x.isPunctuation(n.Args[1]))
		}
		if found {
			lines[place] = x.fset.Position(n.Pos()).Line
		}
	})
	return lines
}

func TestMatchingOfErrorTextsIsFound(t *testing.T) {
	const head = `import ("errors"; "fmt"; "regexp"; "strings"; "google.golang.org/grpc/status"; "gavel/other")
var errGone, pattern, kinds = errors.New("gone"), regexp.MustCompile("gone"), map[string]bool{"gone": true}
type failure struct{ err error; Detail string }
func (f failure) Error() string { return f.Detail }
func (f failure) text() string { return strings.ToLower(f.err.Error()) }
func pair(err error) (name, why string) { return "a", err.Error() }
func same(s string) string { return s }
`
	wrong := map[string]string{
		"contains": `return strings.Contains(err.Error(), "gone")`,
		"sentinel": `return strings.HasSuffix(err.Error(), errGone.Error())`,
		"equal":    `return err.Error() == "gone"`,
		"unequal":  `return errGone.Error() != err.Error()`,
		"joined":   `flag := "a"; return err.Error() == "--"+flag`,
		"second":   `_, why := pair(err); return why == "gone"`,
		"switched": `switch err.Error() { case "gone": return true }; return false`,
		"looked":   `return kinds[err.Error()]`,
		"matched":  `return pattern.Match([]byte(err.Error()))`,
		"printed":  `return strings.HasPrefix(fmt.Sprintf("%v", err), "gone")`,
		"message":  `return strings.HasPrefix(status.Convert(err).Message(), "gone")`,
		"detail":   `return err.(failure).Detail == "gone"`,
		"variable": `var a = err.Error(); b := "x: " + a[1:]; _, _, ok := strings.Cut(b, "gone"); return ok`,
		"ranged":   `for _, word := range strings.Fields(err.Error()) { if word == "gone" { return true } }; return false`,
		"helper":   `return failure{err: err}.text() == "gone"`,
		"imported": `return other.Text(err) == "gone"`,
	}
	right := map[string]string{
		"kind":     `return errors.Is(err, errGone) || status.Code(err) == 5`,
		"repeated": `last := fmt.Sprint(err); return err.Error() != last && last != ""`,
		"layout":   `return strings.Contains(err.Error(), "\n")`,
		"shown":    `fmt.Println(strings.TrimPrefix(same(err.Error()), "toml: ")); return same("a") == "gone"`,
		"first":    `name, _ := pair(err); return name == "gone"`,
		"passed":   `return parameter(err.Error())`,
	}
	source := head + `func parameter(text string) bool { return strings.Contains(text, "gone") }` + "\n"
	want := []string{"parameter"}
	for name, body := range wrong {
		source, want = source+fmt.Sprintf("func %s(err error) bool { %s }\n", name, body), append(want, name)
	}
	for name, body := range right {
		source += fmt.Sprintf("func %s(err error) bool { %s }\n", name, body)
	}
	c := sketchCode(t, map[string]string{"x": source, "other": `func Text(err error) string { return err.Error() }`})
	allowed := map[string]string{}
	for _, name := range want {
		allowed["x/x.go "+name] = "a reason"
	}
	for _, finding := range errorTextFindings(c, allowed) {
		t.Error(finding)
	}
	delete(allowed, "x/x.go equal")
	allowed["x/x.go kind"] = "an old reason"
	got := errorTextFindings(c, allowed)
	if len(got) != 2 || !strings.HasPrefix(got[0], "x/x.go equal matches an") || !strings.HasPrefix(got[1], "x/x.go kind matches no") {
		t.Errorf("a new match and an entry that is not needed give %q", got)
	}
}
