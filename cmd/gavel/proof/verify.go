// Package proof has the commands that take nobody's word: verify, prove, audit, statement, rebuild,
// challenge and witness. It owns their flags and what they print; verify/ and worker/rebuild do the
// work. A command that checks something ends with an exit status that a script can rely on.
package proof

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/proving"
	"gavel/internal/recoveries"
	"gavel/verify/dossier"
)

// verifySettings are the flags of gavel verify.
type verifySettings struct {
	request dossier.Request
	further further
	invoice invoiceSettings
	proof   string
	verbose bool
	asJSON  bool
}

func VerifyCommand() *cobra.Command {
	var s verifySettings
	c := &cobra.Command{
		Use:   "verify [BUNDLE] FILE",
		Short: "check how a file was built, back to its sources",
		Long: `Checks which commands made FILE, from which files, and whether other machines
got the same results.

  gavel verify app --source .                    asks the farm
  gavel verify app --source . --proof app.proof --cluster ID         offline
  gavel verify --strict farm/attestations/BUILD/summary.sigstore.json out/app \
      --cluster ID                               offline, one build

With FILE alone, gavel finds the file by its digest and checks every step below
it. It answers in five lines: the file; its commit, packages and image; its
steps and the weakest of them; the log; the farm. -v lists all steps and inputs.
--source compares the inputs with the commit that a clone has checked out. An
input that neither a step nor the commit has is named, and the file fails.
--strict and --policy apply to every step. gavel prove writes the file for
--proof, and gavel confirm FILE has weak steps built again.

The first line begins with one of:
  verified:       the command succeeded, and others built the same file again
  genuine, but …  the attestation holds, but the file was not built again, or
                  a failed command left it, or the farm's summary is missing
  NOT verified:   something is wrong
--strict passes only the first, and only with the genesis, status list,
transcript and manifest at hand. Use it before you publish a file. A saved
status list knows no later withdrawal: give a recent one with --status.

BUNDLE is a builder's attestation or the farm's summary. gavel also reads the
files that gavel submit saved beside it, and checks:
  - the signature, and that it is about FILE
  - the log's proof, and that a majority of coordinators signed the checkpoint
  - the transcript: it computes draws, verdict and payments again
  - the attestations of all others who built the same
  - whether the result was withdrawn, or a key revoked
  - whether an input came from a refuted step, if gavel download saved the graph
The report lists what is proven and what is not.

Whom do you trust? Give --cluster ID or --genesis FILE, the farm's id or genesis
as you know it from elsewhere. Without them gavel trusts the genesis beside
BUNDLE, and the report says so. With --key alone it checks only BUNDLE.

--policy FILE adds your own conditions: how many workers of how many operators
got the same result, in which image, with whose keys, how long ago, and with how
many signatures. The report names each rule that is broken. The file is JSON;
docs/reference/CONFIGURATION.md lists the rules.

--as-of DATE checks what was true on that day, until its end in UTC: a later
withdrawal or revocation does not count.

With a BUNDLE, --open and --source need a builder's attestation, not a summary.

BUNDLE can also be an invoice of gavel statement, and FILE its CSV. gavel then
audits the farm's log and computes each line again. --farm, --url or --dir says
where the log is. --strict fails if the month has gained lines since.

Exit status:
  0  verified, or without --strict genuine. Without --strict, files that are
     missing are listed as not proven
  1  not verified
  2  wrong usage, a file cannot be read, or no farm is named or found
  4  the farm does not answer`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return cli.Wants("FILE")(c, args)
			}
			return cli.Wants("BUNDLE", "FILE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			s.request.Recoveries = append(s.request.Recoveries, recoveries.Accepted()...)
			if len(args) == 1 {
				return s.verifyFile(ctx, c, args[0])
			}
			if s.proof != "" {
				return cli.Usage("--proof takes the place of BUNDLE: gavel verify FILE --proof PROOF")
			}
			if isProof(args[0]) {
				return misplaced(args[0])
			}
			s.request.Bundle, s.request.File = args[0], args[1]
			s.invoice.log.Recoveries = s.request.Recoveries
			if v, err := readInvoice(c, args[0]); err != nil {
				return err
			} else if v != nil {
				return s.verifyInvoice(ctx, cli.NewTerminal(c), v)
			}
			report, err := s.check(ctx)
			if err != nil && isProof(args[1]) && !strings.HasSuffix(args[0], dossier.BundleSuffix) {
				return misplaced(args[1])
			} else if err != nil {
				return err
			}
			if s.asJSON {
				err = json.NewEncoder(c.OutOrStdout()).Encode(report)
			} else {
				cli.NewTerminal(c).Print("%s: %s\n%s", report.Headline(), args[1], report)
			}
			if err == nil && !report.Verified() {
				err = &cli.Exit{Code: client.ExitFailed, Err: fmt.Errorf("NOT verified: %s", report.Failures[0])}
			}
			return err
		}),
	}
	f := c.Flags()
	f.StringVar(&s.proof, "proof", "", "check FILE offline, with the `PROOF` that gavel prove wrote")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "for FILE alone: also list all steps and inputs, and what is not proven")
	f.BoolVar(&s.request.Strict, "strict", false, "pass only a file that others built again, of a command that succeeded")
	f.StringVar(&s.request.Key, "key", "", "the public `KEY` that must have signed BUNDLE, in PEM, such as NAME.pub; for FILE alone, the key of the account that asks the farm")
	f.StringVar(&s.request.Cluster, "cluster", "", "the `ID` of the farm that you trust, in hex, as gavel cluster status shows it")
	f.StringVar(&s.request.Genesis, "genesis", "", "the genesis `FILE` of the farm that you trust (default: the one beside BUNDLE, unchecked)")
	f.StringVar(&s.request.GroupKey, "group-key", "", "the coordinators' group key, in `HEX` (default: the one in the summary, unchecked)")
	f.StringVar(&s.request.With, "with", "", "the `DIR` with the files that belong to BUNDLE (default: where BUNDLE is)")
	f.StringVar(&s.request.Status, "status", "", "a recent status list, `FILE`, that you have from the farm itself (default: the one beside BUNDLE)")
	f.BoolVar(&s.request.Alone, "alone", false, "check only BUNDLE and --key, and not the files beside BUNDLE")
	f.StringVar(&s.request.Policy, "policy", "", "a `FILE` with your own conditions; all must be met")
	f.StringVar(&s.request.AsOf, "as-of", "", "check what was true on `DATE`, such as 2026-01-31 (until its end in UTC), or a time as in RFC 3339")
	f.StringArrayVar(&s.request.Witnesses, "witness", nil, "a witness of the log and its public key in PEM, as `NAME=KEY`; repeat it for more")
	f.IntVar(&s.request.Quorum, "witness-quorum", 0, "how many of these witnesses must have signed the checkpoint")
	f.StringVar(&s.further.open, "open", "", "for a builder's attestation: show and prove the command that was withheld, with the requester's `FILE` withheld.json")
	f.StringVar(&s.further.source, "source", "", "compare the inputs with the commit of a local `CLONE`: the one that it has checked out, or that a builder's attestation names")
	f.Var(recoveries.Flag{IDs: &s.request.Recoveries}, "recovery", recoveries.FlagUsage)
	s.invoice.flags(f)
	f.BoolVar(&s.asJSON, "json", false, "print JSON")
	return c
}

// check reads the files and checks them. A file that cannot be read counts as wrong usage.
func (s *verifySettings) check(ctx context.Context) (*dossier.Report, error) {
	report, err := s.request.Check(ctx)
	if err == nil {
		err = s.checkGraph(ctx, report)
	}
	if err != nil {
		return nil, proving.Usage(err)
	}
	return report, s.further.check(ctx, report)
}

func readPublicKey(path string) ([]byte, error) {
	pkix, err := dossier.ReadPublicKey(path)
	if err != nil {
		return nil, cli.Refused(err)
	}
	return pkix, nil
}
