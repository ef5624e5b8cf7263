//go:build linux

package worker

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/market"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
	"gavel/internal/base/recoveryids"
	"gavel/internal/display"
	"gavel/internal/farmdir"
	"gavel/internal/installedtools"
	"gavel/internal/logins"
	"gavel/internal/node/diskbudget"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/internal/protocol/hostid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/sandbox/native"
	"gavel/verify/keys"
	"gavel/worker"
	"gavel/worker/engine"
)

// keyName is the name of the key file in a worker's directory.
const keyName = "key"

// diskShare is the default store_size of a joining worker.
const diskShare = "50%"

// newcomer is a worker that joins.
type newcomer struct {
	dir, name, machine string
	storeSize          string
	sandbox            string // "" for native
	price              cli.Credits
	rate, stake        escrow.Credits // of gavel up; 0 for the default rate, and for no stake
	runs               bool           // this process goes on as the worker, or starts it
	foretells          bool           // it says which builds the machine will get, although it runs
	direct             bool           // it uses no HTTP proxy
}

// joinCommand returns the command gavel worker join.
func joinCommand() *cobra.Command {
	var n newcomer
	c := &cobra.Command{
		Use:   "join INVITATION",
		Short: "make this machine a worker of a farm",
		Long: `Makes this machine a worker of a farm. The farm's admin gets the whole line from
gavel cluster invite --worker.

  gavel worker join INVITATION --dir worker
  gavel worker --config worker/worker.json

The first command makes the worker's key, has the farm admit it, writes
worker.json and exits. It talks only to the farm whose id is in the invitation,
and so does the worker. If it was interrupted, run it again. It never changes a
worker.json that exists; docs/spec/CONFIGURATION.md lists its keys.
A new one has a slot for each core of this machine that has 2 GiB of memory.

With --sandbox docker the worker runs builds in containers of this machine's
Docker engine. It needs root for both commands, as oci does, and gets only the
builds that have an image.

gavel worker --join-file does both steps in one, for containers.

The workers of one computer join as one machine, also from containers, so they
never validate each other. Only on a trial farm is each worker a machine.`,
		Args: cli.WantsInvitation,
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			v, err := invitation.Parse(args[0], escrow.Worker)
			if err != nil {
				return cli.Refused(err)
			}
			if err := n.check(); err != nil {
				return err
			}
			return n.join(ctx, cli.NewTerminal(c), v)
		}),
	}
	f := c.Flags()
	f.StringVar(&n.dir, "dir", "gavel-worker", "the worker's own `DIR`, for its key, configuration and caches")
	f.StringVar(&n.name, "name", "", "the worker's `NAME` (default: this machine's, with a part of the key's id)")
	f.StringVar(&n.machine, "machine", "", "the machine's `NAME`; workers with the same name never validate each other (default: one name for each computer)")
	f.StringVar(&n.storeSize, "store-size", "", "the `SIZE` of the worker's caches and images together, such as 100GB (default "+diskShare+" of its disk)")
	f.StringVar(&n.sandbox, "sandbox", "", "the `KIND` of sandbox: native, or as root docker or oci (default native)")
	f.Var(&n.price, "price", "a flat price for every build of a lease or a batch pool, in credits (default: a rate of 0.015 for each core-second)")
	return c
}

func (n *newcomer) check() error {
	if err := cli.CheckName("a worker", n.name); err != nil && n.name != "" {
		return err
	}
	if err := cli.CheckName("a machine", n.machine); err != nil && n.machine != "" {
		return err
	}
	if err := n.checkSandbox(os.Geteuid()); err != nil {
		return err
	}
	return buildterms.CheckAmount("price", n.price.Value, 0, client.MaxAmount)
}

