//go:build linux

package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"gavel/cas/remote"
	"gavel/cmd/gavel/cli"
	"gavel/coordinator"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/backup"
	"gavel/internal/recovery"
)

// RestoreCommand returns the command gavel restore.
func RestoreCommand() *cobra.Command {
	r := restoration{common: common{restored: true}}
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "make a farm of a backup, here or at another address",
		Long: `Makes a farm of a file of gavel backup, in a new directory. It checks the whole
file, and starts nothing. The FILE - is standard input. It needs the key that the
admin had when the backup was taken.

  gavel restore monday.tar --farm farm --listen 192.0.2.9:7300 --key admin
  gavel coordinator --config farm/coordinator.json  # or gavel up --farm farm
  gavel cluster accept ID                           # each worker, each user

All that the farm did after the backup is lost, so a restore is a recovery, as by
gavel cluster recover. The farm keeps its id. It has one coordinator, with new
keys, and others can join it. Builds that were running end at nobody's cost.
Clients, workers and audits refuse it until they have the id that this prints.

The backup knows no later drop or revocation. So the command lists whom the farm
lets in, and only the admin's key works until gavel account admit --confirm.

Give --log the newest copy from gavel audit export: the command audits it, and
prints the commands that repeat the lost removals, changes of keys and
withdrawals. No key waits if that copy is complete, ends within the last hour,
and shows no lost removal or change of a key.

If a coordinator still has its disk, gavel cluster recover loses less.`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if err := r.check(); err != nil {
				return err
			}
			if err := cli.CheckName("a coordinator", r.name); err != nil && r.name != "" {
				return err
			}
			switch entries, err := os.ReadDir(string(r.dir)); {
			case err != nil && !errors.Is(err, fs.ErrNotExist):
				return cli.Refused(err)
			case len(entries) > 1 || len(entries) == 1 && entries[0].Name() != "lost+found":
				return cli.Refused(fmt.Errorf("%s is not empty: nothing was done. Name a new or empty directory with --farm", r.dir))
			}
			if err := protecteddirs.Native().Check([]string{string(r.dir)}); err != nil {
				return cli.Refused(fmt.Errorf("nothing was done, because %w", err))
			}
			existed := isDir(string(r.dir))
			report, err := r.restore(ctx, source{path: args[0], stdin: c.InOrStdin()})
			if err != nil {
				err = errors.Join(fmt.Errorf("nothing was restored: %w", err), emptyDir(string(r.dir)))
				if !existed {
					_ = os.Remove(string(r.dir)) // an empty directory does no harm
				}
				if exit, ok := errors.AsType[*cli.Exit](err); ok { // only its own text would be printed
					return &cli.Exit{Code: exit.Code, Err: err}
				}
				return err
			}
			term := cli.NewTerminal(c)
			if len(r.former.Witnesses) > 0 || r.former.TLSCertificate != "" || r.former.MetricsListen != "" {
				term.Say("witnesses, certificates and metrics may need to be set again: %s has the former configuration", r.dir.Node(backup.Config))
			}
			if r.former.PublicLog {
				term.Say("the restore brings public_log back: everybody who reaches the farm can read its log's entries")
			}
			if r.former.Keyless {
				term.Say("the restore brings keyless back: all users of this machine can build without a key")
			}
			return r.report(term, report)
		}),
	}
	r.flags(c, "the new `DIR` of the farm")
	c.Flags().StringVar(&r.listen, "listen", "", "the `HOST:PORT` at which other machines reach it (default: as in gavel cluster init; for a farm of gavel up, the former one)")
	c.Flags().StringVar(&r.advertise, "advertise", "", "the `HOST` that others are told in place of that of --listen, as in gavel cluster init")
	c.Flags().StringVar(&r.name, "name", "", "the restored coordinator's `NAME` (default: that of the one that made the backup)")
	return c
}

