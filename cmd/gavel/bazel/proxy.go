package bazel

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/api/action"
	"gavel/api/client"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/grpctuning"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/logins"
	"gavel/internal/node/localuser"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/trialfarm"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/proxyserver"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// proxyAddress is where a proxy listens by default.
const proxyAddress = "127.0.0.1:8980"

// proxyFlags are the flags of gavel proxy.
type proxyFlags struct {
	OrderFlags
	listen string
	onlyMe bool
	shared bool // --only-me=false was given
	renews bool // --for was not given
}

// ProxyCommand returns the command gavel proxy.
func ProxyCommand() *cobra.Command {
	var f proxyFlags
	var c *cobra.Command
	c = connect.Command(&cobra.Command{
		Use:   "proxy",
		Short: "let Bazel build on a farm, with your key",
		Long: `Speaks the Remote Execution API to programs of this machine, such as Bazel, and
has the farm build what they ask for. It runs until you stop it, or until its
order is over. gavel bazel needs no proxy, and also checks what Bazel has built.

  gavel proxy --farm farm --total 50 &
  bazel build --remote_executor=grpc://127.0.0.1:8980 //...

Each action is submitted with your key, under one order: the flags below say in
which pool, how often it is built again, and what it may cost. What the actions
cost together never exceeds --total. Without --for the order is renewed.

The proxy ends with status 0 after --for. It ends with 2 when --total is spent,
its key or token is revoked, or its CI job has ended. With the lines of gavel
bazelrc --proxy, Bazel outlasts a restart of the proxy.

The actions go to the farm's rate pool, and cost their time. With --max-price or
--budget and without --pool they go to its default pool.

With --early Bazel gets each result before others have built it again, where a
private pool allows that. Build the files that you publish with gavel bazel.

Results that were verified are kept, and are taken again for the same action. An
action whose results differ gives a result all the same: gavel flaky lists them.

The proxy serves only you and root. With --only-me=false, whoever reaches it
builds with your key, such as Bazel in a container with another user id. Only
Linux tells who calls: elsewhere the proxy serves all users of the machine.

On the machine of a private farm Bazel needs no proxy. Give it the address that
gavel up prints.`,
		Args: cli.Wants(),
	}, connect.Requester, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		f.renews = !c.Flags().Changed("for")
		f.shared = c.Flags().Changed("only-me") && !f.onlyMe
		return proxy(ctx, call, &f)
	})
	flags := c.Flags()
	flags.StringVar(&f.listen, "listen", proxyAddress, "`HOST:PORT` for Bazel")
	flags.BoolVar(&f.onlyMe, "only-me", knowsCallers, "serve only you and root; with --only-me=false, whoever reaches the proxy builds with your key")
	f.Add(c, 12*time.Hour, "default: no limit")
	flags.Lookup("for").Usage = "how long the order is valid; with this flag the proxy then ends, and without it renews the order"
	return c
}

// checkFeasible returns an error if the flags allow no action to be built at all, for example because --total is below the
// possible cost of one action.
func (f *OrderFlags) checkFeasible(info *gavelv1.InfoResponse, terms func(*gavelv1.InfoResponse, *action.Action) (*build.Terms, error)) error {
	if f.testsOnce && !build.Rules(info.Rules).Has(build.RuleTestsOnce) {
		return cli.Refused(fmt.Errorf("--tests once needs rules version %d, but the farm uses version %d: leave the flag out, or ask the admin to switch with `gavel cluster rules newest`", build.RuleTestsOnce.Since(), max(1, info.Rules)))
	}
	t, err := terms(info, &action.Action{Root: "host", TimeoutMillis: action.ForeignTimeout})
	if err != nil {
		return cli.Refused(err)
	}
	if maximum := t.Budget + t.Priority; f.total.Given && maximum > f.total.Value {
		return cli.Usage("--total %v is too little for one action, which may cost %v: raise --total, or lower --max-price or --budget", f.total.Value, maximum)
	}
	return nil
}

