//go:build linux

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/coordinator"
	"gavel/internal/base/plural"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/internal/recovery"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// common holds the flags and the state that gavel restore and gavel cluster recover share.
type common struct {
	dir         farmdir.Dir
	key, reason string
	log         string // a newer export of the log
	asJSON      bool
	restored    bool                    // from a backup
	movedTo     string                  // the restored coordinator's address, if the backup has another
	up          *newfarm.Settings       // nil unless the farm is one of gavel up
	commands    recovery.CompareOptions // for the commands that the report prints; set by plan
}

func (o *common) flags(c *cobra.Command, dirUsage string) {
	f := c.Flags()
	connect.AddDirectoryFlag(c, (*string)(&o.dir), connect.DefaultFarm, dirUsage)
	f.StringVar(&o.key, "key", "", "the admin's key, a `FILE` or a key in a KMS (default: keys/admin in DIR, else $GAVEL_KEY)")
	f.StringVar(&o.reason, "reason", "", "why you do it, a sentence for the log")
	f.StringVar(&o.log, "log", "", "audit the newer export of the log in `DIR`, and list the lost changes to repeat")
	f.BoolVar(&o.asJSON, "json", false, "print JSON")
}

func (o *common) check() error {
	if !build.ValidReason(o.reason) {
		return cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
	}
	if o.log == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Join(o.log, tlog.CheckpointPath)); err != nil {
		return cli.Usage("--log takes a directory that gavel audit export wrote: %v", err)
	}
	return nil
}

// plan loads the admin's key, and returns a recovery plan signed with it. With --log, the plan lists the lost changes.
func (o *common) plan(ctx context.Context, s *recovery.Survivor) (*recovery.Plan, error) {
	named := o.key
	if _, err := os.Stat(o.dir.Key(farmdir.KeyAdmin)); named == "" && err == nil {
		named = o.dir.Key(farmdir.KeyAdmin)
	}
	if named = cmp.Or(named, os.Getenv(logins.KeyVariable)); named == "" {
		return nil, fmt.Errorf("%s. Give it with --key or in %s", s.NeededKey(), logins.KeyVariable)
	}
	admin, err := logins.LoadKey(ctx, named)
	if err != nil {
		return nil, err
	}
	p, err := s.Plan(admin, o.reason)
	if err != nil {
		return nil, err
	}
	o.commands = o.logOptions(named)
	if o.log != "" {
		if err := p.CompareWithLog(ctx, o.commands); err != nil {
			return nil, fmt.Errorf("%w. Give another export, or leave out --log", err)
		}
		o.commands.Key = p.Log.AdminKey
	}
	return p, p.HoldKeysIfUnsure(admin, time.Now())
}

// logOptions returns the options for commands that run in this working directory, with the given admin's key.
func (o *common) logOptions(key string) recovery.CompareOptions {
	options := recovery.CompareOptions{
		Export: o.log, Recoveries: recoveryids.Accepted(), Now: time.Now(),
		KeyDirs: []string{"."}, NewKeyDir: string(o.dir),
	}
	if logins.Shown(key) == key { // a key that is given as a line is secret, and commands find it in $GAVEL_KEY
		options.Key = key
		options.KeyDirs = append(options.KeyDirs, filepath.Dir(key))
	}
	if _, err := o.dir.Read(); err == nil { // the directory of --config may not be a farm's
		options.Farm = string(o.dir)
	}
	if keys := filepath.Dir(o.dir.Key(farmdir.KeyAdmin)); isDir(keys) {
		options.NewKeyDir = keys
		options.KeyDirs = append(options.KeyDirs, keys)
	}
	return options
}

// write applies a recovery plan. It also marks the recovery as accepted in the farm's directory and for its own
// workers. In a farm of gavel up it marks the other coordinators as removed, so that they are not started again.
func (o *common) write(p *recovery.Plan) error {
	if err := p.Write(); err != nil {
		return err
	}
	err := recoveryids.Accept(string(o.dir), p.Recovery)
	for i := 1; o.up != nil && i <= o.up.Workers; i++ {
		err = errors.Join(err, recoveryids.Accept(o.dir.Node(newfarm.WorkerName(i)), p.Recovery))
	}
	for i := 1; o.up != nil && i <= o.up.Coordinators; i++ {
		if name := newfarm.CoordinatorName(i); name != p.Coordinator {
			err = errors.Join(err, coordinator.MarkRemoved(o.dir.Node(name)))
		}
	}
	if err != nil {
		return fmt.Errorf("recovery %s is written, but updating the farm's directory failed: %w", p.ID, err)
	}
	return nil
}