// join makes this machine a worker of the farm that issued the invitation. It writes the key before it sends it to the
// farm, and writes the configuration last, so that a second run can continue an interrupted one.
func (n *newcomer) join(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	if _, err := diskbudget.ParseSize(n.storeSize); err != nil {
		return cli.Usage("--store-size: %v", err)
	}
	if err := dataformat.Check(dataformat.Worker(n.dir)...); err != nil {
		return err
	}
	path, cluster := filepath.Join(n.dir, ConfigName), hex.EncodeToString(v.Cluster[:])
	old, err := worker.ReadConfig(path)
	joined := err == nil
	switch {
	case !joined && !errors.Is(err, fs.ErrNotExist):
		return cli.Refused(err)
	case joined && old.Cluster != cluster:
		return cli.Refused(fmt.Errorf("%s belongs to a worker of another farm: nothing was done. Name another directory with --dir", n.dir))
	}
	if err := engine.CheckPrivate(cmp.Or(n.sandbox, old.Sandbox), []string{n.dir}, old.KeyFile); err != nil {
		return cli.Refused(fmt.Errorf("nothing was sent, because %w", err))
	}
	keyFile := cmp.Or(old.KeyFile, filepath.Join(n.dir, keyName))
	key, err := n.key(ctx, keyFile, joined)
	if err != nil {
		return cli.Refused(fmt.Errorf("the worker's key: %w. Nothing was sent", err))
	}
	c := worker.Config{
		Name: cmp.Or(n.name, old.Name, defaultName(key.ID)), Dir: ".", KeyFile: keyName,
		Endpoints: v.Addresses, Cluster: cluster, Pool: v.Pool, Operator: v.Operator, Sandbox: n.sandbox, Slots: machineSlots(), StoreSize: cmp.Or(n.storeSize, diskShare),
	}
	if err := recoveryids.Accept(n.dir, v.Recovery); err != nil {
		return err
	}
	f, err := client.ConnectAt(ctx, &logins.Place{Addresses: v.Addresses, Cluster: v.Cluster, Recoveries: [][32]byte{v.Recovery}, NoProxy: n.direct}, keyFile)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Info(ctx)
	if err != nil {
		return cli.NotDone("the worker has not joined", err)
	}
	host, _ := hostid.Read(v.Cluster) // the running worker warns
	self, err := f.Farm().Self(ctx, &gavelv1.SelfRequest{Operator: v.Operator, Host: uint64(host)})
	lost := joined && err == nil && !self.Known // without an answer, the join says what is wrong
	c.Machine = cmp.Or(n.machine, old.Machine, defaultMachine(&c, host, self, info.Simulated))
	if !joined {
		advice, refused := display.Misfit(info, v.Pool, v.Operator, runtime.GOOS+"/"+runtime.GOARCH)
		if refused {
			return cli.Refused(fmt.Errorf("the worker has not joined: %s", advice))
		} else if advice != "" {
			term.Say("warning: %s", advice)
		}
	}
	private, err := f.JoinWorker(ctx, v, c.Name, c.Machine)
	if refused, ok := errors.AsType[*api.RefusedError](err); ok && refused.Code == build.CodeNotAllowed { // the farm advises a new invitation, which is for a coordinator by default
		err = fmt.Errorf("%w. An invitation for a worker needs --worker --operator %s", refusal.Plain(err), v.Operator)
	}
	if err != nil {
		return cli.NotDone("the worker has not joined", err)
	}
	if joined && n.runs {
		return nil
	} else if lost {
		term.Say("%s has joined again. The farm had no account of it, as after a restore from an older backup, so its former stake and credits are gone. A treasurer books its lost deposits and payouts", c.Name)
	} else if joined {
		term.Say("%s has joined before, and nothing was changed. Another worker needs another --dir", c.Name)
	} else {
		if !private && n.price.Given {
			c.Price = new(worker.Amount(n.price.Value))
			term.Say("--price does not count in a pool that pays by time, such as a spot pool. There %s asks %s credits a core-second, unless you give gavel worker a --rate", c.Name, buildsize.DefaultRate)
		} else if !private {
			c.Rate = new(worker.Amount(cmp.Or(n.rate, buildsize.DefaultRate)))
		} else if n.price.Given {
			term.Say("pool %s is private, so --price has no effect", v.Pool)
		} else if n.rate > 0 {
			term.Say("pool %s is private, so --rate has no effect", v.Pool)
		}
		if !private && v.Stake == 0 {
			c.Stake = worker.Amount(n.stake)
		}
		if err := farmdir.WriteJSON(path, c); err != nil {
			return fmt.Errorf("%s has joined, but its configuration could not be written: %w. Run this command again", c.Name, err)
		}
		term.Say("%s has joined farm %x, in pool %s under operator %s", c.Name, v.Cluster[:4], v.Pool, v.Operator)
		if warning := c.MemoryWarning(); warning != "" && !private {
			term.Say("warning: %s", warning)
		}
		if v.Stake > 0 {
			term.Say("its stake of %s credits is a loan, which its earnings repay", v.Stake)
		} else if !private && c.Stake == 0 {
			term.Say("it has no stake, so it gets no work yet. When it runs and a deposit or a transfer has given it credits: gavel worker stake %s 100 --farm %s", c.Name, shellquote.Join(filepath.Dir(path)))
		}
	}
	if !n.runs || n.foretells {
		c.Sandbox = cmp.Or(old.Sandbox, c.Sandbox, engine.Native)
		if engine.ShowsTools(c.Sandbox) {
			printExpectedWork(ctx, term, f, &c)
		} else {
			foretellContainers(ctx, term, f, &c)
		}
	}
	if !n.runs {
		term.Say("start it with: gavel worker --config %s", shellquote.Join(path))
	}
	return nil
}

