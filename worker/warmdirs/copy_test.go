//go:build linux

package warmdirs

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var testKey = Key{Owner: "a", Dirs: []string{".cache/tool", "other"}, Bytes: 1 << 20}

func openCopies(t *testing.T, bytes int64) *Store {
	s, err := Open(t.TempDir(), bytes, -1)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// begin takes a cache, and fills a directory that stands for a command's /tmp.
func begin(t *testing.T, s *Store, k Key) (c *Cache, tmp string) {
	t.Helper()
	tmp = t.TempDir()
	t.Cleanup(func() { shell(t, tmp, "chmod -R u+rwX .") })
	shell(t, tmp, "mkdir -p "+strings.Join(k.Dirs, " "))
	c, err := s.Take(t.Context(), k)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.Open(tmp)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Fill(t.Context(), dir), dir.Close()); err != nil {
		t.Fatal(err)
	}
	return c, tmp
}

func shell(t *testing.T, dir, script string) {
	t.Helper()
	c := exec.Command("sh", "-ec", "umask 022; "+script)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// build runs a script with a cache, and keeps the cache.
func build(t *testing.T, s *Store, k Key, script string) error {
	t.Helper()
	c, tmp := begin(t, s, k)
	shell(t, tmp, script)
	return c.Keep(t.Context())
}

// has reports whether the next build finds the file other/file.
func has(t *testing.T, s *Store, k Key) bool {
	t.Helper()
	c, tmp := begin(t, s, k)
	if err := c.Drop(); err != nil {
		t.Fatal(err)
	}
	_, err := os.Stat(tmp + "/other/file")
	return err == nil
}

func TestACopyKeepsFilesModesAndLinksWithAnOldDate(t *testing.T) {
	s := openCopies(t, 1<<30)
	err := build(t, s, testKey, `echo no >outside; cd .cache/tool
		mkdir closed; echo a >closed/a; chmod 0 closed/a; chmod 500 closed
		echo b >"$(printf 'b\377')"; echo c >c; chmod 4755 c; ln c hard; ln -s /etc/passwd link; mkfifo pipe
		echo 'go index v2' >1-d; echo object >2-d`)
	if err != nil {
		t.Fatal(err)
	}
	c, tmp := begin(t, s, testKey)
	defer c.Drop()
	got := map[string]string{}
	err = filepath.Walk(tmp+"/.cache/tool", func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			raw, _ := os.ReadFile(path)
			content = string(raw)
		}
		got[info.Name()] = info.Mode().String() + " " + content
		if info.ModTime().Unix() != longAgo {
			t.Errorf("%s has the date %v", path, info.ModTime())
		}
		return nil
	})
	want := map[string]string{
		"tool": "drwxr-xr-x ", "closed": "dr-x------ ", "a": "-r-------- a\n", "b\xff": "-rw-r--r-- b\n", "c": "-rwxr-xr-x c\n",
		"hard": "-rwxr-xr-x c\n", "link": "Lrwxrwxrwx /etc/passwd", "2-d": "-rw-r--r-- object\n",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the copy has %q, want %q (%v)", got, want, err)
	}
	if _, err := os.Stat(tmp + "/outside"); err == nil {
		t.Error("a file outside the cache's directories was kept")
	}
	if pages := int64(5 * os.Getpagesize()); c.Bytes < pages || c.Entries < int64(len(want)) || s.MemoryBytes(testKey) < c.Bytes {
		t.Errorf("the copy is said to take %d bytes and %d entries, and %d bytes of memory", c.Bytes, c.Entries, s.MemoryBytes(testKey))
	}
}

func TestOnlyTheSameKeyGetsACopy(t *testing.T) {
	s := openCopies(t, 1<<30)
	if err := build(t, s, testKey, "echo >other/file"); err != nil || !has(t, s, testKey) {
		t.Fatalf("the cache was not kept: %v", err)
	}
	owner, image := testKey, testKey
	owner.Owner = "b"
	image.Image = "other"
	if has(t, s, owner) || has(t, s, image) {
		t.Error("another owner or image got the cache")
	}
}

