package rootfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

func openStore(t *testing.T, dir string, maxBytes int64) *Store {
	t.Helper()
	s, err := OpenStore(dir, maxBytes, Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// imageOf is an image of one file whose content is name, padded to size bytes
// that are not zero.
func imageOf(t *testing.T, name string, size int) sandbox.Image {
	return sandboxtest.Image(t, sandboxtest.Archive(t, file("f", name+strings.Repeat("x", size))))
}

func take(t *testing.T, s *Store, img sandbox.Image) string {
	t.Helper()
	root, err := s.Take(context.Background(), img)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestStoreKeepsImagesOverRestarts(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir, 0)
	root := take(t, s, imageOf(t, "a", 0))
	if again := take(t, s, imageOf(t, "a", 0)); again != root || root != imageOf(t, "a", 0).Root() {
		t.Errorf("names %s, then %s", root, again)
	}
	at, release, err := s.Acquire(root)
	if err != nil || at != filepath.Join(dir, strings.TrimPrefix(root, "sha256:")) {
		t.Fatalf("acquired %s %v", at, err)
	}
	release()
	release() // the second call does nothing
	if b, err := os.ReadFile(filepath.Join(at, "f")); err != nil || string(b) != "a" {
		t.Errorf("the file is %q %v", b, err)
	}
	if _, err := OpenStore(dir, 0, Options{}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("opened twice: %v", err)
	}
	held := s.usedBytes()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// A crash leaves an incomplete image, or a record without an image.
	if err := os.MkdirAll(filepath.Join(dir, stagingPrefix+"1/root/etc"), 0o700); err != nil {
		t.Fatal(err)
	}
	orphan := filepath.Join(dir, strings.Repeat("0", 64)+recordSuffix)
	if err := os.WriteFile(orphan, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, dir, 0)
	if got := s.Roots(); !slices.Equal(got, []string{root}) || s.usedBytes() != held || held == 0 {
		t.Errorf("after a restart: roots %v, %d bytes, before %d", got, s.usedBytes(), held)
	}
	left, err := filepath.Glob(filepath.Join(dir, stagingPrefix+"*"))
	if _, statErr := os.Stat(orphan); err != nil || len(left) != 0 || !errors.Is(statErr, fs.ErrNotExist) {
		t.Errorf("left behind %v %v, %v", left, err, statErr)
	}
	if _, _, err := s.Acquire("sha256:" + strings.Repeat("1", 64)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown image: %v", err)
	}
	if _, _, err := s.Acquire("sha256:../../etc"); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("a name that is none: %v", err)
	}
}

func TestStoreMakesRoom(t *testing.T) {
	dir := t.TempDir()
	const size, room = 100 << 10, 350 << 10
	s := openStore(t, dir, room)
	images := map[string]sandbox.Image{}
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		images[name] = imageOf(t, name, size)
	}
	roots := func(names ...string) []string {
		var list []string
		for _, n := range names {
			list = append(list, images[n].Root())
		}
		slices.Sort(list)
		return list
	}
	take(t, s, images["a"])
	take(t, s, images["b"])
	_, release, err := s.Acquire(images["a"].Root())
	if err != nil {
		t.Fatal(err)
	}
	take(t, s, images["c"])
	take(t, s, images["d"]) // no room: b was used longest ago
	if got := s.Roots(); !slices.Equal(got, roots("a", "c", "d")) {
		t.Errorf("roots %v, want a, c, d of %v", got, images)
	}
	release()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, dir, room) // remembers the order of uses
	take(t, s, images["e"])
	if got := s.Roots(); !slices.Equal(got, roots("c", "d", "e")) {
		t.Errorf("roots %v, want c, d, e", got)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 7 { // three, their records, the lock
		t.Errorf("the store holds %v %v", entries, err)
	}
	var releases []func()
	for _, n := range []string{"c", "d", "e"} {
		_, release, err := s.Acquire(images[n].Root())
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	if _, err := s.Take(context.Background(), images["a"]); !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "in use") {
		t.Errorf("no room: %v", err)
	}
	for _, release := range releases {
		release()
	}
	if _, err := s.Take(context.Background(), imageOf(t, "huge", room)); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("larger than the store: %v", err)
	}
	if got := s.Roots(); !slices.Equal(got, roots("c", "d", "e")) {
		t.Errorf("what can never fit emptied the store to %v", got)
	}
	if s.reserved != 0 {
		t.Errorf("%d bytes stay reserved", s.reserved)
	}
	// Many small files take more space on the disk than in their archive.
	var small []entry
	for i := range 60 {
		small = append(small, file("d/"+strings.Repeat("n", i+1), "x"))
	}
	take(t, s, sandboxtest.Image(t, sandboxtest.Archive(t, small...)))
	if s.usedBytes() > room {
		t.Errorf("the store holds %d bytes of %d", s.usedBytes(), room)
	}
}

func TestStoreUnpacksOnceForAll(t *testing.T) {
	s := openStore(t, t.TempDir(), 0)
	img := imageOf(t, "a", 0)
	inner := img.Layers[0].Open
	var opened atomic.Int32
	img.Layers[0].Open = func(ctx context.Context) (io.ReadCloser, error) {
		if opened.Add(1) == 1 {
			return nil, errors.New("the first caller's network is down")
		}
		return inner(ctx)
	}
	var failed atomic.Int32
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			if _, err := s.Take(context.Background(), img); err != nil {
				failed.Add(1)
			}
		})
	}
	group.Wait()
	if failed.Load() != 1 || opened.Load() != 2 {
		t.Errorf("%d callers failed, the layer was opened %d times; want 1 and 2", failed.Load(), opened.Load())
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := s.Take(ctx, imageOf(t, "b", 0)); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// A person may put an unpacked image into the directory. The store must leave it alone.
func TestStoreLeavesAPersonsImageAlone(t *testing.T) {
	dir, name := t.TempDir(), strings.Repeat("a", 64)
	if err := os.MkdirAll(filepath.Join(dir, name, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := openStore(t, dir, 1)
	if got := s.Roots(); !slices.Equal(got, []string{"sha256:" + name}) || s.usedBytes() != 0 {
		t.Errorf("roots %v, %d bytes", got, s.usedBytes())
	}
	if _, err := s.Take(context.Background(), imageOf(t, "a", 0)); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("no room: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, name, "bin")); err != nil {
		t.Error(err)
	}
}

// If an image was unpacked with another shift, its files would belong to the wrong users
// inside.
func TestStoreForgetsWhatHasOtherOwners(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir, 0)
	root := take(t, s, imageOf(t, "a", 0))
	if err := s.writeRecord(strings.TrimPrefix(root, "sha256:"), record{Bytes: 1, Owners: "from 7"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if got := openStore(t, dir, 0).Roots(); len(got) != 0 {
		t.Errorf("roots %v", got)
	}
}
