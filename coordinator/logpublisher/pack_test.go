package logpublisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/node/backup"
	"gavel/internal/proof/logarchive"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// finished returns two nodes that have published a whole world, behind some leaves that have no files. They
// run no loops, so only the test packs.
func (f *farm) finished(padding int) (n, peer *node) {
	f.t.Helper()
	leaf, err := logleaves.WithdrawalLeaf(new(raftfsm.WithdrawalItem))
	check(f.t, err)
	nodes := make([]*node, 2)
	for i := range nodes {
		n := f.open(i, f.t.TempDir())
		at := position{Leaves: uint64(padding), Key: f.world.Genesis.ClusterKey}
		check(f.t, errors.Join(n.log().AppendAt(0, slices.Repeat([][]byte{leaf}, padding)), n.outbox.recordLogged(at, 0, nil, nil), n.Close()))
		nodes[i] = f.start(i, n.config.Dir)
	}
	for _, n := range nodes {
		n.packer.backups.Add(1)
		n.apply(f.world, 0, len(f.world.Entries))
	}
	for _, n := range nodes {
		f.complete(n)
		eventually(f.t, "every epoch is shown", func() bool {
			e, err := n.outbox.nextEpoch()
			return err == nil && e == nil
		})
		eventually(f.t, "there is a status list", func() bool {
			_, err := n.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes)
			return err == nil
		})
	}
	for i, running := range nodes {
		running.stop()
		nodes[i] = f.open(i, running.config.Dir)
		f.t.Cleanup(func() { check(f.t, nodes[i].Close()) })
	}
	f.reach(nodes[1], true)
	return nodes[0], nodes[1]
}

func (f *farm) reach(n *node, up bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodes[n.config.Self] = n
	if !up {
		delete(f.nodes, n.config.Self)
	}
}

// serves checks that a node's readers get these files.
func serves(t *testing.T, n *node, want map[string]string) {
	t.Helper()
	for path, content := range want {
		if got, err := tlog.ReadPublished(n.ReadFile, path); err != nil || string(got) != content {
			t.Fatalf("%s: %d bytes, want %d: %v", path, len(got), len(content), err)
		}
	}
}

// loose returns the files of epochs and builds that are not packed.
func loose(t *testing.T, n *node) map[string]string {
	all := contents(t, n)
	maps.DeleteFunc(all, func(path, _ string) bool { return path == "genesis" || strings.HasPrefix(path, logarchive.DirName) })
	return all
}

func unpaced(int64) bool { return true }

func TestAPackedLogIsReadAuditedAndMended(t *testing.T) {
	longtest.Slow(t)
	f, ctx := newFarm(t), t.Context()
	n, peer := f.finished(0)
	want, dir := loose(t, n), LogDir(n.config.Dir)
	check(t, n.packRanges(ctx, false))
	if len(loose(t, n)) != len(want) {
		t.Error("a range is packed before it is full or due")
	}
	// Damage is not packed: the file comes from a peer, or the range waits.
	check(t, os.WriteFile(filepath.Join(dir, logleaves.EpochPath(1)), []byte("damaged"), 0o644))
	f.reach(peer, false)
	if err := n.packRanges(ctx, true); err == nil || len(loose(t, n)) != len(want) {
		t.Errorf("with a damaged file and no peer: %v", err)
	}
	f.reach(peer, true)
	check(t, errors.Join(n.packRanges(ctx, true), peer.packRanges(ctx, true)))
	if left := loose(t, n); len(left) > 0 {
		t.Errorf("%d of %d files are not packed", len(left), len(want))
	}
	serves(t, n, want)
	f.listsAll(n)
	copied := filepath.Join(t.TempDir(), "copy")
	r, err := (&audit.Request{Dir: dir, Fresh: true, Out: io.Discard}).Export(ctx, copied)
	if err != nil || !r.Clean() || r.Unpublished != 0 {
		t.Fatal(r, err)
	}
	for path, content := range want {
		if got, err := os.ReadFile(filepath.Join(copied, path)); err != nil || string(got) != content {
			t.Fatalf("the export's %s: %v", path, err)
		}
	}

	path := filepath.Join(dir, logarchive.Path(0))
	whole, err := os.ReadFile(path)
	check(t, err)
	for _, damaged := range [][]byte{append([]byte{^whole[0]}, whole[1:]...), whole[:len(whole)/2]} {
		check(t, os.WriteFile(path, damaged, 0o644))
		n.packer.bundles = logarchive.Open(dir, nil) // without what the caches have
		n.files = tlog.NewDir(dir, n.packer.bundles)
		f.reach(peer, false)
		if mended, err := n.Scrub(ctx, unpaced); mended != 0 || !errors.Is(err, logarchive.ErrDamaged) {
			t.Errorf("without a peer: %d, %v", mended, err)
		}
		f.reach(peer, true)
		mended, err := n.Scrub(ctx, unpaced)
		if now, _ := os.ReadFile(path); mended != 1 || err != nil || !bytes.Equal(now, whole) {
			t.Errorf("with a peer: %d, %v", mended, err)
		}
	}
}

