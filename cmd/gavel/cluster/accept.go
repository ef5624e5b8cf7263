package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
)

// gavel cluster accept is one of the commands that recover a farm, with backup, restore, cluster recover and keys
// vouch. None of them sends a coordinator's own keys or the admin's key anywhere, unless a flag asks for it.

// acceptCommand returns the command gavel cluster accept.
func acceptCommand() *cobra.Command {
	var dir, cluster string
	c := &cobra.Command{
		Use:   "accept ID",
		Short: "go on with a farm that was recovered or restored",
		Long: `Accepts a recovery of a farm. Clients, workers and audits refuse a recovered farm
until they have its id, because it may have lost builds, payments and revocations.

  gavel cluster accept ID                      # for this user, on this machine
  gavel cluster accept ID --farm gavel-worker  # for a worker, or for a farm

Take the id from the farm's admin, never from a server. The newest id covers the
earlier ones. Programs that run need no restart, and no farm is asked.
GAVEL_RECOVERY=ID does the same for one process, such as a CI job.

A former coordinator of the recovered farm then stays down on this machine.
--cluster, which the recovery prints, says which farm that is. Without it, that
is the farm in --farm, $GAVEL_FARM or ./farm, but never a trial farm.
If the farm has a new address, gavel up --join HOST:PORT follows it.`,
		Args: cli.Wants("ID"),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, args []string) error {
			id, err := recoveryids.Parse(args[0])
			if err != nil {
				return cli.Usage("%v", err)
			}
			if dir == "" && recoveryids.UserDir() == "" {
				return cli.Refused(errors.New("this user has no home directory: give --farm DIR, or set " + recoveryids.Variable))
			}
			if dir != "" && !isDir(dir) {
				return cli.Usage("%s is not a directory: give the directory of a worker or a farm", dir)
			}
			var recovered build.ID // zero if it is not named
			if cluster != "" {
				if recovered, err = logins.ParseCluster(cluster); err != nil {
					return cli.Usage("--cluster: %v", err)
				}
			}
			farm, err := recoveredDirectory(c, dir, recovered)
			if err != nil {
				return err
			}
			var lists []string
			if dir == "" {
				lists = append(lists, recoveryids.UserDir())
			}
			if dir == "" && cluster != "" {
				lists = append(lists, recoveryids.FarmDir(recovered))
			}
			if farm != "" {
				lists = append(lists, string(farm))
			}
			if worker := farm.Node("worker"); dir != "" && isDir(worker) { // of gavel up --join or --machines
				lists = append(lists, worker)
			}
			for _, list := range lists {
				if err := recoveryids.Accept(list, id); err != nil {
					return err
				}
			}
			term := cli.NewTerminal(c)
			term.Say("recovery %x is accepted in %s", id[:4], lists[0])
			if _, err := os.Stat(farm.Node("coordinator.json")); farm != "" && err == nil {
				_, file := recoveryids.Last(string(farm))
				term.Say("from now on the coordinator in %s starts only if it has a part in that recovery. If the recovery is another farm's, remove its id from %s", farm, file)
			}
			return nil
		}),
	}
	connect.AddDirectoryFlag(c, &dir, "", "accept it only for the worker or the farm with this `DIR`")
	c.Flags().StringVar(&cluster, "cluster", "", "the `ID` of the recovered farm, so that its former coordinator on this machine stays down")
	return c
}

// recoveredDirectory returns the directory on this machine that belongs to the recovered farm, or "". dir is the flag
// --farm. If no farm is named as recovered, it is the one that all other commands would use here.
func recoveredDirectory(c *cobra.Command, dir string, recovered build.ID) (farmdir.Dir, error) {
	found, err := connect.Directory(c, dir)
	if err != nil { // $GAVEL_FARM has an address
		found = connect.DefaultFarm
	}
	genesis, err := farmdir.ReadFile(found.Genesis(), farmdir.MaxGenesisBytes)
	if err != nil { // a worker's directory, or none
		return farmdir.Dir(dir), nil
	}
	if recovered == (build.ID{}) {
		if _, err := os.Stat(found.Settings()); err == nil { // a trial farm's recovery marks its former coordinators itself
			return farmdir.Dir(dir), nil
		}
		return found, nil
	}
	switch farm, _, err := logins.ReadGenesis(genesis); {
	case err != nil:
		return "", cli.Refused(fmt.Errorf("reading %s: %w", found.Genesis(), err))
	case farm == recovered:
		return found, nil
	case dir != "":
		return "", cli.Usage("%s belongs to another farm than %x: nothing was accepted", dir, recovered[:4])
	}
	return "", nil
}
