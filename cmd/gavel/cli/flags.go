package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/raftfsm/build"
)

// FarmUsage is the help text of --farm. The short help (-h) shows only its first clause.
const FarmUsage = "the `FARM`'s directory or address; the directory is the --dir of gavel up or gavel cluster init, and an address looks like farm.example:7300 (default: $GAVEL_FARM, else ./farm, else that of gavel login)"

// FarmFlag adds --farm.
func FarmFlag(c *cobra.Command, farm *string) {
	c.Flags().StringVar(farm, "farm", "", FarmUsage)
}

// keyLineAdvice is the part of the help text of --key that warns against passing an exported key as an argument, because
// other users can see it in the process list.
const keyLineAdvice = "; a line of gavel keys export belongs in $GAVEL_KEY, because other users see what is given here"

// KeyFlag adds --key.
func KeyFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "key", "", "act for the account of the key in this `FILE`"+keyLineAdvice+" (default: $GAVEL_KEY, else that of gavel login or the farm's requester)")
}

// adminAnnotation is the annotation on the --key flag of commands that only the admin may use.
const adminAnnotation = "gavel_admin"

// AdminKeyFlag adds --key to a command that only the admin may use. If the farm refuses the given key, the command's
// error then explains that the admin's key is needed.
func AdminKeyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "key", "", "the admin's key, a `FILE`"+keyLineAdvice+" (default: keys/admin in the farm's directory, else $GAVEL_KEY, else that of gavel login)")
	c.Flags().Lookup("key").Annotations = map[string][]string{adminAnnotation: nil}
}

// needsAdmin adds advice to err if c is an admin command that the farm refused for lack of permission. The advice is to
// give the admin's key with --key.
func needsAdmin(c *cobra.Command, err error) error {
	key := c.Flags().Lookup("key")
	if key == nil {
		return err
	}
	_, admins := key.Annotations[adminAnnotation]
	var refused *api.RefusedError
	if !admins || !errors.As(err, &refused) || refused.Code != build.CodeNotAllowed {
		return err
	}
	return fmt.Errorf("%w. This needs the admin's key: give it with --key", err)
}