func TestAHeldEpochEndsTheBundle(t *testing.T) {
	longtest.Slow(t)
	f, ctx := newFarm(t), t.Context()
	n, _ := f.finished(0)
	want := loose(t, n)
	var last *raftfsm.EpochItem
	for i := range f.world.Applied {
		for _, item := range f.world.Applied[i].Items {
			if item.Epoch != nil {
				last = item.Epoch
			}
		}
	}
	path := logleaves.EpochPath(last.Number)
	check(t, errors.Join(n.outbox.hold(&heldEpoch{Item: *last}), os.Remove(filepath.Join(LogDir(n.config.Dir), path)), n.packRanges(ctx, true)))
	if _, err := n.ReadFile(path, logleaves.MaxEpochBytes); !errors.Is(err, fs.ErrNotExist) || n.packer.bundles.End(0) == 0 {
		t.Errorf("the held epoch: %v; the bundle ends at %d", err, n.packer.bundles.End(0))
	}
	check(t, errors.Join(n.log().PutFile(path, []byte(want[path])), n.outbox.dropEpoch(last), n.packRanges(ctx, true)))
	serves(t, n, want)
	if len(loose(t, n)) > 0 {
		t.Error("the bundle has not grown")
	}
}

// bucket is a logarchive.Bucket in memory.
type bucket map[string][]byte

func (b bucket) PutFile(_ context.Context, name string, content io.Reader, _ int64) (err error) {
	b[name], err = io.ReadAll(content)
	return err
}

func (b bucket) ReadFile(_ context.Context, name string, offset, n int64) ([]byte, error) {
	if b[name] == nil {
		return nil, fs.ErrNotExist
	}
	return b[name][offset:][:n], nil
}

func TestFullRangesArePackedBackedUpAndMoved(t *testing.T) {
	longtest.Slow(t)
	f, w, ctx, old := newFarm(t), world(t), t.Context(), bucket{}
	served, err := w.Serve()
	check(t, err)
	split := len(served.Of) * 2 / 3
	for served.Of[split-1] != served.Of[split] { // the first range ends between the leaves of one build
		split++
	}
	n, _ := f.finished(logarchive.RangeLeaves - split)
	want, dir := loose(t, n), LogDir(n.config.Dir)
	n.apply(w, 0, len(w.Entries))
	freeze := func() (frozen *Frozen) {
		n.fsm.Read(func(s *raftfsm.State) { frozen, err = n.Freeze(s) })
		check(t, err)
		return frozen
	}
	restored := func(frozen *Frozen) *node {
		var file bytes.Buffer
		to, head := t.TempDir(), new(backup.Head)
		out, err := backup.NewWriter(&file)
		check(t, errors.Join(err, frozen.Save(out, head, filepath.Join(t.TempDir(), "scratch")), out.End(head)))
		_, err = backup.Unpack(&file, to)
		check(t, errors.Join(err, RestoreLog(filepath.Join(to, backup.Node), filepath.Join(to, backup.Leaves), head)))
		again := f.open(0, filepath.Join(to, backup.Node))
		t.Cleanup(func() { check(t, again.Close()) })
		return again
	}
	frozen := freeze()
	check(t, n.packRanges(ctx, true))
	if n.packer.bundles.Has(0) {
		t.Error("a range is packed during a backup")
	}
	serves(t, restored(frozen), want)
	check(t, n.packRanges(ctx, false))
	if left := len(loose(t, n)); n.packer.whole.Load() != 1 || left == 0 || left == len(want) {
		t.Fatalf("%d leaves: %d full bundles, and %d of %d files are left", n.log().Size(), n.packer.whole.Load(), left, len(want))
	}
	serves(t, restored(freeze()), want)
	check(t, n.packRanges(ctx, true))
	if len(loose(t, n)) > 0 {
		t.Error("files are in neither range")
	}

	scrub := func(step string, wantMended int, wantMoved bool) {
		t.Helper()
		n.packer.bundles = logarchive.Open(dir, old) // without what the caches have
		n.files = tlog.NewDir(dir, n.packer.bundles)
		if mended, err := n.Scrub(ctx, unpaced); mended != wantMended || err != nil || n.packer.bundles.Moved(0) != wantMoved {
			t.Fatalf("%s: %d mended, moved %v: %v", step, mended, n.packer.bundles.Moved(0), err)
		}
		serves(t, n, want)
	}
	n.config.MoveAfter = 24 * time.Hour
	scrub("young", 0, false)
	check(t, os.Chtimes(filepath.Join(dir, logarchive.Path(0)), time.Time{}, time.Now().Add(-25*time.Hour)))
	scrub("old", 0, true)
	if _, err := tlog.DirSource(dir).Read(ctx, logleaves.EpochPath(1), logleaves.MaxEpochBytes); !strings.Contains(fmt.Sprint(err), "history_store") {
		t.Errorf("a reader without the bucket: %v", err)
	}
	clear(old)
	scrub("lost in the bucket", 1, false)
	check(t, os.Remove(filepath.Join(dir, logarchive.Path(0))))
	scrub("lost on the disk", 1, false)
}
