package proof

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/recoveryids"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
	"gavel/internal/release/verifying"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// verifySettings are the flags of gavel verify.
type verifySettings struct {
	request           dossier.Request
	open, source, job string // the values of these flags
	invoice           invoiceSettings
	proof             string // the only one of proofs, unless the check is of a release
	proofs            []string
	release           string
	online            bool
	build             string           // the whole id that the bundle must name, or empty
	today             check.Today      // of that build, if the farm answers
	refuted           string           // the challenge that has withdrawn its result, if the farm names one
	failedTests       error            // of that build, if the farm answers
	outputs           []attest.Subject // of the build whose id is checked
	ofNoStep          bool             // as in check.Request
	verbose           bool
	asJSON            bool
}

func VerifyCommand() *cobra.Command {
	var s verifySettings
	c := &cobra.Command{
		Use:   "verify FOLDER | FILE | BUILD [FILE] | BUNDLE FILE",
		Short: "check how a file was built, back to its sources",
		Long: `Checks which commands made FILE, from which files, and whether other machines
got the same results.

  gavel verify downloads             # a release, in a clone
  gavel verify app --release v1.0.0  # one file of a release
  gavel verify app --source .        # asks the farm
  gavel verify app --source . --proof app.proof --cluster ID  # offline
  gavel verify 1a2b3c4d              # all outputs of one build
  gavel verify 1a2b3c4d out/app      # your copy of one of them
  gavel verify summary.sigstore.json out/app --cluster ID  # offline

Every form demands a farm that you have named, steps that succeeded, two more
machines for each step, and no unexplained input. A bundle without its graph.proof
shows only the last step, and the first line says so.

With FILE alone, gavel finds the file by its digest and checks every step below
it. It answers with the file; the count; its commit, packages and image; its
steps, the account that chose their commands, and the weakest of them; the last
command with its variables; the log; the farm. -v lists all commands and inputs.
--policy applies to every step. gavel prove writes the file for --proof, and
gavel confirm FILE rebuilds the weak steps.

With --source, the commit that a clone has checked out says what must have made
the file. If a job has an output at the file's path, or of its name, a step must
have run exactly what gavel run would. So must the jobs that it needs. --job
chooses the job. For any other file, each input must come from the commit or
from a step, and the first line says that the command is the requester's.

The count says how many machines vouch for the weakest step. The file is right if
one of them is honest. Warm runs and revoked keys do not count, and workers on
one computer count once. A trial farm is one machine, unless you have its
directory, or your policy or GAVEL_ALLOW_TRIAL=1 allows it. --validators N demands
N machines besides the builder. --strict=false passes any genuine file, but a
release always needs two validators for each job.

The first line begins with one of:
  verified:         the file meets all demands
  verified, but …   the same, with a caveat, such as a lowered bar,
                    or sources that are not compared
  genuine, but …    the file passes only because of --strict=false
  NOT verified (…)  the evidence is genuine, but too little
  NOT verified:     something is wrong
A saved status list knows no later withdrawal: give a recent one with --status.

Anybody can start a farm, so name yours: by --cluster, --genesis, --farm,
$GAVEL_FARM, $GAVEL_CLUSTER, the line in $GAVEL_KEY, gavel login, the policy, or
its own key in --key. Offline, an address names no farm. ./farm counts only while
it runs on this machine's loopback.

FOLDER has all files of a release. Its release.proof names the tag, and
--release TAG demands one. gavel computes each job's action from the gavel.toml
of that tag's commit, and compares it with the proof. The folder passes only if
that recipe made every file under its name, and SHA256SUMS lists just those. Two
more workers must have got each result, on the farm and for the account or CI job
that the commit names. --cluster or the policy's release_farms name other farms.
FILE --release TAG checks one file in that way, with the release.proof beside it
or above it, or with --proof. If no farm is named, FILE alone takes the tag from
that proof, and must have its released name. A folder that only lacks files, or
has foreign ones, is "NOT verified as a whole". Packages come from the folder, or
their registries. Without a clone, FILE --proof release.proof checks how one file
was built, but not that its sources and commands are the project's.
A file that a CI job built with Bazel's own remote execution has no recipe. It
needs --proof, and a --policy that names that job's repository, ref and workflow.

A release fails if a result was withdrawn, or if it rests on a worker whose key
was revoked. The proof knows that only up to its date, so gavel asks the log that
the commit names. Without an answer in two seconds it goes on, and prints that
date. --online fails then, and --online=false asks no log. --status may be the
address of a log, such as a second farm's. Each --status goes to its own farm.

BUILD is a build's id, or at least its first 8 digits. It stands for the farm's
summary of that build, and for the steps that made its inputs, as the farm knows
them now. Without FILE, gavel downloads and checks every output, and reports the
one with the worst result. With FILE and a farm that is down, it checks the
attestations that are saved in the farm's directory.

BUNDLE is a builder's attestation or the farm's summary. gavel also reads the
files that gavel submit saved beside it, and checks:
  - the signature, and that it is about FILE
  - the log's proof, and that a majority of coordinators signed the checkpoint
  - the transcript: it computes draws, verdict and payments again
  - the attestations of all others who built the same
  - whether the result was withdrawn, or a key revoked
  - the steps that made its inputs, if gavel download saved them
A terminal shows a few lines. With -v or in a pipe, the report lists all that is
proven and all that is not.

--cluster ID or --genesis FILE names the farm that you trust. Take its whole id or
its genesis from another source than the bundle. Without them gavel takes the
genesis beside BUNDLE, which names no farm. With --key alone gavel checks only
BUNDLE, and that passes only with --strict=false.

--policy FILE adds your own conditions: how many workers of how many operators
got the same result, in which image, with whose keys, how long ago, and with how
many signatures. The report names each rule that is broken. The file is JSON;
docs/spec/CONFIGURATION.md lists the rules.

--as-of DATE checks what was true on that day, until its end in UTC: a later
withdrawal or revocation does not count.

With a BUNDLE, --open needs a builder's attestation, not a summary.

BUNDLE can also be an invoice of gavel statement, and FILE its CSV. gavel then
audits the farm's log and computes each line again. --farm, --url or --dir says
where the log is. The check fails if the month has gained lines since.

Exit status, with the verdict of --json:
  0  verified
  1  failed: something is wrong
  2  wrong usage, a file cannot be read, or no farm is found
  3  unconfirmed: the evidence is genuine, but too little
  4  the farm does not answer`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return cli.Wants("FILE")(c, args)
			}
			return cli.Wants("BUNDLE", "FILE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			var err error
			if s.request.Cluster, err = fetchproof.WholeCluster(s.request.Cluster, s.invoice.farm); err != nil {
				return err
			}
			s.request.Recoveries = append(s.request.Recoveries, recoveryids.Accepted()...)
			logins.ReadTrust(&s.request, s.invoice.farm)
			s.request.ReadOnce()
			if s.release != "" || len(args) == 1 && (verifying.IsFolder(args[0]) || s.isDownload(c, args[0])) {
				return s.verifyRelease(ctx, c, args)
			}
			if s.online {
				return cli.Usage("--online is for a release: give its FOLDER, or FILE --release TAG. For other files give a recent list with --status FILE")
			}
			s.proof = strings.Join(s.proofs, "")
			if len(s.proofs) > 1 {
				return cli.Usage("several proofs need --release TAG")
			}
			if fetchproof.NamesBuild(args[0]) {
				return s.verifyBuild(ctx, c, args[0], args[1:])
			}
			if len(args) == 1 {
				return s.verifyFile(ctx, c, args[0])
			}
			if s.proof != "" {
				return cli.Usage("--proof takes the place of BUNDLE: gavel verify FILE --proof PROOF")
			}
			if IsProof(args[0]) {
				return misplaced(args[0])
			}
			if s.request.Bundle, err = fetchproof.WholePath(args[0]); err != nil {
				return err
			}
			s.request.File = args[1]
			s.invoice.log.Recoveries = s.request.Recoveries
			fetchproof.TrustFarmHere(ctx, &s.request, s.invoice.farm)
			if v, err := s.readInvoice(c, args[0]); err != nil {
				return err
			} else if v != nil {
				return s.verifyInvoice(ctx, cli.NewTerminal(c), v)
			}
			return s.verifyBundle(ctx, cli.NewTerminal(c), args[1])
		}),
	}
	f := c.Flags()
	f.Var(ProofsFlag{&s.proofs}, "proof", "check FILE offline, with this `PROOF`; gavel prove or gavel release wrote it; with --release, repeat it for more farms")
	f.StringVar(&s.release, "release", "", "pass only a file that the recipe of this `TAG`'s commit made; the clone is --source, or the working directory")
	f.BoolVar(&s.online, "online", false, "for a release: fail if the farm's log gives no recent list of withdrawals and revoked keys; --online=false asks no log")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "list every check and what is not proven; for FILE alone, also all steps and inputs")
	shared := fetchproof.FlagSet{FlagSet: f}
	check.TrustFlags(shared, &s.request, check.TrustUsage{
		Cluster:  "the `ID` of the farm that you trust; it is in hex, as gavel cluster status shows it",
		Genesis:  "the genesis `FILE` of the farm that you trust (default: the one beside BUNDLE, unchecked)",
		GroupKey: "the coordinators' group key, in `HEX` (default: the one in the summary, unchecked)",
		Status:   "a recent status list, `FILE`, that you have from the farm itself; repeat it for more (default: the one beside BUNDLE)",
		Policy:   "a `FILE` with your own conditions; all must be met; repeat it for more",
		AsOf:     "check what was true on `DATE`, such as 2026-01-31 (until its end in UTC), or a time as in RFC 3339",
		Witness:  "a witness of the log and its public key in PEM, as `NAME=KEY`; repeat it for more",
		Quorum:   "how many of these witnesses must have signed the checkpoint (default: all, or as many as the policy says)",
	})
	check.BundleFlags(shared, &s.request, check.BundleUsage{
		Key:   "the public `KEY` that must have signed BUNDLE, in PEM, such as NAME.pub; for FILE alone or BUILD, the key of the account that asks the farm",
		With:  "the `DIR` with the files that belong to BUNDLE (default: where BUNDLE is)",
		Alone: "check only BUNDLE and --key, and not the files beside BUNDLE",
	})
	f.StringVar(&s.open, "open", "", "for a builder's attestation: show and prove the command that was withheld, with the requester's `FILE` withheld.json")
	f.StringVar(&s.source, "source", "", "compare the steps with the commit that a local `CLONE` has checked out; a BUILD or BUNDLE may name another commit of the clone's branches and tags")
	f.StringVar(&s.job, "job", "", check.JobUsage)
	s.invoice.flags(f)
	f.BoolVar(&s.asJSON, "json", false, "print JSON")
	return c
}

