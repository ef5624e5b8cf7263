package logarchive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type files map[string][]byte

func noise(n int) []byte {
	raw := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(raw)
	return raw
}

// some returns a few small files, whose names differ for each n.
func some(n uint64) files {
	return files{
		fmt.Sprint("epoch/", n):      bytes.Repeat(fmt.Append(nil, "entry ", n), 40),
		fmt.Sprint("transcript/", n): noise(20 + int(n%100)),
		"manifest/shared":            []byte("of every build"),
	}
}

func (f files) fill(add func(string, []byte) error) error {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if err := add(name, f[name]); err != nil {
			return err
		}
	}
	return nil
}

func (f files) write(t testing.TB, dir string) {
	t.Helper()
	for name, content := range f {
		path := filepath.Join(dir, name)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)))
	}
}

// onDisk returns all files below a directory.
func onDisk(t testing.TB, dir string) files {
	t.Helper()
	all := files{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			all[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))
	return all
}

// read reads as verify/tlog does: the file first.
func read(ctx context.Context, d *Dir, name string) ([]byte, error) {
	if content, err := os.ReadFile(d.at(name)); err == nil {
		return content, nil
	}
	return d.Read(ctx, name)
}

func (f files) readable(t testing.TB, d *Dir) {
	t.Helper()
	for name, want := range f {
		if got, err := read(t.Context(), d, name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, want %d: %v", name, len(got), len(want), err)
		}
	}
}

func TestPackedFilesKeepTheirBytes(t *testing.T) {
	dir := t.TempDir()
	first := files{
		"epoch/8": noise(blockBytes + 1), "epoch/9": make([]byte, 2*blockBytes), "manifest/empty": {},
		"transcript/a": bytes.Repeat(noise(9000), 70), "transcript/b": bytes.Repeat(noise(9001), 70), "vsa/a.dsse.json": []byte("{}"),
	}
	all := files{}
	for n, f := range map[uint64]files{0: first, 1: some(1), 2: {}, folderRanges: some(folderRanges)} {
		f.write(t, dir)
		check(t, Open(dir, nil).Pack((n+1)*RangeLeaves, f.fill))
		maps.Copy(all, f)
	}
	want := []string{
		"history/000000000000/000000000000.bundle", "history/000000000000/000000001024.bundle", "history/000000000000/000000002048.bundle",
		"history/000000000000/names", "history/000000262144/000000262144.bundle", "history/000000262144/names",
	}
	if got := slices.Sorted(maps.Keys(onDisk(t, dir))); !slices.Equal(got, want) {
		t.Errorf("the directory has %q", got)
	}
	d := Open(dir, nil)
	all.readable(t, d)
	for _, name := range []string{"epoch/3", "checkpoint", want[0], "epoch/../" + want[0]} {
		if _, err := d.Read(t.Context(), name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got, err := d.Unpacked(t.Context(), append(want, "epoch/")); err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(all))) {
		t.Errorf("unpacked: %q, %v", got, err)
	}
	if err := d.Pack(1, files{"checkpoint": nil}.fill); err == nil {
		t.Error("the checkpoint was packed")
	}
}

// Any byte of a bundle or of the names may change, and either may be cut or lost.
func TestDamageIsFoundAndNeverLooksLikeAbsence(t *testing.T) {
	dir, f := t.TempDir(), some(0)
	check(t, Open(dir, nil).Pack(7, f.fill))
	whole := onDisk(t, dir)
	listed := slices.Sorted(maps.Keys(whole))
	for path, content := range whole {
		variants := [][]byte{nil, content[:0], content[1:], content[:len(content)-1], append(bytes.Clone(content), 0)}
		for i := 0; i < len(content); i += 1 + len(content)/400 {
			variants = append(variants, bytes.Clone(content))
			variants[len(variants)-1][i] ^= 4
		}
		for i, variant := range variants {
			check(t, os.Remove(filepath.Join(dir, path)))
			if variant != nil {
				files{path: variant}.write(t, dir)
			}
			d := Open(dir, nil)
			for name, want := range f {
				got, err := d.Read(t.Context(), name)
				if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(got, want) || err != nil && path != Path(0) {
					t.Fatalf("%s, variant %d: %s: %q, %v", path, i, name, got, err)
				}
			}
			if got, err := d.Unpacked(t.Context(), listed); err != nil || !slices.Contains(got, path) {
				t.Fatalf("%s, variant %d is accounted for: %v", path, i, err)
			}
			if err := d.Check(t.Context(), 0, nil); errors.Is(err, ErrDamaged) != (path == Path(0)) {
				t.Fatalf("%s, variant %d: the check says %v", path, i, err)
			}
			if path != Path(0) && i < 6 {
				if mended, err := d.MendNames(); err != nil || !slices.Equal(mended, []string{path}) || !bytes.Equal(onDisk(t, dir)[path], content) {
					t.Fatalf("variant %d: mended %q, %v", i, mended, err)
				}
			}
			files{path: content}.write(t, dir)
		}
	}
}