// report prints which history the recovery kept, and the admin's next steps. A report without an id comes from
// --dry-run.
func (o *common) report(term *cli.Terminal, r *recovery.Report) error {
	if o.asJSON {
		return term.JSON(r)
	}
	if r.ID != "" {
		term.Print("recovery %s", r.ID)
	}
	former := cmp.Or(strings.Join(slices.Sorted(slices.Values(r.Former)), ", "), "none")
	if o.restored { // the new coordinator has the name of a former one
		term.Print("the farm is restored in %s. Its only coordinator is new, has new keys, and is called %s", o.dir, r.Coordinator)
		term.Print("the coordinators that the backup names count no more, whatever their names: %s", former)
	} else {
		term.Print("%s goes on alone, with a new group key. Former coordinators, whose keys count no more: %s", r.Coordinator, former)
	}
	term.Print("kept: the log up to entry %d, with the first %s", r.Entry, plural.Of(r.Builds, "build", "builds"))
	term.Print("may be lost: all that the farm did after %s", r.Kept.Format(time.RFC3339))
	term.Print("builds that were running, and end at nobody's cost: %d", len(r.Stranded))
	printAccess(term, &r.Access)
	printLost(term, r)
	if r.ID == "" {
		term.Say("nothing was changed, because of --dry-run")
		return nil
	}
	accept := "gavel cluster accept " + r.ID
	if o.up == nil { // write has marked the other coordinators of a trial farm
		accept += " --cluster " + r.Cluster
	}
	term.Say("give the id to all workers, users and auditors: %s", accept)
	if o.up == nil {
		term.Say("on the farm's other machines, run that line as the user of gavel up, and before it. Their former coordinators then stay down")
		term.Say("%s", farmdir.UnderSystemd)
	}
	term.Say("start the farm with: %s", o.dir.Start())
	if r.KeysHeld {
		term.Say("only the admin's key works at first, because the backup may have keys that were revoked or removed later")
		term.Say("repeat the lost changes, and read who is left: %s", o.commands.AsAdmin("account", "admit"))
		term.Say("then let them in: %s", o.commands.AsAdmin("account", "admit", "--confirm"))
		term.Say("workers wait until then, so give a gavel challenge only afterwards")
	}
	term.Say("then see if the transparency log waits for a lost blob: %s", o.commands.AsAdmin("cluster", "status", "--check"))
	if o.movedTo != "" {
		term.Say("the farm has a new address. After accepting the id, each other machine follows in the same place with: gavel up --join %s", o.movedTo)
		term.Say("users who have logged in follow with: gavel login %s", o.movedTo)
	}
	term.Say("never start the former coordinators from their old directories")
	if r.Bucket {
		term.Say("this farm removes no expired file from the bucket. When the former coordinators have stopped for good, run `gavel store gc --claim` with the admin's key")
	}
	if o.restored {
		term.Say("if this restore is only for practice, the real farm goes on: accept the id nowhere, and claim no bucket")
	}
	if r.Treasurer {
		term.Say("transfers and payouts wait until the treasurer has run gavel treasurer reconcile")
	}
	return nil
}

