package proof

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"strings"

	reapi "gavel/api/action"
	"gavel/api/client/farmdir"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/plural"
	"gavel/internal/base/printable"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/source"
)

// sourceChecks holds the flags --open and --source. They ask for further checks of a provenance, against its requester's
// files or against a repository.
type sourceChecks struct {
	open   string // a file that opens a withheld command
	source string // a clone that has the commit
}

// check runs the checks that were asked for and adds their results to the report.
func (f *sourceChecks) check(ctx context.Context, report *dossier.Report) error {
	if f.open == "" && f.source == "" {
		return nil
	}
	if report.Bundle == nil {
		return nil // the signature does not hold: there is nothing to open
	}
	public, err := keys.ParsePKIX(report.Bundle.PKIX)
	if err != nil {
		report.Fail("%v", err)
		return nil
	}
	recipe, err := attest.ReadRecipe(report.BundleBytes, public)
	if err != nil {
		return cli.Usage("--open and --source need a builder's attestation, and BUNDLE is not one: %v", err)
	}
	if f.open != "" {
		if err := f.checkOpen(report, recipe); err != nil {
			return err
		}
	}
	if f.source != "" {
		return f.checkSource(ctx, report, recipe)
	}
	return nil
}

func (f *sourceChecks) checkOpen(report *dossier.Report, recipe *attest.Recipe) error {
	raw, err := farmdir.ReadFile(f.open, attest.MaxWithheldBytes)
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the --open file: %w", err))
	}
	w, err := attest.ReadWithheld(raw)
	if err != nil {
		return cli.Refused(fmt.Errorf("%s: %w", f.open, err))
	}
	if recipe.Withheld == nil {
		return cli.Usage("this attestation withholds nothing, so there is nothing to reveal: leave --open out")
	}
	if w.Commitment() != *recipe.Withheld {
		report.Fail("%v: %s belongs to another build", attest.ErrWithheld, f.open)
		return nil
	}
	argv, env, err := reapi.ReadCommand(w.Command)
	if err != nil {
		report.Fail("%v", err)
		return nil
	}
	quoted := make([]string, len(argv))
	for i, arg := range argv {
		quoted[i] = printable.Quote(arg)
	}
	report.Proven = append(report.Proven, "the withheld command is "+strings.Join(quoted, " "))
	for _, v := range env {
		report.Proven = append(report.Proven, "its environment sets "+printable.Quote(v.Name+"="+v.Value))
	}
	return nil
}

func (f *sourceChecks) checkSource(ctx context.Context, report *dossier.Report, recipe *attest.Recipe) error {
	if recipe.Source == "" {
		return cli.Usage("this attestation records no source commit: leave --source out, or compare all steps with gavel verify FILE --source CLONE")
	}
	_, commit, err := attest.ParseSource(recipe.Source)
	if err != nil {
		report.Fail("%v", err)
		return nil
	}
	var root *source.Root
	if recipe.DependencyRoot == (attest.Digest{}) {
		root, err = source.Check(ctx, f.source, commit, recipe.InputRoot.SHA256, recipe.InputRoot.SizeBytes)
	} else {
		root, err = source.CheckBeside(ctx, f.source, commit, recipe.InputRoot.SHA256, recipe.InputRoot.SizeBytes, recipe.DependencyRoot)
	}
	switch {
	case errors.Is(err, source.ErrOtherRoot), errors.Is(err, source.ErrTree):
		report.Fail("%v", err)
		return nil
	case err != nil:
		return cli.Refused(err)
	}
	report.Compared(fmt.Sprintf("the inputs are the files of commit %s, as computed from %s (%s)", commit, f.source, plural.Of(root.Files, "file", "files")))
	if len(commit) == 2*sha1.Size {
		report.NotProven = append(report.NotProven, "that no other files have the same commit id: the id is a SHA-1 hash, for which collisions can be made. A repository with SHA-256 ids does not have this problem")
	}
	return nil
}
