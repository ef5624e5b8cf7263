package up

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/doctor"
	"gavel/internal/base/userinput"
	"gavel/internal/display"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/daemon"
	"gavel/internal/node/supervisor"
	"gavel/internal/project/buildoptions"
	"gavel/internal/testkit/cheat"
	"gavel/worker"
)

func Command() *cobra.Command {
	var dir, verify string
	var misbehave []string
	var restart, keyless bool
	var finished cli.Credits
	var machines machineFlags
	s := newfarm.Settings{}
	c := &cobra.Command{
		Use:   "up",
		Short: "start a farm, or this machine's part of one",
		Long: `Starts a farm, or this machine's part of one, and runs until Ctrl-C, SIGTERM or
gavel down. A farm of several machines takes one command on each:

  gavel up --private --machines 4   # prints a line for each other machine
  gavel up --join INVITATION        # that line

A market begins with seven sellers: a build needs six, so any one may leave. Its
credits are money if it has a treasurer:

  gavel up --machines 8 --treasurer new
  gavel up --join INVITATION --rate 0.012 --stake 100  # each seller

A seller's machine says whom to pay, and stakes when the credits arrive.
The first machine says who has joined, and what the farm still lacks. It has the
only coordinator, unless you add --coordinators 3. In a private farm every
machine has a worker. With prices, only those without a coordinator have one.
--join also takes an invitation of gavel cluster invite, or a file that has one.
Use a file for a reusable invitation, because other users can read a command
line. Later a plain gavel up starts the machine again.

If a coordinator's machine gets a new address, gavel up says so. --advertise
then moves the coordinator, and prints the lines with which the others follow:

  gavel up --advertise 192.0.2.21   # on the machine with the new address
  gavel up --join 192.0.2.21:7300   # on each other machine, also while it runs

Without --machines and --join, a new farm is a trial farm on this machine. Its
attestations say SIMULATED, also if other machines join it later. The rest of
this text describes such a farm.

When it prints "ready HOST:PORT", the farm takes builds. The line before it, on
standard error, has the address at which a browser shows the farm.

  gavel up &
  gavel submit --download --output hello testdata/projects/hello -- sh build.sh

The directory D has everything: keys, state, blobs, logs (D/NAME/log), and
farm.json, which tells other commands where the farm is. The same command starts
the same farm again. These settings are fixed when D is made: the numbers of
coordinators and workers, the sandbox and its runtime, --private, --treasury,
--treasurer and --colluding. gavel cluster rules changes --worker-timeout later.

Where the native sandbox does not start, a new farm on a loopback address gets
the weaker sandbox process, and says so. That farm serves only you, and has no
packages, images, variation or releases. gavel doctor says what to change.

Each coordinator and worker is a process of its own. The farm works as long as
more than half of the coordinators run. If a process dies, gavel up starts it
again only with --restart. One that you stop with SIGTERM stays stopped. SIGHUP
makes all of them open their logs again.

Ports: coordinator i serves gRPC on the port of --listen + i - 1, Raft on that
port + 100 + i, and the transparency log (HTTP) on that port + 200 + i. With
port 0, gavel picks free ports when D is made, and keeps them.

--listen 0.0.0.0:7300 listens on all addresses of this machine. Nodes and clients
need one of them: gavel takes that of the network with the default route, and
says which it is. It looks again at each start.

  --private         one owner's machines, without bids and prices
  --treasury        what happens to the treasury's income, which is slashed
                    stakes, forfeits, priority charges and ticket sales: keep
                    it, burn it, or share it equally among the workers (smooth)
  --treasurer       credits are money (docs/guides/MARKET.md). Every account
                    begins empty, and workers without a stake
  --finished-price  workers also sell results that they built before. A worker
                    that still has the outputs of an action bids this price for
                    them. If it wins, it must deliver exactly those outputs
  --retain          how long the farm keeps files that nobody uses any more,
                    above all inputs, so that builds can be made again (gavel
                    download --inputs): forever, or a time such as 30d or 36h.
                    You can change it at each start
  --retain-proofs   how long after a build the farm keeps its commands and its
                    lists of inputs, which gavel verify and gavel prove need
  --retain-logs     how long the farm keeps what builds printed
  --store-size      how much D/store may take. The least recently used files go
                    first, also before --retain has passed. A new farm gets a
                    quarter of the disk, unless it has --retain forever. You
                    can change it at each start; see gavel store status
  --store-lease     how long a file stays in spite of --store-size after it was
                    stored, read, or reported to a client as present
  --verify          with --private: the chance that other workers build again
                    what Bazel builds here. With 5% a farm builds nearly twice
                    as much, and most results are one worker's word. You can
                    change it at each start
  --tests           with --private: once runs each test of Bazel on one worker
                    only. By default tests follow --verify. You can change it
                    at each start
  --early           with --private: Bazel gets each result as soon as its
                    builder has committed to it, and others build it again
                    meanwhile. gavel confirm then says whether all of them held.
                    It stays for later starts, until --early=false
  --direct          --early, and an idle worker runs a short action at once,
                    before the coordinators have agreed on it. The farm builds
                    it afterwards. This helps where actions wait for one
                    another. It stays for later starts, until --direct=false
  --keyless         a private farm on a loopback address lets your Bazel build
                    without a key. With this flag all users of this machine may,
                    at any address. It stays for later starts. --keyless=false
                    always demands a key
  --public-log      a private farm shows its log's entries only to its members.
                    With this flag it shows them to all who reach it. It stays
                    for later starts, until --public-log=false
  --metrics-listen  where Prometheus and others watch the nodes: /metrics,
                    /healthz, /readyz and /debug/pprof/. Coordinator i has port
                    + i - 1, and worker i the port + coordinators + i - 1. You
                    can change it at each start, and --log-format and
                    --log-level too
  --tls-certificate with --tls-key: your certificate for Bazel on other
                    machines. Coordinators read both files again when they
                    change. They stay for later starts, until
                    --tls-certificate none. Without them Bazel needs a copy of
                    D/coordinator-1/self-signed.crt
  --misbehave       makes worker N dishonest, to show what the farm does:
                    forge     bids low and changes what it built
                    copy      validates by guessing instead of building
                    withhold  builds, but never uploads
                    lazy      validates with an empty result, without building
                    crash     kills itself when its first command starts
                    garble    sends bid openings that cannot be decrypted
                    mislead   with --direct: changes only its direct answers
                    misprint  changes only what the commands of Bazel print
                    parrot    validates with the right digest, without the files`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			farm, err := connect.Directory(c, dir)
			if err != nil {
				return err
			}
			if s.Misbehave, err = parseMisbehave(misbehave); err != nil {
				return err
			}
			if c.Flags().Changed("verify") {
				if s.VerifyPPM, err = buildoptions.ParsePercent(verify); err != nil {
					return err
				}
			}
			if c.Flags().Changed("keyless") {
				s.SetKeyless(keyless)
			}
			if moved := farmdir.Addresses(machines.join); moved != nil {
				if starts, err := followFirst(ctx, c, farm, moved); err != nil || !starts {
					return err
				}
			}
			if isOneOfSeveral(c.Flags(), farm) {
				return upMachine(ctx, c, farm, &s, &machines, restart)
			}
			if finished.Given {
				price := worker.Amount(finished.Value)
				s.FinishedPrice = &price
			}
			return up(ctx, c, farm, &s, restart)
		}),
	}
	f := c.Flags()
	connect.AddDirectoryFlag(c, &dir, "", "the farm's directory `D`, which is new or empty, or holds a farm (default: $GAVEL_FARM, else ./farm)")
	f.IntVar(&machines.count, "machines", 0, "found a farm of `N` machines, and print the line with which each other one joins")
	f.StringVar(&machines.join, "join", "", "join a farm with this `INVITATION`, or with the one in this file. On a machine that has joined, HOST:PORT is a new address of its farm")
	f.Var(&machines.rate, "rate", "with --join: the seller's price of a core-second, in credits; it stays for later starts (default 0.015)")
	f.Var(&machines.stake, "stake", "with --join: the credits that the seller stakes as soon as her account has them (default 100)")
	f.StringVar(&machines.advertise, "advertise", "", "with --machines or --join: the `HOST` at which others reach this coordinator, such as a name in DNS or the address of a NAT. At a later start it moves the coordinator")
	f.IntVar(&s.Coordinators, "coordinators", 3, "how many coordinators; an odd number, 1 to 9. With --machines the default is 1")
	f.IntVar(&s.Workers, "workers", 8, "give a new farm `N` workers; each has an operator of its own, and verifying builds as usual takes at least 6, or 3 with --private")
	f.BoolVar(&s.Private, "private", false, "make a private pool: one owner's machines, without bids and prices")
	f.StringVar(&s.Sandbox, "sandbox", worker.SandboxNative, userinput.Choice(doctor.Kinds)+"; with several, such as native,docker, the workers take turns")
	f.StringVar(&s.Runtime, "runtime", "", "the OCI runtime: for the sandbox docker one that the Docker engine knows, for oci a program such as crun or runc")
	f.Uint32Var(&s.Colluding, "colluding", 0, "the `PERCENT` of operators that stakes and odds assume to collude (default 25)")
	f.StringVar(&s.Treasury, "treasury", "keep", "what happens to the treasury's income: keep, burn or smooth")
	f.StringVar(&s.Treasurer, "treasurer", "", cli.TreasurerUsage)
	f.StringVar(&s.WorkerTimeout, "worker-timeout", "", cli.WorkerTimeoutUsage+" (default 5s)")
	f.Var(&finished, "finished-price", "the price of a result that a worker has already, in credits (default: workers do not sell such results)")
	f.StringVar(&s.RetainProofs, "retain-proofs", "", "how long the farm keeps what the proofs of files need: forever, 365d (the default), …")
	f.StringVar(&s.Retain, "retain", "", "how long the farm keeps files that nobody uses: forever, 30d (the default), 36h, …")
	s.Budget.Flags(f, "25% in a new farm")
	f.Var(cli.Tests(&s.TestsOnce), "tests", "with --private: once, so that nobody runs a test of Bazel again, or verify")
	f.StringVar(&verify, "verify", "100%", "with --private: the chance that others build an action of Bazel again, such as 5%")
	f.BoolVar(&s.Early, "early", false, "with --private: give Bazel each result before others have built it again")
	f.BoolVar(&s.Direct, "direct", false, "with --private: give Bazel results before their verdicts; this is --early, and idle workers also run short actions at once")
	f.BoolVar(&keyless, "keyless", false, cli.KeylessUsage)
	f.BoolVar(&s.PublicLog, "public-log", false, cli.PublicLogUsage)
	f.BoolVar(&s.Mirror, "mirror", false, "in a new farm: give each coordinator its own copy of large files too, in place of hard links")
	f.StringVar(&s.Listen, "listen", "127.0.0.1:7300", "serve at `HOST:PORT`, such as 0.0.0.0:7300; this is the first coordinator's address, and 0.0.0.0 stands for all addresses of this machine. With --machines or --join the default is "+machineListen)
	f.StringVar(&s.TLSCertificate, "tls-certificate", "", "the PEM `FILE` with your certificate and its chain, for Bazel on other machines")
	f.StringVar(&s.TLSKey, "tls-key", "", "the PEM `FILE` with the key of --tls-certificate")
	cli.LogFlags(c, &s.LogFormat, &s.LogLevel)
	f.StringVar(&s.MetricsListen, "metrics-listen", "", "answer HTTP requests about the first coordinator on `HOST:PORT`, and about the others on the ports after it")
	f.BoolVar(&s.MetricsRemote, "metrics-remote", false, "allow an address for --metrics-listen that other machines reach")
	f.BoolVar(&restart, "restart", false, "start coordinators and workers again that die")
	f.StringArrayVar(&misbehave, "misbehave", nil, "make worker N dishonest, as `N=KIND`; repeat it for more")
	return c
}

