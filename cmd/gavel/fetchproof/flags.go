package fetchproof

import (
	"flag"

	"github.com/spf13/pflag"
)

// FlagSet makes a command's flags a check.FlagSet.
type FlagSet struct{ *pflag.FlagSet }

// Var defines a flag. The value must be a pflag.Value. A boolean flag needs no argument, as in package flag.
func (f FlagSet) Var(value flag.Value, name, usage string) {
	defined := f.VarPF(value.(pflag.Value), name, "", usage)
	if defined.Value.Type() == "bool" {
		defined.NoOptDefVal = "true"
	}
}