// verifyBundle checks a file against the request's bundle.
func (s *verifySettings) verifyBundle(ctx context.Context, t *cli.Terminal, file string) error {
	s.request.File = file
	b, err := s.check(ctx, file)
	if err != nil && IsProof(file) && !strings.HasSuffix(s.request.Bundle, dossier.BundleSuffix) {
		return misplaced(file)
	} else if err != nil {
		return err
	}
	return b.Show(t, s.verbose, s.asJSON)
}

// check reads the files and checks them. A file that cannot be read counts as wrong usage.
func (s *verifySettings) check(ctx context.Context, name string) (*fetchproof.Bundle, error) {
	r := check.Request{Request: s.request, WithdrawnBy: s.refuted, Source: s.source, Job: s.job, AllOutputs: s.outputs, OfNoStep: s.ofNoStep}
	report, err := r.CheckBundle(ctx, s.today)
	if err != nil {
		return nil, fetchproof.Usage(err)
	}
	if s.build != "" && report.Build != s.build && (report.Genuine() || report.Build != "") {
		report.Fail("the attestations are not of build %s: their summary names build %q", s.build, report.Build)
	}
	if s.failedTests != nil && report.Genuine() {
		report.Fail("%v", s.failedTests)
	}
	before := len(report.Proven)
	if at := slices.IndexFunc(report.Proven, func(fact string) bool { return strings.HasPrefix(fact, check.ComparedInputs) }); at >= 0 {
		before = at
	}
	err = openWithheld(report, s.open)
	return &fetchproof.Bundle{Report: report, Request: &s.request, Name: name, Opened: report.Proven[before:]}, err
}

// refuseAddress returns a usage error if a check that asks no farm has an address in --farm. Only a directory names a farm.
func (s *verifySettings) refuseAddress() error {
	if s.invoice.farm != "" && !new(dossier.Request).AddOwn(s.invoice.farm) {
		return cli.Usage("this check asks no farm, so --farm must be the directory of one. --cluster ID says which farm you trust")
	}
	return nil
}

func readPublicKey(path string) ([]byte, error) {
	pkix, err := dossier.ReadPublicKey(path)
	if err != nil {
		return nil, cli.Refused(err)
	}
	return pkix, nil
}
