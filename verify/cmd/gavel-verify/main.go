// Gavel-verify checks a build farm's evidence offline, without the farm. It checks a file against its
// proof, a file against one bundle, or a whole transparency log.
//
//	gavel-verify FILE --proof PROOF [flags]
//	gavel-verify bundle [flags] BUNDLE FILE
//	gavel-verify audit [flags] --dir DIR | --url URL
//	gavel-verify page [FILE]
//
// It offers the commands gavel verify and gavel audit as a separate program. It is built only from verify/
// and the state machine, so an auditor need not run the rest of the farm's code.
// The exit status is 0 if the check passes, 1 if something is wrong, 2 if nothing could be checked, and 3 if the
// evidence is genuine but too little.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"gavel/internal/base/recoveryids"
	"gavel/internal/base/repeatedflag"
	"gavel/internal/proof/check"
	"gavel/internal/proof/requirement"
	"gavel/verify/audit"
	"gavel/verify/dossier"
	"gavel/verify/page"
)

// exitUnusable is the exit status if nothing was checked. A verdict gives the others.
const exitUnusable = 2

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	info, err := os.Stderr.Stat()
	live := err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("TERM") != "dumb" && os.Getenv("TERM") != ""
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr, live)
	stop()
	os.Exit(code)
}

const manual = `gavel-verify checks what a build farm leaves behind, offline.

  gavel-verify FILE --proof PROOF [flags]           a file and all steps that made it
  gavel-verify bundle [flags] BUNDLE FILE           one bundle against a file
  gavel-verify audit [flags] --dir DIR | --url URL  a whole log
  gavel-verify audit --export OUT --url URL         a copy of all that an audit needs
  gavel-verify page [FILE]                          write a page that checks in a browser

Name the farm that you trust with --cluster ID. --help after a command or --proof
lists its flags. Exit status: 0 all is well, 1 something is wrong, 2 there is
nothing that could be checked, 3 the evidence is genuine but too little.
`

// run executes the command line, and returns the exit status. It is separate from main so that it can be called without
// starting a process.
func run(ctx context.Context, args []string, stdout, stderr io.Writer, live bool) int {
	command := ""
	if len(args) > 0 {
		command = args[0]
	}
	var result fmt.Stringer
	var asJSON bool
	verdict := requirement.Verified
	var err error
	switch command {
	case "bundle":
		result, verdict, asJSON, err = bundle(ctx, args[1:], stderr)
	case "audit":
		result, verdict, asJSON, err = auditing(ctx, args[1:], stderr, live)
	case "page":
		result, err = writePage(args[1:], stderr, page.Bytes)
	default:
		if !slices.ContainsFunc(args, namesProof) {
			_, _ = io.WriteString(stderr, manual)
			return exitUnusable
		}
		result, verdict, asJSON, err = checkProof(ctx, args, stderr)
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		_, _ = fmt.Fprintf(stderr, "gavel-verify: %v\n", err)
		return exitUnusable
	case asJSON:
		err = json.NewEncoder(stdout).Encode(result)
	default:
		_, err = fmt.Fprint(stdout, result)
	}
	if err != nil {
		_, _ = fmt.Fprintf(stderr, "gavel-verify: writing the report: %v\n", err)
		return exitUnusable
	}
	return verdict.Status()
}

func flags(name, usage string, stderr io.Writer) *flag.FlagSet {
	f := flag.NewFlagSet(name, flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		_, _ = fmt.Fprintf(stderr, "gavel-verify %s %s\n", name, usage)
		f.PrintDefaults()
	}
	return f
}

// parseFlags parses the flags, and rejects a flag with an empty value. An empty value most likely comes from an unset shell
// variable, and would silently disable a check.
func parseFlags(f *flag.FlagSet, args []string) (err error) {
	f.VisitAll(func(g *flag.Flag) { g.Value = repeatedflag.Once(g.Value) })
	if err := f.Parse(args); err != nil {
		return err
	}
	f.Visit(func(g *flag.Flag) {
		if g.Value.String() == "" && g.Name != "recovery" { // which never shows its value
			err = fmt.Errorf("--%s has an empty value", g.Name)
		}
	})
	return err
}

