// Package rows owns the form of the small records in a store's engine: grants, BLAKE3 names, cache entries, pushed assets
// and jobs' hits. It does not interpret the contents of the last three. Every row has a time, and a sweep never removes a
// row that was written while it ran.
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

// withSize returns the digest with a sum and the size that is all of rest.
func withSize(sum, rest []byte) (cas.Digest, bool) {
	size, n := binary.Uvarint(rest)
	d := cas.OfSum([sumBytes]byte(sum), int64(size))
	return d, n > 0 && n == len(rest) && d.Validate() == nil
}

// GrantKey is the key of a grant in kv.Grants: the account, the blob's sum and its size. The row has no content.
func GrantKey(account [32]byte, d cas.Digest) []byte {
	sum := d.Sum()
	return binary.AppendUvarint(slices.Concat(account[:], sum[:]), uint64(d.Size))
}

// GrantOf reads what GrantKey has made.
func GrantOf(key []byte) (account [32]byte, d cas.Digest, ok bool) {
	if len(key) < 2*sumBytes {
		return account, d, false
	}
	d, ok = withSize(key[sumBytes:], key[2*sumBytes:])
	return [32]byte(key), d, ok
}

// Function is the hash function of a name in kv.Names.
type Function byte

// A name by one function leads to the name by the other.
const (
	Blake3 Function = 'b'
	SHA256 Function = 's'
)

// Key is the key of a name: the function and the sum.
func (f Function) Key(d cas.Digest) []byte {
	sum := d.Sum()
	return append([]byte{byte(f)}, sum[:]...)
}

// Name returns the row that leads from a name by f to the other name. Its content is the other sum and the size.
func (f Function) Name(from, to cas.Digest, made time.Time) Row {
	sum := to.Sum()
	return Row{f.Key(from), binary.AppendUvarint(sum[:], uint64(to.Size)), made}
}

// NameOf reads what Name has made.
func NameOf(r Row) (f Function, from, to cas.Digest, ok bool) {
	if len(r.Key) != 1+sumBytes || len(r.Content) < sumBytes {
		return 0, from, to, false
	}
	to, ok = withSize(r.Content[:sumBytes], r.Content[sumBytes:])
	return Function(r.Key[0]), cas.OfSum([sumBytes]byte(r.Key[1:]), to.Size), to, ok
}

// Form is the patterns that keys have between coordinators, with an x for each digit in lower-case hex. The engine has the
// bytes of these digits. No two patterns of a form have as many.
type Form []string

var hash = strings.Repeat("x", 2*sumBytes)

// The forms of kv.Actions, kv.Assets and kv.JobHits.
var (
	ActionKeys = Form{hash, hash + "-" + hash}
	AssetKeys  = Form{hash + "/xx/" + hash}
	HitKeys    = Form{"xx/" + hash + "." + hash[:16]}
)

// Parse returns the bytes of a key, if it has the form.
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