func TestACopyBeyondItsBoundsIsNotKept(t *testing.T) {
	for _, c := range []struct {
		script, says string
		storeBytes   int64
	}{
		{"head -c 2M /dev/zero >other/large", "--memory and --disk", 1 << 30},
		{"truncate -s 1T other/holes", "--memory and --disk", 1 << 30},
		{"head -c 600K /dev/zero >other/a; ln other/a .cache/tool/b", "--memory and --disk", 1 << 30},
		{"cd other; touch $(seq 600)", "--memory and --disk", 1 << 30},
		{"mkdir -p other/$(seq -s / 400)", "a path of more than", 1 << 30},
		{"head -c 600K /dev/zero >other/a", "warm_bytes", 512 << 10},
	} {
		s := openCopies(t, c.storeBytes)
		if err := build(t, s, testKey, "echo >other/file"); err != nil {
			t.Fatal(err)
		}
		err := build(t, s, testKey, c.script)
		if left, _ := os.ReadDir(s.dir); err == nil || !strings.Contains(err.Error(), c.says) || len(left) > 0 {
			t.Errorf("%s: %v; the store has %v", c.script, err, left)
		}
	}
}

func TestALinkInPlaceOfTheCacheIsNotFollowed(t *testing.T) {
	s, outside := openCopies(t, 1<<30), t.TempDir()
	shell(t, outside, "mkdir tool; echo >file; echo >tool/file")
	if err := build(t, s, testKey, "rm -r other .cache; ln -s "+outside+" other; ln -s "+outside+" .cache"); err != nil {
		t.Fatal(err)
	}
	c, tmp := begin(t, s, testKey)
	defer c.Drop()
	if found, _ := filepath.Glob(tmp + "/.cache/tool/*"); len(found) > 0 || has(t, s, testKey) {
		t.Error("the cache has a file of the worker's machine")
	}
}

func TestADamagedArchiveCountsAsEmpty(t *testing.T) {
	for _, damage := range []string{"truncate -s 0", "truncate -s -1", "sed -i s/right/wrong/"} {
		s := openCopies(t, 1<<30)
		if err := build(t, s, testKey, "echo right >other/file"); err != nil {
			t.Fatal(err)
		}
		shell(t, s.dir, damage+" *.tar")
		if has(t, s, testKey) {
			t.Errorf("the cache is used after %s", damage)
		}
		if err := build(t, s, testKey, "echo >other/file"); err != nil || !has(t, s, testKey) {
			t.Errorf("no new cache is kept after %s: %v", damage, err)
		}
	}
}

// Two jobs of one run often share a worker. If one finds the cache poisoned, the other must not bring it back.
func TestBuildsSideBySideAreBothWarmAndKeepNoRemovedCache(t *testing.T) {
	s := openCopies(t, 1<<30)
	if err := build(t, s, testKey, "echo >other/file"); err != nil {
		t.Fatal(err)
	}
	running, _ := begin(t, s, testKey)
	if !has(t, s, testKey) {
		t.Error("a second build is cold")
	}
	if err := errors.Join(s.Remove(testKey), running.Keep(t.Context())); err != nil {
		t.Fatal(err)
	}
	if left, _ := os.ReadDir(s.dir); len(left) > 0 || len(s.copies) > 0 {
		t.Errorf("the store has %v, and knows of %d copies", left, len(s.copies))
	}
}

func TestArchivesFitTheStore(t *testing.T) {
	s, second := openCopies(t, 1<<20), testKey
	second.Owner = "b"
	const script = "head -c 600K /dev/zero >other/file"
	err := build(t, s, testKey, script)
	shell(t, s.dir, "touch -d yesterday *.tar")
	if err := errors.Join(err, build(t, s, second, script)); err != nil {
		t.Fatal(err)
	}
	if has(t, s, testKey) || !has(t, s, second) {
		t.Error("the store should keep only the newer cache")
	}
}
