package placeoutputs

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/durable"
)

// Two kinds of records in the user's cache map paths to fingerprints:
//
//   - The record of a directory has the files that any command wrote there. They are replaced without a copy.
//   - The record of a set of declared paths has the products of the last Place. The next build with these paths may
//     also leave them out of its upload, and remove them.
//
// Neither has a user's file that a build has rewritten. If a record is lost, old results stay or are saved as copies.

// directoryRecord returns the path of a directory's record, or "" if the user has no cache directory.
func directoryRecord(dir string) string {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	resolved, err := filepath.EvalSymlinks(abs)
	if err != nil {
		return ""
	}
	return recordOf(resolved, nil)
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

// readRecord returns the fingerprints of a record by path. It returns none if the record is missing or damaged.
func readRecord(record string) (written map[string]string) {
	if raw, err := os.ReadFile(record); err == nil {
		_ = json.Unmarshal(raw, &written)
	}
	return written
}

// writeRecord replaces a record. It ignores errors, because the results are in place without the record.
func writeRecord(record string, fingerprints map[string]string) {
	if record == "" || os.MkdirAll(filepath.Dir(record), 0o700) != nil {
		return
	}
	raw, _ := json.Marshal(fingerprints) // strings always encode
	_ = durable.File{Temp: ".record-*", Sync: durable.SyncNothing}.Write(record, raw)
}

// NoteDownload records that gavel wrote these entries into a directory that was empty.
func NoteDownload(dir string, entries []tree.Entry) {
	writeRecord(directoryRecord(dir), fingerprintsOf(entries))
}

// Earlier returns the declared paths in dir that contain only files that Place wrote earlier and that are unchanged. A
// file that was an input of the build does not count as written by Place.
func (d Declared) Earlier(dir string) []string {
	return slices.Concat(untouched(dir, d.Outputs), untouched(dir, d.Reports))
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
