package proof

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/hostos"
	"gavel/internal/farmdir"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/tlog"
)

func WitnessCommand() *cobra.Command {
	var dir, name, key, listen string
	var genesis []string
	c := &cobra.Command{
		Use:   "witness --dir D --name NAME --key KEY --genesis FILE",
		Short: "run a witness, which signs the checkpoints of farms' logs",
		Long: `Runs a witness until it gets SIGTERM. A witness prevents that a farm shows
different logs to different people: it signs a checkpoint of the farm's log only
if the log still has everything from the checkpoint that it signed before.

  gavel keys new witness.key
  gavel witness --dir witness --name example.org/witness --key witness.key \
      --genesis farm/genesis.bin

Name the genesis of each farm with --genesis, and have the farm's coordinators
list the witness under "witnesses" in their configuration. People who trust the
witness can then verify with --witness NAME=KEY.pub.

If the cluster of a farm gets a new key (see gavel keys history), start the
witness again with the new key added: --genesis FILE,NEW.pub.

The protocol is C2SP tlog-witness.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if dir == "" || name == "" || key == "" || len(genesis) == 0 {
				return cli.Usage("a witness needs --dir, --name, --key and at least one --genesis")
			}
			term := cli.NewTerminal(c)
			signer, err := keys.Load(ctx, key)
			if err != nil {
				return cli.Refused(err)
			}
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return cli.Refused(fmt.Errorf("creating the witness directory: %w", err))
			}
			self := tlog.Cosigner{Name: name, PKIX: signer.Public}
			if err := checkTimestampedKey(term, self, dir); err != nil {
				return err
			}
			lock, err := LockWitness(dir)
			if err != nil {
				return cli.Refused(err)
			}
			defer func() { _ = lock.Close() }() // nothing was written to it
			w, err := tlog.OpenWitness(filepath.Clean(dir), self, signer.Sign, time.Now)
			if err != nil {
				return cli.Refused(err)
			}
			for _, farm := range genesis {
				if err := watch(w, farm); err != nil {
					return err
				}
			}
			return serveWitness(ctx, term, w, listen)
		}),
	}
	f := c.Flags()
	f.StringVar(&dir, "dir", "", "the `DIR` in which it remembers what it signed")
	f.StringVar(&name, "name", "", "the witness's `NAME` on checkpoints, such as example.org/witness")
	f.StringVar(&key, "key", "", "the witness's signing `KEY`, Ed25519: a file or a KMS URI")
	f.StringArrayVar(&genesis, "genesis", nil, "the genesis `FILE` of a farm to watch, then, after commas, newer cluster keys in PEM; repeat it for more farms")
	f.StringVar(&listen, "listen", "127.0.0.1:7390", "`HOST:PORT` on which it takes checkpoints")
	return c
}

// checkTimestampedKey returns an error if a witness's key cannot put a timestamp into its signatures. It only warns if the
// witness's directory is already in use, because readers already trust that key.
func checkTimestampedKey(term *cli.Terminal, self tlog.Cosigner, dir string) error {
	if self.Timestamped() {
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the witness directory: %w", err))
	}
	if !slices.ContainsFunc(files, func(f os.DirEntry) bool { return !f.IsDir() && f.Name() != farmdir.LockName }) {
		return cli.Refused(errors.New("a witness needs an Ed25519 key, because its signatures must carry a timestamp and P-256 signatures cannot (C2SP tlog-cosignature). Make one with: gavel keys new FILE"))
	}
	term.Say("the witness has a P-256 key: its signatures have no time, and only gavel can read them. For other programs, start a witness with an Ed25519 key and another --dir")
	return nil
}

// LockWitness locks dir, so that only one witness uses it. Each witness remembers its last signed checkpoint in its own
// memory, so two of them could sign conflicting logs.
func LockWitness(dir string) (*os.File, error) {
	lock, err := hostos.LockFile(filepath.Join(dir, farmdir.LockName), 0o600, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return nil, fmt.Errorf("a witness is already running in %s: stop it first. Two witnesses could sign two different logs", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the witness directory: %w", err)
	}
	return lock, nil
}

// watch makes the witness w accept the checkpoints of one farm. farm is the path of its genesis, optionally followed by
// comma-separated paths of newer cluster keys.
func watch(w *tlog.Witness, farm string) error {
	path, later, _ := strings.Cut(farm, ",")
	raw, err := farmdir.ReadFile(path, farmdir.MaxGenesisBytes)
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the genesis: %w", err))
	}
	g, err := dossier.ReadGenesis(raw)
	if err != nil {
		return cli.Refused(fmt.Errorf("%s: %w", path, err))
	}
	trusted := [][]byte{g.ClusterKey}
	for path := range strings.FieldsFuncSeq(later, func(r rune) bool { return r == ',' }) {
		pkix, err := readPublicKey(path)
		if err != nil {
			return err
		}
		trusted = append(trusted, pkix)
	}
	if err := w.Watch(tlog.Origin(g.Digest()), trusted...); err != nil {
		return cli.Refused(err)
	}
	return nil
}

// serveWitness accepts checkpoints until ctx ends.
func serveWitness(ctx context.Context, term *cli.Terminal, w *tlog.Witness, address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return cli.Refused(fmt.Errorf("listening for checkpoints: %w", err))
	}
	const timeout = 10 * time.Second // a request is a few kilobytes
	web := &http.Server{Handler: tlog.WitnessHandler(w), ReadTimeout: timeout, WriteTimeout: timeout, MaxHeaderBytes: 16 << 10}
	failed := make(chan error, 1)
	go func() { failed <- web.Serve(l) }()
	term.Say("witness ready http://%s", l.Addr())
	select {
	case err := <-failed:
		return fmt.Errorf("serving: %w", err)
	case <-ctx.Done():
	}
	return ignoreServerClosed(web.Close())
}

func ignoreServerClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
