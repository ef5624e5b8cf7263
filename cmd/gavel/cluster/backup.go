package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/durable"
	"gavel/internal/base/plural"
	"gavel/internal/farmdir"
	"gavel/internal/money/payments"
	"gavel/internal/node/backup"
	"gavel/verify/keys"
)

// BackupCommand returns the command gavel backup.
func BackupCommand() *cobra.Command {
	var withAdmin, check bool
	c := connect.Command(&cobra.Command{
		Use:   "backup FILE",
		Short: "copy a running farm into one file",
		Long: `Copies a running farm into a new file: its state at one moment, its transparency
log and its blobs. Builds go on meanwhile. This needs the admin's key, or that of
a coordinator.

  gavel backup monday.tar --farm farm
  gavel backup monday.tar --check  # reads the whole file, and says what it has
  gavel backup - --farm farm >tuesday.tar

The FILE - is standard output, and all messages then go to standard error. If the
command fails, it leaves an incomplete backup there, which --check and gavel
restore refuse. With --check, - is standard input.

The file is secret. It has all inputs and outputs, and the cluster's key. If --farm
is a directory, it also has the keys of the requester and of the workers there.
The command lists them. It never has a coordinator's own keys, so nobody can run
the farm from it without the admin's key.

gavel restore needs the key that the admin has now, even if it is replaced later.
Keep a copy of it elsewhere, or add it with --with-admin-key. Blobs in S3 or a CAS
are not in the file.`,
		Args: cli.Wants("FILE"),
	}, connect.Admin, "print JSON", func(ctx context.Context, call *connect.Call) error {
		switch {
		case check:
			return checkBackup(ctx, call)
		case call.Args[0] == standardStream:
			return streamBackup(ctx, call, withAdmin)
		}
		if err := writeBackup(ctx, call, call.Args[0], withAdmin); err != nil {
			return err
		}
		return checkBackup(ctx, call)
	})
	c.Flags().BoolVar(&withAdmin, "with-admin-key", false, "add keys/admin of the farm's directory; whoever has the file then owns the farm")
	c.Flags().BoolVar(&check, "check", false, "check FILE, and ask no farm")
	c.MarkFlagsMutuallyExclusive("check", "with-admin-key")
	return c
}

func describe(term *cli.Terminal, file string, h *backup.Head, asJSON bool) error {
	if asJSON {
		return term.JSON(h)
	}
	term.Print("%s is a whole backup of farm %s", file, h.Cluster)
	term.Print("taken from %s at %s: entry %d, %s, %s of the log", h.Coordinator, h.Taken.Format(time.RFC3339), h.Entry, plural.Of(h.Builds, "build", "builds"), plural.Of(h.Leaves, "leaf", "leaves"))
	term.Print("it has these private keys: %s", cmp.Or(strings.Join(h.Keys, ", "), "none"))
	if !slices.Contains(h.Keys, farmdir.KeyAdmin) {
		term.Print("it does not have the admin's key, which gavel restore needs: keep a copy of that elsewhere")
	}
	if h.Service != "" {
		term.Print("it does not have the blobs in %s", h.Service)
	}
	if h.Lacks != "" {
		term.Print("it may lack blobs that only other coordinators had: %s", h.Lacks)
	}
	return nil
}

// warnOfTreasurersKey tells the user to save the treasurer's key, if the farm's directory has it.
func warnOfTreasurersKey(term *cli.Terminal, dir farmdir.Dir) {
	key := dir.Key(payments.TreasurerName)
	if _, err := os.Stat(key); err == nil {
		term.Say("keep a copy of %s on another machine. No backup has that key, and a restored farm needs it for payouts", key)
	}
}

// checkBackup reads a whole backup, and says what it has.
func checkBackup(ctx context.Context, call *connect.Call) error {
	in := source{path: call.Args[0], stdin: call.Command.InOrStdin()}
	head, err := in.read(ctx, func(from io.Reader) (*backup.Head, error) {
		return backup.Read(from, func(backup.File, io.Reader) error { return nil })
	})
	if err != nil {
		return err
	}
	return describe(call.Term, in.name(), head, call.JSON)
}

