package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/market"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/installedtools"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// manageCommands returns the subcommands of gavel worker that only talk to a farm, and run no worker.
func manageCommands() []*cobra.Command {
	return []*cobra.Command{listCommand(), drainCommand(), removeCommand(), stakeCommand(), unstakeCommand(), kindCommand(), reinstateCommand()}
}

func listCommand() *cobra.Command {
	var all bool
	c := connect.Command(&cobra.Command{
		Use:   "list",
		Short: "list the farm's workers and what they do",
		Long: `Lists the workers that have registered, with their operators and machines, and
what they do: idle, busy, draining (it takes no new work), absent (stopped, or
silent), sick (its disk, engine or sandbox has failed), suspended (it sent wrong
results: see gavel worker reinstate), resting (only its run hit a limit, so it
pauses) or understaked (it lacks the stake for an ordinary build of a minute:
see gavel worker stake). "1/2" means that one of its two slots is busy.
"1/8cpus" and "2048/16384MiB" are the processors and memory that its running
builds have declared, and those that it has.

The list also has each worker's sandbox profiles and release. Lines below the
list say who lacks the profile of a pool. The last column is the worker's kind
of machine, if it has one.

Who validates a build is secret until its verdict. Only the admin, the worker's
operator and the build's requester see that work here.

  gavel worker list --farm farm`,
		Args: cli.Wants(),
	}, connect.Observer, "print a list as JSON", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		workers, err := f.Workers(ctx)
		if err != nil {
			return err
		}
		shown := []*client.Worker{}
		for _, w := range workers {
			if all || w.State != client.WorkerRemoved {
				shown = append(shown, w)
			}
		}
		term := call.Term
		if call.JSON {
			return term.JSON(shown)
		}
		t := &ui.Table{Bare: true, Columns: []ui.Column{
			{Title: "worker"}, {Title: "state"}, {Title: "busy"}, {Title: "pool"}, {Title: "operator"}, {Title: "machine", Optional: true},
			{Title: "profiles", Optional: true}, {Title: "release"}, {Title: "kind"},
		}}
		withSizes := cli.IsTerminal(term.Out) // scripts count the fields, and the kind may be empty
		if withSizes {
			t.Columns = slices.Insert(t.Columns, len(t.Columns)-1, ui.Column{Title: "cpus"}, ui.Column{Title: "memory"})
		}
		for _, x := range shown {
			state := ui.Cell{Text: x.State}
			if x.Understaked && x.State == client.WorkerIdle {
				state.Text = "understaked"
			}
			if x.Sick != "" && x.Sick != display.UnknownSickPart {
				state.Text += ":" + x.Sick // one word, so that the columns stay where scripts look for them
			}
			if x.Suspended || x.Sick != "" {
				state.Colour = cli.Red
			} else if state.Text != client.WorkerIdle && x.State != client.WorkerBusy {
				state.Colour = cli.Yellow
			}
			cells := []any{x.Name, state, fmt.Sprintf("%d/%d", x.Busy, x.Slots), x.Pool, x.Operator, x.Machine, cmp.Or(strings.Join(x.Profiles, ","), "-"), cmp.Or(x.Release, "-")}
			if withSizes {
				processors, memory := sizeInUse(x)
				cells = append(cells, processors, memory)
			}
			t.Row(append(cells, x.Kind)...)
		}
		err = t.Print(term)
		if slices.ContainsFunc(shown, func(x *client.Worker) bool { return x.SeatsHidden }) {
			term.Say("This key does not see who validates the builds of others: such a worker may be listed as idle")
		}
		for _, x := range shown {
			if x.Understaked && x.State == client.WorkerIdle {
				term.Say("%s has a stake of %s credits, and an ordinary build needs %s. Its owner adds some with gavel worker stake", cli.Visible(x.Name), escrow.Credits(x.Stake), escrow.Credits(x.StakeNeeded))
			}
			if x.Sick != "" {
				term.Say("%s", sickLine(x))
			}
			if x.State == client.WorkerResting && x.RestEndsWallMillis == 0 {
				term.Say("%s takes one build at a time after its rest, because in build %.12s %s", cli.Visible(x.Name), x.RestBuild, cli.Visible(x.RestReason))
			} else if x.State == client.WorkerResting {
				term.Say("%s rests until %s, because in build %.12s %s. It comes back by itself", cli.Visible(x.Name), time.UnixMilli(x.RestEndsWallMillis).Format(time.TimeOnly), x.RestBuild, cli.Visible(x.RestReason))
			}
			if at := time.UnixMilli(x.TwinWallMillis); time.Since(at) < 24*time.Hour {
				term.Say("Two processes ran with the key of %s at %s, and the older one has ended: give each worker a key of its own", cli.Visible(x.Name), at.Format(time.DateTime))
			}
		}
		market.SayLeftOut(term, shown)
		saySuspended(term, shown)
		saySlashes(term, shown, workers, time.Now())
		saySmallKinds(term, shown)
		lines, _ := installedtools.Differences(ctx, f, shown) // the list is right without them
		for _, line := range lines {
			term.Say("%s", line)
		}
		return err
	}))
	c.Flags().BoolVar(&all, "all", false, "also list removed workers")
	return c
}