// connectionFlags returns the --farm and --key flags with which another command uses the same farm and key. Each flag is preceded
// by a space.
func connectionFlags(farm, key string) (flags string) {
	if farm != "" {
		flags += " --farm " + shellquote.Join(farm)
	}
	if key != "" {
		flags += " --key " + shellquote.Join(logins.Shown(key))
	}
	return flags
}

func proxy(ctx context.Context, call *connect.Call, f *proxyFlags) error {
	order, err := f.Order()
	if err != nil {
		return err
	}
	if err := f.checkAddress(); err != nil {
		return err
	}
	farm, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	info, err := farm.Info(ctx)
	if err != nil {
		return err
	}
	if !f.onlyMe && trialfarm.Farm(info) {
		call.Term.Say("the farm has the weaker sandbox, so this proxy serves only you")
		f.onlyMe = true
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return cli.Refused(fmt.Errorf("listening for Bazel: %w. Give another address with --listen", err))
	}
	defer listener.Close()
	ready := func(pages string, until time.Time) { f.announce(call.Term, listener.Addr().String(), pages, until) }
	return f.serve(ctx, call.Term, farm, order, listener, connectionFlags(call.Farm, call.Key), ready)
}

// serve runs the proxy for Bazel until ctx ends or the proxy may build no more, for example because its time is over.
// farmFlags are the --farm and --key flags for commands that it suggests. It calls ready once Bazel can connect.
func (f *proxyFlags) serve(ctx context.Context, term *cli.Terminal, farm *client.Farm, order tokenclient.Order, listener net.Listener, farmFlags string, ready func(pages string, until time.Time)) error {
	info, err := farm.Info(ctx)
	if err != nil {
		return err
	}
	pages, err := farm.Pages(ctx)
	if err != nil {
		return err
	}
	notes := frontend.NewNotes(func(ctx context.Context, n *gavelv1.InvocationNotes) error {
		_, err := gavelv1.NewInvocationsClient(farm.CASConn()).Note(ctx, n)
		return err
	})
	logKey, err := farm.LogKey()
	if err != nil {
		return err
	}
	notes.Console = &buildevents.Key{Public: logKey.Public()}
	notes.Shared = func(ctx context.Context) bool { // after an error, as from an earlier release, the console stays the account's
		answer, _ := gavelv1.NewInvocationsClient(farm.CASConn()).Sharing(ctx, &gavelv1.SharingRequest{Pool: order.In(info).Pool})
		return answer.GetShared()
	}
	defer notes.Flush()
	var running proxyserver.Executions
	tuning := grpctuning.Server(farmtls.Loopback(listener.Addr().String()))
	g := grpc.NewServer(slices.Concat(tuning, tellUsersApart(localuser.Of, f.onlyMe), frontend.Guard(), []grpc.ServerOption{grpc.ChainStreamInterceptor(running.Count)})...)
	valid, end := context.WithCancelCause(ctx) // ends with the order
	defer end(nil)
	var until time.Time
	if !f.renews {
		until = time.Now().Add(f.Lasts)
		go func() { end(proxyserver.AwaitTime(valid, until)) }()
	}
	var token *tokenclient.Holder
	if order.Early { // the coordinators run its pipeline, so that its answers get their verdicts without this process
		if token, err = tokenclient.Hold(ctx, farm, order, f.renews); err != nil {
			return cli.Refused(err)
		}
		defer func() {
			if ctx.Err() != nil || valid.Err() == nil { // otherwise the order is over already
				revoke(term, token)
			}
		}()
		frontend.RegisterRelay(g, farm.BlobConn(), token.Token, userOf, notes)
	} else {
		session := frontend.Session{Notes: notes, Pages: pages, Flags: farmFlags, IgnoreUploads: order.Limits&tokens.IgnoreUploads != 0}
		s, err := f.server(ctx, farm, order, until, session, end, slog.New(slog.NewTextHandler(term.Err, nil)))
		if err != nil {
			return err
		}
		defer s.Close()
		frontend.NewProxy(farm.BlobConn(), s).Register(g)
	}
	go func() { end(proxyserver.AwaitRefusal(valid, farm.Farm(), token)) }()
	defer context.AfterFunc(ctx, g.Stop)()
	// Bazel can download nothing with a key or a token that the farm refuses.
	defer context.AfterFunc(valid, func() {
		running.Drain(ctx, g, token == nil && !errors.Is(context.Cause(valid), proxyserver.ErrKeyRefused))
	})()
	ready(pages, until)
	if err := g.Serve(listener); err != nil && valid.Err() == nil {
		return fmt.Errorf("serving Bazel: %w", err)
	}
	switch why := context.Cause(valid); {
	case ctx.Err() != nil:
	case errors.Is(why, proxyserver.ErrTimeOver):
		term.Say("the proxy ends, because %v. Without --for it runs until you stop it", why)
	default:
		return cli.Refused(fmt.Errorf("the proxy ends, because %w", why))
	}
	return nil
}

