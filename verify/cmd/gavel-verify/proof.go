package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/requirement"
)

func namesProof(arg string) bool {
	name, _, _ := strings.Cut(arg, "=")
	return name == "--proof" || name == "-proof"
}

// checkProof checks a file against its proof. Flags may come before or after the file's name.
func checkProof(ctx context.Context, args []string, stderr io.Writer) (fmt.Stringer, requirement.Verdict, bool, error) {
	var r check.Request
	f := flags("FILE", "--proof PROOF [flags]", stderr)
	defineTrustFlags(f, &r.Request, "in the proof")
	f.StringVar(&r.Proof, "proof", "", "the `FILE` that gavel prove wrote")
	f.StringVar(&r.Source, "source", "", "a `CLONE` that has the file's commit checked out: the steps are compared with that commit")
	f.StringVar(&r.Job, "job", "", check.JobUsage)
	verbose := f.Bool("v", false, "also list the steps and the inputs")
	asJSON := f.Bool("json", false, "print JSON")
	if len(args) == 2 && args[1] == "--help" { // and not the name of a proof
		args = args[1:]
	}
	var files []string
	for {
		if err := parseFlags(f, args); err != nil {
			return nil, requirement.Failed, false, err
		}
		if f.NArg() == 0 {
			break
		}
		files, args = append(files, f.Arg(0)), f.Args()[1:]
	}
	if len(files) != 1 || r.Proof == "" {
		return nil, requirement.Failed, false, errors.New("give one FILE and its proof: gavel-verify FILE --proof PROOF")
	}
	r.File = files[0]
	report, err := r.Check(ctx)
	if err != nil {
		return nil, requirement.Failed, false, fmt.Errorf("nothing was checked: %w", err)
	}
	return proofReport{report, r.File, *verbose}, report.Verdict(), *asJSON, nil
}

// proofReport is a proof's report that can be printed as text. Its JSON is that of the embedded report.
type proofReport struct {
	*check.Report
	file    string
	verbose bool
}

func (p proofReport) String() string {
	if p.verbose {
		return p.Brief(p.file) + p.Report.String()
	}
	return p.Brief(p.file)
}
