package repocheck

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// part is a group of directories. It imports itself and the parts of lower layers.
type part struct {
	layer int
	dirs  []string
}

// testLayer is above the product: tests, their kits, and the programs that build and measure gavel.
const testLayer = 8

// offline are the checks that need no farm.
var offline = []string{"verify", "internal/proof", "internal/bazel/resultcheck", "internal/project/jobfile", "internal/release/comparefolder"}

// parts is the table of layers in docs/design/ARCHITECTURE.md. A package belongs to the longest directory that holds it.
var parts = []part{
	{testLayer, []string{"internal/e2e", "internal/repocheck", "internal/testkit", "internal/tools", "docs/examples", "packaging"}},
	{7, []string{"cmd/gavel", "internal/recovery", "internal/kube", "internal/bazel", "internal/farmdir/newfarm", "internal/node/supervisor"}},
	{6, []string{"coordinator"}},
	{6, []string{"worker"}},
	{5, []string{"internal/reapi", "internal/bazel/buildevents"}},
	{5, []string{"internal/money"}},
	{4, []string{"api/client", "internal/project", "internal/deps", "internal/release", "internal/published", "internal/logins", "internal/installedtools", "internal/farmdir"}},
	{4, []string{"internal/node"}},
	{4, []string{"internal/lab"}},
	{3, []string{"api", "internal/protocol", "internal/display", "internal/bazel/explain"}},
	{2, offline},
	{1, []string{"raftfsm", "internal/assurance"}},
	{1, []string{"cas", "internal/store"}},
	{1, []string{"sandbox", "internal/ociimage"}},
	{0, []string{"internal/base"}},
}

// cheats is the one kit that the product imports: gavel demo shows what a farm does about such workers.
const cheats = "gavel/internal/testkit/cheat"

// pureLeaves hold the rules, and the plurals that their texts need. Each imports only those before it, and pureStandard.
var pureLeaves = []string{"raftfsm/wire", "raftfsm/escrow", "raftfsm/draw", "raftfsm/auction", "internal/base/plural", "internal/assurance", "raftfsm/build"}

// barred are imports that the layers would allow. A pattern that ends in a slash includes the packages below it.
var barred = []struct {
	dirs, patterns []string
	reason         string
}{
	{[]string{"worker"}, []string{"gavel/raftfsm"}, "a worker holds no farm state"},
	{[]string{"coordinator"}, []string{"gavel/sandbox/native/", "gavel/sandbox/docker/", "gavel/sandbox/oci/"}, "a coordinator runs no build"},
	{offline, []string{"google.golang.org/grpc/", "github.com/bazelbuild/"}, "checks are offline, and run in a browser too"},
}

// reserved modules are large, so each stays behind one package.
var reserved = map[string]string{
	"github.com/moby/moby":                   "sandbox/docker",
	"github.com/google/go-containerregistry": "sandbox/image",
	"github.com/hashicorp/golang-lru":        "internal/base/caches",
	"github.com/minio/minio-go":              "cas/remote/s3",
}

// imageNames is the part of a reserved module that only knows names. Clients on any system need it.
const imageNames = "github.com/google/go-containerregistry/pkg/name"

// pureStandard is all of the standard library that a pure leaf may import: no
// clock, randomness, I/O, goroutine, and no maps.Keys, whose order is random.
// Signatures are only verified there: making one needs a source of randomness.
var pureStandard = []string{
	"bytes", "cmp", "crypto/ecdsa", "crypto/ed25519", "crypto/elliptic", "crypto/sha256", "crypto/sha512", "encoding/base64", "encoding/binary", "encoding/hex",
	"errors", "fmt", "hash", "math", "math/big", "math/bits", "path", "slices", "sort", "strconv", "strings", "unicode", "unicode/utf8",
}

// under tells whether path is dir or below it.
func under(path, dir string) bool {
	return dir == "" || path == dir || strings.HasPrefix(path, dir+"/")
}

func underAny(path string, dirs []string) bool {
	for _, dir := range dirs {
		if under(path, dir) {
			return true
		}
	}
	return false
}

