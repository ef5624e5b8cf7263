package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/raftfsm/build"
)

// FarmUsage describes --farm. -h shows its first clause.
const FarmUsage = "the `FARM`'s directory or address; the directory is the --dir of gavel up or gavel cluster init, and an address looks like farm.example:7300 (default: $GAVEL_FARM, else ./farm, else that of gavel login)"

// FarmFlag adds --farm.
func FarmFlag(c *cobra.Command, farm *string) {
	c.Flags().StringVar(farm, "farm", "", FarmUsage)
}

// ofLines keeps keys out of the list of processes.
const ofLines = "; a line of gavel keys export belongs in $GAVEL_KEY, because other users see what is given here"

// KeyFlag adds --key.
func KeyFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "key", "", "act for the account of the key in this `FILE`"+ofLines+" (default: $GAVEL_KEY, else that of gavel login or the farm's requester)")
}

// ofAdmin marks --key of the commands that only the admin may use.
const ofAdmin = "gavel_admin"

// AdminKeyFlag adds --key to a command of the admin. If the farm refuses another key, the error says
// which one is needed.
func AdminKeyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "key", "", "the admin's key, a `FILE`"+ofLines+" (default: keys/admin in the farm's directory, else $GAVEL_KEY, else that of gavel login)")
	c.Flags().Lookup("key").Annotations = map[string][]string{ofAdmin: nil}
}

// needsAdmin adds to the farm's refusal of a command that another key than the admin's signed how to
// give the admin's.
func needsAdmin(c *cobra.Command, err error) error {
	key := c.Flags().Lookup("key")
	if key == nil {
		return err
	}
	_, admins := key.Annotations[ofAdmin]
	var refused *api.RefusedError
	if !admins || !errors.As(err, &refused) || refused.Code != build.CodeNotAllowed {
		return err
	}
	return fmt.Errorf("%w. This needs the admin's key: give it with --key", err)
}
