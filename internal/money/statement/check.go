package statement

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
	"gavel/internal/money/csvcells"
	"gavel/raftfsm"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// Check verifies a signed invoice by recomputing it while the farm's log is replayed.
type Check struct {
	signed *Signed
	books  *Books
	issuer raftfsm.ID
	key    []byte // the issuer's, once it has had one that made the signature
	tried  []byte // its newest key that was tried
}

// NewCheck begins the check of an invoice.
func NewCheck(v *Signed) (*Check, error) {
	month, err := ParseMonth(v.Month)
	if err != nil {
		return nil, fmt.Errorf("the invoice's month: %w", err)
	}
	issuer, err := parseID(v.Issuer)
	if err != nil {
		return nil, err
	}
	var accounts []raftfsm.ID
	for i := 0; i < len(v.Accounts) && !v.All; i++ {
		id, err := parseID(v.Accounts[i].ID)
		if err != nil {
			return nil, err
		}
		accounts = append(accounts, id)
	}
	c := &Check{signed: v, books: NewBooks(month, accounts...), issuer: issuer}
	c.books.through = v.Entry
	return c, nil
}

func parseID(text string) (raftfsm.ID, error) {
	id, ok := shortid.Whole(text)
	if !ok {
		return raftfsm.ID{}, fmt.Errorf("the invoice has the invalid account id %.80q", text)
	}
	return id, nil
}

// Observe processes the next entry of the log. Pass it to an audit as the observer.
//
// It also looks for the issuer's key that signed the invoice. An invoice is signed after the last log entry that it
// covers, so Observe tries only the keys that the issuer has at that entry or later.
func (c *Check) Observe(s *raftfsm.State, a *raftfsm.Applied) {
	c.books.Observe(s, a)
	issuer, ok := s.Account(c.issuer)
	if !ok || c.key != nil || a.Index < c.signed.Entry || s.KeyRevoked(c.issuer) || bytes.Equal(issuer.Key, c.tried) {
		return
	}
	c.tried = issuer.Key
	if keys.Verify(issuer.Key, attest.Payload(c.signed.statement), c.signed.signature) == nil {
		c.key = issuer.Key
	}
}

// Checked is the result of successfully checking an invoice against the farm's log. It holds facts that the invoice
// itself does not state.
type Checked struct {
	// Issuer is the name of the account that signed, and Key its key, in PKIX DER.
	Issuer string `json:"issuer_name"`
	Key    []byte `json:"issuer_key"`
	// Later counts the lines that the log has gained for the month since the invoice was made.
	Later int `json:"later_lines"`
}

// Close compares the invoice and its lines with the log's. The error names the first difference.
func (c *Check) Close(lines []byte) (*Checked, error) {
	for _, a := range c.signed.Accounts {
		if id, _ := shortid.Whole(a.ID); c.books.sums[id] != nil && c.books.sums[id].first == a.Name {
			c.books.sums[id].Name = a.Name
		}
	}
	want, wantLines, err := c.books.Close()
	switch v := c.signed; {
	case err != nil:
		return nil, err
	case want.Cluster != v.Cluster:
		return nil, fmt.Errorf("the invoice belongs to farm %.16q…, but the log belongs to farm %.16q…", v.Cluster, want.Cluster)
	case want.Entry != v.Entry:
		return nil, fmt.Errorf("the invoice covers entries up to %d, but the log has published only up to entry %d: get a newer log", v.Entry, want.Entry)
	case c.key == nil:
		return nil, errors.New("the invoice's signature does not match its issuer's key: the invoice was changed, or the log does not have that key")
	}
	if lines, err = userinput.Text(lines); err != nil {
		return nil, fmt.Errorf("reading the statement: %w", err)
	}
	switch {
	case hasColumns(lines, firstColumns): // an earlier release has written the statement
		wantLines = cutColumns(wantLines, firstColumns)
	case hasColumns(lines, meteredColumns):
		wantLines = cutColumns(wantLines, meteredColumns)
	default:
		wantLines = c.books.Name(purposesIn(lines)) // the log has no purposes, so only the issuer's signature covers them
	}
	if err := firstDifference("the statement", lines, wantLines); err != nil {
		if wantLines = withoutInnerMarks(wantLines); firstDifference("the statement", lines, wantLines) != nil {
			return nil, err
		}
	}
	want.Issuer = c.signed.Issuer
	statement, err := want.statement(wantLines)
	if err != nil {
		return nil, err
	}
	if err := firstDifference("the invoice", c.signed.statement, statement); err != nil {
		return nil, err
	}
	return &Checked{Issuer: c.books.state.Name(c.issuer), Key: c.key, Later: c.books.later}, nil
}

// hasColumns reports whether a statement has exactly the first n columns.
func hasColumns(lines []byte, n int) bool {
	first, _, _ := bytes.Cut(lines, []byte("\n"))
	return string(first) == strings.Join(header[:n], ",")
}

// cutColumns returns the first n columns of lines that name no purpose. None of the later columns contains a comma.
func cutColumns(lines []byte, n int) []byte {
	return lazyregexp.New(fmt.Sprintf(`(?m)(,[^,\n]*){%d}$`, len(header)-n)).ReplaceAll(lines, nil)
}

// withoutInnerMarks returns the lines of a statement as an earlier release wrote them.
func withoutInnerMarks(lines []byte) []byte {
	var out bytes.Buffer
	r, w := csv.NewReader(bytes.NewReader(lines)), csv.NewWriter(&out)
	for row, err := r.Read(); err == nil; row, err = r.Read() { // Books wrote the lines, so the only error is io.EOF
		for i := range row {
			row[i] = csvcells.WithoutInnerMarks(row[i])
		}
		_ = w.Write(row) // a buffer never fails
	}
	w.Flush()
	return out.Bytes()
}

// firstDifference compares the text `got` with the text `want`, which was recomputed from the farm's log. It returns an
// error that shows the first line in which they differ, or nil. A missing line feed at the end is no difference.
func firstDifference(what string, got, want []byte) error {
	for n := 1; len(got) > 0 || len(want) > 0; n++ {
		var g, w []byte
		g, got, _ = bytes.Cut(got, []byte("\n"))
		w, want, _ = bytes.Cut(want, []byte("\n"))
		if !bytes.Equal(g, w) {
			return fmt.Errorf("line %d of %s is %s, but according to the log it should be %s", n, what, shown(g), shown(w))
		}
	}
	return nil
}

func shown(line []byte) string {
	if len(line) == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%.400q", strings.TrimLeft(string(line), " "))
}
