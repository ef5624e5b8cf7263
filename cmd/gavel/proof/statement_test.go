package proof

import (
	"testing"

	"gavel/internal/money/statement"
)

// A seller had to guess that the check of her statement needs --farm.
func TestAStatementsCheckNamesItsFarm(t *testing.T) {
	r := statementReport{Invoice: &statement.Invoice{Cluster: "54a8"}, InvoiceFile: "my books/i.json", StatementFile: "s.csv"}
	for _, c := range []struct{ farm, key, want string }{
		{"farm", "", "gavel verify 'my books/i.json' s.csv --farm farm"},
		{"", "", "gavel verify 'my books/i.json' s.csv --cluster 54a8"},
		{"farm.example:7300", "doc.go", "GAVEL_KEY=doc.go gavel verify 'my books/i.json' s.csv --farm farm.example:7300"},
	} {
		if got := r.verifyLine(c.farm, c.key); got != c.want {
			t.Errorf("the line is %q, want %q", got, c.want)
		}
	}
}
