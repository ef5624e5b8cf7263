package tlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// ErrMalformed says that input does not have the required format.
var ErrMalformed = errors.New("malformed")

// CheckpointPath is the path of the newest published checkpoint.
const CheckpointPath = "checkpoint"

// companionNames lists the names that a log's directory may contain in addition to the checkpoint and the tiles. A name that
// ends in a slash is a directory.
var companionNames = []string{"genesis", "trusted_root.json", "status.json", "transcript/", "epoch/", "manifest/", "vsa/"}

// replaceable lists the files in a log's directory whose content may change.
var replaceable = []string{"trusted_root.json", "status.json"}

// entriesLevel is the pseudo-level that marks a tile as an entry bundle.
const entriesLevel = -1

// tile identifies one tile or, with entriesLevel, one entry bundle.
type tile struct {
	level int
	n     uint64
	width int // 1 to 256
}

// path returns the tile's path: tile/<L>/<N>[.p/<W>] or tile/entries/<N>[.p/<W>].
func (t tile) path() string {
	digits := fmt.Sprintf("%03d", t.n%1000)
	for n := t.n / 1000; n > 0; n /= 1000 {
		digits = fmt.Sprintf("x%03d/%s", n%1000, digits)
	}
	level := "entries"
	if t.level != entriesLevel {
		level = strconv.Itoa(t.level)
	}
	p := "tile/" + level + "/" + digits
	if t.width < tileWidth {
		p += ".p/" + strconv.Itoa(t.width)
	}
	return p
}

// limit returns the largest size of the tile's file.
func (t tile) limit() int64 {
	if t.level == entriesLevel {
		return maxBundleBytes
	}
	return int64(t.width) * hashBytes
}

// parseTilePath parses the path of a tile or an entry bundle. It accepts only the spelling that the method tile.path
// produces.
func parseTilePath(p string) (tile, error) {
	bad := fmt.Errorf("path %q: %w: no tile or entry bundle has this path", p, ErrMalformed)
	rest, ok := strings.CutPrefix(p, "tile/")
	if !ok || len(p) > maxPathBytes {
		return tile{}, bad
	}
	level, rest, _ := strings.Cut(rest, "/")
	t := tile{level: entriesLevel, width: tileWidth}
	if level != "entries" {
		l, err := strconv.ParseUint(level, 10, 6)
		if err != nil {
			return tile{}, bad
		}
		t.level = int(l)
	}
	digits, width, partial := strings.Cut(rest, ".p/")
	if partial {
		w, err := strconv.ParseUint(width, 10, 8)
		if err != nil {
			return tile{}, bad
		}
		t.width = int(w)
	}
	for part := range strings.SplitSeq(digits, "/") {
		d, err := strconv.ParseUint(strings.TrimPrefix(part, "x"), 10, 10)
		if err != nil || d > 999 || t.n > maxSize/1000 {
			return tile{}, bad
		}
		t.n = t.n*1000 + d
	}
	// Refuse other spellings of the same tile.
	if t.width == 0 || t.path() != p {
		return tile{}, bad
	}
	return t, nil
}

// unit returns the base-2 logarithm of the number of entries that one hash of the tile covers.
func (t tile) unit() uint {
	if t.level == entriesLevel {
		return 0
	}
	return uint(t.level) * tileHeight
}

// within reports whether this tile is part of a tree with `size` entries, or was part of that tree when it was smaller.
func (t tile) within(size uint64) bool {
	if t.unit() >= 64 {
		return false
	}
	return t.n<<tileHeight+uint64(t.width) <= size>>t.unit()
}

// widthAt returns the number of hashes in tile n of the given level, when the log has `size` entries. It returns 0 if
// there is no such tile.
func widthAt(level int, n, size uint64) int {
	unit := tile{level: level}.unit()
	if unit >= 64 || size>>unit <= n<<tileHeight {
		return 0
	}
	return int(min(tileWidth, size>>unit-n<<tileHeight))
}

// levels returns the number of levels of tiles in a log with the given number of entries.
func levels(size uint64) int {
	n := 0
	for ; size > 0; size >>= tileHeight {
		n++
	}
	return n
}

// checkPath returns an error unless p is a clean relative path that is allowed in a log's directory. The path may not
// lead out of the directory or name a hidden file.
func checkPath(p string) error {
	if len(p) > maxPathBytes || !fs.ValidPath(p) || p == "." {
		return fmt.Errorf("path %q: %w: want a clean relative path of at most %d bytes", p, ErrMalformed, maxPathBytes)
	}
	for _, c := range []byte(p) {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-' || c == '/') {
			return fmt.Errorf("path %q: %w: only letters, digits, '.', '_', '-' and '/' are allowed in a log path", p, ErrMalformed)
		}
	}
	for part := range strings.SplitSeq(p, "/") {
		if strings.HasPrefix(part, ".") {
			return fmt.Errorf("path %q: %w: names in a log must not start with a dot", p, ErrMalformed)
		}
	}
	return nil
}

// isBeside reports whether p is the path of a file that accompanies the log, such as the genesis or a transcript.
func isBeside(p string) bool {
	if checkPath(p) != nil {
		return false
	}
	dir, name := path.Split(p)
	if dir == "" {
		return slices.Contains(companionNames, name)
	}
	return slices.Contains(companionNames, dir)
}

// IsOpen reports whether everybody may read the file at p, even if the log's entries are private. These files let a
// witness compare checkpoints, and let the check of a release see the withdrawals.
func IsOpen(p string) bool {
	if t, err := parseTilePath(p); err == nil {
		return t.level != entriesLevel
	}
	return slices.Contains([]string{CheckpointPath, "genesis", "trusted_root.json", "status.json"}, p)
}

// appendEntry adds an entry to an entry bundle: its length in two bytes, big-endian, then its
// content.
func appendEntry(bundle, entry []byte) []byte {
	return append(binary.BigEndian.AppendUint16(bundle, uint16(len(entry))), entry...)
}

// splitBundle returns the entries of an entry bundle, which must contain exactly `width` entries. The entries share
// memory with content.
func splitBundle(content []byte, width int) ([][]byte, error) {
	entries := make([][]byte, 0, width)
	for range width {
		if len(content) < 2 {
			return nil, fmt.Errorf("entry bundle: %w: it ends after %d of %d entries", ErrMalformed, len(entries), width)
		}
		n := int(binary.BigEndian.Uint16(content))
		if len(content) < 2+n {
			return nil, fmt.Errorf("entry bundle: %w: it ends inside entry %d", ErrMalformed, len(entries))
		}
		entries = append(entries, content[2:2+n:2+n])
		content = content[2+n:]
	}
	if len(content) > 0 {
		return nil, fmt.Errorf("entry bundle: %w: it has %d extra bytes after its %d entries", ErrMalformed, len(content), width)
	}
	return entries, nil
}

// splitTile reads a tile of exactly width hashes.
func splitTile(content []byte, width int) ([][32]byte, error) {
	if len(content) != width*hashBytes {
		return nil, fmt.Errorf("tile: %w: it has %d bytes, want %d hashes of %d bytes each", ErrMalformed, len(content), width, hashBytes)
	}
	hashes := make([][32]byte, width)
	for i := range hashes {
		hashes[i] = [32]byte(content[i*hashBytes:])
	}
	return hashes, nil
}

func joinTile(hashes [][32]byte) []byte {
	content := make([]byte, 0, len(hashes)*hashBytes)
	for _, h := range hashes {
		content = append(content, h[:]...)
	}
	return content
}