// sizeInUse formats how much of a worker's processors and memory is in use. A size that the worker has not stated is "-".
func sizeInUse(w *client.Worker) (processors, memory string) {
	processors, memory = "-", "-"
	if w.CPUMillis > 0 {
		processors = fmt.Sprintf("%g/%gcpus", float64(w.UsedCPUMillis)/1000, float64(w.CPUMillis)/1000)
	}
	if w.MemoryBytes > 0 {
		memory = fmt.Sprintf("%d/%dMiB", w.UsedMemoryBytes>>20, w.MemoryBytes>>20)
	}
	return processors, memory
}

// sickLine returns a message that explains why a sick (faulty) worker takes no work, and how it recovers.
func sickLine(w *client.Worker) string {
	return cli.Visible(fmt.Sprintf("%s is sick: %s. Its log says why. It comes back by itself after the repair", w.Name, display.Sickness(w.Sick)))
}

func drainCommand() *cobra.Command {
	var undo, detach bool
	var stake cli.Credits
	c := connect.Command(&cobra.Command{
		Use:   "drain NAME",
		Short: "let a worker end its builds and take no new ones",
		Long: `Stops new work for a worker, and waits until no build needs it any more. Then
its process can be stopped without harm to a build or to its stake. Builds that
began before may still draw it as a validator, so it waits for them too. The
worker stays drained, also after a restart, until you undo this:

  gavel worker drain worker-3 --farm farm
  gavel worker drain worker-3 --undo --farm farm

This uses the worker's key. That of a farm of gavel up is found in the farm's
directory. On a machine that ran gavel worker join, name the worker's directory.
Give the key of another worker with --key.

  gavel worker drain NAME --farm gavel-worker

The admin's key works too. Then only the admin can undo the drain.

If a pool falls below its minimum without the worker, the command first prints a
warning. It drains the worker all the same, and new builds wait for its return.`,
		Args: cli.Wants("NAME"),
	}, workerRole, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		if stake.Given && !undo {
			return cli.Usage("--stake needs --undo, because a drained worker needs no more stake")
		}
		f, w, err := connectWorker(ctx, call)
		act := build.ManageDrain
		if err != nil && !stake.Given {
			if undo {
				act = build.ManageUndrain
			}
			return manage(ctx, call.Term, call.Farm, call.Key, call.Args[0], act, !detach, err)
		} else if err != nil {
			return err
		}
		term := call.Term
		if undo {
			if err := undrainAndStake(ctx, f, w, stake); err != nil {
				return err
			}
			if err := markRemoved(call.Farm, call.Key, w.Name, false); err != nil {
				term.Say("warning: gavel up may not start %s: %v", w.Name, err)
			}
			if w.Sick != "" {
				term.Say("%s is not drained, but takes no work yet. %s", w.Name, sickLine(w))
				return nil
			}
			term.Say("%s takes work again", w.Name)
			return nil
		}
		if err := drainItself(ctx, f, term, w); err != nil {
			return err
		}
		if w.Sick != "" && len(w.Platforms) == 0 {
			term.Say("%s is sick and offers no platform. Until it recovers, only gavel worker list --all shows it, and the drain cannot be undone", w.Name)
		}
		if detach {
			term.Say("%s takes no new work", w.Name)
			return nil
		}
		if err := awaitIdle(ctx, f, term, w); err != nil {
			return err
		}
		term.Say("No build needs %s any more%s", w.Name, howToStop(f, w))
		return nil
	})
	c.Flags().BoolVar(&undo, "undo", false, "let it take work again")
	c.Flags().Var(&stake, "stake", "with --undo: the stake that it puts up anew, in credits, if it was removed")
	c.Flags().BoolVar(&detach, "detach", false, "do not wait until its builds have ended")
	return c
}

// drainItself makes the worker w take no new work. f must be connected with that worker's own key.
func drainItself(ctx context.Context, f *client.Farm, term *cli.Terminal, w *client.Worker) error {
	id, err := f.Account(ctx)
	if err == nil {
		market.WarnOfDeparture(ctx, f, term, w.Name, build.Departure{Worker: id})
		err = f.Drain(ctx, w, true)
	}
	if err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	return nil
}