// partOf returns the part of a package, or nil.
func partOf(dir string) (found *part) {
	longest := 0
	for i, r := range parts {
		for _, d := range r.dirs {
			if under(dir, d) && len(d) > longest {
				found, longest = &parts[i], len(d)
			}
		}
	}
	return found
}

// importFinding says what is wrong with one import of the package in dir, or "".
func importFinding(dir, path string) string {
	inner, ours := strings.CutPrefix(path, "gavel/")
	first, _, _ := strings.Cut(path, "/")
	standard := !ours && !strings.Contains(first, ".")
	if leaf := slices.Index(pureLeaves, dir); leaf >= 0 {
		if slices.Contains(pureStandard, path) || ours && slices.Contains(pureLeaves[:leaf], inner) {
			return ""
		}
		return fmt.Sprintf("%s is a pure leaf and may not import %s", dir, path)
	}
	if under(dir, "raftfsm") {
		if standard || ours && partOf(inner) == partOf(dir) || dir == "raftfsm/beacon" && under(path, "github.com/consensys/gnark-crypto") {
			return ""
		}
		return fmt.Sprintf("the state machine has no clock, disk or library, so it may not import %s", path)
	}
	for _, b := range barred {
		matches := func(p string) bool { return p == path || strings.HasSuffix(p, "/") && strings.HasPrefix(path+"/", p) }
		if underAny(dir, b.dirs) && partOf(dir).layer != testLayer && slices.ContainsFunc(b.patterns, matches) {
			return fmt.Sprintf("%s may not import %s: %s", dir, path, b.reason)
		}
	}
	for module, owner := range reserved {
		if under(path, module) && !under(dir, owner) && (path != imageNames || dir != "internal/ociimage") {
			return fmt.Sprintf("only %s may import %s", owner, module)
		}
	}
	from, to := partOf(dir), partOf(inner)
	if !ours || to == nil || from == to || from.layer > to.layer || under(dir, "cmd") && path == cheats {
		return ""
	}
	return fmt.Sprintf("%s (layer %d) may not import %s (layer %d)", dir, from.layer, inner, to.layer)
}

// deterministicFindings are what may not occur where every replica must compute
// the same: clocks, randomness and floats; in a pure leaf also goroutines,
// channels and output.
func deterministicFindings(file *ast.File, pure bool, report func(ast.Node, string)) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ImportSpec:
			switch path := strings.Trim(n.Path.Value, `"`); path {
			case "time", "math/rand", "math/rand/v2", "crypto/rand":
				report(n, "clocks and randomness are inputs here, not imports: "+path)
			}
		case *ast.BasicLit:
			if n.Kind.String() == "FLOAT" || n.Kind.String() == "IMAG" {
				report(n, "floats differ between machines: "+n.Value)
			}
		case *ast.Ident:
			switch n.Name {
			case "float32", "float64", "complex64", "complex128":
				report(n, "floats differ between machines: "+n.Name)
			}
		case *ast.SelectorExpr:
			selectorFinding(n, pure, report)
		case *ast.GoStmt, *ast.ChanType, *ast.SelectStmt:
			if pure {
				report(n, "goroutines and channels have no place in a pure leaf")
			}
		}
		return true
	})
}

func selectorFinding(n *ast.SelectorExpr, pure bool, report func(ast.Node, string)) {
	of, ok := n.X.(*ast.Ident)
	if !ok {
		return
	}
	name := n.Sel.Name
	bound := strings.HasPrefix(name, "MaxInt") || strings.HasPrefix(name, "MaxUint") || strings.HasPrefix(name, "MinInt")
	if of.Name == "math" && !bound {
		report(n, "floats differ between machines: math."+name)
	}
	if of.Name == "fmt" && pure && (strings.Contains(name, "rint") && !strings.HasPrefix(name, "Sprint") || strings.Contains(name, "Scan")) {
		report(n, "a pure leaf does no I/O: fmt."+name)
	}
}
