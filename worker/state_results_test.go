package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/store/du"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// collecting has commands write their last argument, repeated, to each output. Outputs are collected as in a real sandbox.
func (b *bench) collecting(repeats int) {
	b.runner.run = func(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
		inside := s
		inside.OutputDir = b.t.TempDir()
		res, err := writeOutputs(inside, strings.Repeat(s.Argv[len(s.Argv)-1], repeats))
		work, opened := os.Open(inside.OutputDir)
		err = errors.Join(err, opened, res.Collect(ctx, work, s), work.Close())
		return res, err
	}
}

// deliverKept has a restarted worker upload a result, and checks that the farm's store has all of it.
func (b *bench) deliverKept(l assignment, m *build.Manifest) {
	b.t.Helper()
	b.restart()
	summary := m.Summarise()
	if err := b.w.uploader.Upload(b.t.Context(), upload{assignment: l.id, build: l.build, result: summary.Digest()}); err != nil || len(b.farm.delivered) != 1 {
		b.t.Fatalf("%d deliveries: %v", len(b.farm.delivered), err)
	}
	for _, o := range m.Outputs {
		if d := cas.OfSum(o.Digest, int64(o.Size)); cas.Of(b.store.blobs[d]) != d {
			b.t.Errorf("the farm lacks %s", o.Path)
		}
	}
}

// Earlier, each row left a tree of directories for ten minutes, and 22,000 actions took 2.4 GB.
func TestAShiftOfShortActionsLeavesOneFile(t *testing.T) {
	for _, c := range []struct {
		name    string
		repeats int
		inline  bool
		files   int // that the result may take
	}{{"inline", 1, true, 1}, {"from the disk", 1, false, 1}, {"large", 20_000, true, 0}} {
		t.Run(c.name, func(t *testing.T) {
			b := &answering{bench: newBench(t, nil)}
			b.collecting(c.repeats)
			b.w.executor.jobRunner.(*sandboxRunner).inlines = c.inline
			for i := range 50 {
				row := *b.action
				row.Argv, row.Outputs = []string{"make", fmt.Sprint("row ", i)}, []string{"bazel-out/k8-fastbuild/bin/out"}
				rawAction, rawCommand, err := row.Encode()
				b.put(err, rawAction, rawCommand)
				b.rows = append(b.rows, &row)
			}
			shift, blobs, err := action.NewShift(b.rows, int64(len(b.rows))*action.RowMillis)
			for _, raw := range blobs {
				b.put(err, raw)
			}
			l := b.parsed(b.assignment("shift", false))
			l.action = shift.Digest
			b.put(b.w.executor.serve(t.Context(), l))
			taken, counted := du.Bytes(b.w.kept.path(l.id)), b.w.kept.used.Load()
			info, err := os.Stat(b.w.kept.path(l.id))
			b.put(err)
			if c.files == 1 && (info.IsDir() || counted > 1000*int64(len(b.rows))) || counted < taken || b.workDirs() > 0 {
				t.Errorf("the result has the mode %v, takes %d bytes and counts as %d; %d work directories are left", info.Mode(), taken, counted, b.workDirs())
			}
			kept, err := b.w.kept.readResult(l.id)
			b.put(err)
			if len(kept.manifest.Outputs) != 1+len(b.rows) || (kept.dir == "") != (c.files == 1) {
				t.Fatalf("%d outputs, in the directory %q", len(kept.manifest.Outputs), kept.dir)
			}
			b.deliverKept(l, kept.manifest)
		})
	}
}

