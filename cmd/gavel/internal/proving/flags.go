package proving

import (
	"github.com/spf13/pflag"

	"gavel/internal/proof/bar"
	"gavel/verify/dossier"
)

// BarFlags adds the flags that lower or raise the bar of a check.
func BarFlags(f *pflag.FlagSet, r *dossier.Request) {
	f.VarPF(bar.StrictFlag{Lax: &r.Lax}, "strict", "", bar.StrictUsage).NoOptDefVal = "true"
	f.Var(bar.ValidatorsFlag{Validators: &r.Validators}, "validators", bar.ValidatorsUsage)
}
