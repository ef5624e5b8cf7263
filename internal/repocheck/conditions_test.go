package repocheck

import (
	"go/ast"
	"go/types"
	"slices"
)

// inspectConditions finds each if and switch that begins with a statement whose result it does not test.
// A reader who follows the conditions overlooks such a statement.
func (t *tree) inspectConditions(s source) {
	ast.Inspect(s.syntax, func(n ast.Node) bool {
		first, conditions := headOf(n)
		if first != nil && !mentionsAny(conditions, resultsOf(first)) {
			t.find(t.at(n), "the condition hides a statement whose result it does not test; give that statement its own line")
		}
		return true
	})
}

// headOf returns the statement with which an if or a switch begins, and the expressions that it tests.
func headOf(n ast.Node) (first ast.Stmt, conditions []ast.Expr) {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init, []ast.Expr{n.Cond}
	case *ast.SwitchStmt:
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, clause := range n.Body.List {
			conditions = append(conditions, clause.(*ast.CaseClause).List...)
		}
		return n.Init, conditions
	}
	return nil, nil
}

// resultsOf returns the text of each variable that a statement sets.
func resultsOf(s ast.Stmt) (results []string) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for _, left := range s.Lhs {
			results = append(results, types.ExprString(left))
		}
	case *ast.IncDecStmt:
		results = append(results, types.ExprString(s.X))
	}
	return results
}

func mentionsAny(conditions []ast.Expr, results []string) bool {
	for _, condition := range conditions {
		for n := range ast.Preorder(condition) {
			if e, ok := n.(ast.Expr); ok && slices.Contains(results, types.ExprString(e)) {
				return true
			}
		}
	}
	return false
}
