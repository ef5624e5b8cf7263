package proof

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/shortid"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/money/statement"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
	"gavel/verify/attest"
	"gavel/verify/audit"
	"gavel/verify/dossier"
)

// invoiceSettings are the flags of gavel verify that locate the transparency log against which an invoice is checked.
type invoiceSettings struct {
	farm string
	log  audit.Request
}

func (s *invoiceSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.farm, "farm", "", "the `FARM` to ask about FILE or BUILD; for an invoice, read its log with the key of $GAVEL_KEY (default: $GAVEL_FARM, else ./farm, else that of gavel login)")
	f.StringVar(&s.log.URL, "url", "", "for an invoice: read the log that is served at `URL`")
	f.StringVar(&s.log.Dir, "dir", "", "for an invoice: read the copy of a log in `DIR`, offline")
}

// onlyForInvoices lists the flags of gavel verify that, beside a bundle argument, are valid only for an invoice.
// alsoForInvoices lists the flags that are valid for both invoices and attestations.
var (
	onlyForInvoices = map[string]bool{"url": true, "dir": true}
	alsoForInvoices = map[string]bool{"farm": true, "cluster": true, "genesis": true, "key": true, "json": true, "strict": true}
)

// readInvoice returns the invoice in a file, or nil if the file is not an invoice. It refuses flags that do not apply
// to that kind of file, so that a requested check is never silently skipped.
func (s *verifySettings) readInvoice(c *cobra.Command, path string) (v *statement.Signed, err error) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		if raw, err := farmdir.ReadFile(path, attest.MaxBundleBytes); err == nil {
			if v, err = statement.Read(raw); err != nil && !errors.Is(err, statement.ErrNoInvoice) {
				return nil, s.showInvoice(cli.NewTerminal(c), invoiceReport{Verdict: requirement.Failed, Failure: err.Error()})
			}
		}
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		switch {
		case v == nil && f.Name == "farm":
			err = cmp.Or(err, s.refuseAddress())
		case v == nil && onlyForInvoices[f.Name]:
			err = cli.Usage("--%s is for invoices, but %s cannot be read as one", f.Name, path)
		case v != nil && !onlyForInvoices[f.Name] && !alsoForInvoices[f.Name]:
			err = cli.Usage("--%s is for attestations, but %s is an invoice", f.Name, path)
		}
	})
	return v, err
}

// invoiceReport is the JSON output of gavel verify for an invoice.
type invoiceReport struct {
	Verdict  requirement.Verdict `json:"verdict"`
	Verified bool                `json:"verified"`
	Failure  string              `json:"failure,omitempty"`
	*statement.Checked
	Invoice  *statement.Invoice `json:"invoice"`
	Warnings []string           `json:"warnings"`

	headline string // empty if the verdict is requirement.Failed
}

// verifyInvoice recomputes an invoice and its statement from the transparency log, and checks that they match.
func (s *verifySettings) verifyInvoice(ctx context.Context, t *cli.Terminal, v *statement.Signed) error {
	lines, err := farmdir.ReadFile(s.request.File, 2*statement.MaxBytes) // UTF-16 doubles it
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the statement: %w", err))
	}
	var key []byte
	if s.request.Key != "" {
		if key, err = readPublicKey(s.request.Key); err != nil {
			return err
		}
	}
	check, err := statement.NewCheck(v)
	if err != nil {
		return s.showInvoice(t, invoiceReport{Verdict: requirement.Failed, Failure: err.Error(), Invoice: v.Invoice})
	}
	log := &s.invoice.log
	byFarm := log.Dir == "" && log.URL == ""
	log.Cluster, log.Genesis, log.Fresh, log.Observe, log.Out, log.Live = s.request.Cluster, s.request.Genesis, true, check.Observe, t.Err, t.Live
	if err := auditSource(ctx, log, s.invoice.farm, ""); err != nil {
		return err
	}
	audited, err := log.Audit(ctx)
	if err != nil {
		return showAudit(t, nil, err, s.asJSON)
	}
	r := invoiceReport{Verdict: requirement.Failed, Invoice: v.Invoice, Warnings: audited.Warnings}
	switch r.Checked, err = check.Close(lines); {
	case audited.Verdict() == requirement.Failed: // holdToBar asks whether the farm is named
		err = fmt.Errorf("the log does not pass its audit: %s", &audited.Deviations[0])
	case err != nil:
	case key != nil && !bytes.Equal(key, r.Key):
		err = fmt.Errorf("the invoice is signed by %s, whose key does not match --key %s", cli.Visible(r.Issuer), s.request.Key)
	default:
		s.holdToBar(&r, key != nil || s.namesFarmOf(audited, byFarm))
	}
	if err != nil {
		r.Failure = err.Error()
	}
	return s.showInvoice(t, r)
}

// holdToBar sets the verdict on an invoice that agrees with the log. named says that the user has named its farm or its signer.
func (s *verifySettings) holdToBar(r *invoiceReport, named bool) {
	r.Verdict = requirement.Verified
	r.headline = headline.Facts{Bar: s.request.Bar(), Unnamed: !named}.String()
	fallShort := func(s headline.Shortfall, failure string) {
		r.Verdict = requirement.Unconfirmed
		r.headline = s.Refusal()
		r.Failure = failure
	}
	switch {
	case r.Later > 0 && s.request.Lax:
		r.Warnings = append(r.Warnings, laterLines(r.Later))
	case s.request.Lax:
	case !named:
		fallShort(headline.Unnamed, (&dossier.Trust{Known: s.request.Known, Own: s.request.Own}).NotNamed().Error())
	case r.Later > 0:
		fallShort(headline.LaterLines, laterLines(r.Later)+". To get a new invoice, run gavel statement")
	}
}

// showInvoice prints the result of an invoice's check, and returns an error unless the invoice is verified.
func (s *verifySettings) showInvoice(t *cli.Terminal, r invoiceReport) (err error) {
	r.Verified = r.Verdict == requirement.Verified
	if !r.Verified {
		err = fetchproof.NotVerified(r.Verdict, []string{r.Failure})
	}
	switch {
	case s.asJSON:
		return errors.Join(t.JSON(r), err)
	case !r.Verified:
		t.Print("%s: %s", cmp.Or(r.headline, headline.NotVerified), s.request.File)
		return err
	}
	t.Print("%s: %s. The log of farm %.16s… gives the same %s and sums. %s has signed the invoice.\n",
		r.headline, s.request.File, r.Invoice.Cluster, words.Count(r.Invoice.Lines, "line"), cli.Visible(r.Issuer))
	printInvoice(t, r.Invoice)
	for _, w := range r.Warnings {
		t.Print("warning: %s", w)
	}
	return nil
}

// namesFarmOf reports whether the user has explicitly chosen the farm that the audited log belongs to. The log itself
// names a farm, in its founding record (genesis), but that does not count as the user's choice.
func (s *verifySettings) namesFarmOf(audited *audit.Report, byFarm bool) bool {
	if at, err := logins.Locate(s.invoice.farm); byFarm && err == nil && !at.FoundHere() {
		return true
	}
	trust := dossier.Trust{Pinned: s.request.Cluster != "" || s.request.Genesis != "", Known: s.request.Known, Own: s.request.Own}
	cluster, _ := shortid.Whole(audited.Cluster) // the audit wrote it
	return trust.Names(cluster)
}

func laterLines(n int) string {
	return fmt.Sprintf("the log has %s more for this month, after the invoice's last entry", words.Count(n, "line"))
}
