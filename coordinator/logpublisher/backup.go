package logpublisher

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.etcd.io/bbolt"

	"gavel/internal/node/backup"
	"gavel/internal/proof/logarchive"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Frozen is a consistent snapshot of the outbox and the transparency log at one Raft entry, for a backup.
type Frozen struct {
	p      *Publisher
	tx     *bbolt.Tx
	at     position
	epochs uint64
}

// Freeze takes a snapshot of the outbox and the log for a backup. Call it with the state locked. Call Save soon
// afterwards, because the outbox cannot grow in between. No range of the log is packed until Save returns.
func (p *Publisher) Freeze(s *raftfsm.State) (_ *Frozen, err error) {
	p.packer.backups.Add(1) // before the position is read, so that no bundle goes beyond it
	defer func() {
		if err != nil {
			p.packer.backups.Add(-1)
		}
	}()
	if err := p.outbox.durable(math.MaxUint64); err != nil {
		return nil, err
	}
	if err := p.outbox.commit(nil); err != nil { // packing may have read a position that is not on the disk yet
		return nil, err
	}
	tx, err := p.outbox.db.file.Begin(false)
	if err != nil {
		return nil, err
	}
	at, err := readPosition(tx, position{})
	if items := s.Evidence().Items; err == nil && (at.Items != items || at.Logged > items) {
		err = errors.New("this coordinator is still catching up with the transparency log")
	}
	if err != nil {
		return nil, errors.Join(err, tx.Rollback())
	}
	return &Frozen{p, tx, at, s.Evidence().Epochs}, nil
}

// Save adds the outbox and the log to a backup, as they were when Freeze was called. scratch is the path of a temporary
// file that Save may use.
func (f *Frozen) Save(w *backup.Writer, h *backup.Head, scratch string) error {
	defer f.p.packer.backups.Add(-1)
	if err := errors.Join(f.tx.CopyFile(scratch, 0o600), f.tx.Rollback()); err != nil {
		return fmt.Errorf("copying the evidence journal: %w", err)
	}
	logged, err := filesOfBuilds(scratch)
	if err != nil {
		return err
	}
	root, err := f.p.log().RootAt(f.at.Leaves)
	if err != nil {
		return err
	}
	h.Leaves, h.Root = f.at.Leaves, fmt.Sprintf("%x", root)
	if _, err := w.Copy(backup.Node+"evidence.db", scratch); err != nil {
		return err
	}
	if err := f.saveLeaves(w); err != nil {
		return err
	}
	f.p.packer.await()
	return w.CopyTree(backup.Node+"tlog/", LogDir(f.p.config.Dir), func(path string) bool {
		switch dir, name, below := strings.Cut(path, "/"); {
		case !below:
			return dir != "epoch" && dir != "manifest" && dir != "transcript" && dir != "vsa" && dir != logarchive.DirName
		case dir == logarchive.DirName:
			return false
		case dir == "epoch":
			n, err := strconv.ParseUint(name, 10, 64)
			return err != nil || n > f.epochs
		default:
			return dir != "manifest" && !logged[path] // a manifest names no build
		}
	})
}

// filesOfBuilds returns the paths of the files, published beside the log, that belong to an outbox's logged builds.
func filesOfBuilds(outbox string) (paths map[string]bool, err error) {
	db, err := bbolt.Open(outbox, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	paths = map[string]bool{}
	return paths, db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketBuilds).ForEach(func(id, raw []byte) error {
			var place Place
			if err := wire.Decode(raw, &place); err != nil || len(id) != len(ID{}) {
				return errors.New("the evidence journal has a damaged build record")
			}
			paths[logleaves.TranscriptPath(place.Transcript)], paths[logleaves.SummaryPath(ID(id))] = true, true
			return nil
		})
	})
}

// leafRun is one file of leaves in a backup.
type leafRun [][]byte

// leafRunBytes is the size at which a backup starts a new file of leaves.
const leafRunBytes = 16 << 20

// Code is the canonical encoding.
func (r *leafRun) Code(c *wire.Coder) {
	wire.List(c, (*[][]byte)(r), tlog.MaxBatchEntries, func(c *wire.Coder, leaf *[]byte) { c.Blob(leaf, tlog.MaxEntryBytes) })
}

func (f *Frozen) saveLeaves(w *backup.Writer) error {
	for next := uint64(0); next < f.at.Leaves; {
		var run leafRun
		for bytes := 0; next < f.at.Leaves && bytes < leafRunBytes && len(run) < tlog.MaxBatchEntries/2; {
			leaves, err := f.p.log().EntriesFrom(next)
			if err != nil {
				return err
			}
			for _, leaf := range leaves[:min(uint64(len(leaves)), f.at.Leaves-next)] {
				run, bytes, next = append(run, leaf), bytes+len(leaf), next+1
			}
		}
		if err := w.Put(fmt.Sprintf("%s%020d", backup.Leaves, next), wire.Encode(&run)); err != nil {
			return err
		}
	}
	return nil
}

// RestoreLog rebuilds the transparency log in a node's directory from the leaves in an unpacked backup. The log has no
// checkpoint until the node signs one.
func RestoreLog(dir, leaves string, h *backup.Head) error {
	log, err := tlog.OpenLog(LogDir(dir))
	if err != nil {
		return err
	}
	runs, _ := os.ReadDir(leaves) // an empty log has none, and the root shows a missing one
	for _, e := range runs {
		var run leafRun
		raw, err := os.ReadFile(filepath.Join(leaves, e.Name()))
		if err = cmp.Or(err, wire.Decode(raw, &run)); err == nil {
			_, err = log.Append(run)
		}
		if err != nil {
			return fmt.Errorf("restoring the transparency log: %w", err)
		}
	}
	if size, root := log.Sealed(); size != h.Leaves || fmt.Sprintf("%x", root) != h.Root {
		return fmt.Errorf("the transparency log in the backup is damaged: it has %d leaves and root hash %x, want %d leaves and root hash %s", size, root, h.Leaves, h.Root)
	}
	return nil
}

// StandsAlone checks that a stopped node could continue its transparency log without copying anything from a peer, and
// returns an error if not. When the node starts, Raft will apply again the entries with indexes above `from`, up to and
// including `last`. extent says how many items the transparency log must have after those entries.
func StandsAlone(dir string, from, last uint64, extent raftfsm.Extent) (err error) {
	o, err := openOutbox(filepath.Join(dir, "evidence.db"), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, o.close()) }()
	at := o.position()
	gap, gapErr := o.hasGap()
	beheaded, _, epochErr := o.firstIncompleteEpoch(0)
	open, openErr := o.entries(extent.First, extent.First)
	switch err := errors.Join(gapErr, epochErr, openErr); {
	case err != nil:
		return err
	case at.Index > last || at.Logged > extent.Items:
		return errors.New("the coordinator's transparency log is ahead of its Raft log")
	case at.Index < from || gap || beheaded != nil || extent.First != 0 && extent.First <= at.Index && len(open) == 0:
		return errors.New("the backup was written before its coordinator had caught up with the transparency log")
	}
	return nil
}