// defineTrustFlags defines the flags that set whom the reader trusts and what the reader requires. where is a phrase for the
// help text, which says where the default genesis and status list are found.
func defineTrustFlags(f *flag.FlagSet, r *dossier.Request, where string) {
	r.Recoveries = recoveryids.Accepted()
	r.ReadEnvironment()
	check.TrustFlags(f, r, check.TrustUsage{
		Cluster:  "the farm's `ID` in hex: the genesis must have it",
		Genesis:  "the farm's genesis `FILE` (default: the one " + where + ", taken as given)",
		GroupKey: "the coordinators' group key in `HEX`",
		Status:   "a recent status list, `FILE`, that you have from the farm itself; repeat it (default: the one " + where + ")",
		Policy:   "a `FILE` of demands that must all be kept; repeat it",
		AsOf:     "what stood on `DATE`: 2026-01-31, at its end in UTC, or RFC 3339",
		Witness:  "a witness of the log as `NAME=KEY`, its public key in PEM; repeat it",
		Quorum:   "how many witnesses must have cosigned the checkpoint (default: all, or as many as the policy says)",
	})
}

func bundle(ctx context.Context, args []string, stderr io.Writer) (fmt.Stringer, requirement.Verdict, bool, error) {
	var r dossier.Request
	f := flags("bundle", "[flags] BUNDLE FILE", stderr)
	defineTrustFlags(f, &r, "beside BUNDLE")
	check.BundleFlags(f, &r, check.BundleUsage{
		Key:   "the signer's public `KEY` in PEM",
		With:  "the `DIR` where the rest lies (default: that of BUNDLE)",
		Alone: "look at BUNDLE and --key, and at nothing beside it",
	})
	asJSON := f.Bool("json", false, "print JSON")
	if err := parseFlags(f, args); err != nil {
		return nil, requirement.Failed, false, err
	}
	if f.NArg() != 2 {
		return nil, requirement.Failed, false, errors.New("give BUNDLE and FILE after the flags")
	}
	r.Bundle, r.File = f.Arg(0), f.Arg(1)
	report, err := (&check.Request{Request: r}).CheckBundle(ctx, nil)
	if bad := new(dossier.BadRequest); errors.As(err, &bad) {
		err = fmt.Errorf("nothing was checked: %w", bad.Err)
	}
	if err != nil {
		return nil, requirement.Failed, false, err
	}
	return bundleReport{report, r.File}, report.Verdict(), *asJSON, nil
}

// bundleReport is a dossier's report that prints with a headline for the file. Its JSON is that of the embedded report.
type bundleReport struct {
	*dossier.Report
	file string
}

func (h bundleReport) String() string {
	return fmt.Sprintf("%s: %s\n%s", h.Headline(), h.file, h.Report)
}

func auditing(ctx context.Context, args []string, stderr io.Writer, live bool) (fmt.Stringer, requirement.Verdict, bool, error) {
	var named dossier.Request
	named.ReadEnvironment()
	r := audit.Request{Known: slices.Concat(named.Known, named.Own), Out: stderr, Live: live, Recoveries: recoveryids.Accepted()}
	var since, receipts repeatedflag.List
	f := flags("audit", "[flags] --dir DIR | --url URL", stderr)
	f.StringVar(&r.Dir, "dir", "", "a copy of a log in `DIR`, in which every file must be accounted for")
	f.StringVar(&r.URL, "url", "", "the `URL` of a served log")
	f.StringVar(&r.Cluster, "cluster", "", "the cluster's `ID` that you trust, in hex")
	f.StringVar(&r.Genesis, "genesis", "", "a genesis `FILE` that you trust")
	f.Var(recoveryids.Flag{IDs: &r.Recoveries}, "recovery", recoveryids.FlagUsage)
	f.Var(&since, "since", "a checkpoint `FILE` that the log must be consistent with; repeat it")
	f.Var(&receipts, "receipt", "a receipt `FILE` whose command must be in the log; repeat it")
	f.StringVar(&r.State, "state", "", "keep the progress for the next audit in `FILE` (default: in the user's cache)")
	f.BoolVar(&r.Fresh, "fresh", false, "begin anew, and keep no state")
	out := f.String("export", "", "copy all that an audit needs into the new directory `OUT`")
	asJSON := f.Bool("json", false, "print JSON")
	if err := parseFlags(f, args); err != nil {
		return nil, requirement.Failed, false, err
	}
	if f.NArg() != 0 {
		return nil, requirement.Failed, false, fmt.Errorf("%q is one argument too many", f.Arg(0))
	}
	r.Since, r.Receipts = since, receipts
	var report *audit.Report
	var err error
	if *out != "" {
		report, err = r.Export(ctx, *out)
	} else {
		report, err = r.Audit(ctx)
	}
	if err != nil {
		return nil, requirement.Failed, false, err
	}
	if *asJSON && report.Resumed > 0 { // the JSON is the same as that of a whole audit
		fmt.Fprintln(stderr, report.Part())
	}
	return report, report.Verdict(), *asJSON, nil
}
