package builds

import (
	"slices"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

// onUnverified is the value of the flag --on-unverified.
type onUnverified string

func (o *onUnverified) add(c *cobra.Command) {
	c.Flags().StringVar((*string)(o), "on-unverified", "fail", "the exit status if the command succeeded, but its result is not verified: fail (3) or warn (0)")
}

func (o onUnverified) check() error {
	if o != "fail" && o != "warn" {
		return cli.Usage("--on-unverified %q: want fail or warn", string(o))
	}
	return nil
}

func (o onUnverified) warn() bool { return o == "warn" }

// badness lists the exit statuses of gavel submit, from best to worst. Too little evidence for one build never hides
// the failure of another.
var badness = []int{client.ExitDone, client.ExitUnverified, client.ExitUnexpected, client.ExitFailed, client.ExitUsage, client.ExitNoFarm, client.ExitInterrupted}

// Worst returns the worse of two exit statuses.
func Worst(a, b int) int {
	return badness[max(slices.Index(badness, a), slices.Index(badness, b), 0)]
}
