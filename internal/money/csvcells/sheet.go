// Package csvcells writes users' text into the cells of CSV files, so that a spreadsheet shows it as text. It does not
// rely on quotes, because a spreadsheet that splits a line at another separator ignores them. Numbers are not its
// business: callers write them as they are.
package csvcells

import (
	"strings"

	"gavel/internal/base/lazyregexp"
)

// converted matches text that a spreadsheet may interpret as a formula, a number, a date or a boolean: any text that
// does not begin with a letter, and a few words.
var converted = lazyregexp.New(`(?i)^(?:\PL|(?:true|false)$|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*\PL*\d)`)

const (
	// separator matches a character at which a spreadsheet may end a cell.
	separator = `([,;|\p{Cc}\p{Z}])`
	// formula matches the start of a formula, also behind quotes, which a spreadsheet drops. It includes apostrophes, so
	// that WithoutInnerMarks can tell a mark from the user's own apostrophe.
	formula = `(["']*[-=+@＝＋－＠])`
)

var (
	innerFormula = lazyregexp.New(separator + formula)
	innerMark    = lazyregexp.New(separator + `'` + formula)
)

// Text returns the cell for a user's text. It puts an apostrophe before the text if a spreadsheet would convert it, and
// before each later part that would be a formula in a cell of its own.
func Text(s string) string {
	cell := innerFormula.ReplaceAllString(s, "$1'$2")
	if converted.MatchString(s) {
		return "'" + cell
	}
	return cell
}

// WithoutInnerMarks turns a result of Text into the cell that earlier releases wrote. They marked only a text's start.
func WithoutInnerMarks(cell string) string { return innerMark.ReplaceAllString(cell, "$1$2") }

// Plain is the reverse of Text.
func Plain(cell string) string { return WithoutInnerMarks(strings.TrimPrefix(cell, "'")) }
