package oldrows

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"gavel/cas"
	"gavel/internal/store/rows"
)

func accountOf(name string) ([32]byte, bool) {
	raw, err := hex.DecodeString(name)
	if err != nil || len(raw) != 32 {
		return [32]byte{}, false
	}
	return [32]byte(raw), true
}

// readGrant converts an old store's permission for an account to read a blob (a grant) into a row. An old store keeps
// each grant as an empty file, ACCOUNT/HASH-SIZE.
func readGrant(f file) ([]rows.Row, error) {
	account, ok := accountOf(path.Dir(f.name))
	d, err := cas.ParseDigest(strings.Replace(path.Base(f.name), "-", "/", 1))
	if !ok || err != nil {
		return nil, nil
	}
	return []rows.Row{{Key: rows.GrantKey(account, d), Time: f.time}}, nil
}

// readGrantList converts an old store's list of the blobs that one account may read into rows. The file is named after
// the account, and has the permissions (grants) that were given in bulk.
func readGrantList(f file) (found []rows.Row, _ error) {
	account, ok := accountOf(f.name)
	if !ok {
		return nil, nil
	}
	raw, err := os.ReadFile(f.path)
	for d, made := range parseGrantList(raw) {
		found = append(found, rows.Row{Key: rows.GrantKey(account, d), Time: made})
	}
	return found, err
}

// parseGrantList parses an old store's list of the blobs that one account may read. It returns each blob with the time
// at which that permission (grant) was given.
//
// A record has 64 bytes: the blob's SHA-256, its size, the time in nanoseconds, 12 zeros, and the CRC-32C of these.
// Numbers are little-endian. The last record of a blob counts, and the time 0 removes the grant. A damaged or
// incomplete record is skipped, because its write was never confirmed.
func parseGrantList(raw []byte) map[cas.Digest]time.Time {
	const recordBytes, checkedBytes = 64, 60
	le, castagnoli := binary.LittleEndian, crc32.MakeTable(crc32.Castagnoli)
	made := map[cas.Digest]time.Time{}
	for r := range slices.Chunk(raw, recordBytes) {
		if len(r) < recordBytes || crc32.Checksum(r[:checkedBytes], castagnoli) != le.Uint32(r[checkedBytes:]) {
			continue
		}
		d, nanos := cas.OfSum([32]byte(r), int64(le.Uint64(r[32:]))), int64(le.Uint64(r[40:]))
		made[d] = time.Unix(0, nanos)
		if nanos == 0 || d.Validate() != nil {
			delete(made, d)
		}
	}
	return made
}

// readName converts a mapping between a BLAKE3 and a SHA-256 digest. Old stores keep it as the symbolic link
// FUNCTION/HA/HASH, whose target is the other digest.
func readName(f file) ([]rows.Row, error) {
	function, ok := map[string]rows.Function{"blake3": rows.Blake3, "sha256": rows.SHA256}[path.Dir(path.Dir(f.name))]
	if !ok || f.mode != fs.ModeSymlink {
		return nil, nil
	}
	target, err := os.Readlink(f.path)
	to, malformed := cas.ParseDigest(target)
	from, misnamed := cas.NewDigest(path.Base(f.name), to.Size)
	if err != nil || malformed != nil || misnamed != nil {
		return nil, err
	}
	return []rows.Row{function.Name(from, to, f.time)}, nil
}

// readAction converts an entry of the action cache, which old stores keep as the file KE/KEY.
func readAction(f file) ([]rows.Row, error) {
	f.name = path.Base(f.name)
	return readKeyed(rows.ActionKeys)(f)
}

// readKeyed returns a function that converts a file to a row. The file's name is the row's key, and the file's content
// is the row's content.
func readKeyed(keys rows.Form) func(file) ([]rows.Row, error) {
	return func(f file) ([]rows.Row, error) {
		key, ok := keys.Parse(f.name)
		if !ok {
			return nil, nil
		}
		content, err := os.ReadFile(f.path)
		if err != nil {
			return nil, err
		}
		return []rows.Row{{Key: key, Content: content, Time: f.time}}, nil
	}
}

// actionVersion returns the version number of an entry of the action cache. An ordinary entry always has version 1.
//
// An entry that lists uploaded results has a version of its own. It is recognised by its key, whose second id begins
// with 8 zero bytes. Its content has the version at offset 38, after the owner (32 bytes), a flag (1), the result's
// length (4) and a zero byte.
func actionVersion(r rows.Row) uint64 {
	if len(r.Key) < 40 || binary.BigEndian.Uint64(r.Key[32:]) != 0 {
		return 1
	}
	return numberAt(r.Content, 32+1+4+1)
}

// assetVersion returns the time at which an asset was pushed. In the row's content, the time follows two ids and a text
// with a 4-byte length.
func assetVersion(r rows.Row) uint64 {
	return numberAt(r.Content, 64+4+numberAt(r.Content, 64)>>32)
}

// numberAt returns the big-endian 64-bit number at offset, or 0 if content is too short.
func numberAt(content []byte, offset uint64) uint64 {
	if offset+8 > uint64(len(content)) {
		return 0
	}
	return binary.BigEndian.Uint64(content[offset:])
}