// recoverCommand returns the command gavel cluster recover.
func recoverCommand() *cobra.Command {
	var o common
	var config string
	var dry bool
	c := &cobra.Command{
		Use:   "recover [NAME]",
		Short: "let one coordinator go on after a majority is lost for good",
		Long: `Lets one coordinator go on alone, after a majority is lost for good. Stop all
coordinators that are left, and run this on the machine of one. It needs the
admin's key.

  gavel cluster recover --farm farm --key admin --reason "two disks lost"
  gavel coordinator --config farm/coordinator.json
  gavel cluster accept ID  # on each worker, and for each user

What only the lost coordinators knew is lost. If several are left, take the one
for which --dry-run shows the highest entry. Builds that were running end at
nobody's cost. The recovery makes a new group key and stands in the log. Clients,
workers and audits refuse the farm until they have the id that this prints.

The command lists whom the farm lets in. With --log it audits a newer copy from
gavel audit export, and prints the commands that repeat the lost removals, changes
of keys and withdrawals.

Then let new coordinators join (gavel cluster invite). In a farm of gavel up, NAME
says which coordinator goes on.`,
		Args: cobra.MaximumNArgs(1),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if err := o.check(); err != nil {
				return err
			}
			if config != "" && !connect.FarmGiven(c) {
				o.dir = farmdir.Dir(filepath.Dir(config))
			}
			s, err := o.openSurvivor(ctx, config, strings.Join(args, ""))
			if err != nil {
				return cli.Refused(fmt.Errorf("nothing was changed: %w", err))
			}
			defer s.Close()
			if names := answering(ctx, s); len(names) > 0 && !dry {
				return cli.Refused(fmt.Errorf("nothing was changed, because these coordinators still answer: %s. If a majority is running, use gavel cluster remove. Otherwise stop these coordinators first", strings.Join(names, ", ")))
			}
			p, err := o.plan(ctx, s)
			if err = cmp.Or(ctx.Err(), err); err != nil {
				return cli.Refused(fmt.Errorf("nothing was changed: %w", err))
			}
			if dry {
				p.ID = ""
			} else if err := o.write(p); err != nil {
				return err
			}
			return o.report(cli.NewTerminal(c), &p.Report)
		}),
	}
	o.flags(c, "the `DIR` of gavel cluster init, cluster join or up")
	c.Flags().StringVar(&config, "config", "", "the coordinator's configuration `FILE`, if it is not where those commands put it")
	c.Flags().BoolVar(&dry, "dry-run", false, "say what would be kept, and change nothing")
	return c
}

func (o *common) openSurvivor(ctx context.Context, config, name string) (_ *recovery.Survivor, err error) {
	if o.up, err = newfarm.ReadSettings(o.dir); err != nil {
		return nil, err
	}
	switch {
	case config != "":
	case o.up == nil:
		config = (&newfarm.Machine{Dir: o.dir}).ConfigFile()
	case name == "":
		return nil, fmt.Errorf("the coordinator's name is missing: say which coordinator in %s will continue the farm, such as %s", o.dir, newfarm.CoordinatorName(1))
	default:
		config = filepath.Join(o.dir.Node(name), newfarm.ConfigName(name))
	}
	c, err := coordinator.LoadConfig(config)
	if err != nil {
		return nil, err
	}
	if name != "" && name != c.Name {
		return nil, fmt.Errorf("%s is the configuration of %s, not of %s", config, c.Name, name)
	}
	if o.up != nil && !sameDir(c.Dir, o.dir.Node(c.Name)) {
		return nil, fmt.Errorf("the farm was moved, and %s still names the old path %s: run gavel up --farm %s once, then stop the farm", config, c.Dir, o.dir)
	}
	return recovery.Open(ctx, &c)
}

func sameDir(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// answerTimeout is how long to wait for a coordinator that accepts connections to identify its farm.
const answerTimeout = 30 * time.Second

// answering returns the names of the other coordinators that still answer for this farm at their addresses.
func answering(ctx context.Context, s *recovery.Survivor) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	others := s.Others()
	names = make([]string, len(others))
	var asking sync.WaitGroup
	for i, m := range others {
		asking.Go(func() {
			conn, err := (&net.Dialer{Timeout: client.ReachTimeout}).DialContext(ctx, "tcp", m.Addresses.API)
			if err != nil {
				return
			}
			_ = conn.Close() // nothing was sent
			c, err := api.Dial(ctx, api.Options{Endpoints: []string{m.Addresses.API}, Cluster: s.Cluster(), NoProxy: true})
			if err == nil {
				_ = c.Close() // nothing was sent but a question
			}
			if err == nil || api.Unaccepted(err) {
				names[i] = m.Name
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
