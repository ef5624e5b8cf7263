package cli

import (
	"flag"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/internal/base/repeatedflag"
)

// judging names the commands whose exit status says whether a file may be used. The others, such as gavel up, take the
// last value of a flag, so that a service's settings can override its unit's.
var judging = []string{"verify", "confirm", "prove", "audit", "rebuild", "diff", "bazel", "submit", "wait", "run", "release", "download"}

// RefuseSecondValues makes each flag of the judging commands refuse a second, different value, unless it takes a list.
func RefuseSecondValues(root *cobra.Command) {
	for _, c := range root.Commands() {
		if !slices.Contains(judging, c.Name()) {
			continue
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if _, isList := f.Value.(pflag.SliceValue); !isList {
				f.Value = typedValue{repeatedflag.Once(f.Value), f.Value.Type()}
			}
		})
	}
}

// typedValue gives a value of package flag the type that package pflag shows.
type typedValue struct {
	flag.Value
	name string
}

func (v typedValue) Type() string { return v.name }