// Data format 11 kept a directory with a file for each part, and no size in the record.
func TestAResultOfTheLastReleaseIsDelivered(t *testing.T) {
	b := &answering{bench: newBench(t, nil)}
	l, app := b.parsed(b.assignment("old", true)), cas.Of([]byte("app"))
	dir := b.w.kept.path(l.id)
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "bin/app", Type: build.OutputFile, Digest: app.Sum(), Size: 3}}}
	printed, err := sideoutputs.Spool(dir + "/spool").Put([]byte("printed"))
	b.put(errors.Join(err, os.MkdirAll(dir+"/outputs/bin", 0o755)))
	for name, raw := range map[string][]byte{
		"outputs/bin/app": []byte("app"), "manifest": m.Bytes(), "times": wire.Encode(&rowTimesRecord{[]int64{7}}),
		"annex": wire.Encode(&sideoutputs.Annex{Runs: []sideoutputs.Run{{Stdout: printed}}}),
	} {
		b.put(os.WriteFile(filepath.Join(dir, name), raw, 0o600))
	}
	b.put(b.stateDB.Put(bucketAttempts, l.id, &attemptRecord{Build: l.build, Opening: build.Opening{Summary: m.Summarise()}, LeaseMillis: 60_000}))
	b.deliverKept(l, m)
	kept, err := b.w.kept.readResult(l.id)
	if err != nil || kept.times[0] != 7 || string(b.store.blobs[printed.Plain.Digest()]) != "printed" || b.w.kept.used.Load() < du.Bytes(dir) {
		t.Errorf("the times are %v, and the result counts as %d bytes: %v", kept.times, b.w.kept.used.Load(), err)
	}
}

// Earlier, the limit counted content and not disk, and was applied once a minute.
func TestKeptResultsStayWithinTheirLimitOfDisk(t *testing.T) {
	b := &answering{bench: newBench(t, nil)}
	k := b.w.kept
	k.limit = 8 * du.BlockBytes
	for i := range 20 {
		b.put(b.w.executor.serve(t.Context(), b.parsed(b.assignment(fmt.Sprint(i), false))))
		select {
		case <-k.full:
			b.put(k.tidy(time.Now(), nil, nil))
		default:
		}
		if taken := du.Bytes(filepath.Join(b.dir, "kept")) - du.BlockBytes; taken > k.limit || taken > k.used.Load() || taken == 0 {
			t.Fatalf("after %d results %d bytes are taken, and %d are counted", i+1, taken, k.used.Load())
		}
	}
	k.limit = 0
	b.w.latest.Store(new(gavelv1.Assignments))
	b.loop()
	k.full <- struct{}{}
	k.full <- struct{}{}
	k.full <- struct{}{} // the second round has begun, so the first is over
	if left, err := os.ReadDir(filepath.Join(b.dir, "kept")); err != nil || len(left) > 0 || k.used.Load() != 0 {
		t.Errorf("housekeeping has left %d results of %d bytes: %v", len(left), k.used.Load(), err)
	}
}

// A full worker tidies after each result. It deleted a result whose assignment was newer than the lists that it had read.
func TestAResultNewerThanTheListsStays(t *testing.T) {
	b := &answering{bench: newBench(t, nil)}
	b.w.kept.limit = 0
	l, read := b.parsed(b.assignment("l", false)), time.Now().Add(-time.Millisecond)
	b.put(b.w.executor.serve(t.Context(), l))
	b.put(b.w.kept.tidy(read, nil, nil))
	if _, err := b.w.kept.readResult(l.id); err != nil {
		t.Error(err)
	}
}

func TestADamagedPackDeliversNoWrongContent(t *testing.T) {
	b := &answering{bench: newBench(t, nil)}
	l := b.parsed(b.assignment("l", false))
	b.put(b.w.executor.serve(t.Context(), l))
	raw, err := os.ReadFile(b.w.kept.path(l.id))
	b.put(errors.Join(err, os.WriteFile(b.w.kept.path(l.id), bytes.Replace(raw, []byte("honest"), []byte("rotten"), 1), 0o600)))
	kept, err := b.w.kept.readResult(l.id)
	b.put(err)
	if _, _, err := kept.smallBlobs(); err == nil || kept.upload(t.Context(), b.w.executor.blobs) == nil {
		t.Error("the damage was not noticed")
	}
}

func FuzzPack(f *testing.F) {
	f.Add(wire.Encode(&pack{Manifest: (&build.Manifest{Status: build.StatusExited}).Bytes(), Times: rowTimes{1: 2}.encode(), Contents: [][]byte{{1}}}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var r pack
		if wire.Decode(raw, &r) != nil {
			return
		}
		if !bytes.Equal(wire.Encode(&r), raw) {
			t.Error("the pack has two encodings")
		}
		if p, err := r.localResult(""); err == nil {
			_, _, _ = p.smallBlobs() // it may fail, but not panic
		}
	})
}
