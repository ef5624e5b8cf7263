// Package placing writes the results of builds into a directory that has other files, such as a project. It never writes
// outside that directory, never removes a file that it did not write, and never replaces a file that has changed since
// the command began. Each file appears whole or not at all.
package placing

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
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

// placer writes the results of one build.
type placer struct {
	dir      string
	baseline Baseline // follows the placer's own changes
	origins  origins
	unsaved  map[string]bool // files to save before they are replaced
	left     Left
}

// replace writes results into the directory, and removes stale results of an earlier call with the same declared paths.
// A stale file is removed only if it is unchanged and was not an input of the build. All other files stay.
func (pl *placer) replace(declared []string, results []upload.Made) error {
	root, err := os.OpenRoot(pl.dir) // no link leads a result out of the project
	if err != nil {
		pl.left.Failed = append(pl.left.Failed, declared...)
		return err
	}
	defer root.Close()
	now := map[string]string{}
	for _, m := range results {
		if m.Type != tree.Dir {
			now[m.Path] = fingerprint(m.Entry)
		}
	}
	record := recordOf(pl.dir, declared)
	earlier := readRecord(record)
	own := pl.claim(now, earlier)
	var unremoved error
	for p, was := range earlier {
		if now[p] == "" && pl.baseline[p] == was && fingerprintAt(root, p) == was && !pl.origins.isInput(p) {
			if err := root.Remove(p); err != nil {
				unremoved = err
				continue
			}
			pl.baseline.forget(p)
			for p = path.Dir(p); Within(p, declared) && root.Remove(p) == nil; { // only an empty directory goes
				p = path.Dir(p)
			}
		}
	}
	if err := errors.Join(unremoved, pl.putAll(root, results)); err != nil {
		return err
	}
	maps.DeleteFunc(own, func(p, _ string) bool { return Within(p, pl.left.Changed) })
	if raw, err := json.Marshal(own); err == nil && record != "" && os.MkdirAll(filepath.Dir(record), 0o700) == nil {
		_ = durable.File{Temp: ".record-*", Sync: durable.SyncNothing}.Write(record, raw) // without a record old results stay
	}
	return nil
}

// claim decides which files of a build's result gavel will treat as its own. A later build may leave such a file out of
// its upload, and may remove it. claim also lists in pl.unsaved the existing files that must be backed up before they
// are replaced.
//
// The argument `results` has the new files, and `earlier` has the files that gavel wrote last time. Both maps and the
// returned one go from path to fingerprint.
func (pl *placer) claim(results, earlier map[string]string) (own map[string]string) {
	own, pl.unsaved = map[string]string{}, map[string]bool{}
	for p, result := range results {
		switch before := pl.baseline[p]; {
		case before != "" && pl.origins.isInput(p): // it stays the user's
		case before == "", before == earlier[p], pl.origins.isIgnored(p):
			own[p] = result
		case before != result:
			own[p], pl.unsaved[p] = result, true
		}
	}
	return own
}

// saveAndPut writes one file of a build's result. If it replaces a file that exists nowhere else, it first makes a
// backup copy. placer.claim has listed such files in pl.unsaved.
func (pl *placer) saveAndPut(root *os.Root, m upload.Made) error {
	if pl.unsaved[m.Path] && !pl.baseline.changed(root, m.Path) {
		if err := pl.left.Copies.save(root, m.Path); err != nil {
			return fmt.Errorf("the file there stays, because no copy of it can be saved: %w", err)
		}
	}
	return put(root, m, pl.baseline.changed)
}

// Add writes a downloaded result into dir. It replaces files of the same names if they are unchanged, and removes no
// file.
//
// An unverified result may contain any path. So Add writes nothing if a path is outside the declared outputs and the
// reports, or would lead through a symbolic link.
func Add(dir string, baseline Baseline, declared []string, results []upload.Made) (Left, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Left{}, err
	}
	defer root.Close()
	allowed := append(slices.Clone(declared), notCompared)
	for _, m := range results {
		holds := m.Type == tree.Dir && slices.ContainsFunc(declared, func(p string) bool { return Within(p, []string{m.Path}) })
		if !holds && !Within(m.Path, allowed) {
			return Left{}, fmt.Errorf("the result has %q, which is not among the build's declared outputs: nothing was written. Choose a new or empty directory with -o", m.Path)
		}
		if _, err := root.Readlink(m.Path); err == nil && m.Type == tree.Dir {
			return Left{}, fmt.Errorf("%q is a link, and the result has a directory of that name: nothing was written. Remove the link, or choose another directory with -o", filepath.Join(dir, m.Path))
		}
	}
	pl := placer{dir: dir, baseline: baseline}
	err = pl.putAll(root, results)
	return pl.left, err
}

