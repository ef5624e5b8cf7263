//go:build linux

package coordinator

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"gavel/cas/remote"
	"gavel/cas/remote/s3"
	"gavel/cmd/gavel/cli"
	"gavel/coordinator"
	"gavel/coordinator/storage"
	"gavel/internal/node/daemon"
	"gavel/internal/node/diskbudget"
	"gavel/internal/node/supervisor"
	"gavel/internal/protocol/trialfarm"
	"gavel/worker/engine"
)

func Command() *cobra.Command {
	var config, store, size, public string
	var retain, retainProofs, retainLogs string
	var certificate, certificateKey string
	var tethered, publicLog bool
	var given cli.NodeFlags
	c := &cobra.Command{
		Use:   "coordinator --config FILE",
		Short: "run one coordinator",
		Long: `Runs one coordinator of a cluster until it gets SIGTERM or is removed. A leader
hands the lead over before it stops.

  gavel coordinator --config coordinator-1.json

gavel cluster init and gavel cluster join write the configuration. It is JSON,
and needs these keys:

  {
    "name": "coordinator-1",       as in "peers"
    "dir": "coordinator-1",        Raft's log, the key share and the archive;
                                   for one process only
    "genesis": "genesis.bin",      the same file on every node
    "key": "keys/coordinator-1",   signing key: a file or a KMS URI
    "seal_key": "keys/coordinator-1-seal",
    "cluster_key": "keys/cluster", signs the log; the same on every node
    "store": "store",              a directory for blobs and logs, or a service
                                   for the blobs: see below
    "peers": [{"name": "coordinator-1", "address": "HOST:PORT",
               "raft_address": "HOST:PORT"}, …]
                                   this node and those of the genesis
  }

All keys are in docs/spec/CONFIGURATION.md.
Paths are relative to the file. Unknown keys are refused. Flags override the file.

A service for the blobs must be the same on all coordinators:

  s3://BUCKET[/PREFIX]?endpoint=URL[&region=REGION]
                                   with AWS_ACCESS_KEY_ID and
                                   AWS_SECRET_ACCESS_KEY, or a credentials file
  grpc://HOST:PORT[/INSTANCE]      the CAS of a REAPI server; grpcs:// with TLS

SIGHUP makes the coordinator open its log file again, so that another program
can move it away. At 16 MiB the coordinator renames the file to NAME.1 by itself.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if config == "" {
				return cli.Usage("the coordinator's configuration is missing: give --config FILE")
			}
			cfg, err := coordinator.LoadConfig(config)
			if err != nil {
				return cli.Refused(err)
			}
			if c.Flags().Changed("store") {
				if _, err := remote.Parse(store); store == "" || remote.Is(store) && err != nil {
					return cli.Usage("--store: %v", err)
				}
				cfg.Store = store
			}
			if c.Flags().Changed("store-size") {
				if _, err := diskbudget.ParseSize(size); err != nil {
					return cli.Usage("--store-size: %v", err)
				}
				cfg.StoreSize = size
			}
			for _, p := range []struct {
				flag, value string
				key         *string
			}{{"retain", retain, &cfg.Retain}, {"retain-proofs", retainProofs, &cfg.RetainProofs}, {"retain-logs", retainLogs, &cfg.RetainLogs}} {
				if _, err := storage.ParseRetention(p.value); err != nil {
					return cli.Usage("--%s: %v", p.flag, err)
				}
				*p.key = cmp.Or(p.value, *p.key)
			}
			if c.Flags().Changed("public-address") {
				cfg.PublicAddress = public // coordinator.Run checks it
			}
			if c.Flags().Changed("public-log") {
				cfg.PublicLog = publicLog
			}
			if (certificate == "") != (certificateKey == "") {
				return cli.Usage("--tls-certificate and --tls-key must be used together")
			}
			cfg.TLSCertificate = cmp.Or(certificate, cfg.TLSCertificate)
			cfg.TLSKey = cmp.Or(certificateKey, cfg.TLSKey)
			if c.Flags().Changed("log-file") {
				cfg.LogFile = given.Log.Path
			}
			if err := given.Apply(c, &cfg.LogFormat, &cfg.LogLevel, &cfg.MetricsListen, &cfg.MetricsRemote); err != nil {
				return err
			}
			if err := cmp.Or(checkPrivate(&cfg, config), cfg.Superseded()); err != nil {
				return cli.Refused(err)
			}
			return supervisor.RunNode(ctx, ctx, tethered, cli.ReadVersion().Version, func(ctx context.Context, h daemon.Host) error {
				cfg.Host = h
				if !tethered && cfg.LogFile != daemon.Stderr {
					cfg.Host.Say = func(sentence string) { cli.NewTerminal(c).Say("%s: %s", cfg.Name, sentence) }
				}
				return coordinator.Run(ctx, cfg, coordinator.Surroundings{OpenBucket: s3.Open})
			})
		}),
	}
	c.Flags().StringVar(&config, "config", "", "the node's configuration `FILE`")
	c.Flags().StringVar(&store, "store", "", "the `STORE` for blobs: a directory, s3://… or grpc://…")
	c.Flags().StringVar(&size, "store-size", "", "the `SIZE` that the store's directory may take: such as 200GB, 50% of its disk, or unlimited")
	c.Flags().StringVar(&retain, "retain", "", "the `TIME` for which the farm keeps files that nobody uses: forever, 30d, 36h, …")
	c.Flags().StringVar(&retainProofs, "retain-proofs", "", "the `TIME` for which the farm keeps what the proofs of files need")
	c.Flags().StringVar(&retainLogs, "retain-logs", "", "the `TIME` for which the farm keeps what builds printed")
	c.Flags().StringVar(&public, "public-address", "", "the `HOST:PORT[,URL]` of a load balancer in front of all coordinators, and of their pages")
	c.Flags().BoolVar(&publicLog, "public-log", false, cli.PublicLogUsage)
	c.Flags().StringVar(&certificate, "tls-certificate", "", "the PEM `FILE` with your certificate and its chain, for Bazel and browsers")
	c.Flags().StringVar(&certificateKey, "tls-key", "", "the PEM `FILE` with the key of --tls-certificate")
	given.Add(c)
	cli.TetherFlag(c, &tethered)
	return c
}

// checkPrivate returns an error if the builds of a worker on this machine could read a coordinator's files. file is its
// configuration.
func checkPrivate(c *coordinator.Config, file string) error {
	kind := engine.Native
	if g, err := coordinator.LoadGenesis(c.Genesis); err == nil && trialfarm.Founded(g) { // coordinator.Run reports an error
		kind = trialfarm.Sandbox
	}
	return engine.ViewOf(kind).Check([]string{c.Dir, c.StoreDir(), c.Farm}, file, c.Key, c.ClusterKey, c.NextClusterKey, c.SealKey, c.LocalKey, c.LocalLogKey, c.TLSKey)
}