// emptyDir removes everything in dir except lost+found. It cleans up after a failed restore.
func emptyDir(dir string) error {
	entries, _ := os.ReadDir(dir) // it may not have been made
	var err error
	for _, e := range entries {
		if e.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

type restoration struct {
	common
	listen, advertise, name string
	former                  coordinator.Config
}

// restore unpacks a backup into the farm's directory, and applies a recovery to it. The file that marks the directory
// as a complete farm is written last.
func (r *restoration) restore(ctx context.Context, in source) (*recovery.Report, error) {
	if err := os.MkdirAll(string(r.dir), 0o755); err != nil {
		return nil, err
	}
	head, err := in.read(ctx, func(from io.Reader) (*backup.Head, error) { return backup.Unpack(from, string(r.dir)) })
	if err != nil {
		return nil, err
	}
	if err := readJSON(r.dir.Node(backup.Config), &r.former); err != nil {
		return nil, err
	}
	configure := r.configureMachine
	if err := readJSON(r.dir.Node(backup.Settings), &r.up); err == nil {
		configure = r.configureUpFarm
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	path, complete, err := configure(head)
	if err != nil {
		return nil, err
	}
	c, err := coordinator.LoadConfig(path)
	if err != nil {
		return nil, err
	}
	if r.up == nil {
		c.Key = r.dir.Key(newfarm.MachineNode) // LoadConfig takes a key that is not there yet for a URI
	}
	if at := c.Addresses().API; r.up == nil && at != r.former.Addresses().API {
		r.movedTo = at
	}
	s, err := recovery.Restore(ctx, string(r.dir), head, &c)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	p, err := r.plan(ctx, s)
	if err != nil {
		return nil, cli.Refused(err)
	}
	for _, step := range []func() error{
		func() error { return r.write(p) }, func() error { return dataformat.Mark(string(r.dir)) }, func() error { return protecteddirs.HideFromGit(string(r.dir)) },
		func() error { return os.Chmod(r.dir.Genesis(), 0o644) }, r.sync, ctx.Err, complete,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return &p.Report, nil
}

func readJSON(path string, v any) error {
	raw, err := farmdir.ReadFile(path, farmdir.MaxFarmFileBytes)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, v)
}

func (r *restoration) sync() error {
	f, err := os.Open(string(r.dir))
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

// configureMachine writes the configuration of a single restored coordinator, as gavel cluster init does. It returns the
// configuration's temporary path, and a function that moves it to its final place.
func (r *restoration) configureMachine(h *backup.Head) (path string, complete func() error, _ error) {
	if h.Service != "" && !remote.Is(h.Service) { // the backup's files would be moved there
		return "", nil, fmt.Errorf("%w: its storage service is %q, which is a directory and not a service address", backup.ErrDamaged, h.Service)
	}
	m := &newfarm.Machine{Dir: r.dir, Name: cmp.Or(r.name, r.former.Name), Listen: cmp.Or(r.listen, "0.0.0.0:7300"), Advertise: r.advertise, Store: h.Service}
	c, err := m.Config()
	if err != nil {
		return "", nil, err
	}
	was := &r.former
	for _, k := range []struct {
		name, was string
		ref       *string
	}{
		{farmdir.KeyCluster, was.ClusterKey, &c.ClusterKey}, {farmdir.KeyClusterNext, was.NextClusterKey, &c.NextClusterKey},
		{farmdir.KeyLocal, was.LocalKey, &c.LocalKey}, {farmdir.KeyLocalLog, was.LocalLogKey, &c.LocalLogKey},
	} {
		*k.ref = k.was
		if k.was != "" && !strings.Contains(k.was, "://") {
			*k.ref = farmdir.Dir("").Key(k.name)
		}
	}
	c.PublicLog = was.PublicLog
	c.Keyless = was.Keyless
	if c.Reachable() && !was.Reachable() && !was.Keyless { // a restore must not open the farm
		c.LocalKey, c.LocalLogKey = "", ""
	}
	c.LocalVerifyPPM, c.LocalTestsOnce, c.LocalEarly, c.LocalDirect = was.LocalVerifyPPM, was.LocalTestsOnce, was.LocalEarly, was.LocalDirect
	c.Retain, c.RetainProofs, c.LogFormat, c.LogLevel = was.Retain, was.RetainProofs, was.LogFormat, was.LogLevel
	c.HistoryStore, c.HistoryAfter = was.HistoryStore, was.HistoryAfter // the backup lacks the bundles that have moved
	c.StoreSize, c.StoreLease, c.RetainLogs = was.StoreSize, was.StoreLease, was.RetainLogs
	path = m.ConfigFile() + ".new"
	complete = func() error { return os.Rename(path, m.ConfigFile()) }
	return path, complete, errors.Join(farmdir.WriteJSON(path, c), m.WriteFarmFile(c))
}

// configureUpFarm writes the configuration of a restored farm of gavel up, in which the first coordinator continues. It returns
// the path of that coordinator's configuration, and a function that moves up.json to its final place.
func (r *restoration) configureUpFarm(*backup.Head) (path string, complete func() error, _ error) {
	s, name := r.up, newfarm.CoordinatorName(1)
	if r.advertise != "" || r.name != "" {
		return "", nil, cli.Refused(errors.New("--advertise and --name cannot be used with a farm that gavel up made"))
	}
	if err := s.Resume(r.dir, &newfarm.Settings{Listen: r.listen}, func(flag string) bool { return flag == "listen" && r.listen != "" }); err != nil {
		return "", nil, err
	}
	if r.listen != "" { // also if it is the same with port 0
		s.GRPCPorts, s.RaftPorts, s.LogPorts = nil, nil, nil
	}
	if err := s.ChoosePorts(); err != nil {
		return "", nil, err
	}
	complete = func() error { return os.Rename(r.dir.Node(backup.Settings), r.dir.Settings()) }
	return filepath.Join(r.dir.Node(name), newfarm.ConfigName(name)), complete,
		errors.Join(farmdir.WriteJSON(r.dir.Node(backup.Settings), s), newfarm.WriteConfigs(r.dir, s), newfarm.WriteFarmFile(r.dir, s, nil))
}