func TestACopyHidesNoOtherContent(t *testing.T) {
	for _, packed := range []bool{false, true} {
		dir, other := t.TempDir(), files{"epoch/0": []byte("other")}
		d := Open(dir, nil)
		check(t, d.Pack(RangeLeaves, some(0).fill))
		other.write(t, dir)
		if packed {
			check(t, d.Pack(2*RangeLeaves, other.fill))
		}
		got, err := d.Unpacked(t.Context(), slices.Sorted(maps.Keys(onDisk(t, dir))))
		if err != nil || !slices.ContainsFunc(got, func(p string) bool { return strings.HasSuffix(p, bundleSuffix) }) {
			t.Errorf("packed %v: %q, %v", packed, got, err)
		}
	}
}

func TestBundlesAreMendedOneByOneWithoutTheirNames(t *testing.T) {
	dir := t.TempDir()
	d := Open(dir, nil)
	for n := range uint64(3) {
		check(t, d.Pack((n+1)*RangeLeaves, some(n).fill))
	}
	files{Path(0): nil, Path(1): nil, namesPath(0): nil}.write(t, dir)
	for n := range uint64(2) {
		check(t, d.Pack((n+1)*RangeLeaves, some(n).fill))
		some(n).readable(t, Open(dir, nil))
		some(2).readable(t, Open(dir, nil))
	}
	some(0).readable(t, Open(dir, nil))
}

// A bundle grows by writing the names, renaming the bundle, and removing files.
func TestACrashWhilePackingLosesNothing(t *testing.T) {
	dir, all := t.TempDir(), some(0)
	check(t, Open(dir, nil).Pack(5, all.fill))
	more := files{"epoch/1": []byte("one"), "vsa/b": []byte("two")}
	maps.Copy(all, more)
	more.write(t, dir)
	files{"epoch/2": []byte("of a later leaf")}.write(t, dir)
	before := onDisk(t, dir)
	var filling files
	check(t, Open(dir, nil).Pack(9, func(add func(string, []byte) error) error {
		defer func() { filling = onDisk(t, dir) }()
		return all.fill(add)
	}))
	after := onDisk(t, dir)
	with := func(f files, names ...string) files {
		f = maps.Clone(f)
		for _, name := range names {
			if f[name] = after[name]; f[name] == nil {
				delete(f, name)
			}
		}
		return f
	}
	for when, left := range map[string]files{
		"while filling": filling, "after the names": with(filling, namesPath(0)),
		"after the bundle": with(before, namesPath(0), Path(0)), "between removals": with(before, namesPath(0), Path(0), "epoch/1"),
	} {
		dir := t.TempDir()
		left.write(t, dir)
		d := Open(dir, nil)
		all.readable(t, d)
		check(t, d.Sweep(t.Context()))
		all.readable(t, d)
		if d.End(0) < 9 {
			check(t, d.Pack(9, all.fill))
		}
		if got := onDisk(t, dir); !maps.EqualFunc(got, after, bytes.Equal) {
			t.Errorf("%s: the directory ends with %q", when, slices.Sorted(maps.Keys(got)))
		}
	}
}

func TestAFailedStepRemovesNoFile(t *testing.T) {
	for _, blocked := range []string{"", namesPath(0), Path(0)} {
		dir, f := t.TempDir(), some(0)
		f.write(t, dir)
		if blocked != "" {
			files{blocked + "/in the way": nil}.write(t, dir)
		}
		d := Open(dir, nil)
		err := d.Pack(5, func(add func(string, []byte) error) error {
			if err := f.fill(add); err != nil || blocked != "" {
				return err
			}
			return io.ErrUnexpectedEOF
		})
		if err == nil || d.End(0) != 0 {
			t.Errorf("%q is blocked: %v, and a bundle up to %d", blocked, err, d.End(0))
		}
		f.readable(t, d)
	}
}

