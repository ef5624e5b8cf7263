package fetchproof

import (
	"github.com/spf13/pflag"

	"gavel/internal/proof/requirement"
	"gavel/verify/dossier"
)

// BarFlags adds the flags that lower or raise the bar of a check.
func BarFlags(f *pflag.FlagSet, r *dossier.Request) {
	f.VarPF(requirement.StrictFlag{Lax: &r.Lax}, "strict", "", requirement.StrictUsage).NoOptDefVal = "true"
	f.Var(requirement.ValidatorsFlag{Validators: &r.Validators}, "validators", requirement.ValidatorsUsage)
}
