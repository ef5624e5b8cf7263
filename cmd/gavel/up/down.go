//go:build linux

package up

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/hostos"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/node/supervisor"
)

// gavel down stops a farm of gavel up. It never takes a process id from a file, because that id may belong to another
// process by now. It signals only the process that holds the farm's lock.

const (
	// maxWait limits how long gavel down waits for the farm to stop. gavel up kills its nodes after 5 s, but a node may
	// hang in a write to its disk.
	maxWait = time.Minute
	// pollEvery is the interval at which gavel down checks whether the farm's processes have ended.
	pollEvery = 20 * time.Millisecond
)

// DownCommand returns the command gavel down.
func DownCommand() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "down",
		Short: "stop a farm that gavel up started",
		Long: `Stops the gavel up that runs a farm on this machine, and waits until all its
coordinators and workers have ended.

  gavel down

Nothing is deleted. gavel up starts the farm again, and unfinished builds then
go on.

On a seller's machine, the worker first takes no new work and ends its builds,
so that it is not fined. That can take as long as the builds' timeouts. A second
gavel down gives the builds up, and names the fine.

Exit status:
  0  the farm is stopped, or was not running
  1  the farm could not be stopped
  2  wrong usage
  4  the directory has no farm of gavel up`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			_, noNodes := os.Stat(filepath.Join(connect.DefaultFarm, farmdir.NodesLockName)) // a machine with only a worker has no farm.json
			if farmdir.Named(dir) == "" && noNodes != nil {
				return cli.Usage("the farm's directory is missing, and ./farm holds no farm: gavel down --farm D")
			}
			d, err := connect.Directory(c, dir)
			if err != nil {
				return err
			}
			return down(ctx, cli.NewTerminal(c), d)
		}),
	}
	connect.AddDirectoryFlag(c, &dir, "", "the farm's directory `D`, as for gavel up (default: $GAVEL_FARM, else ./farm)")
	return c
}

func down(ctx context.Context, term *cli.Terminal, dir farmdir.Dir) error {
	lock, nodesLock := filepath.Join(string(dir), farmdir.LockName), filepath.Join(string(dir), farmdir.NodesLockName)
	if _, err := os.Stat(nodesLock); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return refusal.NoFarm(fmt.Errorf("%s holds no farm that gavel up made: nothing was stopped", dir))
	}
	up, err := supervisor.Holder(lock)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("the farm in %s belongs to another user: run gavel down as that user", dir)
	} else if err != nil {
		return fmt.Errorf("the farm in %s was not stopped: %w", dir, err)
	}
	if up != nil {
		defer up.Release()
		if err := drainSeller(ctx, term, dir, up); err != nil {
			return err
		}
		if err := up.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return fmt.Errorf("stopping gavel up (pid %d): %w", up.Pid, err)
		}
	}
	// If gavel up was killed, its nodes may still be stopping.
	for deadline := time.Now().Add(maxWait); ; {
		nodes, err := hostos.Locked(nodesLock)
		switch {
		case err != nil:
			return fmt.Errorf("waiting for the farm's nodes: %w", err)
		case up == nil && !nodes:
			term.Say("The farm in %s is not running.", dir)
			return nil
		case !nodes && supervisor.Ended(up):
			term.Say("Stopped the farm in %s.", dir)
			return nil
		case time.Now().After(deadline):
			return fmt.Errorf("the farm in %s is still running after %v. %s lists the pids of its nodes", dir, maxWait, dir.File())
		case !retry.Pause(ctx, pollEvery):
			return ctx.Err()
		}
	}
}