// printExpectedWork prints which builds this machine will get. It ignores errors, because the worker has already joined.
func printExpectedWork(ctx context.Context, term *cli.Terminal, f *client.Farm, c *worker.Config) {
	id, err := f.Account(ctx)
	if err != nil {
		return
	}
	class, err := engine.Fingerprint(ctx, engine.Native, true)
	if err != nil {
		return
	}
	line, _ := installedtools.Foretell(ctx, f, client.Worker{ID: hex.EncodeToString(id[:]), Pool: c.Pool, Operator: c.Operator, Machine: c.Machine, Class: class})
	self := &client.Worker{Name: "as this user, " + c.Name, Pool: c.Pool, Operator: c.Operator, Class: class, Platforms: []string{build.PlatformHost, build.PlatformImages}}
	if given, err := native.Profiles(); err == nil {
		self = market.ForetellLeftOut(ctx, f, *self, display.SandboxOf(sandbox.Description{Profiles: given}, ""))
	}
	if line != "" && len(self.LeftOut) == 0 { // the line would promise builds that it does not get
		term.Say("%s", line)
	}
	market.SayLeftOut(term, []*client.Worker{self})
}

// key opens the worker's key. It makes one for a worker that has not joined yet.
func (n *newcomer) key(ctx context.Context, path string, joined bool) (*keys.Signer, error) {
	if _, err := os.Stat(path); joined || !errors.Is(err, fs.ErrNotExist) {
		return keys.Load(ctx, path)
	}
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return nil, err
	}
	if err := errors.Join(dataformat.Mark(n.dir), protecteddirs.HideFromGit(n.dir)); err != nil {
		return nil, err
	}
	return keys.Create(path, keys.Ed25519)
}

// defaultMachine returns the machine of a worker whose owner has named none. On a real farm all workers of a computer
// get the same machine, so that they never validate each other. On a trial farm each worker plays a machine.
func defaultMachine(c *worker.Config, host build.Host, self *gavelv1.SelfResponse, trial bool) string {
	switch {
	case self.GetKnown(): // the key has joined before. Earlier releases do not answer, and took the worker's name
		return cmp.Or(self.Machine, c.Name)
	case trial || host == 0:
		return c.Name
	}
	return cmp.Or(self.GetMachine(), hostid.Machine(host, c.Operator))
}

// defaultName returns a worker name made of the host name and a part of the key's id. The key's id makes the name
// differ between machines that were cloned from one image.
func defaultName(key [32]byte) string {
	host, _ := os.Hostname() // the name is then not valid
	host, _, _ = strings.Cut(host, ".")
	if name := fmt.Sprintf("%s-%x", host, key[:3]); raftfsm.ValidName(name) {
		return name
	}
	return fmt.Sprintf("worker-%x", key[:3])
}
