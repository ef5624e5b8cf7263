package bank

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
	"gavel/raftfsm/escrow"
)

// row is a line of a table, with the cells of the columns that were asked for.
type row struct {
	line  int
	cells []string
	err   error
}

// maxTitleLines is how many lines may stand above a table's header.
const maxTitleLines = 20

// readTable reads a CSV file as editors and spreadsheets save it. Its header names the columns in any order.
func readTable(raw []byte, columns ...string) (rows []row, _ error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: save it as CSV", err)
	}
	lines := bytes.SplitAfterN(text, []byte("\n"), maxTitleLines+2)
	for skipped := range min(len(lines), maxTitleLines+1) {
		for _, separator := range ",;\t|" {
			header, _ := csvReader(lines[skipped], separator).Read()
			if at := columnIndexes(header, columns); at != nil {
				return readRows(csvReader(bytes.Join(lines[skipped+1:], nil), separator), skipped+1, header, at), nil
			}
		}
	}
	return nil, fmt.Errorf("the file needs a header that names each of these columns once: %s", strings.Join(columns, ","))
}

func csvReader(text []byte, separator rune) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, separator != '\t'
	return r
}

// columnIndexes returns the index in header of each of columns. It returns nil unless each column occurs exactly once.
func columnIndexes(header, columns []string) (at []int) {
	for _, name := range columns {
		is := func(cell string) bool { return strings.EqualFold(strings.TrimSpace(cell), name) }
		i := slices.IndexFunc(header, is)
		if i < 0 || slices.ContainsFunc(header[i+1:], is) {
			return nil
		}
		at = append(at, i)
	}
	return at
}

func readRows(r *csv.Reader, above int, header []string, at []int) (rows []row) {
	for {
		cells, err := r.Read()
		if err == io.EOF {
			return rows
		}
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			rows = append(rows, row{line: above + bad.StartLine, err: bad.Err})
			continue
		}
		line, _ := r.FieldPos(0)
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		x := row{line: above + line}
		switch {
		case strings.Join(cells, "") == "", slices.Equal(columnIndexes(cells, trimmed(header, at)), at): // empty, or the header again
			continue
		case len(cells) <= slices.Max(at), hasExtraCells(cells, header):
			x.err = fmt.Errorf("its %d cells do not match the header. Use quotes around a cell that contains %q", len(cells), r.Comma)
		default:
			x.cells = trimmed(cells, at)
		}
		rows = append(rows, x)
	}
}

// hasExtraCells reports whether a row is longer than the header, or has text after the last named column. That happens if an
// amount with a decimal comma was split into two cells.
func hasExtraCells(cells, header []string) bool {
	named := len(header)
	for strings.TrimSpace(header[named-1]) == "" {
		named--
	}
	return len(cells) > len(header) || len(cells) > named && strings.Join(cells[named:], "") != ""
}

func trimmed(cells []string, at []int) (out []string) {
	for _, i := range at {
		out = append(out, strings.TrimSpace(cells[i]))
	}
	return out
}

var (
	// unclearAmount matches ambiguous amounts such as 1,234 or 1.234, in which the separator may mark thousands or
	// decimals.
	unclearAmount = lazyregexp.New(`^[1-9]\d{0,2}[.,]\d{3}$`)
	// groupedAmounts match amounts with thousands separators. The capture groups are the integer part and the decimals.
	groupedAmounts = []*lazyregexp.Regexp{
		lazyregexp.New(`^([1-9]\d{0,2}(?:,\d{3})+)(\.\d+)?$`),
		lazyregexp.New(`^([1-9]\d{0,2}(?:\.\d{3})+)(,\d+)?$`),
		lazyregexp.New(`^([1-9]\d{0,2}(?:[ '’\x{a0}\x{202f}]\d{3})+)([.,]\d+)?$`),
	}
	noDigit = lazyregexp.New(`\D`)
	// rounded matches scientific notation such as 1.2E+15, into which a spreadsheet turns a long number.
	rounded = lazyregexp.New(`^\d([.,]\d+)?[eE]\+\d+$`)
)

// readAmount reads credits with a decimal point or comma.
func readAmount(cell string) (escrow.Credits, error) {
	text := strings.TrimPrefix(cell, "+")
	if rounded.MatchString(text) {
		return 0, fmt.Errorf("a spreadsheet may have rounded the amount to %.40s: write it without an exponent", cell)
	}
	if unclearAmount.MatchString(text) {
		return 0, fmt.Errorf("the amount %s can be read in two ways: write %s or %s0", cell, noDigit.ReplaceAllString(text, ""), text)
	}
	for _, form := range groupedAmounts {
		if m := form.FindStringSubmatch(text); m != nil {
			text = noDigit.ReplaceAllString(m[1], "") + m[2]
		}
	}
	amount, err := escrow.Parse(strings.Replace(text, ",", ".", 1))
	if err != nil {
		return 0, fmt.Errorf("the amount %.40q: want credits with at most six decimals and no unit, such as 12.50", cell)
	}
	return amount, nil
}

// payment reads a row with reference, account and amount.
func (x row) payment() (p Payment, err error) {
	if x.err != nil {
		return p, x.err
	}
	p.Reference = x.cells[0]
	p.Account = strings.TrimPrefix(x.cells[1], "'") // the mark of csvcells.Text, in a line from a payout's file
	if !utf8.ValidString(p.Account) {
		return p, fmt.Errorf("the account %.40q is not in UTF-8: save the file as CSV in UTF-8", p.Account)
	}
	if rounded.MatchString(p.Reference) {
		return p, fmt.Errorf("a spreadsheet has rounded the reference to %s: format that column as text", p.Reference)
	}
	if p.Amount, err = readAmount(x.cells[2]); err != nil {
		return p, err
	}
	return p, p.check()
}

// ReadPayments reads a table with the columns reference, account and amount. One bad line is an error.
func ReadPayments(raw []byte) (payments []Payment, _ error) {
	rows, err := readTable(raw, "reference", "account", "amount")
	for _, x := range rows {
		p, err := x.payment()
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", x.line, err)
		}
		payments = append(payments, p)
	}
	return payments, err
}
