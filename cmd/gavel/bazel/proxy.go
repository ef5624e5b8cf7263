// Package bazel has the commands for people whose builds are made of many small actions, as
// Bazel's are: one that lets Bazel build on a farm, and one that lists what does not reproduce.
// It submits nothing itself; package api/execution does. It keeps nothing between two runs.
package bazel

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/secure"
	"gavel/cmd/gavel/cli"
	"gavel/internal/localuser"
	"gavel/raftfsm/build"
)

// proxyFlags are the flags of proxy.
type proxyFlags struct {
	farm, key, listen, pool, verify string
	validators                      uint32
	maxPrice, budget, total         cli.Credits
	lasts                           time.Duration
	onlyMe                          bool
}

// ProxyCommand makes gavel proxy.
func ProxyCommand() *cobra.Command {
	f := proxyFlags{maxPrice: cli.Credits{Value: client.DefaultMaxPrice}}
	c := &cobra.Command{
		Use:   "proxy",
		Short: "let Bazel build on a farm, with your key",
		Long: `Speaks the Remote Execution API to programs of this machine, such as Bazel, and
has the farm build what they ask for. It runs until you stop it.

  gavel proxy --farm farm --total 50 &
  bazel build --remote_executor=grpc://127.0.0.1:8980 //...

Each action is submitted with your key, under one order: the flags below say in
which pool, how often it is built again, and what it may cost. What the actions
cost together never exceeds --total. After --for the order expires.

Results that were verified are kept, and are taken again for the same action. An
action whose results differ gives a result all the same: gavel flaky lists them.

Whoever reaches the proxy builds with your key. On a machine that you share, add
--only-me: it then serves only you and root.

On the machine of a private farm Bazel needs no proxy. Give it the address that
gavel up prints.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			return proxy(ctx, cli.NewTerminal(c), &f)
		}),
	}
	flags := c.Flags()
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8980", "`HOST:PORT` for Bazel; whoever reaches it builds with your key")
	flags.BoolVar(&f.onlyMe, "only-me", false, "refuse the other users of this machine, who could otherwise build with your key")
	flags.StringVar(&f.pool, "pool", "", "the pool that builds (default: the farm's first pool)")
	flags.Uint32Var(&f.validators, "validators", client.DefaultValidators, "how many other machines build an action again")
	flags.StringVar(&f.verify, "verify", "100%", "the chance that other machines build an action again, such as 5%")
	flags.Var(&f.maxPrice, "max-price", "the most that the winner of an action is paid, in credits")
	flags.Var(&f.budget, "budget", "the most that one action costs, in credits (default: --max-price and all fees)")
	flags.Var(&f.total, "total", "the most that all actions cost together, in credits (default: no limit)")
	flags.DurationVar(&f.lasts, "for", 12*time.Hour, "how long the order is valid")
	return c
}

// order returns what each action is submitted under.
func (f *proxyFlags) order() (o client.Order, err error) {
	o = client.Order{Pool: f.pool, Validators: f.validators, MaxPrice: f.maxPrice.Asked(), Budget: f.budget.Asked()}
	if o.SamplePPM, err = cli.ParsePercent(f.verify); err != nil {
		return o, err
	}
	if f.lasts <= 0 {
		return o, cli.Usage("--for %v: want a time above 0, such as 8h", f.lasts)
	}
	return o, nil
}

// feasible returns an error if no action at all can be built under the order.
func (f *proxyFlags) feasible(ctx context.Context, farm *client.Farm, terms func(*gavelv1.InfoResponse, *action.Action) (*build.Terms, error)) error {
	info, err := farm.Info(ctx)
	if err != nil {
		return cli.Refused(err)
	}
	t, err := terms(info, &action.Action{Root: "host", TimeoutMillis: action.ForeignTimeout})
	if err != nil {
		return cli.Refused(err)
	}
	if most := t.Budget + t.Priority; f.total.Given && most > f.total.Value {
		return cli.Usage("--total %v is too little for one action, which may cost %v: give more, or a smaller --max-price or --budget", f.total.Value, most)
	}
	return nil
}

// again returns the flags that another command needs for the same farm and key, with a space before
// each.
func again(farm, key string) (flags string) {
	if farm != "" {
		flags += " --farm " + shellquote.Join(farm)
	}
	if key != "" {
		flags += " --key " + shellquote.Join(access.Shown(key))
	}
	return flags
}

func proxy(ctx context.Context, term *cli.Terminal, f *proxyFlags) error {
	order, err := f.order()
	if err != nil {
		return err
	}
	farm, err := client.ConnectKey(ctx, f.farm, f.key)
	if err != nil {
		return err
	}
	defer farm.Close()
	logKey, err := farm.LogKey()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return cli.Refused(fmt.Errorf("listening for Bazel: %w. Give another address with --listen", err))
	}
	until := time.Now().Add(f.lasts)
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		o := order
		o.Action = *a
		t, _, err := o.Terms(info, logKey.Public())
		return t, err
	}
	if err := f.feasible(ctx, farm, terms); err != nil {
		return err
	}
	pages, err := farm.Pages(ctx)
	if err != nil {
		return err
	}
	notes := execution.NewNotes(func(ctx context.Context, n *gavelv1.InvocationNotes) error {
		_, err := gavelv1.NewInvocationsClient(farm.CASConn()).Note(ctx, n)
		return err
	})
	s, err := execution.New(ctx, execution.Config{
		Farm: farm.Client, Terms: terms, Total: f.total.Value, LogKey: logKey, Until: until, Notes: notes, Pages: pages,
		Flags: again(f.farm, f.key), Log: slog.New(slog.NewTextHandler(term.Err, nil)),
	})
	if err != nil {
		return err
	}
	defer s.Close()
	options := []grpc.ServerOption{grpc.MaxRecvMsgSize(api.MaxMessageBytes), grpc.MaxSendMsgSize(api.MaxAnswerBytes)}
	if !secure.Loopback(listener.Addr().String()) && !f.onlyMe {
		term.Say("whoever reaches %s builds with your key, and can read what it has built", listener.Addr())
	}
	options = append(options, tellUsersApart(localuser.Of, f.onlyMe)...)
	g := grpc.NewServer(append(options, execution.Guard()...)...)
	execution.NewProxy(farm.CASConn(), s).Register(g)
	stop := context.AfterFunc(ctx, g.Stop)
	defer stop()
	term.Say("the order is valid until %s", until.Format(time.DateTime))
	if pages != "" {
		term.Say("Bazel prints a link to each run if you add --bes_backend=grpc://%s --bes_results_url=%s/bazel/", listener.Addr(), pages)
	}
	term.Print("ready %s", listener.Addr())
	if err := g.Serve(listener); err != nil && ctx.Err() == nil {
		return fmt.Errorf("serving Bazel: %w", err)
	}
	return nil
}
