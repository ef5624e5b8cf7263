package proof

import (
	"fmt"
	"strings"

	reapi "gavel/api/action"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/printable"
	"gavel/internal/farmdir"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// openWithheld shows the command that a worker's attestation withholds, with the requester's file of --open.
func openWithheld(report *dossier.Report, file string) error {
	if file == "" || report.Bundle == nil {
		return nil // without a valid signature there is nothing to open
	}
	public, err := keys.ParsePKIX(report.Bundle.PKIX)
	if err != nil {
		report.Fail("%v", err)
		return nil
	}
	recipe, err := attest.ReadRecipe(report.BundleBytes, public)
	if err != nil {
		return cli.Usage("--open needs a builder's attestation, and BUNDLE is not one: %v", err)
	}
	raw, err := farmdir.ReadFile(file, attest.MaxWithheldBytes)
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the --open file: %w", err))
	}
	w, err := attest.ReadWithheld(raw)
	if err != nil {
		return cli.Refused(fmt.Errorf("%s: %w", file, err))
	}
	if recipe.Withheld == nil {
		return cli.Usage("this attestation withholds nothing, so there is nothing to reveal: leave --open out")
	}
	if w.Commitment() != *recipe.Withheld {
		report.Fail("%v: %s belongs to another build", attest.ErrWithheld, file)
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
