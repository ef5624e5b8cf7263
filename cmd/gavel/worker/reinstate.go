package worker

import (
	"context"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display/words"
)

func reinstateCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "reinstate NAME",
		Short: "let a suspended worker take work again",
		Long: `Ends the suspension of a worker, and clears its penalty points. A private pool
suspends a worker that is found guilty of a wrong result, or that is outvoted
again and again. It then works only where a verdict needs it.

  gavel worker reinstate worker-3 --farm farm

Find the cause first: gavel worker list names the last such build, and gavel diff
shows how its results differ. A worker with other tools than the rest is outvoted
too: to upgrade the machines' own tools, drain all workers first.

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: cli.Wants("NAME"),
	}, connect.Admin, connect.NoJSON, connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		if err := f.Reinstate(ctx, call.Args[0]); err != nil {
			return cli.NotDone("nothing was changed", err)
		}
		call.Term.Say("%s may take work, and its penalty points are cleared", cli.Visible(call.Args[0]))
		return nil
	}))
}

// saySuspended prints why each suspended worker gets no work, and the command that reinstates it. It also names each
// worker that gave Bazel a result before verification (a direct answer), and whose result the validators then
// contradicted.
func saySuspended(term *cli.Terminal, workers []*client.Worker) {
	for _, w := range workers {
		if w.OutvotedShifts > 0 && w.State != client.WorkerRemoved {
			term.Say("%s gave direct answers that were outvoted in %s, last in %.12s. An action that writes the date also causes this. The admin clears the record with: gavel worker reinstate %[1]s",
				cli.Visible(w.Name), words.Count(w.OutvotedShifts, "build"), w.LastOutvotedShift)
		}
		if w.Suspended && w.State != client.WorkerRemoved {
			term.Say("%s is suspended for wrong results, last in build %.12s. It works only where a verdict needs it. Other tools than the rest, as during an upgrade, also cause this, and so does another number of processors in a build without --cpus: gavel diff, with the key that submitted the build, shows how the results differ. The admin lets it back with: %s",
				cli.Visible(w.Name), w.PenaltyBuild, cli.Visible(w.Reinstate))
		}
	}
}