// putAll writes every result that it can, and returns the first error.
func (pl *placer) putAll(root *os.Root, results []upload.Made) (first error) {
	var blocked []string // directories that were not made
	for _, m := range results {
		if Within(m.Path, blocked) {
			continue
		}
		err := pl.saveAndPut(root, m)
		switch {
		case err == nil && m.Type != tree.Dir:
			pl.baseline[m.Path] = fingerprint(m.Entry)
		case errors.Is(err, errChanged):
			pl.left.Changed = append(pl.left.Changed, m.Path)
		case err != nil:
			pl.left.Failed = append(pl.left.Failed, m.Path)
			first = cmp.Or(first, fmt.Errorf("writing %s: %w", filepath.Join(root.Name(), m.Path), err))
		}
		if err != nil && m.Type == tree.Dir {
			blocked = append(blocked, m.Path)
		}
	}
	return first
}

// untouched returns those of a build's declared output paths that hold only gavel's own files. A file is gavel's own if
// an earlier call of placer.replace wrote it, and nobody has changed it since. The paths are relative to dir.
func untouched(dir string, declared []string) (paths []string) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil
	}
	defer root.Close()
	written := readRecord(recordOf(dir, declared))
	isOwn := func(p string) bool { return written[p] != "" && written[p] == fingerprintAt(root, p) }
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

// recordOf returns the path of the file that lists the results written to the declared paths in dir. It returns "" if
// the user has no cache directory.
func recordOf(dir string, declared []string) string {
	cache, err := os.UserCacheDir()
	abs, absErr := filepath.Abs(dir)
	if err != nil || absErr != nil {
		return ""
	}
	key := cas.Of([]byte(strings.Join(append([]string{abs}, slices.Sorted(slices.Values(declared))...), "\x00")))
	return filepath.Join(cache, "gavel", "placed", fmt.Sprintf("%x", key.Sum()))
}

// linkPrefix begins the fingerprint of a link.
const linkPrefix = "link "

func fingerprint(e tree.Entry) string {
	if e.Type == tree.Symlink {
		return linkPrefix + e.Target
	}
	return fmt.Sprintf("%x %t", e.Digest.Sum(), e.Executable)
}

// fingerprintAt returns the fingerprint of the file or link at p, or "" if there is none. For an unreadable file it uses the
// size and modification time instead of the content.
func fingerprintAt(root *os.Root, p string) string {
	if target, err := root.Readlink(p); err == nil {
		return fingerprint(tree.Entry{Type: tree.Symlink, Target: filepath.ToSlash(target)})
	}
	info, err := root.Lstat(p)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	unreadable := fmt.Sprintf("unreadable %d %d", info.Size(), info.ModTime().UnixNano())
	f, err := root.Open(p)
	if err != nil {
		return unreadable
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return unreadable
	}
	return fingerprint(tree.Entry{Type: tree.File, Digest: cas.OfSum([32]byte(sum.Sum(nil)), info.Size()), Executable: info.Mode()&0o100 != 0})
}

// Put writes one result to a path that has no file.
func Put(root *os.Root, m upload.Made) error { return put(root, m, Baseline{}.changed) }

// put writes one result through a temporary file and a rename. A file that already has the right content is left alone,
// and keeps its modification time.
func put(root *os.Root, m upload.Made, changed func(*os.Root, string) bool) error {
	now := fingerprintAt(root, m.Path)
	switch {
	case m.Type == tree.Dir && now != "" && changed(root, m.Path):
		return errChanged
	case m.Type == tree.Dir:
		return root.MkdirAll(m.Path, 0o777)
	case now == fingerprint(m.Entry):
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
	if err == nil && changed(root, m.Path) { // the check comes last, because copying takes time
		err = errChanged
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
