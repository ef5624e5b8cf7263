package rootfs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const recordSuffix = ".json"

// rules is the version of this package's rules for reading layers. It is raised when a
// change of the rules changes the trees of some images. Images that were unpacked by other
// rules are unpacked again, because all validators must see the same root.
const rules = 1

// record is the metadata that a Store stores about an image, in a file next to the image's directory.
type record struct {
	Bytes  int64  `json:"bytes"`  // disk space that its directory takes
	Owners string `json:"owners"` // see ownersOf
	Rules  int    `json:"rules"`  // version of the rules by which its layers were read

	name string
	used time.Time
}

// ownersOf returns a text that says who will own the files of an image that is unpacked with opts. Without root it is
// "user N", where N is this process's user. With root it is "from N", where N is added to each id in the image.
func ownersOf(opts Options) string {
	if os.Geteuid() != 0 {
		return fmt.Sprintf("user %d", os.Geteuid())
	}
	return fmt.Sprintf("from %d", opts.Shift)
}

func (s *Store) recordPath(name string) string { return filepath.Join(s.dir, name+recordSuffix) }

// writeRecord writes an image's record. Call it before the directory gets its final name.
// After a crash, a directory without a record would be taken for one that a person made.
func (s *Store) writeRecord(name string, r record) error {
	r.Rules = rules
	b, err := json.Marshal(r)
	if err == nil {
		err = os.WriteFile(s.recordPath(name), b, 0o600)
	}
	if err != nil {
		return fmt.Errorf("recording an image's size: %w", err)
	}
	return nil
}

// readRecords returns all records, the least recently used first. A record that cannot be
// decoded is returned without owners, so that its image is removed.
func (s *Store) readRecords() ([]record, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var records []record
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), recordSuffix)
		if !ok || !isName(name) || !e.Type().IsRegular() {
			continue
		}
		b, err := os.ReadFile(s.recordPath(name))
		if err != nil {
			return nil, err
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		var r record
		if err := json.Unmarshal(b, &r); err != nil || r.Bytes < 0 {
			r = record{}
		}
		r.name, r.used = name, info.ModTime()
		records = append(records, r)
	}
	slices.SortFunc(records, func(a, b record) int {
		return cmp.Or(a.used.Compare(b.used), cmp.Compare(a.name, b.name))
	})
	return records, nil
}

// use records that an image is used now. The caller holds mu.
func (s *Store) use(name string, held *storedImage) {
	s.uses++
	held.lastUse = s.uses
	if !held.foreign {
		// If this fails, the next start of the worker does not know about this use. That
		// only matters for which images are removed first.
		now := time.Now()
		_ = os.Chtimes(s.recordPath(name), now, now)
	}
}

// diskBytes returns how much disk space a tree takes, as du counts it.
func diskBytes(dir string) (total int64, err error) {
	seen := map[uint64]bool{} // inodes with several names that were counted already
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			return err
		}
		if st.Mode&unix.S_IFMT != unix.S_IFDIR && st.Nlink > 1 {
			if seen[st.Ino] {
				return nil
			}
			seen[st.Ino] = true
		}
		total += st.Blocks * 512
		return nil
	})
	return total, err
}
