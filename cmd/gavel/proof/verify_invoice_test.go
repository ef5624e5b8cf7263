package proof

import (
	"testing"

	"gavel/internal/money/statement"
	"gavel/internal/proof/bar"
	"gavel/verify/dossier"
)

// The invoice of any farm passed without --strict, and so did one that lacks lines of its month.
func TestAnInvoiceIsHeldToTheBar(t *testing.T) {
	for _, c := range []struct {
		named, lax bool
		later      int
		verdict    bar.Verdict
		first      string
	}{
		{named: true, verdict: bar.Verified, first: "verified"},
		{verdict: bar.Unconfirmed, first: "NOT verified (from a farm that you have not named)"},
		{named: true, later: 2, verdict: bar.Unconfirmed, first: "NOT verified (the month has more lines)"},
		{lax: true, later: 2, verdict: bar.Verified, first: "genuine, but from a farm that you have not named, and you have turned --strict off"},
	} {
		s := verifySettings{request: dossier.Request{Lax: c.lax}}
		r := invoiceReport{Checked: &statement.Checked{Later: c.later}}
		s.holdToBar(&r, c.named)
		if r.Verdict != c.verdict || r.headline != c.first || (r.Failure == "") != (c.verdict == bar.Verified) {
			t.Errorf("%+v gives %s, %q and the failure %q", c, r.Verdict, r.headline, r.Failure)
		}
	}
}
