package repocheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"testing"
)

const rulesTable = "raftfsm/build/rules.go"

var (
	versionName  = regexp.MustCompile(`^(\w+\()?(build\.)?(Rules[A-Z][a-z]+|Rule[A-Z]\w+\.Since\(\))\)?$`)
	versionValue = regexp.MustCompile(`\.Rules(\(\))?\)?$`)
	laterVersion = regexp.MustCompile(`^([2-9]|[1-9]\d+)$`)
)

// inspectVersions finds comparisons with one version of the market's rules outside their table.
// A test may ask whether it has a certain version.
func (t *tree) inspectVersions(s source) {
	ast.Inspect(s.syntax, func(n ast.Node) bool {
		e, ok := n.(*ast.BinaryExpr)
		if !ok || s.name == rulesTable || e.Op.Precedence() != token.EQL.Precedence() || s.test && (e.Op == token.EQL || e.Op == token.NEQ) {
			return true
		}
		x, y := types.ExprString(e.X), types.ExprString(e.Y)
		fixed := func(a, b string) bool {
			return versionName.MatchString(a) || laterVersion.MatchString(a) && versionValue.MatchString(b)
		}
		if fixed(x, y) || fixed(y, x) {
			t.find(t.at(n), "a comparison of versions; ask for the rule by its name, with Rules.Has")
		}
		return true
	})
}

// Both implementations of the rules share one table. A rule that moved to another version would
// change both, so the protocol's own table pins it.
func TestProtocolHasTheTableOfRules(t *testing.T) {
	find := func(file, pattern string) [][]string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	}
	numbers := map[string]string{}
	for _, m := range find(rulesTable, `(Rules\w+) +Rules = (\d+)`) {
		numbers[m[1]] = m[2]
	}
	var code, page []string
	for _, m := range find(rulesTable, `\tRule(\w+) += Rule\((\w+)\)`) {
		code = append(code, numbers[m[2]]+" "+m[1])
	}
	for _, m := range find("docs/spec/PROTOCOL.md", "(?m)^\\| (\\d+) \\| `([A-Z]\\w+)` \\|") {
		page = append(page, m[1]+" "+m[2])
	}
	if len(code) == 0 || !slices.Equal(code, page) {
		t.Errorf("%s has the rules\n%q\nand the appendix of docs/spec/PROTOCOL.md has\n%q", rulesTable, code, page)
	}
}
