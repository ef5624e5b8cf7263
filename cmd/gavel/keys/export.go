package keys

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/cmd/gavel/cli"
	"gavel/internal/logins"
)

// exportCommand returns the command gavel keys export.
func exportCommand() *cobra.Command {
	var farm, cluster string
	c := &cobra.Command{
		Use:   "export FILE",
		Short: "print a key as one line, for another machine",
		Long: `Prints a private key as one line, with the farm's id in it. With this line and the
farm's address another machine can use the farm. It needs no file:

  gavel keys new ci
  gavel account open ci --key ci --farm farm
  gavel account mint ci 100 --farm farm
  gavel keys export ci --farm farm  # prints the line

  export GAVEL_FARM=farm.example:7300 GAVEL_KEY=…  # on the other machine
  gavel submit --output app . -- make

Whoever has the line can act for the account. Store it as a secret, such as the
CI system's. The line also opens the logs of the account's builds: the key for
that lies in FILE-log, which is made if it is not there.

If the line gets lost, gavel keys revoke takes the key out of use.`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			id, err := clusterOf(farm, cluster)
			if err != nil {
				return err
			}
			line, err := logins.Export(ctx, args[0], id)
			if err != nil {
				return cli.Refused(err)
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), line)
			return err
		}),
	}
	cli.FarmFlag(c, &farm)
	c.Flags().StringVar(&cluster, "cluster", "", "the farm's `ID`, if no --farm is at hand")
	return c
}

// clusterOf returns the cluster id that --cluster gives. Without that flag it returns the id of the selected farm.
func clusterOf(farm, cluster string) (id [32]byte, err error) {
	if cluster != "" {
		if id, err = logins.ParseCluster(cluster); err != nil {
			return id, cli.Usage("--cluster: %v", err)
		}
		return id, nil
	}
	at, err := logins.Locate(farm)
	switch {
	case err != nil:
		return id, err
	case at.Dir != "":
		var o api.Options
		err = at.Dir.Trust(&o)
		return o.Cluster, err
	}
	if id = cmp.Or(at.Cluster, logins.ClusterOfVariable()); id == [32]byte{} {
		return id, cli.Usage("the farm's cluster id is missing, because %s is only an address: give --cluster ID. `gavel cluster status` on the farm's machine prints the id", at)
	}
	return id, nil
}