// firstCredits is the message that tells the creator of a farm with a treasurer how to fund the accounts before the
// first build.
const firstCredits = `this farm has a treasurer, so all accounts are empty. The requester needs credits, and each worker a stake:
  gavel account deposit requester 100 --reference first --farm %[1]s
  for i in $(seq %[2]d); do gavel account deposit worker-$i 100 --reference stake-$i --farm %[1]s && gavel worker stake worker-$i 100 --farm %[1]s; done`

// These messages say at each start what a private farm allows without a key.
const (
	logIsPublic   = "everybody who reaches this private farm can read its log's entries. --public-log=false ends that"
	allUsersBuild = "all users of this machine can build without a key"
)

// up runs a farm until it is told to stop.
func up(ctx context.Context, c *cobra.Command, dir farmdir.Dir, want *newfarm.Settings, restart bool) error {
	say := sayTo(c)
	if c.Flags().Changed("advertise") {
		return cli.Usage("--advertise is for a farm of several machines: add --machines N, or leave it out")
	}
	if c.Flags().Changed("rate") || c.Flags().Changed("stake") {
		return cli.Usage("--rate and --stake are for a seller's machine: add --join INVITATION, or leave them out")
	}
	farm, err := openFarm(ctx, dir, want, c.Flags().Changed, say)
	if err != nil {
		return err
	}
	defer farm.Stop()
	for _, line := range farm.verdict.Lines {
		say("%s", line)
	}
	farm.Restart = restart
	ctx, farm.Hangups = supervisor.Hangups(ctx, false)
	manager := daemon.TakeSystemd() // before a node inherits it
	farm.Manager = manager
	stopping := context.AfterFunc(ctx, func() { _ = manager.Stopping() })
	defer stopping()
	if err := farm.start(); err != nil {
		return err
	}
	if err := farm.waitReady(ctx); err != nil {
		if errors.Is(err, context.Canceled) {
			return nil // the user stopped it
		}
		return err
	}
	stopRenewing := farm.renewRules(ctx)
	defer stopRenewing()
	if shortage := farm.settings.Shortage(int(farm.pool.Domains)); shortage != "" && !farm.held {
		say("%s", shortage)
	}
	if warning := farm.settings.CertificateWarning(); warning != "" {
		say("%s", warning)
	}
	say("the workers of gavel up share this machine, so they are no independent check of it")
	say("this is a trial farm, and its attestations say SIMULATED. gavel up --machines N makes a real one")
	if !farm.held {
		say("%s", display.DecidesOf(farm.pool).Says)
	}
	if s := farm.settings; s.Private && !s.ServesKeyless() {
		say("Bazel needs gavel bazel, gavel proxy or a token, also on this machine: see --keyless in gavel up --help")
	}
	if s := farm.settings; s.Private && s.PublicLog {
		say(logIsPublic)
	}
	if farm.settings.ServesAllUsers() {
		say("%s. --keyless=false ends that", allUsersBuild)
	}
	switch s := farm.settings; {
	case s.Direct:
		say("Bazel gets direct answers and results before their verdicts: build what you publish with gavel bazel, which waits for the verdicts. --direct=false ends the direct answers")
	case s.Early:
		say("Bazel gets results before their verdicts: build what you publish with gavel bazel, which waits for the verdicts. --early=false ends that")
	}
	if s := farm.settings; s.HasTreasurer && !s.Private && !farm.made {
		say(firstCredits, shellquote.Join(string(dir)), s.Workers)
	}
	if !connect.FarmGiven(c) {
		say("the farm's directory is %s. It has private keys, so keep it out of version control", dir)
	}
	say("watch the farm at http://%s (gavel login --web logs you in)", newfarm.Address(farm.settings.Host, farm.settings.LogPorts[0]))
	fmt.Fprintf(c.OutOrStdout(), "ready %s\n", farm.endpoints()[0])
	if err := manager.Ready("the farm takes builds at " + farm.endpoints()[0]); err != nil {
		say("%v", err)
	}
	farm.Watch(ctx)
	return nil
}

// sayTo returns a function that prints a message on standard error. The message may have several lines of a node's log.
func sayTo(c *cobra.Command) func(format string, args ...any) {
	return func(format string, args ...any) { fmt.Fprintf(c.ErrOrStderr(), format+"\n", args...) }
}

// parseMisbehave parses the N=KIND values of --misbehave into a map from a worker's number to the way in which it
// cheats.
func parseMisbehave(list []string) (map[int]string, error) {
	out := make(map[int]string)
	for _, text := range list {
		number, kind, ok := strings.Cut(text, "=")
		n, err := strconv.Atoi(number)
		if !ok || err != nil || kind == "" {
			return nil, cli.Usage("--misbehave %q: want N=KIND, such as 8=forge", text)
		}
		if !slices.Contains(cheat.Kinds, kind) {
			return nil, cli.Usage("--misbehave %d=%s: unknown kind; the kinds are %s", n, kind, strings.Join(cheat.Kinds, ", "))
		}
		if _, twice := out[n]; twice {
			return nil, cli.Usage("--misbehave names worker %d twice", n)
		}
		out[n] = kind
	}
	return out, nil
}
