package worker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display/words"
)

// noKind is the argument with which gavel worker kind removes a worker's kind. A kind is the admin's name for a
// worker's hardware and kernel.
const noKind = "none"

func kindCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "kind WORKER... KIND",
		Short: "say what kind of machine workers are",
		Long: `Says what kind of machine workers are. Give one kind to machines that a build
cannot tell apart: the same processor, kernel and sandbox. Before a worker loses
stake for an odd result, other machines of its kind build too. If they confirm
the result, the build is environment-dependent and the worker loses nothing.

  gavel worker kind worker-1 worker-2 worker-3 epyc --farm farm
  gavel worker kind worker-3 none --farm farm

A kind needs more than twice as many operators as are assumed to collude: by
default more than half of its pool's. A smaller kind takes no staked work, and
this command says so. Workers without a kind take all work and get no second
panel. In a private pool a kind of any size takes work.

gavel platform set sends actions with a platform property to one kind.

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: func(c *cobra.Command, args []string) error {
			return cli.Wants("WORKER", "KIND")(c, args[:min(2, len(args))])
		},
	}, connect.Admin, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		names, kind := call.Args[:len(call.Args)-1], call.Args[len(call.Args)-1]
		if err := cli.CheckName("a kind", kind); err != nil {
			return err
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		return setKind(ctx, f, call.Term, names, kind)
	})
}

func setKind(ctx context.Context, f *client.Farm, term *cli.Terminal, names []string, kind string) error {
	workers, err := f.Workers(ctx)
	if err != nil {
		return err
	}
	done := "kind " + kind
	if kind == noKind {
		kind, done = "", "no kind"
	}
	if slices.ContainsFunc(workers, func(w *client.Worker) bool { return w.Name == kind }) {
		return cli.Usage("%s is a worker's name, not a kind: give the kind as the last argument", kind)
	}
	if err := f.SetKind(ctx, kind, names...); err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	term.Say("%s: %s", strings.Join(names, ", "), done)
	if workers, err = f.Workers(ctx); err != nil {
		return err
	}
	saySmallKinds(term, workers)
	return nil
}

// saySmallKinds prints each kind of worker hardware that has too few operators or machines in a pool to take builds
// with a stake.
func saySmallKinds(term *cli.Terminal, workers []*client.Worker) {
	var lines []string
	for _, w := range workers {
		for _, s := range w.KindTooSmall {
			lines = append(lines, fmt.Sprintf("Kind %s takes no staked work in pool %s: it has %s and needs %d",
				w.Kind, s.Pool, words.Count(int(s.Domains), s.Domain), s.Needed))
		}
	}
	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		term.Say("%s", cli.Visible(line))
	}
}
