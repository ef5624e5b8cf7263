package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// syncedPrefix begins the name of an empty file that records how many bytes of Pebble's manifest were synced, such as
// synced.MANIFEST-000007.179. The number tells damage from a torn write. That matters because Pebble takes a damaged
// record for the manifest's end, and then deletes the tables that it does not know
// (https://github.com/cockroachdb/pebble/issues/4560). The number is a lower bound, so it is harmless if a crash loses
// a rename.
const syncedPrefix = "synced."

// noteSynced records the number of synced bytes of a manifest in the name of a marker file. It needs no lock, because
// Pebble writes one manifest at a time.
func (f *files) noteSynced(manifest string, bytes int64) {
	path := filepath.Join(f.dir, fmt.Sprint(syncedPrefix, manifest, ".", bytes))
	if f.synced == "" {
		names, _ := f.List(f.dir)
		if i := slices.IndexFunc(names, hasPrefix(syncedPrefix)); i >= 0 {
			f.synced = filepath.Join(f.dir, names[i])
		}
	}
	if f.synced != "" && (f.synced == path || f.FS.Rename(f.synced, path) == nil) {
		f.synced = path
	} else if created, err := f.FS.Create(path, vfs.WriteCategoryUnspecified); err == nil && created.Close() == nil {
		f.synced = path
	}
}

func hasPrefix(prefix string) func(string) bool {
	return func(name string) bool { return strings.HasPrefix(name, prefix) }
}

// highest returns the highest number that follows a prefix in the names, or 0.
func highest(names []string, prefix string) (n int64) {
	for _, name := range names {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			number, _ := strconv.ParseInt(rest, 10, 64)
			n = max(n, number)
		}
	}
	return n
}

// checkFiles checks the markers and the manifest, and that there is a log. It reports whether the engine exists.
// The first start writes the manifest, its marker, a log, the marker of the format and the options, in this order.
func (db *DB) checkFiles() (exists bool, _ error) {
	fs := db.options.FS
	names, err := fs.List(db.dir)
	if err != nil || len(names) == 0 {
		return false, nil // Pebble makes the directory, or fails too
	}
	has := func(suffix string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, suffix) })
	}
	state, err := pebble.Peek(db.dir, fs)
	if err != nil {
		return false, err
	}
	manifest, options := filepath.Base(state.ManifestFilename), highest(names, "OPTIONS-")
	switch used := options > 0 || has(".sst"); {
	case !used && state.FormatMajorVersion == pebble.FormatDefault:
		return false, nil
	case !state.Exists:
		return true, db.recordDamage(filepath.Join(db.dir, "marker.manifest.*"), errGone)
	case state.FormatMajorVersion == pebble.FormatDefault:
		return true, db.recordDamage(filepath.Join(db.dir, "marker.format-version.*"), errGone)
	case !slices.Contains(names, manifest):
		return true, db.recordDamage(state.ManifestFilename, errGone)
	case !has(".log") && options > highest([]string{manifest}, "MANIFEST-"): // otherwise a start was cut between two logs
		return true, db.recordDamage(filepath.Join(db.dir, "*.log"), errGone)
	}
	raw, err := readFile(fs, state.ManifestFilename)
	if err != nil {
		return true, err
	}
	if why := checkManifest(raw, highest(names, syncedPrefix+manifest+".")); why != nil {
		return true, db.recordDamage(state.ManifestFilename, why)
	}
	// Pebble refuses damaged options, although it uses none of them and writes them again at each start.
	if raw, err := readFile(fs, state.OptionsFilename); options > 0 && err == nil && settingsOf(db, noEngine(), true).CheckCompatibility(db.dir, string(raw)) != nil {
		return true, fs.Remove(state.OptionsFilename)
	}
	return true, nil
}

func readFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// checkManifest returns an error unless the first `synced` bytes of Pebble's manifest are complete records. synced is 0
// for copies and for engines of data format 10. In that case only a truncated last record is accepted, as a torn write.
func checkManifest(raw []byte, synced int64) error {
	const headerBytes = 7 // checksum, length, type
	var end int64
	for records := record.NewReader(bytes.NewReader(raw), 0); ; end = records.Offset() {
		r, err := records.Next()
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if err != nil {
			break
		}
	}
	rest := raw[end:]
	if cut := len(rest) < headerBytes || len(rest) < headerBytes+int(binary.LittleEndian.Uint16(rest[4:])); end == 0 || end < synced || synced == 0 && !cut {
		return fmt.Errorf("only the first %d of its %d bytes can be read", end, max(synced, int64(len(raw))))
	}
	return nil
}
