//go:build linux

package cluster

import (
	"context"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/farmdir/newfarm"
)

// initCommand returns the command gavel cluster init.
func initCommand() *cobra.Command {
	var m newfarm.Machine
	var private, keyless bool
	c := &cobra.Command{
		Use:   "init",
		Short: "found a farm that other machines can join",
		Long: `Founds a farm with this machine as its first coordinator. It makes the keys, the
genesis and coordinator.json, and exits.

  gavel cluster init --farm farm --listen 192.0.2.1:7300
  gavel coordinator --config farm/coordinator.json
  gavel cluster invite --farm farm

gavel up --machines N does these steps in one command, and also runs a worker.

Other machines must reach the port of --listen, and coordinators also the port
101 above it, for Raft. The log is served 201 above it.

Keep a copy of keys/admin on another machine. You need that key to replace this
coordinator if its disk is lost.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if err := cli.CheckName("a coordinator", m.Name); err != nil {
				return err
			}
			if c.Flags().Changed("keyless") {
				m.Keyless = &keyless
			}
			id, err := m.Found(ctx, private)
			if err != nil {
				return err
			}
			term := cli.NewTerminal(c)
			term.Say("%s has founded farm %x", m.Name, id)
			term.Say("keep a copy of %s on another machine", m.Dir.Key("admin"))
			warnOfTreasurersKey(term, m.Dir)
			sayStart(term, &m)
			term.Say("then, for each further machine: gavel cluster invite --farm %s", shellquote.Join(string(m.Dir)))
			return nil
		}),
	}
	machineFlags(c, &m)
	c.Flags().StringVar(&m.Name, "name", newfarm.CoordinatorName(1), "the coordinator's `NAME`")
	c.Flags().BoolVar(&private, "private", false, "a farm of your own machines: no bids and no prices")
	c.Flags().BoolVar(&m.Early, "early", false, "with --private: let Bazel ask for results before others have built them again")
	c.Flags().BoolVar(&m.Direct, "direct", false, "with --private: as --early, and idle workers run short actions at once")
	c.Flags().BoolVar(&keyless, "keyless", false, cli.KeylessUsage)
	c.Flags().StringVar(&m.Treasurer, "treasurer", "", cli.TreasurerUsage)
	c.Flags().StringVar(&m.WorkerTimeout, "worker-timeout", "", cli.WorkerTimeoutUsage+" (default 4.5s)")
	return c
}

func machineFlags(c *cobra.Command, m *newfarm.Machine) {
	f := c.Flags()
	connect.AddDirectoryFlag(c, (*string)(&m.Dir), connect.DefaultFarm, "this coordinator's own `DIR`, for its keys, configuration and data")
	f.StringVar(&m.Listen, "listen", "0.0.0.0:7300", "the `HOST:PORT` at which other machines reach it; 0.0.0.0 listens on all addresses and tells them that of the default route")
	f.StringVar(&m.Advertise, "advertise", "", "the `HOST` that others are told in place of that of --listen, with the same ports: a name in DNS, or the address of a NAT")
	f.StringVar(&m.TLSCertificate, "tls-certificate", "", "the PEM `FILE` with your certificate and its chain, for Bazel on other machines")
	f.StringVar(&m.TLSKey, "tls-key", "", "the PEM `FILE` with the key of --tls-certificate")
	f.StringVar(&m.Retain, "retain", "", "the `TIME` for which the farm keeps files that nobody uses: forever, 36h, … (default 30d in a new farm)")
	f.StringVar(&m.RetainProofs, "retain-proofs", "", "the `TIME` for which the farm keeps what the proofs of files need: forever, 90d, … (default 365d in a new farm)")
	f.BoolVar(&m.PublicLog, "public-log", false, cli.PublicLogUsage)
	m.Budget.Flags(f, "50%")
	f.StringVar(&m.Store, "store", "", "the `STORE` for blobs: a directory, s3://BUCKET[/PREFIX]?endpoint=URL or grpc://HOST:PORT[/INSTANCE] (default: the farm's service if it has one, else DIR/store, mirrored to the other coordinators)")
}

func sayStart(term *cli.Terminal, m *newfarm.Machine) {
	term.Say("start it with: gavel coordinator --config %s", shellquote.Join(m.ConfigFile()))
}
