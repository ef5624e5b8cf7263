package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"gavel/api/invitation"
	"gavel/raftfsm/escrow"
)

// WantsInvitation checks that a command has exactly one argument, an invitation. If a space has split the invitation in
// two, the error does not quote the second part, which contains the secret.
func WantsInvitation(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		if _, err := invitation.Parse(args[0], escrow.Worker); errors.Is(err, invitation.ErrMistyped) { // with any role
			return Refused(err)
		}
	}
	return Wants("INVITATION")(c, args)
}
