package cluster

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/recoveryids"
)

// gavel cluster accept is one of the commands that recover a farm, with backup, restore, cluster recover and keys
// vouch. None of them sends a coordinator's own keys or the admin's key anywhere, unless a flag asks for it.

// acceptCommand returns the command gavel cluster accept.
func acceptCommand() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "accept ID",
		Short: "go on with a farm that was recovered or restored",
		Long: `Accepts a recovery of a farm. Clients, workers and audits refuse a recovered farm
until they have its id, because it may have lost builds, payments and revocations.

  gavel cluster accept ID                      # for this user, on this machine
  gavel cluster accept ID --farm gavel-worker  # for a worker, or for a farm

Take the id from the farm's admin, never from a server. The newest id covers the
earlier ones. Programs that run need no restart, and no farm is asked.
GAVEL_RECOVERY=ID does the same for one process, such as a CI job.`,
		Args: cli.Wants("ID"),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, args []string) error {
			id, err := recoveryids.Parse(args[0])
			if err != nil {
				return cli.Usage("%v", err)
			}
			where := cmp.Or(dir, recoveryids.UserDir())
			if where == "" {
				return cli.Refused(errors.New("this user has no home directory: give --farm DIR, or set " + recoveryids.Variable))
			}
			if dir != "" && !isDir(dir) {
				return cli.Usage("%s is not a directory: give the directory of a worker or a farm", dir)
			}
			if err := recoveryids.Accept(where, id); err != nil {
				return err
			}
			if worker := filepath.Join(dir, "worker"); dir != "" && isDir(worker) { // of gavel up --join or --machines
				if err := recoveryids.Accept(worker, id); err != nil {
					return err
				}
			}
			cli.NewTerminal(c).Say("recovery %x is accepted in %s", id[:4], where)
			return nil
		}),
	}
	connect.AddDirectoryFlag(c, &dir, "", "accept it only for the worker or the farm with this `DIR`")
	return c
}