func TestReadersMissNothingWhileABundleGrows(t *testing.T) {
	dir, all, packed := t.TempDir(), files{}, files{}
	for n := range uint64(10) {
		maps.Copy(all, some(n))
	}
	all.write(t, dir)
	done := make(chan struct{})
	var readers sync.WaitGroup
	defer readers.Wait()
	defer close(done)
	readers.Go(func() {
		for d := Open(dir, nil); !t.Failed(); {
			select {
			case <-done:
				return
			default:
				all.readable(t, d)
			}
		}
	})
	for n := range uint64(10) {
		maps.Copy(packed, some(n))
		check(t, Open(dir, nil).Pack(n+1, packed.fill))
	}
}

// bucket is a Bucket in memory.
type bucket struct {
	objects files
	down    error
	garbles bool
}

func (b *bucket) PutFile(_ context.Context, name string, content io.Reader, _ int64) (err error) {
	if b.down != nil {
		return b.down
	}
	b.objects[name], err = io.ReadAll(content)
	if b.garbles {
		b.objects[name][0] ^= 1
	}
	return err
}

func (b *bucket) ReadFile(_ context.Context, name string, offset, n int64) ([]byte, error) {
	content, ok := b.objects[name]
	if b.down != nil {
		return nil, b.down
	} else if !ok {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(content[offset:][:n]), nil
}

func TestOldBundlesMoveToTheBucket(t *testing.T) {
	dir, ctx, b := t.TempDir(), t.Context(), &bucket{objects: files{}}
	d, later := Open(dir, b), time.Now().Add(time.Hour)
	check(t, errors.Join(d.Pack(RangeLeaves, some(0).fill), d.Pack(RangeLeaves+1, some(1).fill)))
	whole := onDisk(t, dir)[Path(0)]
	stays := func(why string, n uint64, before time.Time, want error) {
		t.Helper()
		if drop, err := d.Upload(ctx, n, before); drop != nil || !errors.Is(err, want) {
			t.Errorf("%s: moves %v, %v", why, drop != nil, err)
		}
	}
	stays("young", 0, time.Now().Add(-time.Hour), nil)
	stays("not full", 1, later, nil)
	files{Path(0): append([]byte{^whole[0]}, whole[1:]...)}.write(t, dir)
	stays("damaged", 0, later, ErrDamaged)
	if len(b.objects) > 0 {
		t.Error("the bucket has got a bundle that must stay")
	}
	files{Path(0): whole}.write(t, dir)
	b.down = io.ErrClosedPipe
	stays("the bucket is down", 0, later, ErrBucket)
	b.down, b.garbles = nil, true
	stays("the bucket garbles", 0, later, ErrBucket)
	b.garbles = false
	drop, err := d.Upload(ctx, 0, later)
	check(t, err)
	if d.AnyMoved() {
		t.Error("it has moved before drop")
	}
	check(t, drop())
	if !d.AnyMoved() || len(onDisk(t, dir)[Path(0)]) >= len(whole) {
		t.Error("the blocks are still here")
	}
	stays("moved already", 0, later, nil)
	some(0).readable(t, Open(dir, b))
	check(t, d.Check(ctx, 0, nil))

	object := slices.Collect(maps.Keys(b.objects))[0]
	for _, c := range []struct {
		bucket Bucket
		want   error
		says   string
	}{
		{nil, ErrBucket, object}, {&bucket{down: io.ErrClosedPipe}, ErrBucket, "closed pipe"}, {&bucket{}, ErrDamaged, object},
		{&bucket{objects: files{object: make([]byte, len(whole))}}, ErrDamaged, "checksum"},
	} {
		_, err := Open(dir, c.bucket).Read(ctx, "epoch/0")
		if !errors.Is(err, c.want) || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("want %v and %q: %v", c.want, c.says, err)
		}
	}
	files{Path(0): b.objects[object]}.write(t, dir)
	some(0).readable(t, Open(dir, nil))
}
