//go:build linux

package inputcache

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/testkit/machineneeds"
)

// manyFiles uploads a tree with names, sizes and links around all borders of EROFS: its blocks, and the place of "."
// and ".." among the names.
func manyFiles(t *testing.T, r *remote, seed uint64) cas.Digest {
	t.Helper()
	random, src := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
	dirs, offsets := []string{"."}, map[string]int64{}
	for i := range 2 * volumeEntries {
		name := fmt.Sprint([]string{"", "-", ".", ".wh.", " ", "ä", "+", strings.Repeat("n", 250)}[random.IntN(8)], i)
		p := filepath.Join(dirs[random.IntN(1+random.IntN(len(dirs)))], name)
		var err error
		at := filepath.Join(src, p)
		switch random.IntN(20) {
		case 0:
			dirs, err = append(dirs, p), os.Mkdir(at, 0o755)
		case 1:
			err = os.Symlink(strings.Repeat("t/", []int{0, 127, 2020, tree.MaxTargetBytes / 2}[random.IntN(4)])+"t", at)
		default:
			content := make([]byte, []int{0, 1, 40, 2000, 4030, 4064, 4095, 4096, 8190, 70_000}[random.IntN(10)]+random.IntN(2)*random.IntN(3))
			for k := range content {
				content[k] = byte(random.Uint32())
			}
			offsets[p] = random.Int64N(3) - 1
			err = os.WriteFile(at, content, []fs.FileMode{0o644, 0o755}[random.IntN(2)])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	root, _, err := tree.Upload(t.Context(), r, src, tree.Options{OffsetSeconds: func(p string) int64 { return offsets[p] }})
	if err != nil {
		t.Fatal(err)
	}
	return root
}

var owned = Options{UID: 1 << 20, GID: 65533, Epoch: epoch}

// seen materialises a tree, and returns all that a command may rely on about each entry.
func seen(t *testing.T, c *Cache, r *remote, root cas.Digest) (entries map[string]string, volume bool) {
	t.Helper()
	out, err := c.Materialise(t.Context(), root, r, owned)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Release()
	entries = map[string]string{}
	err = filepath.WalkDir(out.Dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		var content []byte
		if e.Type().IsRegular() {
			content, err = os.ReadFile(path)
		} else if !e.IsDir() {
			var target string
			target, err = os.Readlink(path)
			content = []byte(target)
		}
		st := info.Sys().(*syscall.Stat_t)
		entries[path[len(out.Dir):]] = fmt.Sprint(info.Mode(), e.Type(), st.Uid, st.Gid, st.Nlink, st.Mtim, cas.Of(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return entries, strings.HasPrefix(out.Dir, "/proc/")
}

// volumeUser gives its verdict about volumes, and notes why there are none.
type volumeUser struct{ verdict, refusal error }

func (u *volumeUser) TryVolume(string) error { return u.verdict }
func (u *volumeUser) NoVolumes(why error)    { u.refusal = why }

// A volume shows what a directory does. A kernel that cannot mount one must say why, and gets directories.
func TestVolumesAreLikeDirectories(t *testing.T) {
	machineneeds.Root(t)
	r, dir := newRemote(t), t.TempDir()
	user := new(volumeUser)
	config := Config{Volumes: user}
	plain := openCache(t, t.TempDir(), Config{})
	defer plain.Close()
	for _, seed := range []uint64{1, 2, 3, 1} { // at last one that an earlier process has made
		root, c := manyFiles(t, r, seed), openCache(t, dir, config)
		want, _ := seen(t, plain, r, root)
		got, volume := seen(t, c, r, root)
		if volume != (user.refusal == nil) {
			t.Errorf("it is a volume: %v, and the kernel says: %v", volume, user.refusal)
		}
		// These kernels have no EROFS, or none in files.
		if user.refusal != nil && !errors.Is(user.refusal, syscall.ENODEV) && !errors.Is(user.refusal, syscall.ENOTBLK) {
			t.Errorf("no volume: %v", user.refusal)
		}
		for name := range maps.Keys(want) {
			if got[name] != want[name] {
				t.Fatalf("tree %d: %q is %s, want %s", seed, name, got[name], want[name])
			}
		}
		if err := c.Close(); err != nil || len(got) != len(want) {
			t.Fatalf("tree %d has %d entries, want %d (%v)", seed, len(got), len(want), err)
		}
	}
	if user.refusal == nil {
		damagedVolumesAreWrittenAgain(t, r, dir, config)
	}
	// The next process has a sandbox that cannot show volumes.
	user.verdict = errors.New("no")
	c := openCache(t, dir, config)
	defer c.Close()
	if _, volume := seen(t, c, r, manyFiles(t, r, 1)); volume || user.refusal == nil {
		t.Errorf("it is a volume: %v, and the reason is %v", volume, user.refusal)
	}
}

func damagedVolumesAreWrittenAgain(t *testing.T, r *remote, dir string, config Config) {
	t.Helper()
	for _, pattern := range []string{volumesName + "/*", "blobs/blobs/*/*"} { // and the large blobs of which they are made
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		for _, file := range files[:min(3, len(files))] {
			err = errors.Join(err, os.WriteFile(file, make([]byte, sizeOf(t, file)), 0o644))
		}
		if err != nil || len(files) < 3 {
			t.Fatalf("damaging %d of %s: %v", len(files), pattern, err)
		}
	}
	c := openCache(t, dir, config)
	defer c.Close()
	for seed := uint64(1); seed <= 3; seed++ {
		root := manyFiles(t, r, seed)
		if _, err := c.Materialise(t.Context(), root, r, owned); err == nil {
			t.Fatal("a volume of zeros was mounted")
		}
		if entries, volume := seen(t, c, r, root); !volume || len(entries) < volumeEntries {
			t.Errorf("after that it is a volume: %v, with %d entries", volume, len(entries))
		}
	}
}

func sizeOf(t *testing.T, file string) int64 {
	t.Helper()
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

func TestNoVolumeGivesFiles(t *testing.T) {
	machineneeds.Root(t)
	r, dir, files := newRemote(t), t.TempDir(), owned
	root := manyFiles(t, r, 1)
	files.NoVolume = true
	var first string
	for range 2 { // the second process finds the tree of the first
		c := openCache(t, dir, Config{Volumes: new(volumeUser)})
		seen(t, c, r, root)
		out, err := c.Materialise(t.Context(), root, r, files)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(out.Dir, "/proc/") || first != "" && out.Dir != first {
			t.Errorf("the tree is at %s, and was at %q", out.Dir, first)
		}
		first = out.Dir
		out.Release()
		c.Close()
	}
}