// streamBackup downloads a backup from the farm to standard output. It makes no file.
func streamBackup(ctx context.Context, call *connect.Call, withAdmin bool) error {
	if cli.IsTerminal(call.Term.Out) {
		return cli.Refused(errors.New("standard output is a terminal, and a backup has private keys: nothing was done. Add >FILE, and leave out the -t of kubectl, docker or ssh"))
	}
	d, err := newDownload(ctx, call, withAdmin)
	if err != nil {
		return err
	}
	if err := writeStandardOutput(call.Term, func(to io.Writer) error { return d.copyTo(ctx, to) }); err != nil {
		return fmt.Errorf("the backup failed, so delete any output: %w", err)
	}
	return describe(&cli.Terminal{Out: call.Term.Err, Err: call.Term.Err}, "standard output", d.head, call.JSON)
}

// writeBackup downloads a backup from the farm into a new file. The file appears under path only when it is complete.
func writeBackup(ctx context.Context, call *connect.Call, path string, withAdmin bool) error {
	if _, err := os.Lstat(path); err == nil {
		return cli.Refused(fmt.Errorf("%s exists already: nothing was done. Name a new file, or check this one with --check", path))
	}
	d, err := newDownload(ctx, call, withAdmin)
	if err != nil {
		return err
	}
	file := durable.File{Temp: ".backup-*", Mode: 0o600, New: true}
	if err := file.Stream(path, func(to io.Writer) error { return d.copyTo(ctx, to) }); err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	return nil
}

// download fetches one backup from a farm.
type download struct {
	farm gavelv1.MembershipClient
	own  map[string]string // see ownFiles
	head *backup.Head      // set by copyTo
}

func newDownload(ctx context.Context, call *connect.Call, withAdmin bool) (*download, error) {
	f, err := call.Connect(ctx)
	if err != nil {
		return nil, err
	}
	warnOfTreasurersKey(call.Term, f.Dir)
	own := ownFiles(f.Dir, withAdmin)
	if withAdmin && own[backup.Keys+farmdir.KeyAdmin] == "" {
		return nil, cli.Usage("--with-admin-key needs --farm to be a farm's directory that contains keys/admin")
	}
	return &download{farm: gavelv1.NewMembershipClient(f.CASConn()), own: own}, nil
}

func (d *download) copyTo(ctx context.Context, to io.Writer) error {
	stream, err := d.farm.Backup(ctx, &gavelv1.BackupRequest{})
	if err != nil {
		return err
	}
	buffered := bufio.NewWriter(to)
	if d.head, err = relay(&backupReader{stream: stream}, buffered, d.own); err != nil {
		return err
	}
	return buffered.Flush()
}

// relay copies a backup and validates it. It adds each local file in own, by its name in the backup, unless the backup
// already contains that name. The copy gets its checksum last, so a failed copy never passes as whole.
func relay(from io.Reader, to io.Writer, own map[string]string) (*backup.Head, error) {
	w, err := backup.NewWriter(to)
	if err != nil {
		return nil, err
	}
	head, err := backup.Read(from, func(f backup.File, content io.Reader) error {
		delete(own, f.Name)
		return w.Add(f, content)
	})
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if _, err := w.Copy(name, own[name]); err != nil {
			return nil, err
		}
	}
	return head, w.End(head)
}

// ownFiles returns the local files of a farm's directory that may be missing from the coordinator's backup. It maps
// each file's name in the backup to its path.
func ownFiles(d farmdir.Dir, withAdmin bool) map[string]string {
	names := []string{farmdir.KeyRequester, farmdir.KeyRequesterLog, farmdir.KeyLocal, farmdir.KeyLocalLog}
	if withAdmin {
		names = append(names, farmdir.KeyAdmin)
	}
	if file, err := d.Read(); err == nil { // a farm that is named by its address has none
		for _, n := range file.Nodes {
			if n.Role == "worker" {
				names = append(names, n.Name)
			}
		}
	}
	own := map[string]string{backup.Settings: d.Settings()}
	for _, name := range names {
		own[backup.Keys+name], own[backup.Keys+name+keys.PublicSuffix] = d.Key(name), d.Key(name)+keys.PublicSuffix
	}
	maps.DeleteFunc(own, func(_, path string) bool {
		_, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	})
	return own
}

// backupReader is an io.Reader for the gRPC stream of a backup.
type backupReader struct {
	stream grpc.ServerStreamingClient[gavelv1.BackupPart]
	rest   []byte
}

func (p *backupReader) Read(into []byte) (int, error) {
	for len(p.rest) == 0 {
		part, err := p.stream.Recv()
		if errors.Is(err, io.EOF) {
			return 0, err
		}
		if err != nil {
			return 0, refusal.Plain(err)
		}
		p.rest = part.Data
	}
	n := copy(into, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
