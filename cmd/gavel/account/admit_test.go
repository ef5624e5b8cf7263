package account

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEachArgumentBelongsToTheFlagBeforeIt(t *testing.T) {
	for line, want := range map[string]string{
		"acme --add ann ben":                 "add [ann ben], drop []",
		"--drop acme ann":                    "add [], drop [ann]",
		"acme ann --drop":                    "add [], drop [ann]",
		"acme --add ann --drop ben --add cy": "add [ann cy], drop [ben]",
		"acme ann --add ben --drop cy":       `write --add or --drop before "ann"`,
		"acme ann --add=ben":                 "write a space",
		"acme ann":                           "reading a public key",
		"acme --add ann.pub":                 "reading a public key", // never the account ann.pub
	} {
		c, flags := new(cobra.Command), new(admitFlags)
		flags.add(c)
		var wanted *change
		err := c.ParseFlags(strings.Fields(line))
		if err == nil {
			wanted, err = flags.change(c.Flags().Args())
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("add %v, drop %v", namesOf(wanted.Add), namesOf(wanted.Drop))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func namesOf(all []party) (names []string) {
	for _, p := range all {
		names = append(names, p.Name)
	}
	return names
}
