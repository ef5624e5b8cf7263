// Package placing writes the results of builds into a directory that has other files, such as a project. It never writes
// outside that directory, and never removes a file that it did not write. Each file appears whole or not at all.
package placing

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client/upload"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/durable"
)

// replace writes results into dir. Of the files that an earlier call with the same declared paths wrote, it removes those
// that are no longer results and that nobody has changed. All other files stay.
func replace(dir string, declared []string, results []upload.Made) error {
	root, err := os.OpenRoot(dir) // no link leads a result out of the project
	if err != nil {
		return err
	}
	defer root.Close()
	now := map[string]string{}
	for _, m := range results {
		if m.Type != tree.Dir {
			now[m.Path] = fingerprint(m.Entry)
		}
	}
	record := recordOf(dir, declared)
	for p, was := range readRecord(record) {
		if now[p] == "" && found(root, p) == was {
			if err := root.Remove(p); err != nil {
				return err
			}
			for p = path.Dir(p); Within(p, declared) && root.Remove(p) == nil; { // only an empty directory goes
				p = path.Dir(p)
			}
		}
	}
	if err := putAll(root, results); err != nil {
		return err
	}
	if raw, err := json.Marshal(now); err == nil && record != "" && os.MkdirAll(filepath.Dir(record), 0o700) == nil {
		_ = durable.File{Temp: ".record-*", Sync: durable.SyncNothing}.Write(record, raw) // without a record old results stay
	}
	return nil
}

// Add writes a download into dir. It replaces files of the same names, and removes none. A result that no other machine
// has checked may have any path. So Add writes nothing if a result is outside the declared outputs and the reports, or
// would go through a link.
func Add(dir string, declared []string, results []upload.Made) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	allowed := append(slices.Clone(declared), notCompared)
	for _, m := range results {
		holds := m.Type == tree.Dir && slices.ContainsFunc(declared, func(p string) bool { return Within(p, []string{m.Path}) })
		if !holds && !Within(m.Path, allowed) {
			return fmt.Errorf("the result has %q, which is not among the build's declared outputs: nothing was written. Choose a new or empty directory with -o", m.Path)
		}
		if _, err := root.Readlink(m.Path); err == nil && m.Type == tree.Dir {
			return fmt.Errorf("%q is a link, and the result has a directory of that name: nothing was written. Remove the link, or choose another directory with -o", filepath.Join(dir, m.Path))
		}
	}
	return putAll(root, results)
}

func putAll(root *os.Root, results []upload.Made) error {
	for _, m := range results {
		if err := Put(root, m); err != nil {
			return fmt.Errorf("writing %s: %w", filepath.Join(root.Name(), m.Path), err)
		}
	}
	return nil
}

// untouched returns those of the declared paths that have only what replace wrote there.
func untouched(dir string, declared []string) (paths []string) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil
	}
	defer root.Close()
	written := readRecord(recordOf(dir, declared))
	isOwn := func(p string) bool { return written[p] != "" && written[p] == found(root, p) }
	for _, top := range declared {
		own := false
		err := fs.WalkDir(root.FS(), top, func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			if own = isOwn(p); !own {
				return fs.SkipAll
			}
			return nil
		})
		if err == nil && own {
			paths = append(paths, top)
		}
	}
	return paths
}

// readRecord returns the fingerprints of a record by path. It returns none if the record is missing or damaged.
func readRecord(record string) (written map[string]string) {
	if raw, err := os.ReadFile(record); err == nil {
		_ = json.Unmarshal(raw, &written)
	}
	return written
}

// recordOf returns the file that lists the results which were placed, or "" if the user has no cache directory.
func recordOf(dir string, declared []string) string {
	cache, err := os.UserCacheDir()
	abs, absErr := filepath.Abs(dir)
	if err != nil || absErr != nil {
		return ""
	}
	key := cas.Of([]byte(strings.Join(append([]string{abs}, slices.Sorted(slices.Values(declared))...), "\x00")))
	return filepath.Join(cache, "gavel", "placed", fmt.Sprintf("%x", key.Sum()))
}

func fingerprint(e tree.Entry) string {
	if e.Type == tree.Symlink {
		return "link " + e.Target
	}
	return fmt.Sprintf("%x %t", e.Digest.Sum(), e.Executable)
}

// found returns the fingerprint of the file or link at p, or "".
func found(root *os.Root, p string) string {
	if target, err := root.Readlink(p); err == nil {
		return fingerprint(tree.Entry{Type: tree.Symlink, Target: filepath.ToSlash(target)})
	}
	info, err := root.Lstat(p)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := root.Open(p)
	if err != nil {
		return ""
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return ""
	}
	return fingerprint(tree.Entry{Type: tree.File, Digest: cas.OfSum([32]byte(sum.Sum(nil)), info.Size()), Executable: info.Mode()&0o100 != 0})
}

// Put writes one result beside its place and renames it. A file that is right already keeps its time.
func Put(root *os.Root, m upload.Made) error {
	if m.Type == tree.Dir {
		return root.MkdirAll(m.Path, 0o777)
	}
	if found(root, m.Path) == fingerprint(m.Entry) {
		return nil
	}
	if info, err := root.Lstat(m.Path); err == nil && info.IsDir() {
		return errors.New("a directory of that name is in the way: remove it or rename it")
	}
	if err := root.MkdirAll(path.Dir(m.Path), 0o777); err != nil {
		return err
	}
	temp := path.Join(path.Dir(m.Path), ".gavel-"+rand.Text())
	var err error
	if m.Type == tree.Symlink {
		err = root.Symlink(m.Target, temp)
	} else {
		err = copyIn(root, temp, m)
	}
	if err == nil {
		err = root.Rename(temp, m.Path)
	}
	if err != nil {
		_ = root.Remove(temp) // it may not exist
	}
	return err
}

func copyIn(root *os.Root, to string, m upload.Made) error {
	in, err := os.Open(m.Local)
	if err != nil {
		return err
	}
	defer in.Close()
	mode := fs.FileMode(0o666)
	if m.Executable {
		mode = 0o777
	}
	out, err := root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
