package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// clusterVariable is the environment variable with the farm's id.
const clusterVariable = dossier.ClusterVariable

func loginCommand() *cobra.Command {
	var farm, cluster string
	c := &cobra.Command{
		Use:   "login FILE",
		Short: "get a short-lived key, in a CI job",
		Long: `Makes a key, writes it to the new file FILE, and exchanges the job's OpenID token
for an account of that key. Name FILE in GAVEL_KEY for the job's other commands,
and keep it outside of the directory that you build.

  export GAVEL_KEY="$RUNNER_TEMP/gavel-key"
  gavel ci login "$GAVEL_KEY"

GAVEL_FARM and GAVEL_CLUSTER name the farm, as gavel ci add printed them. At
GitHub the job needs the permission id-token: write. At GitLab it needs
GAVEL_ID_TOKEN under id_tokens, with the audience gavel:$GAVEL_CLUSTER.

When the key's time is over, it can only wait for its builds and download them.
gavel run, submit and release then log in again, and replace FILE by the key of
a new account. At GitLab that needs GAVEL_ID_TOKEN_2, then _3, and so on.`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			id, err := logins.ParseCluster(strings.TrimSpace(cmp.Or(cluster, os.Getenv(clusterVariable))))
			if err != nil {
				return cli.Usage("the cluster id is missing or invalid (set %s, or give --cluster): %v", clusterVariable, err)
			}
			if logins.Shown(args[0]) != args[0] {
				return cli.Usage("FILE must be a file name, but the argument is a private key: remove the secret GAVEL_KEY from this job")
			}
			line, err := client.NewJobKey(id)
			if err != nil {
				return err
			}
			// The file comes first, so that no token is used up for a key that cannot be kept.
			file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return cli.Refused(fmt.Errorf("cannot create a new file for the job's key: %w. Nothing was sent", err))
			}
			_, err = fmt.Fprintln(file, line)
			if err = errors.Join(err, file.Close()); err == nil {
				err = connect.StartJobSession(ctx, cli.NewTerminal(c), farm, args[0], line)
			}
			if err != nil {
				_ = os.Remove(args[0]) // a key without an account does no harm
			}
			return err
		}),
	}
	cli.FarmFlag(c, &farm)
	c.Flags().StringVar(&cluster, "cluster", "", "the farm's `ID` (default: $GAVEL_CLUSTER)")
	return c
}

func logoutCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "logout",
		Short: "end a CI job's key, and return its credits",
		Long: `Ends the key of gavel ci login, and returns what the job has not spent to its
payer. Without this command, that happens when the key's time is over. Builds
that are running go on.

  gavel ci logout`,
		Args: cli.Wants(),
	}, connect.Requester, connect.NoJSON, connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		_, err := f.Do(ctx, build.TypeEndJob, &build.EndJob{})
		refused, ok := errors.AsType[*api.RefusedError](err)
		if closed := ok && refused.Code == build.CodeUnknownAccount; err != nil && !closed {
			return cli.NotDone("nothing was changed", err)
		}
		call.Term.Say("the job's key has ended, and its payer has what it did not spend")
		return connect.ForgetJobLogin(call.Key)
	}))
}