// undrainAndStake lets a drained worker take work again, and then adds the stake if one is given. The stake comes
// second so that no credits have moved if the farm refuses to undrain the worker. The user can then safely repeat the
// command.
func undrainAndStake(ctx context.Context, f interface {
	Drain(ctx context.Context, w *client.Worker, drain bool) error
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
}, w *client.Worker, stake cli.Credits) error {
	if err := f.Drain(ctx, w, false); err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	if !stake.Given {
		return nil
	}
	if _, err := f.Do(ctx, build.TypeStake, &build.Stake{Amount: stake.Value}); err != nil {
		return cli.NotDone(w.Name+" takes work again, but has no new stake", err)
	}
	return nil
}

func removeCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "remove NAME",
		Short: "remove a worker from the farm, and return its stake",
		Long: `Takes a worker out of the farm for good. It takes no new work, and when no build
needs it any more, it offers nothing, and its free stake goes back to its
account.

  gavel worker remove worker-3 --farm farm

Stop its process then; gavel up no longer starts it. Its key and its account
stay, with all its credits. This uses the worker's key, and warns of a pool that
falls below its minimum, as gavel worker drain does.

If you want it back, start its process with gavel worker --config, and let it
work with a new stake:

  gavel worker drain worker-3 --undo --stake 500 --farm farm

The admin's key works too. The worker's record then expires: its
name is free at once, its process ends when no build needs it, a lent stake goes
back to the sponsor, and it can only come back with an invitation.`,
		Args: cli.Wants("NAME"),
	}, workerRole, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		f, w, err := connectWorker(ctx, call)
		if err != nil {
			return manage(ctx, call.Term, call.Farm, call.Key, call.Args[0], build.ManageRemove, true, err)
		}
		term := call.Term
		if err := drainItself(ctx, f, term, w); err != nil {
			return err
		}
		if err := awaitIdle(ctx, f, term, w); err != nil {
			return err
		}
		stake, err := f.Remove(ctx, w)
		if err != nil {
			return cli.NotDone(w.Name+" takes no new work, but was not removed", err)
		}
		if err := markRemoved(call.Farm, call.Key, w.Name, true); err != nil {
			term.Say("warning: gavel up may start %s again: %v", w.Name, err)
		}
		if stake > 0 {
			term.Say("Its stake of %s credits goes back to its account%s", stake, afterUnbonding(f))
		}
		if sponsor, loan, err := f.Loan(ctx, w.Name); err == nil && loan > 0 {
			term.Say("The first %s credits then go to %s, who lent them", loan, sponsor)
		}
		term.Say("%s is removed%s", w.Name, howToStop(f, w))
		return nil
	})
}

func awaitIdle(ctx context.Context, f *client.Farm, term *cli.Terminal, w *client.Worker) error {
	err := f.AwaitIdle(ctx, w, func(part, may int) {
		if part > 0 {
			term.Say("%s still has a part in %s", w.Name, words.Count(part, "build"))
		} else {
			term.Say("%s that began before may still draw %s as a validator", words.Count(may, "build"), w.Name)
		}
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("stopped waiting. %s takes no new work and finishes its running builds", w.Name)
	}
	return err
}

// howToStop returns advice on stopping a worker's process. It includes the process id if a gavel up on this machine
// started the worker.
func howToStop(f *client.Farm, w *client.Worker) string {
	for _, n := range f.File.Nodes {
		if n.Name == w.Name {
			return fmt.Sprintf(". To stop its process: kill %d", n.PID)
		}
	}
	return ". You can stop its process"
}

// afterUnbonding returns a phrase with the time that withdrawn stake takes to become available, or "" if the farm's
// genesis cannot be read.
func afterUnbonding(f *client.Farm) string {
	raw, err := farmdir.ReadFile(f.Dir.Genesis(), raftfsm.MaxGenesisBytes)
	if err != nil {
		return ""
	}
	genesis, err := dossier.ReadGenesis(raw)
	if err != nil {
		return ""
	}
	return " in " + words.Lasting(time.Duration(genesis.Params.UnbondMillis)*time.Millisecond) + " of farm time"
}

// workerRole is the connect.Role, with its help text for --key, of the commands that call connectWorker.
var workerRole = connect.Requester.WithKeyUsage("the worker's signing key, a `FILE` (default: that in the directory of --farm, else $GAVEL_KEY, else that of gavel login)")

// connectWorker connects as the worker that the first argument names.
func connectWorker(ctx context.Context, call *connect.Call) (*client.Farm, *client.Worker, error) {
	name := call.Args[0]
	if err := cli.CheckName("a worker", name); err != nil {
		return nil, nil, err
	}
	at, key, err := connect.LocateWorker(call.Farm, call.Key, name)
	if err != nil {
		return nil, nil, err
	}
	f, err := call.Keep(client.ConnectAt(ctx, at, key))
	if err != nil {
		return nil, nil, err
	}
	w, err := f.Itself(ctx, name)
	return f, w, err
}
