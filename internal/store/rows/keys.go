// Package rows defines how a coordinator's small records are encoded in the store's key-value engine.
//
// One table says which account may read which blob (grants), and one translates between BLAKE3 and SHA-256 digests.
// Four more hold the action cache, the files pushed through the Remote Asset API, the cache hits of CI jobs and the
// purposes of builds. The package does not interpret the contents of these four.
//
// Every row has a time, by which Table.Sweep removes old rows. A sweep never removes a row that was written while it
// ran.
package rows

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"gavel/cas"
)

const sumBytes = 32

// Row is one record.
type Row struct {
	Key, Content []byte
	Time         time.Time // of its last write or use, in whole milliseconds
}

// decodeDigest builds a digest from a hash and from rest, which must be exactly one varint with the size. It reports
// whether the digest is valid.
func decodeDigest(sum, rest []byte) (cas.Digest, bool) {
	size, n := binary.Uvarint(rest)
	d := cas.OfSum([sumBytes]byte(sum), int64(size))
	return d, n > 0 && n == len(rest) && d.Validate() == nil
}

// GrantKey returns the key of the row in kv.Grants that lets an account read a blob (a grant). The key consists of the
// account's id, the blob's SHA-256 and its size. The row has no content.
func GrantKey(account [32]byte, d cas.Digest) []byte {
	sum := d.Sum()
	return binary.AppendUvarint(slices.Concat(account[:], sum[:]), uint64(d.Size))
}

// GrantOf decodes a key that GrantKey has made. It returns the account, and the blob that this account may read. ok is
// false if the key is malformed.
func GrantOf(key []byte) (account [32]byte, d cas.Digest, ok bool) {
	if len(key) < 2*sumBytes {
		return account, d, false
	}
	d, ok = decodeDigest(key[sumBytes:], key[2*sumBytes:])
	return [32]byte(key), d, ok
}

// Function identifies the hash function of a key in kv.Names, the table that translates between BLAKE3 and SHA-256
// digests.
type Function byte

// These are the hash functions. A row of kv.Names maps a digest by one function to the digest by the other.
const (
	Blake3 Function = 'b'
	SHA256 Function = 's'
)

// Key returns the key in kv.Names for a digest whose hash function is f.
func (f Function) Key(d cas.Digest) []byte {
	sum := d.Sum()
	return append([]byte{byte(f)}, sum[:]...)
}

// Name returns the row that maps the digest `from`, whose hash function is f, to the digest `to`. The row's content is
// the hash and the size of `to`.
func (f Function) Name(from, to cas.Digest, made time.Time) Row {
	sum := to.Sum()
	return Row{f.Key(from), binary.AppendUvarint(sum[:], uint64(to.Size)), made}
}

// NameOf decodes a row that Function.Name has made. The row translates the digest `from`, whose hash function is f,
// into the digest `to`. ok is false if the row is malformed.
func NameOf(r Row) (f Function, from, to cas.Digest, ok bool) {
	if len(r.Key) != 1+sumBytes || len(r.Content) < sumBytes {
		return 0, from, to, false
	}
	to, ok = decodeDigest(r.Content[:sumBytes], r.Content[sumBytes:])
	return Function(r.Key[0]), cas.OfSum([sumBytes]byte(r.Key[1:]), to.Size), to, ok
}

// Form lists the text patterns in which coordinators exchange a table's keys. Each x in a pattern stands for a
// lower-case hex digit, and the engine stores the bytes that the digits encode. The patterns of one Form all have
// different numbers of digits.
type Form []string

var hash = strings.Repeat("x", 2*sumBytes)

// These are the text patterns of the keys in the tables kv.Actions, kv.Assets, kv.JobHits and kv.Purposes.
var (
	ActionKeys = Form{hash, hash + "-" + hash}
	AssetKeys  = Form{hash + "/xx/" + hash}
	HitKeys    = Form{"xx/" + hash + "." + hash[:16]}
	BuildKeys  = Form{hash}
)

// Parse converts a key from text to bytes, and reports whether the text matches one of the patterns.
func (f Form) Parse(text string) ([]byte, bool) {
	key, err := hex.DecodeString(strings.Map(func(r rune) rune {
		if r == '-' || r == '/' || r == '.' {
			return -1
		}
		return r
	}, text))
	again, ok := f.Text(key)
	return key, err == nil && ok && again == text
}

// Text is the reverse of Parse.
func (f Form) Text(key []byte) (string, bool) {
	for _, pattern := range f {
		if strings.Count(pattern, "x") != 2*len(key) {
			continue
		}
		text, digits := []byte(pattern), hex.EncodeToString(key)
		for i := range text {
			if text[i] == 'x' {
				text[i], digits = digits[0], digits[1:]
			}
		}
		return string(text), true
	}
	return "", false
}