// announce prints the lines with which a proxy starts, and ends with "ready ADDRESS". Before that come a warning if
// other machines can use the proxy, the time at which it expires, and the flags that make Bazel print a link to each
// run.
func (f *proxyFlags) announce(term *cli.Terminal, address, pages string, until time.Time) {
	f.warnIfOpen(term, address)
	if !f.renews {
		term.Say("the order is valid until %s", until.Format(time.DateTime))
	}
	if pages != "" {
		term.Say("Bazel prints a link to each run if you add --bes_backend=grpc://%s --bes_results_url=%s/bazel/", address, pages)
	}
	term.Print("ready %s", address)
}

// server starts an in-process pipeline that submits Bazel's actions with the settings in order, and returns its front
// end. It calls end when the credits of --total are spent.
func (f *proxyFlags) server(ctx context.Context, farm *client.Farm, order tokenclient.Order, until time.Time, session frontend.Session, end func(error), log *slog.Logger) (*frontend.Server, error) {
	parts, err := f.pipelineConfig(ctx, farm, order, until, log)
	if err != nil {
		return nil, err
	}
	parts.Order.Spent = func(left escrow.Credits) {
		end(fmt.Errorf("--total %v is spent: the last %v credits are too little for the next build. A new proxy begins a new total", f.total.Value, left))
	}
	return proxyserver.Serve(ctx, farm.Client, parts, session, userOf)
}

// pipelineConfig returns the configuration of a pipeline that submits actions with the settings in order.
func (f *OrderFlags) pipelineConfig(ctx context.Context, farm *client.Farm, order tokenclient.Order, until time.Time, log *slog.Logger) (none pipeline.Config, _ error) {
	logKey, err := farm.LogKey()
	if err != nil {
		return none, err
	}
	info, err := farm.Info(ctx)
	if err != nil {
		return none, cli.Refused(err)
	}
	each, public := order.In(info), logKey.Public()
	if each.Pool != order.Each.Pool {
		log.Info("actions go to the farm's rate pool, where each gets one core unless its platform names cpus; --pool chooses another", "pool", each.Pool)
	}
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		o := each
		o.Action = *a
		t, _, err := o.Terms(info, public)
		return t, err
	}
	if err := f.checkFeasible(info, terms); err != nil {
		return none, err
	}
	caps := buildsize.Caps{Price: each.MaxPrice, Budget: each.Budget}
	return proxyserver.Parts(farm.Client, pipeline.Order{Terms: terms, Caps: caps, Total: f.total.Value, Until: until, LogKey: logKey, TestsOnce: f.testsOnce}, log)
}

// revokeTimeout limits how long a stopping proxy waits for the farm to revoke its token.
const revokeTimeout = 3 * time.Second

// revoke revokes the token of a stopping proxy, which ends its permission to submit builds. A failure only prints a
// message.
func revoke(term *cli.Terminal, token *tokenclient.Holder) {
	ctx, cancel := context.WithTimeout(context.Background(), revokeTimeout)
	defer cancel()
	if err := token.Revoke(ctx); err != nil {
		term.Say("the order stays in the farm until it expires, but nobody has its token: %v", err)
	}
}
